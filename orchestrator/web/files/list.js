// Many clusters: a line each, those in trouble first.

import { draw, h } from "./dom.js";
import { sign } from "./signs.js";
import { moment } from "./words.js";

export const ORDER = ["now", "soon", "unseen", "maintenance", "busy", "rest", "well"];
const GROUPS = ["outage", ...ORDER];
const RECENT = 86400; // seconds for which a line mentions an outage that is over
const WORDS = {
  outage: ["has an outage", "have an outage"],
  now: ["needs you now", "need you now"], soon: ["needs you soon", "need you soon"], unseen: ["is not watched", "are not watched"],
  busy: ["is changing", "are changing"], rest: ["was stopped", "were stopped"],
  maintenance: ["is in maintenance", "are in maintenance"], well: ["is well", "are well"],
};
const SIGN = { outage: "no", now: "critical", soon: "warning", unseen: "unknown", maintenance: "warning", busy: "busy", rest: "off", well: "yes" };
const collator = new Intl.Collator("en", { numeric: true });

const box = document.createElement("ul");
box.className = "clusters";
const lines = new Map(); // by name: the row as it was last seen, its element, and the text in which to search
const order = []; // the same lines, as they stand on the page

/** An outage comes before all else, also while a take-over is about to end it. */
const group = (row) => (row.trouble === "outage" ? "outage" : row.need);

export function list(page, now, search) {
  for (const [name, one] of lines) if (!page.rows.has(name)) drop(one);
  for (const row of page.rows.values()) {
    const one = lines.get(row.name);
    if (one?.row !== row || one.when !== when(row, now)) put(row, when(row, now));
  }
  const wanted = page.filter.toLowerCase();
  const counts = Object.fromEntries(GROUPS.map((need) => [need, 0]));
  let some = false;
  for (const { row, item, text } of order) {
    counts[group(row)] += 1;
    const found = text.includes(wanted);
    if (item.hidden === found) item.hidden = !found;
    some ||= found;
  }
  if (box.hidden === some) box.hidden = !some;
  return [
    h("section", { class: "answers", "aria-label": "All clusters" },
      GROUPS.filter((need) => counts[need]).map((need, place) => h(place ? "p" : "h1", { key: need, class: `answer ${need}` }, sign(SIGN[need]),
        h("span", {}, `${counts[need] === order.length ? "All " : ""}${counts[need]} ${counts[need] === 1 ? "cluster" : "clusters"} ${WORDS[need][counts[need] === 1 ? 0 : 1]}`)))),
    h("label", { class: "search" }, h("span", {}, "Find"),
      h("input", { id: "filter", type: "search", value: page.filter, placeholder: "name or trouble ( / )", oninput: (event) => search(event.target.value) })),
    box,
    !some && h("p", { class: "wait" }, "No cluster has that in its line."),
  ];
}

const before = (one, other) => (GROUPS.indexOf(group(one)) - GROUPS.indexOf(group(other)) || collator.compare(one.name, other.name)) < 0;

/** Draw the line of one cluster, and move it if it belongs elsewhere now. No other line is touched. */
function put(row, since) {
  const one = lines.get(row.name) ?? { item: document.createElement("li") };
  const old = order.indexOf(one);
  if (old >= 0) order.splice(old, 1);
  let [place, end] = [0, order.length];
  while (place < end) {
    const middle = (place + end) >> 1;
    if (before(order[middle].row, row)) place = middle + 1;
    else end = middle;
  }
  if (place !== old) {
    const focused = one.item.contains(document.activeElement);
    box.insertBefore(one.item, order[place]?.item ?? null);
    if (focused) one.item.firstChild.focus({ preventScroll: true }); // a browser forgets it when an element moves
  }
  order.splice(place, 0, one);
  lines.set(row.name, Object.assign(one, { row, when: since, text: `${row.name} ${row.trouble_label ?? ""} ${row.words}`.toLowerCase() }));
  draw(one.item, line(row, since));
}

function drop(one) {
  one.item.remove();
  order.splice(order.indexOf(one), 1);
  lines.delete(one.row.name);
}

/** Since when a cluster is in trouble, or when it had an outage that came and went. */
function when(row, now) {
  if (row.trouble_since) return `since ${moment(row.trouble_since, now)}`;
  return row.last_outage && now - row.last_outage < RECENT ? `had an outage: ${moment(row.last_outage, now)}` : "";
}

function line(row, since) {
  const copying = row.percent !== null && row.percent !== undefined;
  return h("a", { href: `#${encodeURIComponent(row.name)}`, class: `row ${group(row)}` },
    sign(SIGN[group(row)], WORDS[group(row)][0]), h("b", {}, row.name), sign(row.copies, `copies: ${row.copies}`),
    h("span", { class: "words" }, row.trouble && h("span", { class: `label is-${row.trouble}` }, row.trouble_label), row.words),
    copying ? h("span", { class: "percent" }, `${row.percent} % copied`) : since && h("span", { class: "since" }, since));
}
