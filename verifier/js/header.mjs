// A proof's block header, and the salt that follows it.
import { Bytes, base64, sha256, utf8 } from "./bytes.mjs";
import { Newer, need } from "./errors.mjs";
import { field } from "./text.mjs";

/** The header version of a blinded block, and the highest that is known here. */
const BLINDED = 2n;

export async function headerOf(text) {
  const bytes = base64(text, "the block header"), from = new Bytes(bytes, "the block header");
  const version = from.number(4);
  if (version > BLINDED && version <= 255n) throw new Newer(`block version ${version}`);
  const isBlinded = version === BLINDED;
  need(version === 1n || isBlinded, `invalid block version ${version}`);
  from.take(32);
  const height = from.number(8), previous = from.take(32);
  from.take(8);
  const proposer = from.node(), time = from.number(8), count = from.number(4);
  const [transactions, state] = [from.take(32), from.take(32)];
  const blinding = isBlinded ? from.take(32) : undefined;
  from.take(1 + 8);
  from.end();
  const hash = await sha256(utf8("raftbank/block/1\n"), bytes);
  return { isBlinded, height, previous, proposer, time, count, transactions, state, blinding, hash };
}

/** Takes a proof's salt line from the front, if it has one. */
export function saltOf(lines, header) {
  if (!lines[0]?.startsWith("salt ")) return undefined;
  need(header.isBlinded, "a salt is given, but the block is not blinded");
  return base64(field(lines, "salt"), "the salt", 16);
}
