// The last 30 days of one cluster: a time line, and its incidents in sentences, the newest first.

import { h } from "./dom.js";
import { clock, day, span } from "./words.js";

const FIRST = 5; // incidents that are shown before the reader asks for more
const TICKS = 5;

export function history(told, page, tools) {
  const worded = told.incidents.filter((one) => one.cause).reverse();
  const all = page.opened.has("incidents");
  const verified = new Map(told.verifies.map((one) => [one.resource, one]));
  return [
    h("h2", { id: "past" }, "The last 30 days"),
    h("p", {}, told.summary),
    timeLine(told, page, tools),
    h("ol", { class: "incidents" }, (all ? worded : worded.slice(0, FIRST)).map((one) => incident(one, tools.now))),
    !all && worded.length > FIRST && h("button", { class: "older", type: "button", onclick: () => tools.unfold("incidents") }, `Show ${worded.length - FIRST} more`),
    all && worded.length < told.incidents.length && h("p", { class: "wait" }, "Older incidents are in the report."),
    [...verified.values()].map((one) => h("p", { key: one.resource, class: "wait" }, `${day(one.at)}: ${one.summary}`)),
    h("details", { class: "report" }, h("summary", {}, "Make a report"), tools.command(told.command)),
  ];
}

const idOf = (one) => `incident-${one.start}-${one.cause}`;

/** As orchestrator/web/report.py draws it. */
function timeLine(told, page, tools) {
  const { since } = told;
  const until = Math.max(told.until, tools.now);
  const place = (at) => (100 * (Math.min(Math.max(at, since), until) - since)) / (until - since);
  const mark = (kind, { start, end }, one) => h("i", {
    class: `mark is-${kind}`, title: one && `${day(start)} ${clock(start)}. ${one.label}${one.cause ? `: ${one.cause}` : ""}`,
    onclick: one?.cause ? () => tools.unfold("incidents", idOf(one)) : null,
    style: { "--from": `${place(start).toFixed(2)}%`, "--length": `${(place(end ?? until) - place(start)).toFixed(2)}%` } });
  const kinds = new Map(told.incidents.map((one) => [one.kind, one.label]));
  if (kinds.has("outage")) kinds.set("no-spare", "No spare");
  if (told.unwatched.length) kinds.set("unwatched", "Not watched");
  return [
    h("div", { class: "time-line", role: "img", "aria-label": `Time line of ${told.incidents.length} incidents. The list below tells them.` },
      told.unwatched.map((one) => mark("unwatched", one)),
      told.incidents.map((one) => [mark(one.kind === "outage" ? "no-spare" : one.kind, one, one),
        one.outages.filter((outage) => !outage.planned).map((outage) => mark("outage", outage, one))])),
    h("p", { class: "ticks", "aria-hidden": "true" }, Array.from({ length: TICKS }, (_, tick) => h("span", {}, day(since + ((until - since) * tick) / TICKS))), h("span", {}, "now")),
    h("ul", { class: "legend" }, [...kinds].map(([kind, label]) => h("li", { key: kind }, h("i", { class: `is-${kind}` }), label))),
  ];
}

/** The incident of an outage goes on until the lost node is back. */
const notOver = (one, now) => (one.outages.length > 0 && one.outages.every((outage) => outage.end !== null)
  ? `Clients are served again, but not all is back to normal after ${span(now - one.start)}. ` : `Not over after ${span(now - one.start)}. `);

function incident(one, now) {
  const when = (at) => (day(at) === day(one.start) ? clock(at) : `${day(at)} ${clock(at)}`);
  return h("li", { key: idOf(one), id: idOf(one), tabindex: "-1" },
    h("time", { datetime: new Date(one.start * 1000).toISOString() }, day(one.start) === day(now) ? "Today" : day(one.start), h("small", {}, clock(one.start))),
    h("div", {},
      h("h3", {}, h("b", { class: `label is-${one.kind}` }, one.label), " ", one.cause),
      h("p", {}, one.end === null && h("b", {}, notOver(one, now)), one.summary || (one.end > one.start && `It lasted ${span(one.end - one.start)}.`)),
      one.events.length > 0 && h("details", {}, h("summary", {}, "What happened"),
        h("ol", { class: "events" }, one.events.map((event) => h("li", {}, h("time", {}, when(event.at)), h("span", {}, event.summary)))))));
}
