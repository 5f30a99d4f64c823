// Refreshes the overview, continues searches, checks downloads and copies links. Every page also works without this.
"use strict";

const [live, lost, failed] = ["live", "lost", "failed"].map(id => document.getElementById(id));
const parsed = async answer => new DOMParser().parseFromString(await answer.text(), "text/html");
const reason = async answer => (await parsed(answer)).querySelector("[role=alert]")?.textContent
  ?? `HTTP status ${answer.status}`;
let clicks = 0;

/** Changes only what differs, so that the focus, a selection and every scroll position stay. */
function update(parent, { childNodes }) {
  const wanted = [...childNodes];
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
  wanted.forEach((node, at) => {
    const old = parent.childNodes[at];
    if (!old) return parent.append(node);
    if (old.isEqualNode(node)) return;
    if (!node.attributes || old.nodeName !== node.nodeName) return old.replaceWith(node);
    for (const name of old.getAttributeNames()) if (!node.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of node.attributes) old.setAttribute(name, value);
    update(old, node);
  });
}

async function look() {
  const before = clicks, answer = await fetch("/live", { signal: AbortSignal.timeout(5_000) });
  if (answer.redirected) return location.reload(); // logged out
  if (!answer.ok) throw new Error(`unexpected HTTP status ${answer.status}`);
  const { body } = await parsed(answer);
  if (before === clicks && !live.matches(":active")) update(live, body);
}

// The second half of a double click could hit the opposite action.
live?.addEventListener("click", event => event.detail > 1 && event.target.closest("button") && event.preventDefault());

live?.addEventListener("submit", async event => {
  event.preventDefault();
  try {
    const answer = await fetch("/links", { method: "POST", body: new URLSearchParams(new FormData(event.target)) });
    if (new URL(answer.url).pathname === "/login") return location.assign(answer.url);
    if (!answer.ok) throw new Error(await reason(answer));
    clicks++;
    await look();
    failed.hidden = true;
  } catch (error) {
    Object.assign(failed, { textContent: error.message, hidden: false });
  }
});

async function keep() {
  for (;;) {
    await new Promise(resolve => setTimeout(resolve, 1_000));
    if (!document.hidden) lost.hidden = await look().then(() => true, () => false);
  }
}

// A line in the picture presses the button that belongs to it.
live?.addEventListener("click", event => {
  const press = event.target.closest("[data-press]")?.dataset.press;
  if (press) document.getElementById(press)?.click();
});

if (live) keep();

/** Adds the rows and the status of a search's next page to its list. Returns whether to go on. */
function extend(list, next) {
  const table = next.querySelector("table"), rows = list.querySelector("tbody");
  if (table && rows) rows.append(...table.tBodies[0].rows);
  else if (table) list.querySelector(".nothing").replaceWith(table);
  const count = list.querySelectorAll("tbody tr").length;
  if (count) list.querySelector(".found")?.replaceChildren(`${count} payment${count === 1 ? "" : "s"}. `);
  list.querySelector(".extent").replaceChildren(...next.querySelector(".extent").childNodes);
  const link = list.querySelector(".pager .button"), further = next.querySelector(".pager .button");
  if (further) Object.assign(link, { href: further.getAttribute("href"), textContent: further.textContent });
  else [link, list.querySelector(".so-far")].forEach(part => part?.remove());
  return further !== null && count < Number(list.dataset.pageRows);
}

/** Follows "Search further back" until the page is full, the ledger ends or the user stops it. */
async function search(list) {
  const link = list.querySelector(".pager .button"), stopped = new AbortController();
  const stop = Object.assign(document.createElement("button"), { textContent: "Stop", onclick: () => stopped.abort() });
  const say = text => list.querySelector(".extent strong")?.replaceChildren(text);
  const hadFocus = document.activeElement === link;
  link.after(stop);
  link.hidden = true;
  link.onclick = null;
  if (hadFocus) stop.focus();
  try {
    for (let goesOn = true; goesOn;) {
      say("Searching");
      const answer = await fetch(link.href, { signal: stopped.signal });
      if (answer.redirected) return location.reload(); // logged out
      if (!answer.ok) throw new Error(await reason(answer));
      goesOn = extend(list, (await parsed(answer)).querySelector("[data-page-rows]"));
    }
    say("Searched");
  } catch (error) {
    say(stopped.signal.aborted ? "Stopped" : `The search failed (${error.message})`);
    link.onclick = event => {
      event.preventDefault();
      search(list);
    };
  }
  link.hidden = false;
  if (document.activeElement === stop) link.focus();
  stop.remove();
}

const unfinished = document.querySelector(".extent progress")?.closest("[data-page-rows]");
if (unfinished) search(unfinished);

/** Fetches a file between an opening and a closing line, because a proxy can hide that it was cut off. */
async function wholeFile(url, progress) {
  url.searchParams.set("framed", "true");
  const answer = await fetch(url);
  if (answer.redirected) throw new Error("you are logged out");
  if (!answer.ok) throw new Error(await reason(answer));
  const name = /filename="(.+)"/.exec(answer.headers.get("Content-Disposition"))?.[1] ?? url.pathname.slice(1);
  let bytes = 0;
  const counted = answer.body.pipeThrough(new TransformStream({
    transform(piece, output) {
      progress(bytes += piece.length);
      output.enqueue(piece);
    },
  }));
  const body = await new Response(counted).blob(), start = await body.slice(0, 100).text();
  const first = start.slice(0, start.indexOf("\n") + 1), last = first.replace("begin", "end");
  const isWhole = first.startsWith("; raftbank begin ") && await body.slice(-last.length).text() === last;
  if (!isWhole) throw new Error("the file was cut off");
  return new File([body.slice(first.length, -last.length)], name);
}

/** Saves a download only once it is complete, and reports on it below its link or form. */
async function download(event, source, url) {
  event.preventDefault();
  if (source.ariaBusy) return;
  const row = source.closest(".row, form") ?? source;
  row.parentNode.querySelector(".downloading")?.remove();
  const status = Object.assign(document.createElement("p"), { className: "downloading", role: "status" });
  const progress = bytes => status.replaceChildren(`Downloading: ${Math.floor(bytes / 1e6)} MB`);
  const finished = new AbortController();
  addEventListener("beforeunload", leaving => leaving.preventDefault(), { signal: finished.signal });
  row.after(status);
  source.ariaBusy = "true";
  progress(0);
  try {
    const file = await wholeFile(url, progress).finally(() => finished.abort());
    // Without this type, a browser may append .txt to the name.
    const href = URL.createObjectURL(new Blob([file], { type: "application/octet-stream" }));
    Object.assign(document.createElement("a"), { href, download: file.name }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
    status.remove();
  } catch (error) {
    status.classList.add("says", "bad");
    status.replaceChildren(`The download failed, and nothing was saved: ${error.message}`);
  }
  source.ariaBusy = null;
}

for (const link of document.links) {
  if (link.pathname.endsWith(".csv")) link.onclick = event => download(event, link, new URL(link.href));
}
document.querySelector("form[action='/export']")?.addEventListener("submit", event => {
  const form = event.target;
  download(event, form, new URL(`${form.action}?${new URLSearchParams(new FormData(form))}`));
});

// After Back, a browser may restore a page as it was, with a button for something that has been done since.
if (document.querySelector("main form[method=post]")) onpageshow = event => event.persisted && location.reload();

// The response may never arrive.
const unrecorded = document.getElementById("unrecorded");
unrecorded?.previousElementSibling.addEventListener("submit", () => {
  unrecorded.replaceChildren("Sent. If no result appears, reload this page to see the outcome.");
});

// Browsers offer the clipboard only on https pages and localhost. Elsewhere, the link's own menu copies it.
const copy = document.getElementById("copy");
if (copy && navigator.clipboard) {
  const say = text => document.getElementById("copied").replaceChildren(text);
  copy.hidden = false;
  copy.onclick = () => navigator.clipboard.writeText(document.getElementById("link").href)
    .then(() => say("Copied"), error => say(`Not copied: ${error.message}`));
}
