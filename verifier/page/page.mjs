// The page's form. A verdict is shown only while the inputs are those that it was reached for.
import { need } from "../js/errors.mjs";
import { visible } from "../js/facts.mjs";
import { INPUT_MAX, textOfFile } from "../js/text.mjs";
import { fieldsOf } from "./link.mjs";
import { IS_ON_SITE, known, loadKeys, remember, rememberIfProven, sourceOf } from "./trust.mjs";
import { standsOut, unverified, verdictOf } from "./verdict.mjs";

const FIELDS = ["receipt", "keys", "attestation", "request"];
const NO_SITE_KEYS = "This site’s keys could not be loaded. Reload to try again.";
const byId = id => document.getElementById(id);
/** Rises with every change, which outdates a running verification. */
let revision = 0;
/** For each field, the reading of the file that is to fill it. */
const loading = new Map();
/** Until the keys are in their field. */
const keysLoaded = loadKeys().then(() => {
  byId("keys").value ||= known.remembered;
});

const element = (tag, text, properties) =>
  Object.assign(document.createElement(tag), { textContent: visible(text) }, properties);

function table({ heading, rows }) {
  const list = document.createElement("dl");
  for (const [label, text] of rows) {
    list.append(element("dt", label), element("dd", text, standsOut(label, text) ? { className: "notice" } : {}));
  }
  return [element("h3", heading), list];
}

function show({ tone, warning, title, notes, tables = [] }, buttons = []) {
  const result = Object.assign(byId("result"), { className: `says ${tone}`, hidden: false });
  const paragraphs = notes.map(note => element("p", note));
  const above = warning ? [element("p", warning, { className: "notice", role: "alert" })] : [];
  const heading = element("h2", title, { id: "title" });
  result.replaceChildren(...above, heading, ...paragraphs, ...buttons, ...tables.flatMap(table));
  // On a phone, the button is a screen below the verdict.
  result.focus({ preventScroll: true });
  result.scrollIntoView();
}

const blank = result => Object.assign(result, { className: "", hidden: true, textContent: "" });
const unfold = id => byId(id).closest("details")?.setAttribute("open", "");

function clearVerdict() {
  revision++;
  blank(byId("result"));
}

function changed(id) {
  loading.delete(id);
  clearVerdict();
}

function fill(id, text) {
  byId(id).value = text;
  if (text) unfold(id);
  changed(id);
}

async function check(skipsWitnesses = false) {
  await Promise.allSettled([keysLoaded, ...loading.values()]);
  clearVerdict();
  const started = revision;
  const inputs = Object.fromEntries(FIELDS.map(id => [id, byId(id).value]));
  const reference = known.site || known.remembered;
  const trusted = reference.trim() === inputs.keys.trim() ? "" : reference;
  const verdict = await verdictOf(withLink(inputs), { trusted, skipsWitnesses });
  const usedKeys = verdict.tables || verdict.lacks || verdict.isRejected;
  if (IS_ON_SITE && verdict.tables) await rememberIfProven(inputs.keys);
  if (revision !== started) return;
  for (const id of FIELDS) if (inputs[id] || id === verdict.wants) unfold(id);
  const notes = [...verdict.notes];
  if (IS_ON_SITE && usedKeys) notes.push(whoseKeys(inputs.keys));
  if (IS_ON_SITE && isSecureContext && !inputs.keys) notes.push(NO_SITE_KEYS);
  show({ ...verdict, notes }, usedKeys ? offers(verdict, inputs.keys) : []);
}

/** The link in the place of the fields that it filled, unless they were edited. Only it shows whether it was cut. */
function withLink(inputs) {
  const given = fieldsOf(location.hash.slice(1));
  const isUnedited = given.receipt && given.receipt === inputs.receipt && given.request === inputs.request;
  return isUnedited && location.hash.startsWith("#receipt") ? { ...inputs, receipt: location.hash } : inputs;
}

const whoseKeys = keys => ({
  site: `Keys used: those that ${location.host} publishes.`,
  remembered: "Keys used: those that this browser remembers.",
  given: "Keys used: those that you provided.",
})[sourceOf(keys)];

/** The buttons below a verdict. */
function offers({ tables, lacks, warning }, keys) {
  const source = sourceOf(keys);
  const button = (text, onclick) => element("button", text, { type: "button", onclick });
  return [
    lacks === "witnesses" && button("Check without witnesses", () => check(true)),
    known.site && source !== "site" && (lacks || warning) && button("Use this site’s keys", () => trust(known.site)),
    IS_ON_SITE && tables && source === "given" && button("Remember these keys", () => trust(keys)),
  ].filter(Boolean);
}

/** Replaces the remembered keys by others that they do not prove. */
function trust(keys) {
  const whose = keys === known.site ? `that ${location.host} publishes now` : "that you provided";
  const question = `From now on, trust the keys ${whose}? Those that this browser remembers do not vouch for them.`;
  if (!confirm(question)) return;
  remember(keys);
  fill("keys", known.remembered);
  check();
}

async function readOne(files) {
  need(files.length === 1, "drop one file at a time, each on its own field");
  need(files[0].size <= INPUT_MAX, "the file is too long");
  return textOfFile(new Uint8Array(await files[0].arrayBuffer()));
}

async function load(id, files) {
  fill(id, "");
  const reading = readOne(files);
  loading.set(id, reading);
  try {
    const text = await reading;
    if (loading.get(id) === reading) fill(id, text);
  } catch (error) {
    if (loading.get(id) === reading) show(unverified(error.message));
  }
}

/** Keys never come from the link, which would then decide whom to believe. */
function followLink() {
  const given = fieldsOf(location.hash.slice(1));
  for (const id of FIELDS) if (id !== "keys") fill(id, given[id]);
  if (given.receipt) check();
}

/** Downloads this page with the keys, and without any proof or verdict. */
function save() {
  const copy = document.documentElement.cloneNode(true);
  copy.querySelector("#keys").textContent = byId("keys").value;
  blank(copy.querySelector("#result"));
  const href = URL.createObjectURL(new Blob([`<!doctype html>\n${copy.outerHTML}`], { type: "text/html" }));
  element("a", "", { href, download: "check-receipts.html" }).click();
  URL.revokeObjectURL(href);
}

for (const id of FIELDS) {
  byId(id).addEventListener("input", () => changed(id));
  byId(`${id}-file`).addEventListener("change", ({ target }) => {
    if (target.files.length) load(id, [...target.files]);
    // Otherwise choosing the same file again would go unnoticed, even if it was edited since.
    target.value = "";
  });
}
addEventListener("dragover", event => {
  if (event.dataTransfer.types.includes("Files")) event.preventDefault();
});
addEventListener("drop", event => {
  if (!event.dataTransfer.files.length) return;
  event.preventDefault();
  const id = event.target.closest(".given, details")?.querySelector("textarea").id ?? "receipt";
  load(id, [...event.dataTransfer.files]);
});
addEventListener("hashchange", followLink);
byId("check").addEventListener("submit", event => {
  event.preventDefault();
  check();
});
byId("save").addEventListener("click", save);
byId("remembered").hidden = !IS_ON_SITE;
// A customer who followed a link has no login, and the site may publish nothing but this page.
byId("home").hidden = !IS_ON_SITE || !document.referrer.startsWith(`${location.origin}/`);
followLink();
