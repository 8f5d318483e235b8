// Amounts and times in words, as the terminal says them. A number stays on one line with its unit.

const S = "\u00a0";

/** KiB. */
export function size(kib) {
  if (kib === null || kib === undefined) return "an unknown amount";
  let amount = kib;
  for (const unit of ["KiB", "MiB", "GiB"]) {
    if (amount < 1024) return `${unit === "KiB" ? amount.toFixed(0) : amount.toFixed(1)}${S}${unit}`;
    amount /= 1024;
  }
  return `${amount.toFixed(1)}${S}TiB`;
}

/** Seconds, in the largest unit that they fill twice. */
export function span(seconds) {
  for (const [unit, length] of [["days", 86400], ["h", 3600], ["min", 60]]) {
    if (seconds >= 2 * length) return `${Math.floor(seconds / length)}${S}${unit}`;
  }
  return `${Math.max(0, Math.floor(seconds))}${S}s`;
}

/** For how long something has been so. `or_earlier`: its beginning was not seen. */
export const lasting = ({ at, or_earlier: longer }, now) => `for ${longer ? "more than " : ""}${span(now - at)}`;

/** Seconds in two units at most, such as "3 days 4 h". */
export function timeLeft(seconds) {
  if (seconds < 120) return span(seconds);
  const minutes = Math.round(seconds / 60), hours = Math.round(seconds / 3600);
  const parts = minutes >= 48 * 60
    ? [[Math.floor(hours / 24), "days"], [hours % 24, "h"]]
    : [[Math.floor(minutes / 60), "h"], [minutes % 60, "min"]];
  return parts.filter(([count]) => count).map((part) => part.join(S)).join(" ");
}

const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DAY = new Intl.DateTimeFormat("en-US", { month: "short", day: "numeric" });
const ZONE = new Intl.DateTimeFormat("en-GB", { timeZoneName: "short" });

/** Seconds since the epoch as a time of day, where the reader is. */
export const clock = (at) => CLOCK.format(at * 1000);

export const day = (at) => DAY.format(at * 1000).replace(" ", S);

/** The time of day, with its date unless that is today's. */
export const moment = (at, now) => (day(at) === day(now) ? clock(at) : `${day(at)}, ${clock(at)}`);

/** The reader's time zone. */
export const zone = (at) => ZONE.formatToParts(at * 1000).find((part) => part.type === "timeZoneName").value;

/** The time of day in UTC, which the journal and the log say. */
export const utc = (at) => new Date(at * 1000).toISOString().slice(11, 19);
