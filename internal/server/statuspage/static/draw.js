"use strict";
// Elements are created by name, and text is set as text, so a replica's text never becomes markup.

const SVG = "http://www.w3.org/2000/svg";

function el(parent, name, attributes = {}, text) {
  const e = parent instanceof SVGElement ? document.createElementNS(SVG, name) : document.createElement(name);
  for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
  if (text !== undefined) e.textContent = text;
  parent.append(e);
  return e;
}

function canvas(id) {
  const svg = document.getElementById(id);
  svg.replaceChildren();
  const { width, height } = svg.getBoundingClientRect();
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  return { svg, width, height };
}

// keepToken makes a link to another page of this address carry the fragment, which may hold a token.
function keepToken(id) {
  const copy = () => { document.getElementById(id).hash = location.hash; };
  addEventListener("hashchange", copy);
  if (location.hash) copy();
}

// drawChart draws up to two series over the last two minutes; a series is a list of [time in ms, value].
function drawChart(id, now, series) {
  const { svg, width, height } = canvas(id);
  const left = 46, bottom = height - 16, span = 120e3;
  const top = Math.max(0, ...series.flat().map(p => p[1])) || 1; // 1 if there are no values
  const nice = 10 ** Math.floor(Math.log10(top)), most = [1, 2, 5, 10].map(k => k * nice).find(k => k >= top) || 10 * nice;
  const x = t => left + (width - left - 8) * (1 - (now - t) / span), y = v => bottom - (bottom - 8) * v / most;
  for (const part of [0, .5, 1]) {
    el(svg, "line", { x1: left, x2: width - 8, y1: y(part * most), y2: y(part * most), class: "grid" });
    el(svg, "text", { x: 4, y: y(part * most) + 4, class: "dim" }, String(+(part * most).toPrecision(3)));
  }
  el(svg, "text", { x: left, y: height - 3, class: "dim" }, "2 min ago");
  el(svg, "text", { x: width - 30, y: height - 3, class: "dim" }, "now");
  series.forEach((points, i) => {
    const shown = points.filter(p => p[0] > now - span && p[0] <= now + 2000);
    if (shown.length) el(svg, "polyline", { points: shown.map(p => `${x(p[0])},${y(p[1])}`).join(" "), class: i ? "line-b" : "line-a" });
  });
}

// drawStrip marks the events of the last two minutes.
function drawStrip(now, moments, kind) {
  const { svg, width, height } = canvas("strip");
  const left = 46, span = 120e3;
  el(svg, "line", { x1: left, x2: width - 8, y1: height / 2, y2: height / 2, class: "grid" });
  el(svg, "text", { x: left, y: height - 2, class: "dim" }, "2 min ago");
  el(svg, "text", { x: width - 30, y: height - 2, class: "dim" }, "now");
  for (const m of moments) {
    if (m.at_ms < now - span) continue;
    const at = left + (width - left - 8) * (1 - (now - m.at_ms) / span);
    el(el(svg, "circle", { cx: at, cy: height / 2, r: 5, class: `mark ${kind(m)}` }), "title", {}, describe(m));
  }
}
