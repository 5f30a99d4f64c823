// Keeps the first page true while it is looked at. Everything on it also works without this.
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
