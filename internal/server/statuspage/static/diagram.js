"use strict";

const duration = us => us >= 1e4 ? `${(us / 1e3).toFixed(1)} ms` : us >= 1e3 ? `${(us / 1e3).toFixed(2)} ms` : `${Math.round(us)} µs`;

// drawFlow draws a request like the paper's figure 1: a lane for the client and each replica, and an arrow for each message.
// Events are in order and evenly spaced; the times are at the bottom.
function drawFlow(picture) {
  const { svg, width, height } = canvas("flow");
  const about = document.getElementById("flow-about");
  const r = picture.request;
  const lanes = [-1, ...picture.replicas.map(x => x.id)];
  const top = 34, bottom = height - 28, left = 134, right = width - 50;
  const y = id => top + (bottom - top) * lanes.indexOf(id) / (lanes.length - 1);
  for (const id of lanes) {
    const gone = id >= 0 && !picture.replicas[id].up;
    el(svg, "line", { x1: left - 10, x2: right + 40, y1: y(id), y2: y(id), class: gone ? "lane down" : "lane" });
    const role = id >= 0 && r && id === r.primary ? " (primary)" : gone ? " ✗" : "";
    el(svg, "text", { x: 10, y: y(id) + 4 }, id < 0 ? "client" : `replica ${id}${role}`);
  }
  if (!r) {
    about.textContent = "none in the last seconds";
    el(svg, "text", { x: left + 20, y: top - 14, class: "dim" }, "waiting for a request that changes something …");
    return;
  }
  const ended = Math.max(...r.messages.map(m => Math.max(m.sent, m.received)));
  about.textContent = `batch ${r.seq} of view ${r.view}, ${r.requests} request${r.requests === 1 ? "" : "s"}, client ${r.client}; ${duration(ended)} in all`;
  // The client reports no times: its ends are drawn one step before and after the others.
  const times = [...new Set(r.messages.flatMap(m => m.received < 0 ? [m.sent] : [m.sent, m.received]))].sort((a, b) => a - b);
  const x = t => {
    let i = times.indexOf(t);
    if (i < 0) i = times.findIndex(u => u > t);
    return left + 40 + (right - left - 80) * (i < 0 ? times.length : i) / Math.max(1, times.length - 1);
  };
  const defs = el(svg, "defs");
  const head = el(defs, "marker", { id: "head", viewBox: "0 0 8 8", refX: 7, refY: 4, markerWidth: 6, markerHeight: 6, orient: "auto" });
  el(head, "path", { d: "M0 0L8 4L0 8z", fill: "context-stroke" });
  const phases = {};
  for (const m of r.messages) {
    const lost = m.received < 0;
    let x1 = x(m.sent), x2 = lost ? x1 + 24 : x(m.received);
    if (m.from < 0) x1 -= 30;
    if (m.to < 0) x2 += 30;
    const y1 = y(m.from), y2 = lost ? y1 + (y(m.to) - y1) * .3 : y(m.to);
    const line = el(svg, "line", { x1, x2, y1, y2, class: lost ? `${m.what} lost` : m.what, "marker-end": "url(#head)" });
    const who = id => id < 0 ? "the client" : `replica ${id}`;
    el(line, "title", {}, `${m.what}: ${who(m.from)} to ${who(m.to)}, sent at ${duration(m.sent)}${lost ? ", arrival not reported" : `, received at ${duration(m.received)}`}`);
    const p = phases[m.what] ||= { from: Infinity, to: 0 };
    p.from = Math.min(p.from, x1);
    p.to = Math.max(p.to, x2);
  }
  for (const s of r.executed || []) {
    el(el(svg, "circle", { cx: x(s.at), cy: y(s.replica), r: 3, class: "executed" }), "title", {}, `replica ${s.replica} executed it at ${duration(s.at)}`);
  }
  let row = 0;
  for (const [what, p] of Object.entries(phases).sort((a, b) => a[1].from - b[1].from)) {
    const at = 10 + 10 * (row++ % 2);
    el(svg, "text", { x: p.from, y: at, class: "dim" }, what);
  }
  for (const i of [0, Math.floor(times.length / 3), Math.floor(2 * times.length / 3), times.length - 1]) {
    if (times[i] !== undefined) el(svg, "text", { x: x(times[i]) - 12, y: height - 8, class: "dim" }, duration(times[i]));
  }
}

async function watch() {
  for (;;) {
    const answer = await fetch("api/diagram", { cache: "no-store" }).catch(() => null);
    if (answer?.ok) drawFlow(await answer.json());
    await new Promise(again => setTimeout(again, 1000));
  }
}

keepToken("status-link");
watch();
