// Balance proofs, also of accounts that do not exist.
import { I63, NAME, U64, base64, joined, number, same, sha256, utf8 } from "./bytes.mjs";
import { checkBlock } from "./checkpoint.mjs";
import { Older, checkVersion, need, shown } from "./errors.mjs";
import { headerOf, saltOf } from "./header.mjs";
import { Members } from "./request.mjs";
import { field, hashes, optionalField, partsOf } from "./text.mjs";
import { bitOf, leaf, stateLeaf, stateRootBy } from "./trees.mjs";

/** Returns { header, checkpoint, account, state }. If the account exists, its state is { amount, asset, overdraft }. */
export async function checkBalance(text, keys) {
  checkVersion(text, "balance");
  const [lines, ...ending] = partsOf(text, 4, "the balance proof");
  need(lines.shift() === "raftbank balance v1", "the first line is not a balance proof header");
  const account = field(lines, "account"), key = base64(field(lines, "key"), "the key", 32);
  need(NAME.test(account), `${shown(account)} is not a valid account name`);
  need(same(key, await sha256(utf8(`raftbank/account/1\n${account}`))), "the key does not match the account");
  const balance = field(lines, "balance"), exists = balance !== "none";
  const overdraft = exists ? optionalField(lines, "overdraft") : undefined;
  const header = await headerOf(field(lines, "block")), salt = saltOf(lines, header);
  if (exists && overdraft === undefined) {
    need(!header.isBlinded && /^-?[0-9]+$/.test(balance), "the balance proof has no overdraft line");
    throw new Older();
  }
  need(exists || !salt, "a salt is given for an account that does not exist");
  const other = exists ? undefined : optionalField(lines, "other"), path = hashes(lines);
  const { state, value } = exists ? accountState(account, balance, overdraft) : {};
  const subtree = await (exists ? stateLeaf(key, value, salt) : subtreeWithout(key, other, path));
  need(same(await stateRootBy(path, subtree, key), header.state), "the balance is not in the block, or was altered");
  return { header, account, state, checkpoint: await checkBlock(header, ending, keys) };
}

/** The state that these lines describe, and its value in the state tree. */
function accountState(account, balance, overdraft) {
  const [, amount, part = "", asset] = /^(-?(?:0|[1-9][0-9]{0,38})(?:\.([0-9]{1,18}))?)(?: (.+))?$/.exec(balance) ?? [];
  need(amount && (asset || !part), `the balance ${shown(balance)} is not a valid amount`);
  const units = BigInt(amount.replace(".", "")), least = /^world(:|$)/.test(account) ? -(2n ** 127n) : -I63;
  need(units >= least && units <= I63 && amount.startsWith("-") === units < 0n, "the balance is out of range");
  const of = new Members({ overdraft, ...asset && { asset, decimals: part.length } });
  const terms = overdraft === "closed" ? [of.asset(part.length), number(8, U64)] : [of.terms()];
  return { state: { amount, asset, overdraft }, value: joined([number(16, BigInt.asUintN(128, units)), ...terms]) };
}

/** The hash at the position of a key that is absent: of nothing, or of another key's leaf. */
async function subtreeWithout(key, other, path) {
  if (other === undefined) return new Uint8Array(32);
  const bytes = base64(other, "the other leaf", 64);
  const isOnPath = path.every((_, depth) => bitOf(bytes, depth) === bitOf(key, depth));
  need(isOnPath && !same(bytes.subarray(0, 32), key), "the other leaf is the account's, or is not on its path");
  return leaf(bytes);
}
