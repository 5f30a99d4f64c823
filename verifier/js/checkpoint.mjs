// The ending of every proof: its block is in a log that the nodes and witnesses have signed.
import { Bytes, I63, U64, base64, decimal, same, utf8 } from "./bytes.mjs";
import { need, shown } from "./errors.mjs";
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
  need(text[0] === origin, "the checkpoint and the keys belong to different clusters");
  const size = decimal(text[1], U64, "the size"), root = base64(text[2], "the root", 32);
  const { keys } = voters.findLast(({ since }) => since < size - 1n) ?? voters[0];
  need(signatures.length <= 32, "a checkpoint has more than 32 signatures");
  const signers = [];
  for (const line of signatures) {
    const [, name, data] = /^\u2014 ([^ ]+) ([^ ]+)$/.exec(line) ?? [];
    need(name, `${shown(line)} is not a valid signature line`);
    const what = `the signature of ${shown(name)}`, from = new Bytes(base64(data, what), what), id = from.take(4);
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
  const hint = signers.length < signatures.length
    ? ". The other signers are not in the keys file: is it outdated?" : "";
  need(2 * votes > keys.length, `${votes} of ${keys.length} nodes have signed, which is not a quorum${hint}`);
  const cosigned = signers.length - votes;
  need(cosigned >= required,
    `${cosigned} of ${witnesses.length} witnesses have signed; the keys file requires ${required}`);
  const named = ({ kind, name }) => ({ isWitness: kind === 4, name: name.replace(/^raftbank\/[^/]*\//, "") });
  return { origin, size, root, signers: signers.map(named) };
}

/** The block is in the log that a checkpoint is of. */
export async function checkBlock(header, [proof, text, signatures], keys) {
  need(proof.shift() === "c2sp.org/tlog-proof@v1", "the block proof has an invalid first line");
  const index = decimal(field(proof, "index"), U64, "the height");
  need(index === header.height, "the proof is for a different block");
  const checkpoint = await checkpointOf(text, signatures, keys);
  const root = await rootBy(hashes(proof), await leaf(header.hash), index, checkpoint.size);
  need(same(root, checkpoint.root), "the block proof does not lead to the signed checkpoint");
  return checkpoint;
}
