"use strict";
// While it is visible, the page requests the cluster's state from its own server once a second.

const byId = id => document.getElementById(id);

const bad = new Set(["equivocation", "bad new view", "bad proposal", "diverging checkpoint", "state differs from stable checkpoint", "link lost", "bad log record"]);
const kind = m => bad.has(m.event) ? "bad" : ["view change", "bad choice", "in doubt", "fetching state", "undone"].includes(m.event) ? "warn" : "";

function list(ids) {
  return ids.length > 1 ? `${ids.slice(0, -1).join(", ")} and ${ids.at(-1)}` : String(ids[0]);
}

// The protocol's names for events, and for the reasons to replace a primary, in an operator's words.
const words = new Map(Object.entries({
  timeout: "a request waited too long",
  stalled: "a proposal was not agreed in time",
  joined: "other replicas asked for it",
  rejoining: "a replica is rejoining",
  primary_left: "the primary stepped down",
  stray: "another replica was waiting in that view",
  restarted: "the primary restarted",
  slow_primary: "the primary was too slow",
  lost_primary: "the primary could not be reached",
  term_over: "large calls had waited for long enough to try another primary",
  old_level: "the primary did not raise the feature level",
  refused: "a proposal was refused",
  equivocation: "contradictory proposals",
  "bad new view": "an invalid change of primary",
  "bad choice": "a proposal with a wrong time or feature level",
  "bad proposal": "an oversized proposal",
  "diverging checkpoint": "a state that differs from the others'",
  "in doubt": "voting paused, as earlier votes may be lost",
  rejoined: "voting resumed",
  undone: "an uncommitted change was rolled back",
  abandoned: "a proposal was given up",
}));

function plain(name) {
  const spaced = name.replace(/_/g, " ");
  return words.get(name) ?? words.get(spaced) ?? spaced;
}

function describe(m) {
  const by = m.by && m.by.length ? `replica${m.by.length > 1 ? "s" : ""} ${list([...m.by].sort())}` : "nobody";
  const times = m.count > 1 ? ` (${m.count} times)` : "";
  switch (m.event) {
    case "view change": return `${by} asked for a new primary (view ${m.view}): ${plain(m.reason)}${times}`;
    case "new view": return `view ${m.view} began, replica ${m.about} leads (reported by ${by})`;
    case "link lost": return `${by} lost the connection to replica ${m.about}`;
    case "link back": return `${by} ${m.by.length > 1 ? "have" : "has"} a connection to replica ${m.about} again`;
    default: return `${plain(m.event)}${m.about >= 0 ? ` by replica ${m.about}` : ""} (reported by ${by})${times}`;
  }
}

let findingsShown;

function showFindings(picture) {
  const findings = picture.findings || [], ul = byId("findings"), now = JSON.stringify([findings, picture.health]);
  if (now === findingsShown) return; // somebody may be selecting a command to copy it
  findingsShown = now;
  ul.replaceChildren();
  for (const f of findings) {
    const li = el(ul, "li", { class: f.severity });
    el(li, "span", { class: "severity" }, f.severity);
    const [title, ...details] = f.what.split("\n");
    el(li, "strong", {}, `${f.about}: ${title}`);
    for (const line of details) el(li, "p", {}, line.replace(/(?<=suspects replica \d+: )\w+/, plain).replace("(1 time", "(once"));
    el(li, "p", {}, f.advice);
  }
  if (!findings.length && picture.health === "good") el(ul, "li", { class: "ok" }, "Nothing needs attention.");
}

function diskText(disk) {
  return `${size(disk.bytes)}, sync ${disk.sync_longest_ms > 0 ? `${disk.sync_ms.toFixed(1)} ms` : "-"}`;
}

function showReplicas(picture) {
  const body = byId("replicas");
  body.replaceChildren();
  for (const r of picture.replicas) {
    const s = r.status, row = el(body, "tr", { class: `${r.role} ${r.up ? "up" : "down"}`, "data-replica": r.id });
    el(row, "td", {}, r.role === "primary" ? `${r.id} (primary)` : String(r.id));
    el(row, "td", { class: "host" }, r.address);
    el(el(row, "td"), "span", { class: `health ${r.health.replace(/ /g, "-")}`, title: r.error || "" }, r.health);
    if (!r.up) {
      el(row, "td", { colspan: 6, title: r.error || "" }, r.health === "down" ? "does not answer" : r.error || "counts for no quorum");
      continue;
    }
    if (r.health === "starting") { // its numbers are not known yet
      el(row, "td", { colspan: 6 }, r.rejoin);
      continue;
    }
    const hung = r.health === "hung";
    el(row, "td", {}, hung ? "hangs" : r.rejoin);
    el(row, "td", { title: r.disk || "" }, s.disk ? diskText(s.disk) : s.durability === "memory" ? "memory only" : "");
    el(row, "td", {}, (s.linked || []).join(" ") || "nobody");
    el(row, "td", { class: "number view" }, `${s.view}${s.active || hung ? "" : " (not begun)"}`);
    el(row, "td", { class: "number" }, String(s.committed));
    el(row, "td", { class: "number", title: `root at the checkpoint: ${s.stable_root}, now: ${s.root}` }, String(s.stable));
  }
}

function showGateways(picture) {
  const gateways = picture.gateways || [], body = byId("gateways");
  body.replaceChildren();
  for (const g of gateways) {
    const row = el(body, "tr");
    el(row, "td", {}, g.name);
    el(el(row, "td"), "span", { class: g.state === "connected" ? "health good" : "health" }, g.state);
    for (const text of [g.host, g.nfs, g.clients, (g.linked || []).join(" ")]) el(row, "td", {}, text);
    el(row, "td", { class: "number" }, g.cached === null ? "-" : `${Math.floor(100 * g.cached)} %`);
    el(row, "td", { class: "number" }, String(g.recalls ?? "-"));
  }
  if (!gateways.length) el(el(body, "tr"), "td", { colspan: 8 }, "none");
}

function size(bytes) {
  const units = [bytes === 1 ? "byte" : "bytes", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  while (unit < units.length - 1 && bytes / 2 ** (10 * unit) >= 1023.95) unit++; // never "1024.0 KiB"
  return `${(bytes / 2 ** (10 * unit)).toFixed(unit ? 1 : 0)} ${units[unit]}`;
}

function showBusiest({ busiest }) {
  const rows = [...busiest?.rows ?? []], body = byId("busiest");
  if (busiest && Object.values(busiest.others).some(Boolean)) rows.push({ gateway: "(others)", ...busiest.others });
  body.replaceChildren();
  for (const r of rows) {
    const row = el(body, "tr");
    for (const name of [r.gateway, r.machine || "-"]) el(row, "td", {}, name.replace(/\p{C}/gu, "?")); // some would reverse the text
    for (const calls of [r.changes, r.locks, r.reads]) el(row, "td", { class: "number" }, calls.toFixed(1));
    for (const bytes of [r.written_bytes, r.read_bytes]) el(row, "td", { class: "number" }, size(bytes));
  }
  if (!rows.length) el(el(body, "tr"), "td", { colspan: 7 }, busiest ? "none" : "unknown: too few replicas give their counts");
}

function showSnapshots(picture) {
  const snapshots = picture.snapshots || [], body = byId("snapshots");
  body.replaceChildren();
  if (!snapshots.length) el(el(body, "tr"), "td", { colspan: 5 }, picture.health === "stopped" ? "unknown" : "none");
  let sum = 0;
  for (const s of snapshots) {
    const row = el(body, "tr");
    sum += s.bytes;
    el(row, "td", {}, s.name);
    el(row, "td", {}, new Date(s.taken_ms).toLocaleString());
    el(row, "td", {}, s.scheduled ? "schedule" : "operator");
    el(row, "td", { class: "number" }, size(s.bytes));
    el(row, "td", { class: "number" }, size(sum));
  }
}

function showTimeline(picture) {
  const moments = picture.timeline || [], ol = byId("timeline");
  ol.replaceChildren();
  drawStrip(picture.at_ms, moments, kind);
  for (const m of moments) {
    const li = el(ol, "li", { class: kind(m) });
    el(li, "time", {}, new Date(m.at_ms).toLocaleTimeString());
    li.append(describe(m));
  }
  if (!moments.length) el(ol, "li", {}, "no events");
}

// median returns, for each second, the median of the replicas' values, which f liars cannot move at will. Seconds are identified by their end.
function median(replicas, value) {
  const seconds = new Map();
  for (const r of replicas) {
    for (const s of r.load || []) {
      const at = Math.round(s.at_ms / 1000) * 1000;
      if (!seconds.has(at)) seconds.set(at, []);
      seconds.get(at).push(value(s));
    }
  }
  return [...seconds].sort((a, b) => a[0] - b[0]).map(([at, v]) => [at, v.sort((a, b) => a - b)[Math.floor(v.length / 2)]]);
}

function showLoad(picture) {
  const now = picture.at_ms, up = picture.replicas.filter(r => r.up);
  drawChart("throughput", now, [median(up, s => s.executed), median(up, s => s.queried)]);
  drawChart("latency", now, [median(up, s => s.commit_us / 1e3)]);
  const calls = picture.calls || [];
  for (const id of ["calls-figure", "times-figure"]) byId(id).hidden = !calls.length;
  if (calls.length) {
    drawChart("calls", now, [calls.map(s => [s.at_ms, s.calls])]);
    drawChart("times", now, [calls.map(s => [s.at_ms, s.mean_us / 1e3]), calls.map(s => [s.at_ms, s.max_us / 1e3])]);
  }
}

function show(picture) {
  byId("verdict").textContent = picture.verdict;
  byId("view").textContent = `${picture.epoch ? `epoch ${picture.epoch}, ` : ""}view ${picture.view}`;
  byId("verdict").className = picture.health;
  byId("room").textContent = picture.room;
  byId("server").textContent = picture.server;
  byId("asof").textContent = new Date(picture.at_ms).toLocaleString();
  document.title = `bfsd: ${picture.health}`;
  showFindings(picture);
  showReplicas(picture);
  showGateways(picture);
  showBusiest(picture);
  showLoad(picture);
  showSnapshots(picture);
  showTimeline(picture);
}

async function look() {
  try {
    // A browser keeps the fragment out of requests and logs.
    const token = new URLSearchParams(location.hash.slice(1)).get("token");
    const headers = token ? { Authorization: `Bearer ${token}` } : {};
    const answer = await fetch("api/cluster", { headers, cache: "no-store", signal: AbortSignal.timeout(5000) });
    if (!answer.ok) throw new Error(`it answers ${answer.status}`);
    show(await answer.json());
  } catch (e) {
    byId("verdict").textContent = `The process that serves this page does not answer (${e.message}). The data below are outdated.`;
    byId("verdict").className = "lost";
    byId("findings").replaceChildren();
    findingsShown = undefined;
  }
}

async function watch() {
  for (;;) {
    if (!document.hidden) await look();
    await new Promise(again => setTimeout(again, 1000));
  }
}

keepToken("diagram-link");
document.addEventListener("visibilitychange", () => { if (!document.hidden) look(); });
watch();
