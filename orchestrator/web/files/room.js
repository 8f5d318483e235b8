// The room of the file system and the reach of the versions, over time.

import { h } from "./dom.js";
import { day, moment, size, span } from "./words.js";

/** `readings`: for each version its time, the used and all bytes, and the time of the oldest version then. */
export function room({ room: readings = [], versions }, now) {
  if (!versions) return false;
  const reach = versions.oldest ? `Versions reach back ${span(now - versions.oldest)}.` : "There is no version yet.";
  const stop = versions.writable_bytes === null ? "" : ` Writes are stopped after ${size(versions.writable_bytes / 1024)} more.`;
  const most = (place) => Math.max(...readings.map(place));
  return h("section", { class: "room-plots", key: "room", "aria-labelledby": "room" },
    h("h2", { id: "room" }, "Room"),
    h("p", {}, `${reach} cluster.toml asks for ${span(versions.wanted_seconds)}.${stop}`),
    readings.length > 1 && h("div", { class: "plots" },
      plot("Used", readings.map(([at, used]) => [at, used]), most((one) => one[2]), (bytes) => size(bytes / 1024), now, (top) => ` of ${top}`),
      plot("Reach of the versions", readings.map(([at, , , oldest]) => [at, at - oldest]),
        versions.wanted_seconds, span, now, (wanted) => ` (asked for: ${wanted})`)));
}

/** `mark`: what the values are compared with. `beside`: makes the words that say so. */
function plot(title, points, mark, words, now, beside) {
  const top = Math.max(mark, ...points.map(([, one]) => one));
  const [[first], [last, value]] = [points[0], points.at(-1)];
  const line = points.map(([at, one]) => `${(100 * (at - first) / (last - first)).toFixed(1)},${(100 - 100 * one / top).toFixed(1)}`).join(" ");
  const when = (at) => (now - first > 2 * 86400 ? day(at) : moment(at, now));
  return h("figure", { key: title },
    h("figcaption", {}, h("b", {}, title), ` ${words(value)}${beside(words(mark))}`),
    h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title}: from ${words(points[0][1])} to ${words(value)}` },
      h("polygon", { points: `0,100 ${line} 100,100` }), h("polyline", { points: line })),
    h("p", {}, h("span", {}, when(first)), h("span", {}, when(last))));
}

/** The fullest first. */
export function quotas({ quotas: uses = [] }) {
  const share = (one) => (one.limit_bytes ? one.used_bytes / one.limit_bytes : 0);
  return uses.length > 0 && h("section", { class: "quotas", key: "quotas", "aria-labelledby": "quotas" },
    h("h2", { id: "quotas" }, "Quotas"),
    h("ul", {}, [...uses].sort((one, other) => share(other) - share(one)).map((one) => h("li", { key: `${one.kind} ${one.name}` },
      h("span", {}, `${one.kind} ${one.name}`),
      h("meter", { value: share(one), low: 0.8, high: 0.9, optimum: 0, "aria-label": `${one.kind} ${one.name}` }),
      h("span", {}, `${size(one.used_bytes / 1024)} of ${one.limit_bytes ? size(one.limit_bytes / 1024) : "no limit"}`)))));
}
