// The ending of every proof: its block is in a log that the nodes and witnesses have signed.
import { Bytes, I63, U64, base64, decimal, hex, same, utf8 } from "./bytes.mjs";
import { OtherKeys, need, shown } from "./errors.mjs";
import { field, hashes } from "./text.mjs";
import { leaf, rootBy } from "./trees.mjs";

/** A public key or the point in a signature: below the field's order, and not one of the few that prove nothing. */
export function isStrong(point) {
  const order = 2n ** 255n - 19n;
  const y = point.reduceRight((value, byte) => value << 8n | BigInt(byte), 0n) & 2n ** 255n - 1n;
  const eighth = 2707385501144840649318225287225658788936804267575313519463743609750303402022n;
  return y < order && ![0n, 1n, order - 1n, eighth, order - eighth].includes(y);
}

/** The checkpoint with these lines counts: a majority of the voters and the required witnesses have signed it. */
async function checkpointOf(text, signatures, { origin, witnesses, required, voters }) {
  need(text.length === 3, `a checkpoint must have 3 lines, found ${text.length}`);
  if (text[0] !== origin) throw new OtherKeys("ledger", "the checkpoint and the keys belong to different clusters");
  const size = decimal(text[1], U64, "the size"), root = base64(text[2], "the root", 32);
  const term = Math.max(0, voters.findLastIndex(({ since }) => since < size - 1n));
  const { keys } = voters[term];
  need(signatures.length <= 32, "a checkpoint has more than 32 signatures");
  const signers = [];
  const ids = new Set();
  for (const line of signatures) {
    const [, name, data] = /^\u2014 ([^ ]+) ([^ ]+)$/.exec(line) ?? [];
    need(name, `${shown(line)} is not a valid signature line`);
    const what = `the signature of ${shown(name)}`, from = new Bytes(base64(data, what), what), id = from.take(4);
    ids.add(`${name} ${hex(id)}`);
    const signer = [...keys, ...witnesses].find(key => key.name === name && same(key.id, id));
    if (!signer) continue; // C2SP: signatures of unknown keys must be ignored
    need(!signers.includes(signer), `${name} has signed twice`);
    const seconds = signer.kind === 4 ? from.number(8) : 0n, signature = from.take(64);
    need(seconds <= I63, `${what} has an invalid time`);
    const time = signer.kind === 4 ? `cosignature/v1\ntime ${seconds}\n` : "";
    from.end();
    const key = await crypto.subtle.importKey("raw", signer.key, "Ed25519", false, ["verify"]);
    const holds = isStrong(signature.subarray(0, 32))
      && await crypto.subtle.verify("Ed25519", key, signature, utf8(`${time}${text.join("\n")}\n`));
    need(holds, `the signature of ${name} is invalid`);
    signers.push(signer);
  }
  const votes = signers.filter(({ kind }) => kind === 1).length;
  if (2 * votes <= keys.length) {
    const hasSigned = key => ids.has(`${key.name} ${hex(key.id)}`);
    const hasLeft = key => !keys.some(each => each.name === key.name && same(each.id, key.id));
    const isByFormer = ({ keys: former }) =>
      2 * former.filter(hasSigned).length > former.length && former.filter(hasSigned).some(hasLeft);
    need(!voters.slice(0, term).some(isByFormer), "it is signed by voters who had been replaced at its height");
    const hint = signers.length < signatures.length ? ". The keys file does not list the other signers for that height"
      : ". Its last lines may also have been cut off";
    throw new OtherKeys("voters", `${votes} of ${keys.length} nodes have signed, which is not a quorum${hint}`);
  }
  const cosigned = signers.length - votes;
  if (cosigned < required) {
    throw new OtherKeys("witnesses",
      `${cosigned} of ${witnesses.length} witnesses have signed; the keys file requires ${required}`);
  }
  const named = signer => ({
    isWitness: signer.kind === 4,
    name: signer.name.replace(/^raftbank\/[^/]*\//, ""),
    left: signer.kind === 1 ? leftAt(signer, voters) : undefined,
  });
  return { origin, size, root, signers: signers.map(named), successors: voters[term + 1] };
}

/** The time of the change after which a voter's key never voted again, if there is one. */
function leftAt({ name, key }, voters) {
  const last = voters.findLastIndex(({ keys }) => keys.some(each => each.name === name && same(each.key, key)));
  return voters[last + 1]?.time;
}

/** The block is in the log that a checkpoint is of. */
export async function checkBlock(header, [proof, text, signatures], keys) {
  need(proof.shift() === "c2sp.org/tlog-proof@v1", "the block proof has an invalid first line");
  const index = decimal(field(proof, "index"), U64, "the height");
  need(index === header.height, "the proof is for a different block");
  const checkpoint = await checkpointOf(text, signatures, keys);
  const root = await rootBy(hashes(proof), await leaf(header.hash), index, checkpoint.size);
  need(same(root, checkpoint.root), "the block proof does not lead to the signed checkpoint");
  // Their keys may survive on old disks, and would otherwise sign new payments on a fork of the old chain.
  const { successors } = checkpoint;
  need(!successors || header.time <= successors.time,
    `its block is dated after the voters who signed it were replaced, in block ${successors?.since}`);
  return checkpoint;
}
