// Merkle proofs: in the trees of RFC 6962, the state tree and the movement tree.
import { hex, joined, sha256, utf8 } from "./bytes.mjs";
import { need } from "./errors.mjs";

export const leaf = data => sha256([0], data);
const join = (left, right) => sha256([1], left, right);

/** The root that a proof leads to from this leaf. */
export async function rootBy(path, hash, index, size) {
  need(index < size, "the index is outside its tree");
  if (size === 1n) {
    need(!path.length, "a proof has too many hashes");
    return hash;
  }
  need(path.length, "a proof has too few hashes");
  let left = 1n;
  while (left * 2n < size) left *= 2n;
  const [rest, last] = [path.slice(0, -1), path.at(-1)];
  return index < left ? join(await rootBy(rest, hash, index, left), last)
    : join(last, await rootBy(rest, hash, index - left, size - left));
}

export const bitOf = (key, depth) => key[depth >> 3] >> 7 - (depth & 7) & 1;

export async function stateLeaf(key, value, salt) {
  const plain = await sha256(value);
  return leaf(joined([key, salt ? await sha256(utf8("blinded"), salt, plain) : plain]));
}

/** The state root that a proof leads to from the subtree at this key's position. */
export async function stateRootBy(path, hash, key) {
  need(path.length <= 256, "a proof has too many hashes");
  for (const [at, sibling] of path.entries()) {
    hash = await (bitOf(key, path.length - 1 - at) ? join(sibling, hash) : join(hash, sibling));
  }
  return hash;
}

/** The movement root that a proof leads to from the bytes of a leaf. */
export async function movementRootBy(path, salt, bytes) {
  need(path.length <= 32, "a proof has too many hashes");
  let hash = await sha256([2], salt, bytes);
  for (const sibling of path) hash = await sha256([3], ...hex(hash) < hex(sibling) ? [hash, sibling] : [sibling, hash]);
  return hash;
}
