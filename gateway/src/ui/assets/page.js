// Refreshes the overview, and continues searches. Every page also works without this.
"use strict";

const live = document.getElementById("live"), lost = document.getElementById("lost");

/** Takes over what has changed. Whoever is at a button stays there. */
async function look() {
  const answer = await fetch("/live", { signal: AbortSignal.timeout(5_000) });
  if (answer.redirected) return location.reload(); // logged out
  if (!answer.ok) throw new Error(`unexpected HTTP status ${answer.status}`);
  const { body } = new DOMParser().parseFromString(await answer.text(), "text/html");
  const focus = document.activeElement?.id, now = [...body.children], before = [...live.children];
  if (live.matches(":active")) return; // a button is being pressed
  if (now.length !== before.length) live.replaceChildren(...now);
  else now.forEach((part, at) => part.isEqualNode(before[at]) || before[at].replaceWith(part));
  if (focus) document.getElementById(focus)?.focus();
}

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
      if (!answer.ok) throw new Error(`HTTP status ${answer.status}`);
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      goesOn = extend(list, page.querySelector("[data-page-rows]"));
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
