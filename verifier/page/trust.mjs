// Which keys the page trusts at a ledger's own address: those that it remembers, or else those that the site publishes.
import { continues, keysOf } from "../js/keys.mjs";
import { normalized } from "../js/text.mjs";

const REMEMBERED = "raftbank keys";
const FETCH_TIMEOUT_MS = 10_000;
/** Only there does it remember keys. Pages on disk can share their storage, so another file could plant keys. */
export const IS_ON_SITE = location.protocol.startsWith("http") && location.pathname === "/check";
/** The text of each keys file; empty if there is none. */
export const known = { site: "", remembered: "" };

const tryKeysOf = async text => keysOf(normalized(text));

/** Reads both. The site's keys replace the remembered ones only as `rememberIfProven` allows. */
export async function loadKeys() {
  if (!IS_ON_SITE) return;
  try {
    known.remembered = localStorage.getItem(REMEMBERED) ?? "";
  } catch {
    // The user has blocked storage.
  }
  try {
    const response = await fetch("/keys.txt", { credentials: "omit", signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
    const text = normalized(await response.text());
    await keysOf(text);
    known.site = text;
  } catch {
    return; // The page then says that the site's keys are missing.
  }
  if (known.remembered) await rememberIfProven(known.site);
  else remember(known.site);
}

/** Remembers keys that the remembered ones prove. */
export async function rememberIfProven(text) {
  const isProven = await Promise.all([text, known.remembered].map(tryKeysOf))
    .then(([newer, older]) => continues(newer, older, text === known.site), () => false);
  if (isProven) remember(text);
}

export function remember(text) {
  known.remembered = normalized(text);
  try {
    localStorage.setItem(REMEMBERED, known.remembered);
  } catch {
    // The user has blocked storage.
  }
}

/** "site", "remembered" or "given". */
export function sourceOf(text) {
  return ["site", "remembered"].find(source => known[source] && known[source].trim() === text.trim()) ?? "given";
}
