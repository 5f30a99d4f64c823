// Tells a receipt from a balance proof, and checks either.
import { checkBalance } from "./balance.mjs";
import { Damaged, Invalid, OtherKeys, Usage, need } from "./errors.mjs";
import { hasProofLayout } from "./layout.mjs";
import { checkReceipt } from "./receipt.mjs";

/** "receipt", "balance" or undefined, for a normalised text. */
export const kindOf = text => /^raftbank (receipt|balance)/.exec(text)?.[1];

/** What a normalised text proves under parsed keys: its `kind`, and what `checkReceipt` or `checkBalance` returns. */
export async function checkProof(text, keys, request) {
  const kind = kindOf(text);
  if (!kind && /raftbank (receipt|balance) v/.test(text)) throw new Damaged("other text stands before the proof");
  need(kind, "this is not a receipt or balance proof");
  const checking = kind === "receipt" ? checkReceipt(text, keys, request) : checkBalance(text, keys);
  const proven = await checking.catch(error => Promise.reject(explained(error, text)));
  if (kind === "balance" && request) throw new Usage("a request applies only to receipts, and this is a balance proof");
  return { kind, ...proven };
}

/** Says whether a proof was damaged in transit, was altered, or needs other keys. */
function explained(error, text) {
  if (!(error instanceof Invalid)) return error;
  if (!hasProofLayout(text)) return new Damaged("its lines are not laid out as they were issued");
  return error instanceof OtherKeys ? error : new Invalid(`altered or forged: ${error.message}`);
}
