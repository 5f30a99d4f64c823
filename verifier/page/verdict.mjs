// From the texts in the form to what the page says about them.
import { Invalid, Newer, Usage } from "../js/errors.mjs";
import { factsOf } from "../js/facts.mjs";
import { keysOf } from "../js/keys.mjs";
import { paymentsOf, stillHeld } from "../js/movements.mjs";
import { checkProof, kindOf } from "../js/proof.mjs";
import { capitalized, onBothSides, summaryOf } from "../js/summary.mjs";
import { normalized } from "../js/text.mjs";
import { counted } from "./counted.mjs";

const NOUNS = { receipt: "receipt", balance: "balance proof" };

/**
 * Returns { tone, title, notes }, with `tables` if all proofs are valid, and with `wants` if a field should be opened.
 * The tone is "good", "open" (valid, but read it carefully; or incomplete) or "bad".
 */
export async function verdictOf(inputs) {
  let subject = "input";
  try {
    const given = id => inputs[id].trim() ? normalized(inputs[id]) : undefined;
    const texts = [given("receipt"), given("attestation")].filter(Boolean);
    if (!texts.length) return incomplete("Provide a receipt or a balance proof.");
    if (!texts.every(kindOf)) {
      return unverified('a proof begins with "raftbank receipt" or "raftbank balance", and this text does not');
    }
    if (!given("keys")) return incomplete("Provide the ledger’s public keys below, then press Verify.");
    subject = "keys file";
    const keys = await keysOf(given("keys")), proofs = [];
    for (const text of texts) {
      subject = NOUNS[kindOf(text)];
      proofs.push(await checkProof(text, keys, kindOf(text) === "receipt" ? given("request") : undefined));
    }
    return proofs.length === 1 ? ofOneProof(proofs[0]) : ofTwoProofs(proofs);
  } catch (error) {
    if (error instanceof Invalid) return { ...unverified(error.message), title: `The ${subject} is not valid.` };
    if (error instanceof Newer) return unverified(error.message);
    if (error instanceof Usage) return { ...incomplete(`${capitalized(error.message)}.`), wants: "request" };
    return unverified(browserFault(error));
  }
}

export const unverified = reason => ({ tone: "bad", title: "Nothing was verified.", notes: [`Reason: ${reason}`] });
const incomplete = advice => ({ tone: "open", title: "Nothing was verified yet.", notes: [advice] });
const isAttestation = ({ request }) => request?.verb === "attest" && request.outcome === "committed";

/** Whether a row is highlighted. */
export const standsOut = (label, text) => label === "value date" ? /LATER|EARLIER/.test(text)
  : /^(not executed: )?FORCED \S+ /.test(text);

function ofOneProof(proven) {
  const caveat = caveatOf(proven), notes = [`The ${NOUNS[proven.kind]} is valid${caveat ? `, but ${caveat}` : ""}.`];
  if (isAttestation(proven)) {
    notes.push(`To see whether you were counted, get your balance proof at block ${proven.request.as_of}, `
      + "and add it under “Was I counted?” below.");
  }
  const tables = [{ heading: "Details", rows: rowsOf(proven) }], wants = isAttestation(proven) && "attestation";
  return { tone: caveat ? "open" : "good", title: summaryOf(proven), notes, tables, wants };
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
  if (onBothSides(payments).includes(proven.account)) {
    return `${proven.account} both paid and was paid, so read the net amount`;
  }
  return (stillHeld(movements).length || movements.some(each => each.kind === "void"))
    && "not all of these amounts were paid";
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
  if (!globalThis.isSecureContext) {
    return "browsers verify signatures only on https pages, on localhost and in saved files. "
      + "Open this page over https, or save it and open the file.";
  }
  const isOld = error.name === "NotSupportedError" || !globalThis.crypto?.subtle || !"".isWellFormed;
  return isOld ? "this browser does not support Ed25519. Use a newer browser, or verify.py." : `${error}`;
}
