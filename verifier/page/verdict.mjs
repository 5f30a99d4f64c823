// From the texts in the form to what the page says about them.
import { Damaged, Invalid, Newer, OtherKeys, Usage } from "../js/errors.mjs";
import { LATER_CHANGES, factsOf, utcTime } from "../js/facts.mjs";
import { keysOf } from "../js/keys.mjs";
import { sumOf } from "../js/money.mjs";
import { paymentsOf, stillHeld } from "../js/movements.mjs";
import { checkProof, kindOf } from "../js/proof.mjs";
import { capitalized, noticeOf, onBothSides, summaryOf } from "../js/summary.mjs";
import { normalized } from "../js/text.mjs";
import { counted } from "./counted.mjs";
import { proofsIn } from "./extract.mjs";
import { headlineOf, itemsOf, recordedOf, withoutTopUps } from "./receipt.mjs";

const NOUNS = { receipt: "receipt", balance: "balance proof" };
const AROUND = "The text around the proof was ignored. None of it is proven.";
const UNWITNESSED = "No witness was checked, although these keys require it.";
const ASK_FOR_THE_FILE = "Nothing was verified. Mail programs wrap lines and change characters: ask for the original "
  + "file as an attachment, or for its link.";
const BROKEN_LINK = {
  tone: "open",
  title: "The link is incomplete or damaged.",
  notes: ["Nothing was verified. Mail and chat apps cut and change long links: copy the whole link and paste it below, "
    + "or ask for the receipt as a file."],
};
const CHANGED_LINK = "Do not accept it. The receipt was altered, or a mail or chat app changed its link. Ask for the "
  + "receipt as a file.";
const NEEDS_HTTPS = {
  tone: "open",
  title: "This page needs HTTPS.",
  notes: ["Nothing was verified. Browsers verify signatures only on https pages, on localhost and in saved files. Open "
    + "this address with https://, or ask its operator for an HTTPS link."],
};
const SITE_HAS_OTHER_KEYS = {
  warning: "This site publishes other keys, which accept this proof.",
  notes: ["Nothing was verified. A ledger gets new keys when it is restored from a backup. If you trust this site, "
    + "use its keys with the button below."],
};
const OTHER_KEYS = {
  ledger: "It is from another ledger, or from before this one was restored. It needs that ledger’s keys.",
  voters: "These keys do not list enough of its signers. Check that it is complete, and that you have the ledger’s keys "
    + "with their whole history, which its site has at /keys.txt.",
  witnesses: "These keys require witnesses, and too few have cosigned it. Ask for a witnessed one.",
};

/**
 * Returns { tone, title, notes }, with `tables` if all proofs are valid, and with `wants` if a field should be opened.
 * A receipt with movements also has `receipt`, and may have a `total` that precedes the title.
 * The tone is "good", "open" (valid, but read it carefully; or no verdict) or "bad". `lacks` is that of `OtherKeys`.
 *
 * `trusted` is the keys file of the site that shows the page, if there is one. If the proof is not one of that ledger,
 * the verdict has a `warning`.
 */
export async function verdictOf(inputs, { trusted, skipsWitnesses } = {}) {
  if (globalThis.isSecureContext === false) return NEEDS_HTTPS;
  let subject = "input";
  let texts = [];
  /** That of the proof that is being checked, if it came in one. */
  let link;
  const given = id => inputs[id].trim() ? normalized(inputs[id]) : undefined;
  const check = async keysText => {
    subject = "keys file";
    link = undefined;
    const keys = { ...await keysOf(keysText), ...skipsWitnesses && { required: 0 } };
    const proofs = [];
    for (const proof of texts) {
      const { text, request } = proof;
      link = proof.link;
      subject = NOUNS[kindOf(text)] ?? "receipt";
      // The field may still have the request of a link that was cut short.
      const apart = link ? request ?? given("request") : given("request") ?? request;
      proofs.push(await checkProof(text, keys, kindOf(text) === "receipt" ? apart : undefined));
    }
    return proofs;
  };
  try {
    const fields = [given("receipt"), given("attestation")].filter(Boolean).map(proofsIn);
    if (!fields.length) return incomplete("Provide a receipt or a balance proof.");
    if (fields.some(found => found.length > 1)) return unverified("this text has several proofs. Verify one at a time");
    if (fields.some(found => !found.length)) {
      return unverified('this text has no link to a proof, and no line "raftbank receipt" or "raftbank balance"');
    }
    texts = fields.flat();
    if (!given("keys")) return incomplete("Provide the ledger’s public keys below, then press Verify.");
    const proofs = await check(given("keys"));
    const verdict = proofs.length === 1 ? ofOneProof(proofs[0]) : ofTwoProofs(proofs);
    const hasSurroundings = texts.some(each => each.hasSurroundings);
    const cautions = [hasSurroundings && AROUND, ...new Set(proofs.map(noticeOf)), skipsWitnesses && UNWITNESSED];
    const warning = trusted && await check(trusted).then(() => undefined, error => foreign(error, proofs[0]));
    const tone = (warning || skipsWitnesses) && verdict.tone === "good" ? "open" : verdict.tone;
    return { ...verdict, tone, warning, notes: [...verdict.notes, ...cautions.filter(Boolean)] };
  } catch (error) {
    if (link && error instanceof Damaged || link === "cut" && error instanceof Invalid) return BROKEN_LINK;
    if (error instanceof Invalid) {
      const verdict = rejection(error, subject, texts[0]?.text, link);
      const isOfSite = verdict.lacks && trusted && await check(trusted).then(() => true, () => false);
      return isOfSite ? { ...verdict, ...SITE_HAS_OTHER_KEYS } : verdict;
    }
    if (error instanceof Newer) return unverified(error.message);
    if (error instanceof Usage) return { ...incomplete(`${capitalized(error.message)}.`), wants: "request" };
    return unverified(browserFault(error));
  }
}

function rejection(error, subject, text, link) {
  const notes = [`Reason: ${error.message}`];
  if (error instanceof Damaged) {
    return { tone: "open", title: `The ${subject} seems damaged in transit.`, notes: [ASK_FOR_THE_FILE] };
  }
  if (!(error instanceof OtherKeys) || subject === "keys file") {
    // Characters that an app has dropped from a link cannot be told from an alteration.
    const why = link ? [CHANGED_LINK] : notes;
    return { tone: "bad", title: `The ${subject} is not valid.`, notes: why, isRejected: subject !== "keys file" };
  }
  const { lacks } = error;
  const warning = lacks === "ledger" && `Another ledger: ${/^raftbank\/[0-9a-f]{64}$/m.exec(text)?.[0] ?? "unknown"}`;
  const title = `The ${subject} cannot be checked with these keys.`;
  return { tone: "open", title, warning, lacks, notes: [`Nothing was verified. ${OTHER_KEYS[lacks]}`, ...notes] };
}

/** The warning for a valid proof that the site's own keys refuse. Anybody can put a ledger's name on their own keys. */
function foreign({ lacks }, { checkpoint: { origin } }) {
  if (lacks === "witnesses") return undefined;
  return lacks === "ledger" ? `Another ledger than this site’s: ${origin}`
    : "The keys of this site’s ledger do not accept this proof.";
}

export const unverified = reason => ({ tone: "bad", title: "Nothing was verified.", notes: [`Reason: ${reason}`] });
const incomplete = advice => ({ tone: "open", title: "Nothing was verified yet.", notes: [advice] });
const isAttestation = ({ request }) => request?.verb === "attest" && request.outcome === "committed";

/** Whether a row is highlighted. */
export const standsOut = (label, text) => label === "value date" ? /LATER|EARLIER/.test(text)
  : /^(not executed: )?FORCED \S+ /.test(text);

function ofOneProof(proven) {
  const caveat = caveatOf(proven);
  const notes = [`The ${NOUNS[proven.kind]} is valid${caveat ? `, but ${caveat}` : ""}.`];
  if (proven.movements?.length) return ofMovements(proven, caveat, notes[0]);
  if (proven.kind === "receipt") notes.unshift(`Id ${proven.request.id}, recorded ${utcTime(proven.header.time)}.`);
  if (isAttestation(proven)) {
    notes.push(`To see whether you were counted, get your balance proof at block ${proven.request.as_of}, `
      + "and add it under “Was I counted?” below.");
  }
  const tables = [{ heading: "Details", rows: rowsOf(proven) }], wants = isAttestation(proven) && "attestation";
  return { tone: caveat ? "open" : "good", title: summaryOf(proven), notes, tables, wants };
}

/** A caveat keeps the whole summary as the title, because a large total would read as "paid". */
function ofMovements(proven, caveat, status) {
  const { date } = proven.request;
  const rows = rowsOf(proven);
  const valueDate = rows.find(([label, text]) => label === "value date" && standsOut(label, text));
  const receipt = {
    status,
    recorded: `Recorded ${recordedOf(proven)}${date && !valueDate ? `, with the value date ${date}` : ""}`,
    dateWarning: valueDate && `Value date ${valueDate[1]}`,
    items: itemsOf(proven),
    smallPrint: [
      `Id ${proven.request.id}.`,
      proven.account && `Only the movements of ${proven.account} are shown.`,
      paymentsOf(proven.movements).length && "Later refunds and later transfers are not shown.",
      rows.some(([, text]) => text === LATER_CHANGES) && `The receipt does not show ${LATER_CHANGES}.`,
    ].filter(Boolean).join(" "),
  };
  const headline = !caveat && headlineOf(proven) || { title: summaryOf(proven) };
  return { tone: caveat ? "open" : "good", ...headline, receipt, notes: [], tables: [{ heading: "Details", rows }] };
}

function ofTwoProofs(proofs) {
  const balance = proofs.find(({ kind }) => kind === "balance"), attestation = proofs.find(isAttestation);
  if (!balance || !attestation) {
    return incomplete("“Was I counted?” needs one balance proof and the receipt of one attestation. "
      + "To verify a single proof, leave that field empty.");
  }
  const tables = [balance, attestation].map(each => ({ heading: summaryOf(each), rows: rowsOf(each) }));
  return { ...counted(balance, attestation), tables };
}

/** Why a valid proof is not green, which readers take for "paid". */
function caveatOf(proven) {
  if (proven.kind === "balance") return !proven.state && "it shows that the account did not exist";
  if (isAttestation(proven)) return undefined;
  const { request, movements } = proven, payments = paymentsOf(movements);
  if (request.outcome !== "committed") return "it proves a refusal, not a payment";
  if (request.verb === "post" && !payments.length) return "it does not prove who paid how much to whom";
  if (!payments.length) return "it does not prove a payment";
  if (movements.some(each => each.force)) return "the payment was forced";
  if (flowsBack(payments)) return "money went back in the same request";
  // One account's receipt would not show the middle of a cycle.
  if (onBothSides(withoutTopUps(payments)).includes(proven.account) && !keepsMost(proven.account, payments)) {
    return `${proven.account} both paid and was paid, so read the net amount`;
  }
  return (stillHeld(movements).length || movements.some(each => each.kind === "void"))
    && "not all of these amounts were paid";
}

/** Whether an account keeps more than it passes on, as a shop does that pays a fee. */
function keepsMost(account, payments) {
  const total = side => sumOf(payments.filter(each => each[side] === account));
  return total("to") > 2n * total("from");
}

/** Whether the payments form a cycle. If not, dropping those whose payee pays nobody leaves none in the end. */
function flowsBack(payments) {
  const payers = new Set(payments.map(each => each.from)), onward = payments.filter(each => payers.has(each.to));
  return onward.length > 0 && (onward.length === payments.length || flowsBack(onward));
}

function rowsOf(proven) {
  const { header, index, checkpoint: { origin, signers } } = proven;
  const names = isWitness => signers.filter(each => each.isWitness === isWitness).map(({ name }) => name).join(", ");
  return [
    ...factsOf(proven),
    ["local time", new Date(Number(header.time)).toLocaleString()],
    ["block", index === undefined ? `${header.height}` : `${header.height}, request ${index}`],
    ["signed by", names(false)],
    ["witnesses", names(true) || "none checked: the keys file requires none"],
    ["ledger", origin],
  ];
}

function browserFault(error) {
  const isOld = error.name === "NotSupportedError" || !globalThis.crypto?.subtle || !"".isWellFormed;
  return isOld ? "this browser does not support Ed25519. Use a newer browser, or verify.py." : `${error}`;
}
