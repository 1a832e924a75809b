"use strict";
// The live diagram: a lane for the client and each replica, and an arrow for each message, as in
// figure 1 of the paper. It requests its data once a second. Elements come from el() of draw.js.

const CLIENT = -1;
const part = id => document.getElementById(id);

// subjects has the two pictures, under their keys in the data.
const subjects = {
  request: {
    kinds: ["request", "pre-prepare", "prepare", "commit", "reply"],
    hasClient: true,
    done: "executed the request",
    none: "No request yet",
    advice: "Change a file, and its messages appear here.",
    caption: e => `${e.operation}, ${moment(e.at_ms)}`,
    details(e) {
      const batch = `Batch ${e.seq} of view ${e.view}, with ${e.requests} request${e.requests === 1 ? "" : "s"}.`;
      const proposed = e.messages.some(m => m.what === "pre-prepare");
      return `${batch} Sent by client ${e.client}.${proposed ? "" : " It has no PRE-PREPARE, because a NEW-VIEW carried it over."}`;
    },
  },
  view_change: {
    kinds: ["blame", "view-change", "new-view"],
    hasClient: false,
    done: "entered the view",
    none: "No view change yet",
    advice: "Stop the primary and change a file to see one.",
    caption: e => `Change to view ${e.view}, ${moment(e.at_ms)}`,
    details: e => `Replica ${e.primary} took over.`,
  },
};

let diagram = null; // the data in the picture
let paused = false;
let failure = ""; // why the last request for data failed
let drawn = ""; // what the picture was drawn from

function moment(ms) {
  const date = new Date(ms);
  const today = date.toDateString() === new Date().toDateString();
  return `at ${date.toLocaleTimeString()}${today ? "" : ` on ${date.toLocaleDateString()}`}`;
}

function interval(us) {
  if (us >= 1e6) return `${(us / 1e6).toFixed(1)} s`;
  return us >= 1e3 ? `${(us / 1e3).toFixed(1)} ms` : `${us} µs`;
}

const participant = id => id === CLIENT ? "client" : `replica ${id}`;

// role is the second line of a lane's label. A picture may be older than the present view.
function role(id, exchange) {
  const state = diagram.replicas[id];
  if (state === "down") return "down now";
  if (state === "silent") return "no report";
  const view = exchange?.view ?? diagram.view;
  if (id !== view % diagram.replicas.length) return "";
  return view < diagram.view ? "primary then" : "primary";
}

// Sizes in pixels.
const GUTTER = 92, PHASE_HEIGHT = 18, AXIS_HEIGHT = 52, AXIS_LABEL_WIDTH = 90;

// layOut returns the picture's coordinates. Events are evenly spaced, because the times between
// them range from microseconds to seconds.
function layOut(subject, exchange, width) {
  const lanes = [...subject.hasClient ? [CLIENT] : [], ...diagram.replicas.keys()];
  const laneHeight = lanes.length > 5 ? 42 : 60;
  const top = subject.kinds.length * PHASE_HEIGHT + 34;
  const bottom = top + (lanes.length - 1) * laneHeight;
  const events = exchange ? [...exchange.messages.flatMap(m => [m.sent, m.received]), ...exchange.done.map(d => d.at)] : [];
  const times = [...new Set(events)].sort((a, b) => a - b);
  const ranks = new Map(times.map((t, rank) => [t, rank]));
  const slant = Math.min(36, width / 24); // of an arrow whose other end has no time
  const left = GUTTER + slant, right = width - slant - 8;
  return {
    lanes, width, bottom, times, slant, left, right,
    x: t => left + (right - left) * ranks.get(t) / Math.max(1, times.length - 1),
    y: id => top + lanes.indexOf(id) * laneHeight,
  };
}

function drawLanes(svg, layout, exchange) {
  for (const id of layout.lanes) {
    const y = layout.y(id), note = id === CLIENT ? "" : role(id, exchange);
    const lane = el(svg, "g", { "data-lane": id });
    el(lane, "line", { x1: GUTTER - 4, x2: layout.width - 6, y1: y, y2: y, class: diagram.replicas[id] === "down" ? "lane down" : "lane" });
    el(lane, "text", { x: 8, y: y + 4 }, participant(id));
    if (note) el(lane, "text", { x: 8, y: y + 21, class: "dim role" }, note);
  }
}

// arrowOf returns the ends of a message's arrow. That of a lost one stops short of its lane.
function arrowOf(m, { x, y, slant }) {
  const x1 = x(m.sent) - (m.from === CLIENT ? slant : 0);
  const x2 = x(m.received) + (m.to === CLIENT || m.lost ? slant : 0);
  const y2 = y(m.to) + (m.lost ? 14 * Math.sign(y(m.from) - y(m.to)) : 0);
  return { x1, y1: y(m.from), x2, y2 };
}

// drawPhase draws the messages of one kind, and a bar over them in a row of its own.
function drawPhase(svg, layout, kind, row, messages) {
  const group = el(svg, "g", { class: kind });
  const y = 18 + row * PHASE_HEIGHT;
  el(group, "text", { x: 8, y, class: "dim" }, kind);
  if (!messages.length) return;
  const head = el(group, "marker", { id: `head-${kind}`, viewBox: "0 0 8 8", refX: 7, refY: 4, markerWidth: 6, markerHeight: 6, orient: "auto" });
  el(head, "path", { d: "M0 0L8 4L0 8z" });
  let from = Infinity, to = 0;
  for (const m of messages) {
    const arrow = arrowOf(m, layout);
    const line = el(group, "line", { ...arrow, class: m.lost ? "message lost" : "message", "marker-end": `url(#head-${kind})` });
    const timed = !m.lost && m.received > m.sent;
    el(line, "title", {}, `${kind}: ${participant(m.from)} to ${participant(m.to)}${timed ? `, ${interval(m.received - m.sent)}` : ""}`);
    from = Math.min(from, arrow.x1);
    to = Math.max(to, arrow.x2);
  }
  el(group, "rect", { x: from, y: y - 7, width: Math.max(4, to - from), height: 5, rx: 2, class: "phase" });
}

// drawAxis divides the events into as many parts as have room for a label, and gives each its duration.
function drawAxis(svg, { times, x, left, right, bottom }) {
  const last = times.length - 1, y = bottom + 26;
  const parts = Math.min(last, 8, Math.floor((right - left) / AXIS_LABEL_WIDTH));
  for (let i = 0; i < parts; i++) {
    const from = times[Math.round(last * i / parts)], to = times[Math.round(last * (i + 1) / parts)];
    el(svg, "path", { d: `M${x(from)} ${y - 4}v4H${x(to)}v-4`, class: "axis" });
    el(svg, "text", { x: (x(from) + x(to)) / 2, y: y + 16, "text-anchor": "middle", class: "dim" }, interval(to - from));
  }
}

function drawExchange(subject, exchange, width) {
  const svg = part("flow"), layout = layOut(subject, exchange, width);
  svg.replaceChildren();
  svg.setAttribute("height", layout.bottom + AXIS_HEIGHT);
  drawLanes(svg, layout, exchange);
  if (!exchange) return;
  subject.kinds.forEach((kind, row) => drawPhase(svg, layout, kind, row, exchange.messages.filter(m => m.what === kind)));
  for (const d of exchange.done) {
    const dot = el(svg, "circle", { cx: layout.x(d.at), cy: layout.y(d.replica), r: 4, class: "done" });
    el(dot, "title", {}, `${participant(d.replica)} ${subject.done}`);
  }
  drawAxis(svg, layout);
}

function notice() {
  if (paused) return "Paused. The cluster goes on, and this picture stays.";
  if (failure) return `The process that serves this page does not answer (${failure}). The picture may be outdated.`;
  const reporting = diagram?.replicas.filter(state => state === "up").length;
  if (reporting <= diagram?.f) return `Too few replicas report their messages: ${reporting} of ${diagram.replicas.length}, and a new picture needs ${diagram.f + 1}.`;
  return "";
}

// setText leaves equal text alone, which somebody may have selected.
function setText(id, text) {
  if (part(id).textContent !== text) part(id).textContent = text;
}

function render() {
  const key = part("controls").elements.subject.value, subject = subjects[key];
  const unreachable = failure !== "" && !paused;
  document.body.classList.toggle("unreachable", unreachable);
  document.title = unreachable ? "bfsd: no answer" : "bfsd: live diagram";
  setText("notice", notice());
  setText("pause", paused ? "Resume" : "Pause");
  for (const text of document.querySelectorAll("[data-subject]")) text.hidden = text.dataset.subject !== key;
  if (!diagram) return;

  const exchange = diagram[key], width = part("flow").getBoundingClientRect().width;
  if (exchange) exchange.messages ??= [];
  setText("caption", exchange ? subject.caption(exchange) : subject.none);
  setText("details", exchange ? subject.details(exchange) : subject.advice);
  const source = JSON.stringify([key, width, exchange, diagram.view, diagram.replicas]);
  if (source !== drawn) drawExchange(subject, exchange, width); // drawing closes a tooltip
  drawn = source;
}

async function refresh() {
  try {
    const answer = await fetch("api/diagram", { cache: "no-store", signal: AbortSignal.timeout(5000) });
    failure = answer.ok ? "" : `status ${answer.status}`;
    const data = answer.ok ? await answer.json() : diagram;
    if (!paused) diagram = data;
  } catch (e) {
    failure = e.name === "TimeoutError" ? "timeout" : "no connection";
  }
  render();
}

async function follow() {
  for (;;) {
    if (!document.hidden && !paused) await refresh();
    await new Promise(again => setTimeout(again, 1000));
  }
}

part("pause").addEventListener("click", () => {
  paused = !paused;
  render();
});
part("controls").addEventListener("change", render);
addEventListener("resize", render);
keepToken("status-link");
follow();
