// One cluster: the answers, what to type, the picture, and the last moves.

import { h } from "./dom.js";
import { history } from "./history.js";
import { picture } from "./picture.js";
import { quotas, room } from "./room.js";
import { sign } from "./signs.js";
import { clock, day, lasting, moment, size, span } from "./words.js";

const FRESH = 30; // seconds for which a figure is shown without its age

export function cluster(page, tools) {
  const { head, alarms = [], splits = [], nodes = [], resources = [], moves = [] } = page.seen;
  if (head.why) {
    return [h("h1", { class: `answer ${head.need}` }, sign(head.need === "now" ? "critical" : "unknown"), h("span", {}, `${head.name} is not watched`)),
      h("p", { class: "wait" }, head.why), head.remedy && h("p", { class: "wait" }, started(ended(head.remedy)))];
  }
  if (!head.served) {
    return unwatched(`${head.name} is not watched now`, page.rows.has(head.name)
      ? "The supervisor cannot reach its nodes, or another supervisor watches them. Its log says which."
      : "The supervisor has only just started, or it has no cluster of this name.");
  }
  const rest = alarms.filter((one) => !splits.some((split) => one.key === `split-brain:${split.resource}`));
  return [
    h("section", { class: head.trouble === "outage" ? "answers outage" : "answers", key: "answers", "aria-label": `Cluster ${head.name}` }, answers(head, alarms, tools.now)),
    splits.length > 0 && h("section", { key: "splits", "aria-label": "Split brain" }, splits.map((split) => splitBrain(split, nodes, head.at_work, tools))),
    rest.length > 0 && h("section", { class: "alarms", key: "alarms", "aria-label": "Alarms" }, rest.map((one, place) => alarm(one, rest.slice(0, place), tools))),
    head.moved && h("section", { class: "remedy moved", key: "moved", "aria-label": "Moved addresses" }, remedy(head.moved, tools)),
    h("section", { class: "stage", key: "picture", "aria-label": "Nodes and copies" }, picture(nodes, resources, page, tools)),
    room(page.seen.figures ?? {}, tools.now),
    quotas(page.seen.figures ?? {}),
    page.seen.history && h("section", { class: "history", key: "history", "aria-labelledby": "past" },
      history(page.seen.history, page, { ...tools, command: (text) => command(text, tools) })),
    h("section", { class: "moves", key: "moves", "aria-labelledby": "last" }, lastChanges(moves, tools)),
  ];
}

export function unwatched(what, why) {
  return [h("h1", { class: "answer unseen" }, sign("unknown"), h("span", {}, what)), h("p", { class: "wait" }, why)];
}

// -- the answers --------------------------------------------------------------------------------------------------------

function answers(head, alarms, now) {
  const calm = alarms.every((one) => one.severity === "notice") && ["well", "busy", "rest"].includes(head.need);
  const [look, mark] = worst(head);
  const heals = head.outlook?.must_act === false;
  const split = alarms.some((one) => one.key.startsWith("split-brain:"));
  const words = `${head.trouble === "outage" && head.served === "unknown" ? "No node that can be reached serves. " : ""}${head.served_words}`;
  const grave = look === "now" && head.served === "yes" && !split && alarms.find((one) => one.severity === "critical");
  const [, first, more] = words.match(/^(.*?[.])(?: (.*))?$/) ?? [null, words];
  return [
    h("p", { class: "name" }, head.name, head.trouble && [h("b", { class: `label is-${head.trouble}` }, head.trouble_label), " "],
      head.trouble_since && h("span", { class: "since" }, `since ${moment(head.trouble_since, now)} (${span(now - head.trouble_since)})`)),
    head.outlook && h("p", { class: "outlook" }, prose(head.outlook.words)),
    h("h1", { class: `answer ${look}` }, sign(mark),
      h("span", {}, split ? "Split brain. " : "", prose(first), " ", look === "yes" && !head.trouble ? head.served_since && h("span", { class: "since" }, lasting(head.served_since, now)) : "")),
    grave && h("p", { class: "answer grave" }, h("span", {}, prose(`But ${ended(grave.what)}`))),
    more && !heals && h("p", { class: "answer more" }, h("span", {}, prose(more))),
    !(heals && head.copies === "unknown") && h("p", { class: `answer ${head.copies}` }, sign(head.copies), h("span", {}, prose(head.copies_words))),
    head.take_over && h("p", { class: `answer take-over ${head.take_over.answer}` }, sign(head.take_over.answer), h("span", {}, prose(head.take_over.words))),
    (head.room ?? []).map((one) => h("p", { key: one.name, class: `answer room ${one.low ? "soon" : "tests"}` }, one.low && sign("warning"),
      h("span", {}, prose(one.words), one.at && now - one.at > FRESH && h("span", { class: "since" }, ` That was ${span(now - one.at)} ago.`)))),
    !head.trouble && head.places?.length > 0 && h("p", { class: "answer tests" }, h("span", {}, `Clients use ${head.places.join(", ")}. ${head.device}`)),
    head.sessions > 0 && h("p", { class: "answer tests" }, h("span", {}, `${head.sessions} SMB ${head.sessions === 1 ? "client is" : "clients are"} connected.`)),
    (head.drill || head.verified_at) && h("p", { class: "answer tests" }, h("span", {}, lastTests(head))),
    Object.keys(head.last_success ?? {}).length > 0 && h("p", { class: "answer tests" }, h("span", {}, lastSuccesses(head.last_success, now))),
    head.doing ? h("p", { class: "answer doing" }, sign("busy"), h("span", {}, started(head.doing)))
      : calm && h("p", { class: "answer rest" }, h("span", {}, head.need !== "busy" ? "Nothing to do."
        : head.moves_by_itself ? "Nothing to do: it moves by itself." : "Wait a moment. An alarm will say if you have to act.")),
  ];
}

const lastTests = ({ drill, verified_at: verified }) =>
  `${drill ? `Last drill: ${day(drill.at)}, ${drill.result}. ` : ""}Last verify: ${verified ? day(verified) : "never"}.`;

const lastSuccesses = (times, now) => Object.entries(times).map(([job, at]) => `Last ${job.replace("-", " ")}: ${moment(at, now)}.`).join(" ");

/** The headline's class and sign. The worst state sets them: only a cluster without trouble has the green tick. */
function worst(head) {
  if (head.trouble === "outage") return ["no", "no"];
  if (head.need === "now") return ["now", "critical"];
  if (head.trouble === "planned") return ["stopped", "off"];
  if (head.served !== "yes") return [head.served, head.served];
  if (["soon", "maintenance"].includes(head.need)) return ["soon", "warning"];
  return head.trouble ? ["busy", head.need === "busy" ? "busy" : "warning"] : ["yes", "yes"];
}

/** A text whose names and options are not broken at their hyphens. */
const prose = (text) => text.split(/(\S*-\S*)/).map((part, place) => (place % 2 ? h("span", { class: "whole" }, part) : part));

/** A sentence that begins with a verb. A name keeps its own letters. */
const started = (text) => (/^[a-z]+[ :,]/.test(text) ? text[0].toUpperCase() + text.slice(1) : text);

/** Why a command is not shown: somebody is at work already. */
const HELD = { repair: "being repaired", command: "another command is running" };
const WORK = { repair: "The supervisor is making a repair", command: "Another command is running" };

// -- what to type -------------------------------------------------------------------------------------------------------

export function command(text, tools) {
  return h("button", { class: "command", type: "button", onclick: tools.copy, title: "Copy" },
    h("code", {}, prose(text)), h("span", { class: "copy" }, "Copy"));
}

/** `above`: the alarms before it. A command is shown once, however many alarms it ends. */
function alarm(one, above, tools) {
  const said = one.remedy.some((piece) => piece.type) && above.some((other) => !other.held && JSON.stringify(other.remedy) === JSON.stringify(one.remedy));
  return h("article", { key: one.key, class: `alarm ${one.severity}` },
    sign(one.severity, one.severity),
    h("div", {}, h("h2", {}, one.what),
      one.since && h("p", { class: "since" }, `${one.severity}, since ${moment(one.since, tools.now)} (${span(tools.now - one.since)})`),
      one.evidence && h("details", {}, h("summary", {}, "What was seen"), h("p", {}, one.evidence))),
    one.held ? h("p", { class: "held" }, sign("busy"), HELD[one.held]) : h("div", { class: "remedy" }, said ? h("p", {}, "The same step as above helps.") : remedy(one.remedy, tools)));
}

/** A sentence with its full stop, or with a colon if a command follows. */
const ended = (text, follows) => text.replace(/[\s,;:]*$/, "").replace(/[^.!?]$/, `$&${follows ? ":" : "."}`);

/** What to do: sentences, with each command on a line of its own. */
function remedy(pieces, tools) {
  return pieces.map((piece, place) => (piece.type ? command(piece.type, tools)
    : /\w/.test(piece.say) && h("p", {}, prose(started(ended(piece.say.replace(/^[\s.,;:]+/, ""), place + 1 < pieces.length))))));
}

// -- split brain --------------------------------------------------------------------------------------------------------

function splitBrain(split, nodes, work, tools) {
  const parted = split.since ? ` since ${moment(split.since, tools.now)} (${span(tools.now - split.since)} ago)` : "";
  const free = split.agreed ?? split.harmless;
  return h("article", { key: split.resource, class: "split" },
    h("h2", {}, sign("differ"), h("span", {}, `${split.resource} has two versions. Which one stays?`)),
    h("p", {}, `${split.sides.map((side) => side.node).join(" and ")} lost each other, and each went on alone${parted}. `,
      "Only one version can stay. The changes of the other one are saved in an archive first, and “orchestrate splitbrain put-back” brings its files back.",
      !split.ancestor && " DRBD no longer knows when they parted, so the amounts below can be wrong."),
    work && h("p", { class: "held" }, sign("busy"), `${WORK[work]}. If you still have to choose when that has ended, the commands appear here.`),
    free && !work && h("div", { class: "remedy free" },
      h("p", {}, split.agreed ? `A recovery has begun: ${split.agreed} loses its changes. To continue, type:`
        : `You need not choose, because ${split.harmless} has changed nothing. Type:`), command(split.command, tools)),
    h("div", { class: "sides" }, split.sides.map((side, place) => version(split, side, place, nodes, Boolean(free || work), tools))),
    h("div", { class: "remedy" }, h("p", {}, "To see first what each choice loses, and what would be done:"), command(split.look, tools)));
}

function version(split, side, place, nodes, free, tools) {
  const node = nodes.find((one) => one.name === side.node);
  const choice = split.choices.find((one) => one.keep === side.node);
  const amount = (changed, remark) => (changed === null ? "not known while its disk is down" : changed === 0 ? (side.role === "Primary" ? "not counted yet, and it can still write" : "nothing") : `${size(changed)}${remark ? `, ${remark}` : ""}`);
  return h("section", { key: side.node, class: `version side${place}` },
    h("h3", {}, h("i", { class: `swatch side${place}` }), side.node),
    h("dl", {},
      h("dt", {}, "has changed"), h("dd", {}, amount(side.changed, side.remark)),
      side.volumes.map((one) => [h("dt", { key: one.number }, `volume ${one.number}`), h("dd", { key: `d${one.number}` }, amount(one.changed, one.remark))]),
      h("dt", {}, "is now"), h("dd", {}, `${side.role}, ${side.disk}`),
      h("dt", { key: "s" }, "serves files"), h("dd", { key: "s" }, split.serving.includes(side.node) ? `yes${node?.sessions ? `, ${node.sessions} SMB sessions` : ""}` : "no")),
    choice && !free && h("div", { class: "choice" },
      h("p", {}, h("b", {}, `Keep ${side.node}.`), ` ${loss(choice)}`),
      choice.refused ? h("div", { class: "refused remedy" }, h("p", {}, `${choice.refused}.`), remedy(choice.remedy, tools))
        : command(choice.command, tools)));
}

function loss(choice) {
  if (choice.loses === 0) return `${choice.victim} has no changes to lose.`;
  return `${choice.victim} loses its changes${choice.loses === null ? "" : `, at most ${size(choice.loses)}`}.`;
}

// -- what happened ------------------------------------------------------------------------------------------------------

const TOGETHER = 3; // seconds within which moves belong to one burst

function lastChanges(moves, tools) {
  const bursts = [];
  for (const move of moves) {
    const last = bursts.at(-1);
    if (last && last[0].at - move.at < TOGETHER) last.unshift(move); // what came first may be the cause of the rest
    else bursts.push([move]);
  }
  return [
    h("h2", { id: "last" }, "Last changes"),
    moves.length === 0 && h("p", { class: "wait" }, "Nothing has changed since this supervisor began to watch."),
    h("ol", {}, bursts.map((burst) => h("li", { key: burst[0].at },
      h("time", { datetime: new Date(burst[0].at * 1000).toISOString() }, clock(burst[0].at),
        h("small", {}, tools.now - burst[0].at > 86400 ? day(burst[0].at) : `${span(tools.now - burst[0].at)} ago`)),
      h("ul", {}, alike(burst).map((group) => h("li", { key: `${group[0].machine} ${group[0].at} ${group[0].to}` }, sign(group[0].tone), moved(group))))))),
  ];
}

/** Layers of one node that all moved in the same way, as when it was lost, are one line. */
function alike(burst) {
  const groups = new Map();
  for (const move of burst) {
    const [, node] = move.machine.split(" on ");
    const key = node ? `${node}/${move.from}/${move.to}` : `${move.machine}/${move.at}/${move.to}`;
    groups.set(key, [...(groups.get(key) ?? []), move]);
  }
  return [...groups.values()].flatMap((group) => (group.length > 2 ? [group] : group.map((move) => [move])));
}

function moved(group) {
  const [move] = group;
  const many = group.length > 1;
  const name = many ? `${group.length} parts on ${move.machine.split(" on ")[1]}` : move.label;
  return h("details", {},
    h("summary", {}, h("b", {}, name), " ", h("span", { class: "whole" }, `${move.from} `, h("span", { "aria-label": "to" }, "→"), ` ${move.to}`),
      !many && move.event === null && h("em", {}, "unexpected")),
    h("p", {}, many && `${group.map((one) => one.label.split(" on ")[0]).join(", ")}. `, move.evidence));
}
