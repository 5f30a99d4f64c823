// Receipts of a request (v1) and of movements (v2).
import { base64, decimal, joined, number, same, sized, utf8 } from "./bytes.mjs";
import { checkBlock } from "./checkpoint.mjs";
import { Usage, checkVersion, need, shown } from "./errors.mjs";
import { headerOf, saltOf } from "./header.mjs";
import { endsOf, movementsOf } from "./movements.mjs";
import { Members, allOf, canonicalObject, requestOf, transfer } from "./request.mjs";
import { field, hashes, optionalField, partsOf } from "./text.mjs";
import { leaf, movementRootBy, rootBy } from "./trees.mjs";

const MOVEMENT_KINDS = { transfer: 0, hold: 3, capture: 4, void: 5, refund: 6, draw: 7, partial_capture: 8, adjust: 9 };
const IS_FORCED = 0x80;
const OTHER_REQUEST = "the receipt does not match the given request";

/**
 * Returns { header, checkpoint, index, request, movements }, and `account` if the receipt has only one account's part
 * of the request. `given` is a request that was supplied apart.
 */
export async function checkReceipt(text, keys, given) {
  checkVersion(text, "receipt", 2);
  const [lines, ...ending] = partsOf(text, 4, "the receipt"), first = lines.shift();
  need(/^raftbank receipt v[12]$/.test(first), "the first line is not a receipt header");
  const line = given && partsOf(given, 1, "the request")[0].join("\n");
  const proven = await (first.endsWith("1") ? checkEntry : checkMovements)(lines, line);
  const checkpoint = await checkBlock(proven.header, ending, keys);
  if (!proven.request) throw new Usage("this receipt holds only the hash of its long request: provide the request too");
  if (given && proven.account) {
    throw new Usage("this receipt proves one account's movements, not a whole request: verify it without the request");
  }
  return { ...proven, checkpoint, movements: proven.movements ?? movementsOf(proven.request) };
}

async function placeOf(lines) {
  const index = decimal(field(lines, "index"), 2n ** 32n - 1n, "the index");
  const header = await headerOf(field(lines, "block")), salt = saltOf(lines, header);
  need(salt || !header.isBlinded, "the block is blinded, but the receipt has no salt");
  return { index, header, salt, path: hashes(lines) };
}

async function checkEntry(lines, given) {
  const stated = optionalField(lines, "request-leaf"), isApart = stated !== undefined;
  const spelled = isApart ? given : field(lines, "request");
  need(!given || given === spelled, OTHER_REQUEST);
  const { index, header, salt, path } = await placeOf(lines);
  let hash = isApart ? base64(stated, "the hash of the request", 32) : undefined, request;
  if (spelled !== undefined) {
    const { source, entry } = requestOf(spelled, header), computed = await leaf(joined([salt ?? [], entry]));
    need(!isApart || same(hash, computed), OTHER_REQUEST);
    const most = salt ? 640 : 700, isLong = utf8(`request ${spelled}`).length > most;
    need(isApart === isLong, `a request must be inline exactly if it fits ${most} bytes`);
    [hash, request] = [computed, source];
  }
  const root = await rootBy(path, hash, index, header.count);
  need(same(root, header.transactions), "the request is not in the block, or was altered");
  return { header, index, request };
}

async function checkMovements(lines, given) {
  const spelled = optionalField(lines, "request");
  const ofAccount = spelled === undefined ? accountSubject(lines) : undefined;
  need(ofAccount || !given || given === spelled, OTHER_REQUEST);
  const movements = [];
  do movements.push(canonicalObject(field(lines, "movement"), "a movement"));
  while (lines[0]?.startsWith("movement "));
  const { index, header, salt, path } = await placeOf(lines);
  need(header.isBlinded, "a block that is not blinded has no movement tree");
  const { bytes, ...subject } = ofAccount ?? entrySubject(spelled, header);
  const all = joined([number(4, index), ...bytes, ...movements.flatMap(of => allOf(of, movementBytes))]);
  const root = await movementRootBy(path, salt, all);
  need(same(root, header.blinding), "the movements are not in the block, or were altered");
  const { account, request } = subject, moved = movements.map(of => of.source);
  if (account) need(moved.every(each => endsOf(each).includes(account)), `a movement is not of ${account}`);
  else need(request.verb === "post" && request.outcome === "committed" && !moved[1], "it is not of a single capture");
  return { header, index, ...subject, movements: moved };
}

function accountSubject(lines) {
  const account = field(lines, "account"), id = field(lines, "id"), date = optionalField(lines, "date");
  const of = new Members({ account, id, date }), request = { id, outcome: "committed", ...date && { date } };
  return { account, request, bytes: [of.name("account"), of.name("id"), date ? of.day("date") : number(4, 0)] };
}

function entrySubject(spelled, header) {
  const { source, entry } = requestOf(spelled, header);
  return { request: source, bytes: [[0], sized(4, entry)] };
}

function movementBytes(of) {
  const kind = of.take("kind"), ids = ["hold", "refunds"].map(key => of.has(key) ? of.name(key) : [0]);
  need(Object.hasOwn(MOVEMENT_KINDS, kind), `unknown kind of movement ${shown(kind)}`);
  return [[MOVEMENT_KINDS[kind] | (of.marked("force", true) ? IS_FORCED : 0)], ...transfer(of), ...ids];
}
