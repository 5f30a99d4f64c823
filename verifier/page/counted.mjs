// Answers "was I counted?" from a valid balance proof and the valid receipt of an attestation.
import { same } from "../js/bytes.mjs";
import { magnitude, money, unitsOf } from "../js/money.mjs";
import { onDay } from "../js/summary.mjs";

/** The tone, title and notes of the answer. */
export function counted({ account, state, header }, attestation) {
  const { prefix, as_of, totals } = attestation.request;
  const answer = (tone, title, ...notes) => ({ tone, title, notes });
  if (!account.startsWith(prefix)) {
    const why = `It covers only the accounts whose names start with "${prefix}".`;
    return answer("bad", `No: ${account} was not counted in this total`, why);
  }
  if (header.height !== BigInt(as_of)) {
    return answer("open", "Cannot tell: the balance and the total are from different moments",
      `Ask for a balance proof of ${account} at block ${as_of}. This one is at block ${header.height}.`);
  }
  const contradiction = why =>
    answer("bad", "The two proofs contradict each other", why, "Both are signed. Show them to an auditor.");
  if (!same(attestation.header.previous, header.hash)) return contradiction("They belong to different histories.");
  if (!state) return answer("bad", `No: ${account} was not counted in this total`, "There was no such account then.");

  const side = unitsOf(state) < 0n ? "negative" : "positive", ofAsset = totals.find(each => each.asset === state.asset);
  const sum = ofAsset && { amount: ofAsset[side], asset: state.asset };
  if (!sum || magnitude(unitsOf(state)) > magnitude(unitsOf(sum))) {
    return contradiction("The total is too small to include this balance.");
  }
  const among = side === "negative" ? `negative balances of ${money(sum)}` : `total of ${money(sum)}`;
  return answer("good",
    `Yes: ${account} was counted with ${money(state)} in the ${among} ${onDay(attestation.header.time)}`,
    "Both proofs are valid. Compare the balance with your own records.",
    "The signers vouch for the sum. It does not show that the operator has the money.");
}
