"use strict";
// The page requests the cluster's state from its own server once a second, and less often while it is hidden.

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
  "bad choice": "a proposal that was too old, or had a wrong time or feature level",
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
    case "bad choice": return `${by} refused a proposal of replica ${m.about}${times}: it was too old, as after an outage, or had a wrong time or feature level`;
    case "link lost": return `${by} lost the connection to replica ${m.about}`;
    case "link back": return `${by} ${m.by.length > 1 ? "have" : "has"} a connection to replica ${m.about} again`;
    default: return `${plain(m.event)}${m.about >= 0 ? ` by replica ${m.about}` : ""} (reported by ${by})${times}`;
  }
}

function showFindings(ul, picture) {
  const findings = picture.findings || [];
  for (const f of findings) {
    const li = el(ul, "li", { class: f.severity });
    el(li, "span", { class: "severity" }, f.severity);
    const [title, ...details] = f.what.split("\n");
    el(li, "strong", {}, `${f.about}: ${title}`);
    for (const line of details) el(li, "p", {}, line.replace(/(?<=suspects replica \d+: )\w+/, plain).replace("(1 time", "(once"));
    for (const line of f.advice.split("\n")) advise(el(li, "p"), line);
  }
  if (!findings.length && picture.health === "good") el(ul, "li", { class: "ok" }, "Nothing needs attention.");
}

const grouped = n => n.toLocaleString("en");

function diskText(disk) {
  return `${size(disk.bytes)}, sync ${disk.sync_longest_ms > 0 ? `${disk.sync_ms.toFixed(1)} ms` : "-"}`;
}

function showReplicas(body, picture) {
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
    el(row, "td", { class: "number" }, grouped(s.committed));
    el(row, "td", { class: "number", title: `root at the checkpoint: ${s.stable_root}, now: ${s.root}` }, grouped(s.stable));
  }
}

function showGateways(body, picture) {
  const gateways = picture.gateways || [];
  for (const g of gateways) {
    const row = el(body, "tr");
    el(row, "td", {}, g.name);
    el(el(row, "td"), "span", { class: `health ${g.mounts_hang ? "down" : g.state === "connected" ? "good" : "idle"}` }, g.state);
    for (const text of [g.host, g.nfs, g.clients, (g.linked || []).join(" ")]) el(row, "td", {}, text);
    el(row, "td", { class: "number" }, g.cached === null ? "-" : `${Math.floor(100 * g.cached)} %`);
    el(row, "td", { class: "number" }, grouped(g.recalls ?? "-"));
  }
  if (!gateways.length) el(el(body, "tr"), "td", { colspan: 8 }, "none");
}

function size(bytes) {
  const units = [bytes === 1 ? "byte" : "bytes", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  while (unit < units.length - 1 && bytes / 2 ** (10 * unit) >= 1023.95) unit++; // never "1024.0 KiB"
  return `${(bytes / 2 ** (10 * unit)).toFixed(unit ? 1 : 0)} ${units[unit]}`;
}

function showBusiest(body, { busiest }) {
  const rows = [...busiest?.rows ?? []];
  if (busiest && Object.values(busiest.others).some(Boolean)) rows.push({ gateway: "(others)", ...busiest.others });
  for (const r of rows) {
    const row = el(body, "tr");
    for (const name of [r.gateway, r.machine || "-"]) el(row, "td", {}, name.replace(/\p{C}/gu, "?")); // some would reverse the text
    for (const calls of [r.changes, r.locks, r.reads]) el(row, "td", { class: "number" }, calls.toFixed(1));
    for (const bytes of [r.written_bytes, r.read_bytes]) el(row, "td", { class: "number" }, size(bytes));
  }
  if (!rows.length) el(el(body, "tr"), "td", { colspan: 7 }, busiest ? "none" : "unknown: too few replicas give their counts");
}

// The snapshots arrive oldest first, and are shown newest first.
function showSnapshots(body, picture) {
  const snapshots = picture.snapshots || [];
  if (!snapshots.length) el(el(body, "tr"), "td", { colspan: 5 }, picture.view === null ? "unknown" : "none");
  let sum = 0;
  for (const s of snapshots) {
    const row = el(body, "tr");
    body.prepend(row);
    sum += s.bytes;
    el(row, "td", {}, s.name);
    el(row, "td", {}, new Date(s.taken_ms).toLocaleString());
    el(row, "td", {}, s.scheduled ? "schedule" : "operator");
    el(row, "td", { class: "number" }, size(s.bytes));
    el(row, "td", { class: "number" }, size(sum));
  }
}

function showTimeline(ol, picture) {
  const moments = picture.timeline || [];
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

function showHeadline(health, text) {
  document.title = `bfsd: ${health}`;
  byId("verdict").className = health;
  setText("verdict", text);
}

let shown; // the last picture, and when it came by this browser's clock

function show(picture) {
  shown = { picture, at: Date.now() };
  document.body.classList.remove("outdated");
  byId("lost").hidden = true;
  showHeadline(picture.health, picture.verdict);
  setText("view", `${picture.epoch ? `epoch ${picture.epoch}, ` : ""}view ${picture.view ?? "unknown"}`);
  setText("room", picture.room);
  setText("snapshot-count", picture.snapshots?.length > 1 ? `${picture.snapshots.length}, the newest first; ` : "");
  setText("server", picture.server);
  setText("asof", new Date(picture.at_ms).toLocaleString());
  update("findings", showFindings, picture);
  update("replicas", showReplicas, picture);
  update("gateways", showGateways, picture);
  update("busiest", showBusiest, picture);
  update("snapshots", showSnapshots, picture);
  update("timeline", showTimeline, picture);
  showLoad(picture);
}

function age(ms) {
  const s = Math.round(ms / 1000);
  return s < 120 ? `${s} s` : s < 7200 ? `${Math.round(s / 60)} min` : `${Math.round(s / 3600)} hours`;
}

function explainLoss(box, reason) {
  el(el(box, "p"), "strong", {}, `The process that serves this page ${reason}.`);
  if (shown) el(box, "p", {}, `The values below are ${age(Date.now() - shown.at)} old.`);
  const advice = el(box, "p");
  advise(advice, "The other members may still work. To find out, run bfsd doctor");
  const others = (shown?.picture.replicas ?? []).filter(r => r.page && r.page !== `${location.origin}/`);
  others.forEach((r, i) => {
    advice.append(i ? ", " : ", or open the page of ");
    el(advice, "a", { href: r.page + location.hash }, `replica ${r.id}`);
  });
  advice.append(".");
}

function showLoss(reason) {
  document.body.classList.add("outdated");
  byId("lost").hidden = false;
  showHeadline("unknown", "Unknown: this page gets no answer.");
  update("lost", explainLoss, reason);
  byId("findings").replaceChildren();
}

async function look() {
  try {
    // A browser keeps the fragment out of requests and logs.
    const token = new URLSearchParams(location.hash.slice(1)).get("token");
    const headers = token ? { Authorization: `Bearer ${token}` } : {};
    const answer = await fetch("api/cluster", { headers, cache: "no-store", signal: AbortSignal.timeout(5000) });
    if (answer.ok) show(await answer.json());
    else showLoss(`answers with error ${answer.status}`);
  } catch {
    showLoss("does not answer");
  }
}

// A hidden tab goes on, because its title is still in sight.
async function watch() {
  for (;;) {
    await look();
    await new Promise(again => {
      setTimeout(again, document.hidden ? 10000 : 1000);
      document.onvisibilitychange = again;
    });
  }
}

keepToken("diagram-link");
watch();
