// The page around the receipt checker. It sends nothing to anybody.
"use strict";

const at = id => document.getElementById(id), PINNED = "raftbank keys";
const given = new URLSearchParams(location.hash.slice(1));

/** What was pasted may lack the line feed at its end. */
const textIn = id => at(id).value && `${at(id).value.replace(/\n+$/, "")}\n`;

/** Some browsers keep nothing for a page that was opened from a file. */
function pinned(keys) {
  try {
    return keys === undefined ? localStorage.getItem(PINNED) ?? "" : localStorage.setItem(PINNED, keys);
  } catch {
    return "";
  }
}

function row(name, value) {
  const [dt, dd] = ["dt", "dd"].map(tag => document.createElement(tag));
  dt.textContent = name;
  dd.textContent = visible(value);
  const isForced = name.startsWith("step ") && /^(not executed: )?FORCED /.test(value);
  if (isForced || (name === "value date" && /LATER|EARLIER/.test(value))) dd.className = "notice";
  return [dt, dd];
}

/** What is said has one of these classes: good, open or bad. */
function say(how, title, rows) {
  at("result").className = `says ${how}`;
  at("result").hidden = false;
  at("title").textContent = title;
  at("proven").replaceChildren(...rows.flatMap(([name, value]) => row(name, value)));
}

async function check() {
  if (!textIn("receipt") || !textIn("keys")) {
    return say("bad", "Provide both the receipt and the keys.", []);
  }
  try {
    const proven = await receipt(textIn("receipt"), textIn("keys"), textIn("request"));
    const { request, height, index, time, signers } = proven, [[, state], ...facts] = factsOf(proven);
    const title = `${state[0].toUpperCase()}${state.slice(1)}. The receipt is valid.`;
    say(request.outcome === "committed" && state !== FORCED ? "good" : "open", title, [
      ...facts,
      ["local time", new Date(Number(time)).toLocaleString()],
      ["block", `${height}, request ${index}`],
      ["signed by", signers.join(", ")],
    ]);
    pinned(textIn("keys"));
  } catch (error) {
    if (error instanceof Invalid) return say("bad", "The receipt is not valid.", [["reason", error.message]]);
    if (error instanceof Newer) return say("bad", "Nothing was verified.", [["reason", error.message]]);
    if (!isSecureContext) {
      const why = "Browsers verify signatures only on https pages, on localhost and in saved files. " +
        "Open this page over https, or save it and open the file.";
      return say("bad", "Nothing was verified.", [["reason", why]]);
    }
    const isOld = error.name === "NotSupportedError" || !globalThis.crypto?.subtle;
    const old = "This browser does not support Ed25519. Use a newer browser, or bankctl verify-receipt.";
    say("bad", "Nothing was verified.", [["reason", isOld ? old : `${error}`]]);
  }
}

/** This page as a file, with the keys in it. */
function save() {
  const copy = document.documentElement.cloneNode(true);
  copy.querySelector("#keys").textContent = at("keys").value;
  copy.querySelector("#result").hidden = true;
  const file = new Blob([`<!doctype html>\n${copy.outerHTML}`], { type: "text/html" });
  const link = document.createElement("a");
  link.href = URL.createObjectURL(file);
  link.download = "check-receipts.html";
  link.click();
  URL.revokeObjectURL(link.href);
}

for (const id of ["receipt", "keys", "request"]) {
  // Keys that come with a link would let the link decide whom to believe.
  if (id !== "keys") at(id).value ||= given.get(id) ?? "";
  at(`${id}-file`).addEventListener("change", async event => {
    const [file] = event.target.files;
    try {
      if (file) at(id).value = textOfFile(new Uint8Array(await file.arrayBuffer()));
    } catch (error) {
      at(id).value = "";
      say("bad", "Nothing was verified.", [["reason", error.message]]);
    }
  });
}
at("keys").value ||= pinned();
at("home").hidden = location.protocol === "file:";
at("check").addEventListener("submit", event => {
  event.preventDefault();
  check();
});
at("save").addEventListener("click", save);
if (at("receipt").value && at("keys").value) check();
