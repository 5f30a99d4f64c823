// Tells a receipt from a balance proof, and checks either.
import { checkBalance } from "./balance.mjs";
import { Usage, need } from "./errors.mjs";
import { checkReceipt } from "./receipt.mjs";

/** "receipt", "balance" or undefined, for a normalised text. */
export const kindOf = text => /^raftbank (receipt|balance)/.exec(text)?.[1];

/** What a normalised text proves under parsed keys: its `kind`, and what `checkReceipt` or `checkBalance` returns. */
export async function checkProof(text, keys, request) {
  const kind = kindOf(text);
  need(kind, "this is not a receipt or balance proof");
  const proven = await (kind === "receipt" ? checkReceipt(text, keys, request) : checkBalance(text, keys));
  if (kind === "balance" && request) throw new Usage("a request applies only to receipts, and this is a balance proof");
  return { kind, ...proven };
}
