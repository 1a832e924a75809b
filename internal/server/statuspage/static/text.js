"use strict";
// A refresh touches only the nodes that have changed, so that selections and scroll positions stay.

function setText(id, text) {
  const e = document.getElementById(id);
  if (e.textContent !== text) e.textContent = text;
}

// update gives an element the children that fill(parent, data) makes.
function update(id, fill, data) {
  const old = document.getElementById(id), fresh = old.cloneNode(false);
  fill(fresh, data);
  patch(old, fresh);
}

// patch gives old the children of fresh. It keeps each child that has an equal, and patches those that differ only inside.
function patch(old, fresh) {
  const spare = [...old.childNodes], wanted = [...fresh.childNodes];
  const take = i => {
    const node = spare[i];
    if (node) spare[i] = undefined;
    return node;
  };
  const alike = (a, b) => a?.cloneNode(false).isEqualNode(b.cloneNode(false));
  let kept = wanted.map((node, i) => node.isEqualNode(spare[i] ?? null) ? take(i) : undefined);
  kept = wanted.map((node, i) => kept[i] ?? take(spare.findIndex(s => s?.isEqualNode(node))));
  wanted.forEach((node, i) => {
    if (kept[i]) return;
    kept[i] = take(spare.findIndex(s => alike(s, node))) ?? node;
    if (kept[i] !== node) patch(kept[i], node);
  });
  for (const node of spare) node?.remove();
  kept.forEach((node, i) => {
    if (old.childNodes[i] !== node) old.insertBefore(node, old.childNodes[i] ?? null);
  });
}

// Advice is the plain text that bfsd doctor prints. These patterns find the commands and the references in it.

// A word of the shell, as terminal.Quote writes it. A bare one leaves the punctuation after it to the sentence.
const shellWord = String.raw`(?:\$'(?:[^'\\]|\\.)*'|'[^']*'(?:\\''[^']*')*|[^\s']*[^\s'.,;:)])`;
const flagWithoutValue = "--(?:watch|undo|on|off|pause|version|certificate|id(?! [0-9I]))";
const argument = String.raw`(?:${flagWithoutValue}\b|--[a-z-]+=\w+|--[a-z-]+(?: (?!-)${shellWord})?|[A-Z]{2,}\b|\d+\b)`;
const commandGroup = "audit|backup|export-policy|gateway|handles|key|machine|member(?! command)|operator|quota|rescue|snapshot|tls";
const markup = new RegExp([
  String.raw`(?<page>docs/[a-z-]+\.md(?:#[\w-]+)?)`,
  String.raw`(?<=: )bfsd (?:snapshot delete|gateway remove)(?: ${shellWord})+$`, // names end the line
  String.raw`(?:/\S*/|\./)?\bbfsd(?: (?:${commandGroup}) (?!has )[a-z][a-z-]*| (?!never )[a-z][a-z-]*|(?= --))(?: ${argument})*`,
  String.raw`systemctl (?:start|edit) bfsd${shellWord}|ps -o \S+ -C bfsd|kill -CONT|vmstat 1|\b(?:dmesg|fsfreeze|sha256sum|smartctl|timedatectl)\b`,
].join("|"), "g");

// advise appends a line of advice, with commands as code, and references as links to the manual that this server has.
function advise(parent, line) {
  let end = 0;
  for (const found of line.matchAll(markup)) {
    parent.append(line.slice(end, found.index));
    if (found.groups.page) el(parent, "a", { href: found[0] }, found[0]);
    else el(parent, "code", {}, found[0]);
    end = found.index + found[0].length;
  }
  parent.append(line.slice(end));
}
