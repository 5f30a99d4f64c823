// The page's form. A verdict is shown only while the inputs are those that it was reached for.
import { need } from "../js/errors.mjs";
import { INPUT_MAX, textOfFile } from "../js/text.mjs";
import { element, layoutOf } from "./layout.mjs";
import { fieldsOf } from "./link.mjs";
import { IS_ON_SITE, known, loadKeys, remember, rememberIfProven, sourceOf } from "./trust.mjs";
import { unverified, verdictOf } from "./verdict.mjs";

const FIELDS = ["receipt", "keys", "attestation", "request"];
const NO_SITE_KEYS = "This site’s keys could not be loaded. Reload to try again.";
const IS_FROM_WEB_UI = document.referrer.startsWith(`${location.origin}/`);
const byId = id => document.getElementById(id);
/** Rises with every change, which outdates a running verification. */
let revision = 0;
/** For each field, the reading of the file that is to fill it. */
const loading = new Map();
/** Until the keys are in their field. */
const keysLoaded = loadKeys().then(() => {
  byId("keys").value ||= known.remembered;
});

function show(verdict, buttons = []) {
  const result = Object.assign(byId("result"), { className: `says ${verdict.tone}`, hidden: false });
  result.replaceChildren(...layoutOf(verdict, buttons));
  // On a phone, the button is a screen below the verdict.
  result.focus({ preventScroll: true });
  result.scrollIntoView();
}

const blank = result => Object.assign(result, { className: "", hidden: true, textContent: "" });
const unfold = id => byId(id).closest("details")?.setAttribute("open", "");

function clearVerdict() {
  revision++;
  blank(byId("result"));
  foldForm(false);
}

function foldForm(isFolded) {
  byId("check").hidden = isFolded;
  byId("edit").hidden = !isFolded;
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

async function check({ skipsWitnesses = false, isFromLink = false } = {}) {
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
  const keysNote = usedKeys && whoseKeys(inputs.keys);
  if (IS_ON_SITE && isSecureContext && !inputs.keys) notes.push(NO_SITE_KEYS);
  // A customer who followed a link has nothing to fill in.
  foldForm(IS_ON_SITE && !IS_FROM_WEB_UI && isFromLink && Boolean(verdict.receipt));
  show({ ...verdict, notes, keysNote }, usedKeys ? offers(verdict, inputs.keys) : []);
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
  given: IS_ON_SITE ? "Keys used: those that you provided." : "Keys used: those in the form below.",
})[sourceOf(keys)];

/** The buttons below a verdict. */
function offers({ tables, lacks, warning }, keys) {
  const source = sourceOf(keys);
  const button = (text, onclick) => element("button", text, { type: "button", onclick });
  return [
    lacks === "witnesses" && button("Check without witnesses", () => check({ skipsWitnesses: true })),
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
  if (given.receipt) check({ isFromLink: true });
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
byId("edit").addEventListener("click", () => {
  foldForm(false);
  byId("receipt").focus();
});
byId("save").addEventListener("click", save);
byId("remembered").hidden = !IS_ON_SITE;
// A customer who followed a link has no login, and the site may publish nothing but this page.
byId("home").hidden = !IS_ON_SITE || !IS_FROM_WEB_UI;
followLink();
