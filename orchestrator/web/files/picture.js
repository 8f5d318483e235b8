// The picture: a column for each node, and for each resource its disks with the links between them.

import { h } from "./dom.js";
import { sign } from "./signs.js";
import { lasting, size, span, timeLeft } from "./words.js";

export function picture(nodes, resources, page, tools) {
  const places = new Map(nodes.map((node, place) => [node.name, place * 2 + 1]));
  const columns = nodes.map(() => "minmax(0, 1fr)").join(" var(--gap) ");
  const own = { style: { "grid-template-columns": columns } };
  const told = page.seen.alarms?.map((one) => one.about) ?? [];
  return [h("div", { class: nodes.length === 2 ? "picture two" : "picture" },
    h("div", { class: "rails", "aria-hidden": "true", ...own }, nodes.map((node) =>
      h("div", { key: node.name, class: `rail ${look(node)}`, style: { "grid-column": String(places.get(node.name)) } }))),
    h("div", { class: "nodes", ...own }, nodes.map((node) => h("article", {
      key: node.name, class: `node ${look(node)}`, style: { "grid-column": String(places.get(node.name)) } }, machine(node, tools)))),
    resources.map((one) => h("article", { key: one.name, class: `resource ${one.copies}`, "aria-label": `Resource ${one.name}`, ...own },
      resource(one, places, tools)))),
  resources.filter((one) => one.trouble && !told.includes(one.name)).map((one) => h("p", { key: one.name, class: "trouble" }, h("b", {}, one.name), ` ${one.trouble}`))];
}

const heard = (node) => node.seen && !node.silent_since;
const look = (node) => (heard(node) ? "seen" : node.off ? "off" : "dark");

// -- nodes --------------------------------------------------------------------------------------------------------------

const WORDS = { Reachable: "runs", Unreachable: "not reachable", Fencing: "being switched off", Fenced: "off" };
const SHUT_OUT_WORDS = { ...WORDS, Fencing: "not reachable", Fenced: "shut out" };

function machine(node, tools) {
  const kind = heard(node) ? "well" : node.off ? "off" : "bad";
  const since = node.state === "Reachable" ? node.booted : node.since;
  return [
    h("h2", {}, h("button", { type: "button", class: "machine", onclick: () => tools.open(node.machine) }, node.name)),
    h("p", { class: "state" }, sign(kind), node.silent_since ? h("span", {}, `has not answered for ${span(tools.now - node.silent_since)}`) : h("span", {}, (node.loser_keeps_power ? SHUT_OUT_WORDS : WORDS)[node.state] ?? node.state,
      since && ` for ${span(tools.now - since)}`,
      node.load !== null && h("span", { class: "load" }, `load ${node.load.toFixed(1)} on ${node.cores} ${node.cores === 1 ? "core" : "cores"}`))),
    !node.seen && node.why && h("p", { class: "why" }, node.why),
    node.maintenance && h("p", { class: "why" }, `Maintenance: ${node.maintenance}`),
    node.storage ? service(node, tools) : h("p", { class: "why" }, "Has no copy. It votes."),
    node.layers.length > 0 && heard(node) && layers(node, tools),
  ];
}

/** What clients get here, and how many there are. */
function service(node, tools) {
  if (node.ready) return h("p", { class: "service ready" }, sign("automatic"), node.by_hand ? "Can take over when you say so" : "Ready to take over");
  if (!node.serves.length) return null;
  const clients = node.sessions === null ? "" : node.sessions === 0 ? ", to nobody now" : ` to ${node.sessions} SMB ${node.sessions === 1 ? "session" : "sessions"}`;
  return h("div", { class: `service ${node.serving ? "on" : "not"}` },
    h("ul", {}, node.serves.map((one) => h("li", { key: `${one.how} ${one.name}` }, h("b", {}, one.name), one.place !== one.name && h("span", {}, one.place)))),
    node.addresses && h("p", { class: "addresses" }, node.addresses.length ? ["has ", h("b", {}, node.addresses.join(", "))] : "has no address"),
    h("p", {}, node.serving
      ? `served ${node.serving_since ? lasting(node.serving_since, tools.now) : "here"}${clients}`
      : node.seen || node.off ? "not served here" : "not known whether it is served here"));
}

function layers(node, tools) {
  const wrong = node.layers.filter((one) => one.state !== "Up" && !(node.ready && one.state === "Unknown")); // a standby cannot read the file system
  const chip = (one) => h("li", { key: one.name }, h("button", { type: "button", class: `layer ${one.tone}`, title: one.detail || null, onclick: () => tools.open(one.machine) },
    sign(one.tone), one.label, one.state !== "Up" && h("b", {}, one.state)));
  return [
    wrong.length > 0 && h("ul", { class: "layers wrong" }, wrong.filter((one) => one.lowest).map(chip)),
    h("details", { class: "all" },
      h("summary", {}, wrong.length ? `${node.layers.length - wrong.length} of ${node.layers.length} parts are up` : node.ready ? "Its parts" : `All ${node.layers.length} parts are up`),
      h("ul", { class: "layers" }, node.layers.map(chip))),
  ];
}

// -- resources ----------------------------------------------------------------------------------------------------------

function resource(one, places, tools) {
  const told = one.disks.map((disk) => places.get(disk.node));
  return [
    h("h3", {}, h("button", { type: "button", class: "machine", onclick: () => tools.open(one.machine) }, one.name)),
    one.disks.map((disk, place) => h("div", { key: disk.node, class: "disk", style: { "grid-column": String(told[place]) } },
      h("p", {}, h("b", {}, disk.up ? disk.role : disk.holds === "unknown" ? "not seen" : "Down"), " ", disk.up && disk.disk, disk.frozen && ", frozen"),
      bar(disk, place, one),
      disk.holds === "target" && one.copy ? progress(one.copy) : disk.dirty > 0 && one.copies !== "copying" && h("p", { class: "dirty" }, dirt(disk)))),
    one.links.map((link) => h("div", { key: link.ends.join(), class: `link ${link.sign}${link.ends[1] - link.ends[0] > 1 ? " far" : ""}`, style: {
      "grid-column": `${told[link.ends[0]] + 1} / ${told[link.ends[1]]}` } }, wire(link))),
    h("p", { class: "standing" }, h("b", { class: one.tone }, one.state), one.since && ` ${span(tools.now - one.since)}`,
      h("span", {}, [...new Set(one.links.map((link) => link.state))].join(", "))),
  ];
}

const dirt = (disk) => `${size(disk.dirty)} ${disk.holds === "own" ? "changed" : "out of sync"}${disk.remark}`;

function bar(disk, place, one) {
  const target = disk.holds === "target";
  const percent = target ? one.copy?.percent ?? 0 : 100;
  const words = { newest: "has the newest data", older: "has older data", own: "has changes of its own", none: "has no data", unknown: "not known" }[disk.holds];
  const good = disk.holds === "unknown" && disk.disk === "UpToDate"; // whether the other copy is newer cannot be seen
  return h("div", target
    ? { class: "bar target", role: "progressbar", "aria-label": `copy to ${disk.node}`, "aria-valuenow": Math.round(percent), "aria-valuemin": 0, "aria-valuemax": 100 }
    : { class: `bar ${good ? "newest" : disk.holds} side${place}`, role: "img", "aria-label": `${disk.node} ${good ? "has good data" : words}` },
  h("div", { class: "fill", style: { width: `${percent}%` } }));
}

/** The link as a line that says what the two are to each other: = ≠ → or nothing between them. */
function wire(link) {
  const back = link.sign === "copying" && link.to === link.ends[0];
  const name = { equal: "the same data", differ: "different data", copying: "is being copied", one: "connected, and only one has the data", none: "connected, without data", trying: "tries to connect", apart: "not connected", unknown: "not known" }[link.sign];
  return h("div", { class: `wire${back ? " leftwards" : ""}`, role: "img", "aria-label": name }, h("i", {}), h("i", {}), link.sign === "differ" && h("b", {}));
}

function progress(copy) {
  const left = copy.eta === null ? "" : `, ${timeLeft(copy.eta)}\u00a0left`;
  return h("p", { class: "progress" }, h("b", {}, `${Math.floor(copy.percent)} %`), ` copied${left}`,
    h("span", {}, `${size(copy.left)} to go${copy.rate ? ` at ${size(copy.rate)}/s` : ""}`));
}
