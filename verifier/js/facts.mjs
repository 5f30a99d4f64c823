// What a proof shows, row by row. `bankctl verify-receipt` and verify.py print the same rows.
import { U64, base64, hex, textOf } from "./bytes.mjs";
import { money } from "./money.mjs";
import { endsOf, isRelease, paymentsOf, stillHeld } from "./movements.mjs";
import { DATED, sortedKeys } from "./request.mjs";

/** The refusals whose code is not plain English once its underscores are spaces. */
const REASONS = {
  unknown_pending: "unknown hold",
  already_posted: "the hold was already captured",
  already_voided: "the hold was already voided",
  pending_expired: "the hold had expired",
  exceeds_pending: "more than the amount held",
  not_empty: "the account is not empty",
  unknown_request: "unknown payment",
  exceeds_original: "more than is left to refund",
  same_author: "a second person must approve",
  date_ahead: "the value date is too far ahead",
  four_eyes_hold: "a hold that needs approval cannot be raised or extended",
  exceeds_limit: "more than the request's limit",
};
const FORCED = "committed: FORCED, regardless of funds and freezes";
export const ONLY_HELD = "a hold, not yet a payment";
const LATER_REFUNDS = "whether it was refunded later";
export const LATER_CHANGES = "whether a hold was later adjusted, captured, voided or expired";
export const MOVEMENT_LABELS = { transfer: "paid", hold: "held", capture: "captured", void: "released",
  refund: "refunded", draw: "drawn", partial_capture: "captured", adjust: "now held" };
/** The end of the year 9999. */
const TIME_MAX = 253_402_300_799_999n;
const INVISIBLE = /[\p{Cc}\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/gu;

/** The rows [label, text] for a valid proof. The state comes first. */
export function factsOf(proven) {
  if (proven.kind === "balance") return balanceFacts(proven);
  return proven.account ? accountFacts(proven) : entryFacts(proven);
}

/** Shows control and direction characters as escapes, so that a text cannot disguise itself. */
export const visible = text => text.replace(INVISIBLE, found => `\\u{${found.codePointAt(0).toString(16)}}`);
export const quoted = text => `"${visible(text.replace(/["\\]/g, "\\$&"))}"`;

function quotedBytes(encoded) {
  const bytes = base64(encoded, "a key or value");
  try {
    return quoted(textOf(bytes));
  } catch {
    return `hex ${hex(bytes)}`;
  }
}

const HOUR_MS = 3_600_000n;
export const isoTime = time => new Date(Number(time < TIME_MAX ? time : TIME_MAX)).toISOString();
export const utcDay = time => isoTime(time).slice(0, 10);
export const utcTime = time => time > TIME_MAX ? `${time} ms after 1970`
  : new Date(Number(time)).toISOString().replace("T", " ").replace("Z", " UTC");
const movement = (amount, from, to) => `${money(amount)} from ${from} to ${to}`;
const release = (amount, from, to) => `${money(amount)} that ${from} had on hold for ${to}`;
const account = of => of.asset ? `account ${of.account} in ${of.asset}` : `account ${of.account}`;

const MEMBER_ACTIONS = {
  add: of => `add member ${of.member} as a ${of.votes ? "voter" : "learner"} with key ${of.key}`,
  promote: of => `make member number ${of.number} a voter`,
  remove: of => `remove member ${of.member}`,
  rekey: of => `change the key of member ${of.member} to ${of.key}`,
  signed: of => `record the checkpoint of the last voter change: ${quoted(of.note)}`,
  refound: of => `force a new cluster of member number ${of.number} alone, with identity ${of.identity}`,
};

/** By the verb of a request, or the op of a step. */
const ACTIONS = {
  open: of => `open ${account(of)} with overdraft limit ${of.overdraft}`,
  transfer: of => `transfer ${movement(of, of.from, of.to)}`,
  credit: of => `deposit ${movement(of, ...endsOf(of))}`,
  debit: of => `withdraw ${movement(of, ...endsOf(of))}`,
  put: of => `set key ${quotedBytes(of.key_base64)} to ${quotedBytes(of.value_base64)}`,
  linked: () => "make these transfers, all or none",
  pending: of => `hold ${movement(of, of.from, of.to)}`,
  hold: of => (of.sources ? `hold ${money(of)} for ${of.to} from ${of.sources.join(", then ")}` : ACTIONS.pending(of))
    + ` as ${of.id}`,
  post: of => `capture ${of.amount ? money(of) : "all"} of hold ${of.pending ?? of.hold}`
    + (of.final === false ? " as a partial capture, keeping the rest held" : ""),
  adjust: of => of.amount ? `adjust hold ${of.hold} to ${money(of)}` : `adjust the expiry of hold ${of.hold}`,
  draw: of => (of.amount ? `draw ${money(of)}` : "sweep all that is available")
    + ` to ${of.to} from ${of.sources.join(", then ")}`,
  void: of => `void hold ${of.pending ?? of.hold}`,
  member: of => MEMBER_ACTIONS[of.change](of),
  overdraft: of => `set the overdraft limit of ${account(of)} to ${of.overdraft}`,
  close: of => `close account ${of.account}`,
  asset: of => `add asset ${of.asset} with ${of.decimals} decimals`,
  reverse(of) {
    if (of.op) {
      const step = of.step === undefined ? "" : `step ${of.step} of `;
      return `refund ${of.amount ? money(of) : "the rest"} of ${step}${of.request}`;
    }
    if (!of.amount) return `refund all of ${of.reverses}`;
    return `refund ${movement(of, ...endsOf(of.original).reverse())} for ${of.reverses}`;
  },
  transaction: () => "run these steps, all or none",
  freeze: of => `freeze account ${of.account}`,
  unfreeze: of => `unfreeze account ${of.account}`,
  annotate: of => `change the metadata of account ${of.account}; an empty value removes its key`,
  close_period: of => `close the books through ${of.day}`,
  reopen_period: of => `reopen the books from ${of.day}`,
  attest: of => `sum the balances of all accounts${of.prefix && ` whose names start with "${of.prefix}"`}`,
};

/** The rows of a request, leg or step, without its parts. `time` is given if it was executed then. */
function actionRows(label, of, { prefix, time }) {
  const rows = [[label, prefix + (of.force ? "FORCED " : "") + ACTIONS[of.verb ?? of.op ?? "transfer"](of)]];
  if (of.timeout_ms) {
    const end = (time ?? 0n) + BigInt(of.timeout_ms);
    rows.push(time === undefined ? ["timeout", `${end} ms`] : ["expires", utcTime(end < U64 ? end : U64)]);
  }
  if (of.four_eyes) rows.push(["approval", "a second person must capture the hold"]);
  if (of.memo) rows.push(["memo", quoted(of.memo)]);
  return rows;
}

function effectRow(step, effect) {
  const text = movement(effect, effect.from, effect.to);
  if (step.op === "reverse") return ["refunded", `${text} (part ${effect.part} of ${step.request})`];
  if (isRelease(step, effect)) return ["released", release(effect, effect.from, effect.to)];
  if (step.final === false) {
    return ["captured", `${text} (${effect.part ? "nothing is left: the hold has ended" : "the hold stays open"})`];
  }
  return [{ draw: "drawn", hold: "held", adjust: "now held" }[step.op] ?? "captured", text];
}

function stepRows(step, number, effects, how) {
  const rows = effects.filter(effect => effect.step === number).map(effect => effectRow(step, effect));
  if (step.op === "draw" && !rows.length && how.time !== undefined) rows.push(["drawn", "nothing"]);
  return [...actionRows(`step ${number}`, step, how), ...rows];
}

function limitRow(amounts) {
  const most = amounts.length ? `at most ${amounts.map(money).join(" and ")}` : "nothing";
  return ["limit", `${most} may move where no amount is stated`];
}

function attestedRows({ as_of, totals }) {
  const text = ({ accounts, asset, positive, negative }) => `${accounts} ${accounts === 1 ? "account" : "accounts"}: `
    + `${money({ amount: positive, asset })} positive, ${money({ amount: negative, asset })} negative`;
  return [
    ["as of", `block ${as_of}; a balance proof at that height shows what was counted`],
    ...(totals.length ? totals.map(text) : ["no such accounts"]).map(total => ["total", total]),
  ];
}

/** The rows of a request or an original, with its legs, steps and metadata. */
function operationRows(of, how) {
  const refundedLegs = of.original?.transfers?.map((leg, number) =>
    [`leg ${number}`, `${how.prefix}refund ${movement(leg, leg.to, leg.from)}`]);
  return [
    ...actionRows("action", of, how),
    ...refundedLegs?.reverse() ?? [],
    ...(of.transfers ?? []).flatMap((leg, number) => actionRows(`leg ${number}`, leg, how)),
    ...(of.steps ?? []).flatMap((step, number) => stepRows(step, number, of.effects ?? [], how)),
    ...of.verb === "attest" ? attestedRows(of) : [],
    ...sortedKeys(of.metadata ?? {}).map(key => ["metadata", `${quoted(key)} = ${quoted(of.metadata[key])}`]),
  ];
}

function originalRows(id, of) {
  const rows = [...of.date ? [["value date", of.date]] : [], ...operationRows(of, { prefix: "" })];
  return rows.map(([label, text]) => ["original", `${id}, ${label}: ${text}`]);
}

export const reasonOf = outcome => REASONS[outcome] ?? outcome.replaceAll("_", " ");

function stateOf({ outcome }, movements) {
  if (outcome !== "committed") return `refused: ${reasonOf(outcome)}`;
  if (movements.some(each => each.force)) return FORCED;
  return stillHeld(movements).length && !paymentsOf(movements).length ? `committed: ${ONLY_HELD}` : "committed";
}

/** Whether this was the current date somewhere, from UTC−12 to UTC+14. A receipt does not prove the time zone. */
export const isLocalDate = (date, time) => utcDay(time - 12n * HOUR_MS) <= date && date <= utcDay(time + 14n * HOUR_MS);

function valueDate(date, time) {
  const day = utcDay(time);
  if (!date || date === day) return `${day}, the day it was recorded (UTC)`;
  if (isLocalDate(date, time)) {
    return `${date}, the day it was recorded (in a time zone ${date > day ? "east" : "west"} of UTC)`;
  }
  return `${date}, ${date > day ? "LATER" : "EARLIER"} than the day it was recorded (${day} UTC)`;
}

/** What a reader might take as proven, and is not. */
function notShown(request, movements, kinds, originals) {
  const has = (...some) => some.some(kind => kinds.includes(kind)), isCommitted = request.outcome === "committed";
  const where = `see the receipts that created and changed hold ${request.pending}`;
  const leavesHold = has("pending", "hold", "adjust") || request.steps?.some(step => step.final === false);
  return [
    request.pending && !movements.length
      && `${request.amount ? "the accounts" : "the amount and the accounts"}: ${where}`,
    isCommitted && has("transfer", "credit", "debit", "linked", "post", "draw") && LATER_REFUNDS,
    isCommitted && leavesHold && LATER_CHANGES,
    has("attest") && "accounts under other names, and whether reserves back these balances",
    has("attest") && "totals by value date: a payment counts from when it is recorded",
    !isCommitted && originals.length && "whether the original is in the ledger as quoted",
  ].filter(Boolean);
}

function entryFacts({ request, movements, header: { time } }) {
  const { failure } = request, kinds = request.steps?.map(step => step.op) ?? [request.verb];
  const originals = request.original ? [{ ...request.original, id: request.reverses }] : request.originals ?? [];
  const how = request.outcome === "committed" ? { prefix: "", time } : { prefix: "not executed: " };
  const cause = failure && `step ${failure.step}${failure.account ? `, account ${failure.account}` : ""}`;
  return [
    ["state", stateOf(request, movements)],
    ...cause ? [["refused at", cause]] : [],
    ...kinds.some(kind => DATED.includes(kind)) ? [["value date", valueDate(request.date, time)]] : [],
    ...operationRows(request, how),
    ...request.verb === "post" ? movements.map(each => ["captured", movement(each, each.from, each.to)]) : [],
    ...request.limit ? [limitRow(request.limit)] : [],
    ...originals.flatMap(original => originalRows(original.id, original)),
    ["request id", request.id],
    ["author", request.by || "not recorded"],
    ["recorded", utcTime(time)],
    ...notShown(request, movements, kinds, originals).map(text => ["not shown", text]),
  ];
}

function movementRows(of) {
  const words = of.kind === "void" ? release : movement;
  const text = (of.force ? "FORCED " : "") + words(of, of.from, of.to) + (of.refunds ? ` for ${of.refunds}` : "")
    + (of.hold ? ` (hold ${of.hold}${of.kind === "partial_capture" ? " stays open" : ""})` : "");
  return [[MOVEMENT_LABELS[of.kind], text], ...of.memo ? [["memo", quoted(of.memo)]] : []];
}

function accountFacts({ account, request, movements, header: { time } }) {
  const has = (...kinds) => movements.some(each => kinds.includes(each.kind));
  return [
    ["state", stateOf(request, movements)],
    ...paymentsOf(movements).length || request.date ? [["value date", valueDate(request.date, time)]] : [],
    ["account", `${account}: these are all of its movements in the request`],
    ...movements.flatMap(movementRows),
    ["request id", request.id],
    ["recorded", utcTime(time)],
    ["not shown", "what the request moved between other accounts, its author and its metadata"],
    ...has("transfer", "draw", "capture", "partial_capture") ? [["not shown", LATER_REFUNDS]] : [],
    ...has("hold", "adjust", "partial_capture") ? [["not shown", LATER_CHANGES]] : [],
  ];
}

function balanceFacts({ account, state, header: { time } }) {
  const named = ["account", account], asOf = ["as of", utcTime(time)];
  if (!state) return [["state", "no such account"], named, asOf];
  if (state.overdraft === "closed") return [["state", "closed"], named, ["balance", money(state)], asOf];
  return [
    ["state", "open"], named, ["balance", money(state)], ["overdraft", state.overdraft], asOf,
    ["not shown", "holds and freezes, which reduce what can be spent"],
    ["not shown", "the balance by value date: a payment counts from when it is recorded"],
  ];
}
