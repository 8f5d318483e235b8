// Listens to the supervisor and shows the list of clusters, or one of them.

import { cluster, unwatched } from "./cluster.js";
import { draw, h } from "./dom.js";
import { list, ORDER } from "./list.js";
import { drawMachine, openMachine } from "./machine.js";
import { icon, sign } from "./signs.js";
import { clock, moment, utc, zone } from "./words.js";

const SILENT = 12; // seconds without a word after which the page says that it is old
const page = { rows: new Map(), seen: {}, name: "", wanted: "", heard: 0, heardAt: 0, ahead: 0, lost: true, loggedOut: false, complete: false, filter: "", opened: new Set() };
const top = document.getElementById("top");
const main = document.getElementById("main");
const said = document.getElementById("said");
let source = null;
let waiting = 0;
let known = null; // alarms that were read out

const now = () => Date.now() / 1000 + page.ahead;

/** The cluster in the address. A % that somebody typed there stands for itself. */
function asked() {
  const text = location.hash.slice(1);
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function listen() {
  source?.close();
  page.seen = {};
  page.wanted = asked();
  page.complete = false;
  page.opened.clear();
  known = null;
  source = new EventSource(page.wanted ? `events?cluster=${encodeURIComponent(page.wanted)}` : "events");
  let unconfirmed = new Set(); // rows from before this connection
  let paused = false;
  source.addEventListener("clusters", (event) => {
    const { rows, gone } = JSON.parse(event.data);
    for (const row of rows) {
      page.rows.set(row.name, row);
      unconfirmed.delete(row.name);
    }
    for (const name of gone) page.rows.delete(name);
    heard();
  });
  source.addEventListener("cluster", (event) => {
    Object.assign(page.seen, JSON.parse(event.data));
    heard();
  });
  source.addEventListener("now", (event) => {
    page.ahead = Number(event.data) - Date.now() / 1000;
    page.complete = true; // it comes last
    for (const name of unconfirmed) page.rows.delete(name);
    unconfirmed.clear();
    heard();
  });
  source.addEventListener("pause", () => { paused = true; });
  source.addEventListener("logged-out", () => {
    source.close();
    Object.assign(page, { loggedOut: true, rows: new Map(), seen: {} });
    later();
  });
  source.onopen = () => { unconfirmed = new Set(page.rows.keys()); }; // all of them come again
  source.onerror = () => {
    page.lost = !paused;
    paused = false;
    later();
    if (source.readyState === EventSource.CLOSED) setTimeout(listen, 2000); // a refusal is final for the browser, not for us
  };
}

function heard() {
  page.heard = performance.now();
  page.heardAt = now();
  page.lost = false;
  later();
}

/** Seconds without a word. One clock stands still while a laptop sleeps, and the other one can be set back. */
const silent = () => Math.max((performance.now() - page.heard) / 1000, now() - page.heardAt);

/** Draw once, however many events have come. A tab in the background gets no frames, but its title and its icon are looked at. */
function later() {
  if (document.hidden) render();
  else waiting ||= requestAnimationFrame(render);
}

function render() {
  waiting = 0;
  if (page.loggedOut) return drawLoggedOut();
  const old = page.lost || silent() > SILENT;
  const only = page.wanted || page.rows.size === 1;
  drawTop(old, only);
  document.body.classList.toggle("old", old);
  if (only && page.seen.head) {
    draw(main, cluster(page, { now: now(), copy, open, unfold }));
    readOut(page.seen.alarms ?? []);
  } else if (!only && page.rows.size) {
    draw(main, list(page, now(), (text) => { page.filter = text; later(); }));
  } else if (!only && page.complete) {
    draw(main, unwatched("No cluster is watched now", "The supervisor has only just started, or it has no cluster."));
  }
  drawMachine(page.seen);
  const need = only ? page.seen.head?.need : [...page.rows.values()].map((row) => row.need).sort(byNeed)[0];
  const outage = only ? page.seen.head?.trouble === "outage" : [...page.rows.values()].some((row) => row.trouble === "outage");
  tab(old ? "unseen" : outage ? "outage" : need, only ? page.seen.head?.name : `${page.rows.size} clusters`);
}

function drawLoggedOut() {
  draw(top);
  draw(main, unwatched("The password has changed", "Load this page again, and log in with the new password."));
  drawMachine(page.seen);
  tab("unseen");
}

function drawTop(old, only) {
  const others = [...page.rows.values()].filter((row) => row.need === "now" && row.name !== page.wanted).length;
  const gone = page.wanted && page.complete && !page.rows.has(page.wanted);
  draw(top,
    gone || (page.rows.size > 1 && only)
      ? h("a", { class: "back", href: "#" }, "All clusters", others > 0 && h("span", { class: "count" }, `${others} more in trouble`))
      : h("span", { class: "brand" }, "orchestrate"),
    h("span", { class: "time", title: `${utc(now())} UTC` }, `${clock(now())} ${zone(now())}`),
    old && page.heard > 0 && h("p", { class: "lost", role: "alert" }, sign("unknown"),
      `No word from the supervisor since ${moment(page.heardAt, now())}. What you see here is from then. To see the present state, type “orchestrate status”.`));
}

const byNeed = (one, other) => ORDER.indexOf(one) - ORDER.indexOf(other);
const TITLES = { outage: "outage", now: "needs you now", soon: "needs you soon", unseen: "not seen", maintenance: "in maintenance", busy: "moving", rest: "stopped", well: "all is well" };

function tab(need, name) {
  const title = `${name ?? "orchestrate"}: ${TITLES[need] ?? "waiting"}`;
  if (document.title === title) return;
  document.title = title;
  document.querySelector("link[rel=icon]").href = icon({ outage: "now", maintenance: "soon" }[need] ?? need);
}

/** Alarms are read out when they come and go, and nothing else is. */
function readOut(alarms) {
  const there = new Map(alarms.filter((one) => one.severity !== "notice").map((one) => [one.key, one]));
  if (known) {
    const words = [...there.values()].filter((one) => !known.has(one.key)).map((one) => `Alarm, ${one.severity}: ${one.what}.`);
    words.push(...[...known.values()].filter((one) => !there.has(one.key)).map((one) => `Cleared: ${one.what}.`));
    if (words.length) said.textContent = words.join(" ");
  }
  known = there;
}

async function copy(event) {
  const button = event.currentTarget;
  const text = button.querySelector("code").textContent;
  const label = button.querySelector(".copy").dataset;
  try {
    await navigator.clipboard.writeText(text);
    label.copied = "Copied";
  } catch { // no clipboard without TLS, or it is forbidden: mark it, and leave Ctrl-C to the reader
    getSelection().selectAllChildren(button.querySelector("code"));
    label.copied = "Selected";
  }
  said.textContent = `${label.copied}: ${text}`;
  setTimeout(() => delete label.copied, 1600);
}

function open(machine) {
  openMachine(machine, page.seen);
}

/** Show all of a part of the page, and go to the element with this id. */
function unfold(part, id) {
  page.opened.add(part);
  render();
  if (id) document.getElementById(id).focus();
}

addEventListener("hashchange", () => { listen(); scrollTo(0, 0); later(); });
addEventListener("keydown", (event) => {
  const filter = document.getElementById("filter");
  if (event.key === "/" && filter && document.activeElement !== filter) { event.preventDefault(); filter.focus(); }
});
document.querySelector(".skip").onclick = (event) => { event.preventDefault(); main.focus(); }; // what stands behind # is a cluster
setInterval(later, 1000); // times go on
listen();
