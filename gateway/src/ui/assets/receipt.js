// Checks a receipt of a raftbank against a keys file: receipt(text, keys, request) says what is proven, or throws.
//
// It is written from docs/reference/formats.md alone, shares nothing with the servers, and asks nobody. All it needs is
// the browser's own SHA-256 and Ed25519. It is a plain script, so that it runs in a saved page too. The sections have
// the names that they have on that page.
"use strict";

/** What was to be checked does not hold. The message says why. */
class Invalid extends Error {}

/** Nothing was checked: a later version may have added this. */
class Newer extends Error {
  constructor(what) {
    super(`written by a newer version of raftbank, or altered: this page does not support ${what}`);
  }
}

/** Nothing was checked: the request has no author field, not even a misspelled one, as in format 3. */
class Older extends Newer {
  message = "written in format 3, or altered: check it with bankctl verify-receipt or verify.py";
}

/** The position of a name in an append-only list. An unknown one may be new, unless it is one letter off a known one. */
function positionIn(names, name, what) {
  const isNear = known => known.length === name.length && [...known].filter((c, at) => c !== name[at]).length <= 1;
  if (!names.some(isNear) && /^[a-z_]{1,32}$/.test(name)) throw new Newer(`${what} ${shown(name)}`);
  need(names.includes(name), `unknown ${what} ${shown(name)}`);
  return names.indexOf(name);
}

/** Before anything else is read: a later format may have other parts. */
function checkVersion(text, kind) {
  const [, version] = new RegExp(`^raftbank ${kind} v([2-9]|[1-9][0-9]{1,18})\n`).exec(text) ?? [];
  if (version) throw new Newer(`${kind} format v${version}`);
}

const need = (holds, why) => {
  if (!holds) throw new Invalid(why);
};
const shown = text => JSON.stringify(text.length > 80 ? text.slice(0, 80) + "…" : text);

// ---- Conventions

const I63 = 2n ** 63n - 1n, U64 = 2n ** 64n - 1n;
const NAME = /^[a-zA-Z0-9._:-]{1,64}$/, NODE = /^[a-zA-Z0-9._-]{1,32}$/, CODE = /^[A-Z][A-Z0-9]{1,14}$/;
const FILE_MAX = 4 << 20;
/** The header version of a blinded block, and the highest that is known here. */
const BLINDED = 2n;

const utf8 = text => new TextEncoder().encode(text);
const ascii = bytes => Array.from(bytes, byte => String.fromCharCode(byte)).join("");
const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join("");
const same = (a, b) => hex(a) === hex(b);
const sha256 = async (...parts) => new Uint8Array(await crypto.subtle.digest("SHA-256", joined(parts)));

function joined(parts) {
  const all = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  parts.reduce((at, part) => (all.set(part, at), at + part.length), 0);
  return all;
}

/** A number in so many bytes. */
const number = (size, value) =>
  Uint8Array.from({ length: size }, (_, at) => Number(BigInt(value) >> BigInt(8 * (size - 1 - at)) & 255n));
/** Bytes, or text, behind its length. */
function sized(size, data) {
  const bytes = typeof data === "string" ? utf8(data) : data;
  return joined([number(size, bytes.length), bytes]);
}

function decimal(text, most, what) {
  const fits = /^(0|[1-9][0-9]{0,19})$/.test(text) && BigInt(text) <= most;
  need(fits, `${what} ${shown(text)} is not a valid number`);
  return BigInt(text);
}

/** Takes one field after the other from bytes. */
class Bytes {
  constructor(left, what) {
    Object.assign(this, { left, what });
  }
  take(size) {
    need(this.left.length >= size, `${this.what} is truncated`);
    const taken = this.left.subarray(0, size);
    this.left = this.left.subarray(size);
    return taken;
  }
  number(size) {
    return this.take(size).reduce((value, byte) => value << 8n | BigInt(byte), 0n);
  }
  node() {
    const name = ascii(this.take(Number(this.number(1))));
    need(NODE.test(name), `${shown(name)} is not a valid node name`);
    return name;
  }
  end() {
    need(!this.left.length, `${this.what} has trailing bytes`);
  }
}

// ---- Base64, and exact spelling

function base64(text, what, size) {
  let binary;
  try {
    binary = atob(text);
  } catch {
    throw new Invalid(`${what} is not base64`);
  }
  need(btoa(binary) === text, `${what} is not canonical base64`);
  need(size === undefined || binary.length === size, `${what} has ${binary.length} bytes, not ${size}`);
  return Uint8Array.from(binary, char => char.charCodeAt(0));
}

/** Undoes what e-mail and editors do to a text: a byte order mark, line ends, blanks around lines and text. */
function normalized(text) {
  need(text.length <= 4 * FILE_MAX, "a file is too long");
  const lines = trimmed(text, "\ufeff", "").split("\n").flatMap(line => trimmed(line, "", "\r").split("\r"));
  return `${trimmed(lines.map(line => trimmed(line, " \t\u00a0")).join("\n"), "\n")}\n`;
}

/** Without these characters at its start and its end. A regular expression would take quadratic time. */
function trimmed(text, atStart, atEnd = atStart) {
  let [start, end] = [0, text.length];
  while (start < end && atStart.includes(text[start])) start++;
  while (start < end && atEnd.includes(text[end - 1])) end--;
  return text.slice(start, end);
}

/** The text of a file in UTF-8, UTF-16 or Windows-1252. */
function textOfFile(bytes) {
  const [first, second] = bytes;
  const encoding = first === 0xff && second === 0xfe || second === 0 ? "utf-16le"
    : first === 0xfe && second === 0xff || first === 0 ? "utf-16be" : "utf-8";
  let text;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    need(encoding === "utf-8", "the file is not valid UTF-16");
    text = new TextDecoder("windows-1252").decode(bytes);
  }
  need(text.trim(), "the file is empty");
  return normalized(text);
}

/** The lines of each part of a file. An empty line stands between two parts. */
function partsOf(text, count, what) {
  need(text.length <= FILE_MAX, `${what} is too long`);
  need(text.endsWith("\n"), `the last line of ${what} does not end with a line feed`);
  const parts = count > 1 ? text.slice(0, -1).split("\n\n") : [text.slice(0, -1)];
  need(parts.length === count, `${what} has ${parts.length} sections separated by blank lines, expected ${count}`);
  return parts.map(part => part.split("\n"));
}

/** Takes the line `label rest` from the front. */
function field(lines, label) {
  const line = lines.shift() ?? "";
  need(line.startsWith(label + " "), `expected a line starting with "${label}", found ${shown(line)}`);
  return line.slice(label.length + 1);
}

const hashes = lines => lines.map(line => base64(line, "a proof hash", 32));

// ---- The log tree, and the transaction root: RFC 6962

const leaf = data => sha256([0], data);
const join = (left, right) => sha256([1], left, right);

/** The root that a proof leads to from this leaf. */
async function rootBy(path, hash, index, size) {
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

// ---- Header

async function headerOf(text) {
  const bytes = base64(text, "the block header"), from = new Bytes(bytes, "the block header");
  const version = from.number(4);
  if (version > BLINDED && version <= 255n) throw new Newer(`block version ${version}`);
  const isBlinded = version === BLINDED;
  need(version === 1n || isBlinded, `invalid block version ${version}`);
  from.take(32);
  const height = from.number(8);
  from.take(32 + 8);
  const proposer = from.node(), time = from.number(8), count = from.number(4);
  const [transactions, state] = [from.take(32), from.take(32)];
  if (isBlinded) from.take(32);
  from.take(1 + 8);
  from.end();
  const hash = await sha256(utf8("raftbank/block/1\n"), bytes);
  return { isBlinded, height, proposer, time, count, transactions, state, hash };
}

// ---- Blinding

/** Takes a proof's salt line from the front, if it has one. */
function saltOf(lines, header) {
  if (!lines[0]?.startsWith("salt ")) return undefined;
  need(header.isBlinded, "a salt is given, but the block is not blinded");
  return base64(field(lines, "salt"), "the salt", 16);
}

async function valueHash(value, salt) {
  const plain = await sha256(value);
  return salt ? sha256(utf8("blinded"), salt, plain) : plain;
}

// ---- Keys file

/** A public key or the point in a signature: below the field's order, and not one of the few that prove nothing. */
function isStrong(point) {
  const order = 2n ** 255n - 19n;
  const y = point.reduceRight((value, byte) => value << 8n | BigInt(byte), 0n) & 2n ** 255n - 1n;
  const eighth = 2707385501144840649318225287225658788936804267575313519463743609750303402022n;
  return y < order && ![0n, 1n, order - 1n, eighth, order - eighth].includes(y);
}

async function keyOf(name, kind, key) {
  need(/^[!-*,-~]{1,128}$/.test(name), `${shown(name)} is not a valid key name`);
  need(isStrong(key), `the key of ${name} is weak`);
  return { name, kind, key, id: (await sha256(utf8(`${name}\n`), [kind], key)).subarray(0, 4) };
}

/** Who may sign: { origin, witnesses, required, voters: [{ since, keys }] }. The newest voters come last. */
async function keysOf(text) {
  const all = [], changes = [], thresholds = [];
  for (const line of partsOf(text, 1, "the keys file")[0]) {
    if (line.startsWith("change ")) {
      changes.push(base64(line.slice(7), "a voter change"));
    } else if (line.startsWith("witnesses ")) {
      thresholds.push(decimal(line.slice(10), U64, "the number of witnesses"));
    } else if (line && !line.startsWith("#")) {
      const [, name, id, data] = /^([^+]*)\+([^+]*)\+(.*)$/.exec(line) ?? [];
      need(name, `${shown(line)} is not a valid line in a keys file`);
      const [kind, ...key] = base64(data, `the key of ${shown(name)}`, 33);
      need(kind === 1 || kind === 4, `the key of ${shown(name)} is neither a node key nor a witness key`);
      all.push(await keyOf(name, kind, Uint8Array.from(key)));
      need(hex(all.at(-1).id) === id, `the key of ${name} does not match its ID`);
    }
  }
  const [nodes, witnesses] = [1, 4].map(kind => all.filter(key => key.kind === kind));
  const distinct = new Set(all.flatMap(({ name, key }) => [name, hex(key)])).size === 2 * all.length;
  need(distinct, "the keys file contains a duplicate name or key");
  need(nodes.length >= 1 && nodes.length <= 7 && witnesses.length <= 16, "the keys file has too few or too many keys");
  need(thresholds.length <= 1, "the keys file has more than one line `witnesses N`");
  const required = Number(thresholds[0] ?? witnesses.length);
  need(required <= witnesses.length, `the keys file requires ${required} witnesses, but lists ${witnesses.length}`);
  const origin = nodes[0].name.replace(/\/[^/]*$/, "");
  const fits = ({ name }) => name.startsWith(`${origin}/`) && NODE.test(name.slice(origin.length + 1));
  const isOne = /^raftbank\/[0-9a-f]{64}$/.test(origin) && nodes.every(fits);
  need(isOne, "the nodes in the keys file do not belong to a single cluster");
  const voters = [{ since: -1n, keys: nodes }];
  for (const change of changes) voters.push(await changeOf(change, origin, voters.at(-1)));
  return { origin, witnesses, required, voters };
}

/** Who votes after a change, which those before it have signed. */
async function changeOf(data, origin, before) {
  checkVersion(textOf(data), "voters");
  const [lines, ...proof] = partsOf(textOf(data), 4, "a voter change");
  need(lines.shift() === "raftbank voters v1", "a voter change has an invalid first line");
  const list = base64(field(lines, "members"), "the members"), header = await headerOf(field(lines, "block"));
  const place = await sha256(utf8("raftbank/value/1\nraftbank/members"));
  const salt = saltOf(lines, header), path = hashes(lines);
  need(path.length <= 256, "a proof has too many hashes");
  let root = await leaf(joined([place, await valueHash(list, salt)]));
  for (const [at, other] of path.entries()) {
    const depth = path.length - 1 - at;
    root = await (place[depth >> 3] >> 7 - (depth & 7) & 1 ? join(other, root) : join(root, other));
  }
  need(same(root, header.state), "the members in a voter change do not match its block");
  const voters = [{ since: -1n, keys: before.keys }];
  const { signers } = await checkBlock(header, proof, { origin, witnesses: [], required: 0, voters });
  // Here an unknown signer is not ignored: it shows that the keys file lacks an earlier change.
  need(signers.length === proof[2].length, "a voter change is signed by a key that was not a voter before it");

  const from = new Bytes(list, "the list of members"), keys = [];
  from.take(8 + 2);
  const since = from.number(8);
  from.take(32);
  for (let left = from.number(1); left > 0n; left--) {
    from.take(2);
    const [name, key, role] = [from.node(), from.take(32), from.number(1)];
    if (role === 1n) keys.push(await keyOf(`${origin}/${name}`, 1, key));
  }
  from.end();
  need(keys.length && since > 0n && since > before.since, "a voter change is empty or out of order");
  return { since, keys };
}

function textOf(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new Invalid("the input is not valid UTF-8");
  }
}

// ---- Checkpoints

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
    const time = signer.kind === 4 ? `cosignature/v1\ntime ${from.number(8)}\n` : "", signature = from.take(64);
    from.end();
    const key = await crypto.subtle.importKey("raw", signer.key, "Ed25519", false, ["verify"]);
    const holds = isStrong(signature.subarray(0, 32))
      && await crypto.subtle.verify("Ed25519", key, signature, utf8(`${time}${text.join("\n")}\n`));
    need(holds, `the signature of ${name} is invalid`);
    signers.push(signer);
  }
  const votes = signers.filter(({ kind }) => kind === 1).length;
  const hint = signers.length < signatures.length ? ". The other signers are not in the keys file: is it outdated?" : "";
  need(2 * votes > keys.length, `${votes} of ${keys.length} nodes have signed, which is not a quorum${hint}`);
  const cosigned = signers.length - votes;
  need(cosigned >= required, `${cosigned} of ${witnesses.length} witnesses have signed; the keys file requires ${required}`);
  return { size, root, signers: signers.map(({ name }) => name.replace(`${origin}/`, "")) };
}

/** The block is in the log that a checkpoint is of. */
async function checkBlock(header, [proof, text, signatures], keys) {
  need(proof.shift() === "c2sp.org/tlog-proof@v1", "the block proof has an invalid first line");
  const index = decimal(field(proof, "index"), U64, "the height");
  need(index === header.height, "the proof is for a different block");
  const checkpoint = await checkpointOf(text, signatures, keys);
  const root = await rootBy(hashes(proof), await leaf(header.hash), index, checkpoint.size);
  need(same(root, checkpoint.root), "the block proof does not lead to the signed checkpoint");
  return checkpoint;
}

// ---- Receipts

/** What a receipt proves. The request is given apart if it is too long for the receipt. */
async function receipt(...files) {
  const [text, keysText, requestText] = files.map(file => file && normalized(file));
  checkVersion(text, "receipt");
  need(!text.startsWith("raftbank balance "), "this is a balance proof; check it with verify.py or bankctl verify-receipt");
  const keys = await keysOf(keysText), [lines, ...proof] = partsOf(text, 4, "the receipt");
  need(lines.shift() === "raftbank receipt v1", "the first line is not a receipt header");
  const apart = lines[0]?.startsWith("request-leaf ");
  const hash = apart && base64(field(lines, "request-leaf"), "the hash of the request", 32);
  const line = apart || requestText ? partsOf(requestText || "\n", 1, "the request")[0].join("\n") : "";
  need(!apart || line, "this receipt holds only the hash of its long request: provide the request too");
  const spelled = apart ? line : field(lines, "request");
  need(apart || !line || line === spelled, "the receipt does not match the given request");
  const index = decimal(field(lines, "index"), 2n ** 32n - 1n, "the index");
  const header = await headerOf(field(lines, "block")), salt = saltOf(lines, header);
  need(salt || !header.isBlinded, "the block is blinded, but the receipt has no salt");

  const most = salt ? 640 : 700;
  need(apart === utf8(`request ${spelled}`).length > most, `a request must be inline exactly if it fits ${most} bytes`);
  const request = requestOf(spelled, header), ofRequest = await leaf(joined([salt ?? [], request.entry]));
  need(!apart || same(hash, ofRequest), "the receipt does not match the given request");
  const root = await rootBy(hashes(lines), ofRequest, index, header.count);
  need(same(root, header.transactions), "the request is not in the block, or was altered");
  const { size, signers } = await checkBlock(header, proof, keys);
  return { request: request.source, height: header.height, index, time: header.time, size, signers };
}
