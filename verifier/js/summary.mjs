// One sentence for a customer, in the words of verify.py. It quotes no memo, and never starts with a chosen name.
import { ONLY_HELD, isLocalDate, isoTime, reasonOf, utcDay } from "./facts.mjs";
import { magnitude, money, sumOf, unitsOf, withUnits } from "./money.mjs";
import { paymentsOf, stillHeld, world } from "./movements.mjs";

const MONTHS = "January February March April May June July August September October November December".split(" ");
/** How many pairs of accounts, or assets, a summary names one by one. */
const LISTED_MAX = 3;
/** The requests that have no movements, by verb. */
const EVENTS = {
  open: of => `Account ${of.account} opened`,
  close: of => `Account ${of.account} closed`,
  freeze: of => `Account ${of.account} frozen`,
  unfreeze: of => `Account ${of.account} unfrozen`,
  overdraft: of => `Overdraft limit of ${of.account} set to ${of.overdraft}`,
  annotate: of => `Metadata of account ${of.account} changed`,
  asset: of => `Asset ${of.asset} added`,
  close_period: of => `Books closed through ${of.day}`,
  reopen_period: of => `Books reopened from ${of.day}`,
  put: () => "A value stored",
  member: () => "A membership change recorded",
  void: of => `Hold ${of.pending} released`,
  transaction: of => `Request ${of.id} moved no money`,
};

/** The sentence for a valid proof. */
export function summaryOf(proven) {
  if (proven.kind === "balance") return balanceSummary(proven);
  const { request, movements, account, header: { time } } = proven;
  const isPayment = movements.length ? paymentsOf(movements).length : request.verb === "post";
  // What moves no money has no value date, and its day in the ledger's zone is not proven.
  const when = isPayment || request.date ? onDay(time, request.date) : atMinute(time);
  if (request.outcome !== "committed") {
    return `No money moved: request ${request.id} was refused ${atMinute(time)} (${reasonOf(request.outcome)})`;
  }
  if (movements.length) return movementsSummary(movements, account, when);
  if (request.verb === "post") {
    return request.amount ? `${money(request)} of hold ${request.pending} captured ${when}: no accounts are proven`
      : `Hold ${request.pending} captured ${when}: no amount is proven, and no accounts`;
  }
  if (request.verb === "attest") return attestationSummary(request, when);
  return `${EVENTS[request.verb](request)} ${when}: not a payment`;
}

/** The notice for a proof whose signers are not all voters any more. */
export function noticeOf({ checkpoint: { signers } }) {
  const left = signers.filter(each => each.left !== undefined).map(each => `${each.name} ${onDay(each.left)}`);
  if (!left.length) return undefined;
  return `Signed by members who have since left: ${left.join(", ")}. A fresh receipt or proof rules out backdating.`;
}

const longDate = day => `${Number(day.slice(8))} ${MONTHS[day.slice(5, 7) - 1]} ${day.slice(0, 4)}`;
const listed = texts => [texts.slice(0, -1).join(", "), texts.at(-1)].filter(Boolean).join(" and ");
export const parties = accounts => new Set(accounts).size === 1 ? accounts[0] : `${new Set(accounts).size} accounts`;
const atMinute = time => `${onDay(time)} at ${isoTime(time).slice(11, 16)} UTC`;
export const capitalized = text => text[0].toUpperCase() + text.slice(1);

/** The UTC day of a block's time, and a value date that differs from it. One that was current somewhere comes first. */
export function onDay(time, date) {
  const day = utcDay(time);
  if (!date || date === day) return `on ${longDate(day)}`;
  if (isLocalDate(date, time)) return `on ${longDate(date)} (recorded ${atMinute(time)})`;
  return `${atMinute(time)}, with the ${date > day ? "LATER" : "EARLIER"} value date ${longDate(date)}`;
}

/** Node 20 lacks `Map.groupBy`. */
function grouped(items, groupOf) {
  const groups = new Map(items.map(item => [groupOf(item), []]));
  for (const item of items) groups.get(groupOf(item)).push(item);
  return groups;
}

/** The sum in each asset, in the order of their codes. */
export function summed(amounts) {
  const assets = grouped(amounts, each => each.asset ?? "");
  if (assets.size > LISTED_MAX) return `amounts in ${assets.size} assets`;
  const ordered = [...assets.keys()].sort().map(code => assets.get(code));
  return listed(ordered.map(all => money(withUnits(all[0], sumOf(all)))));
}

/** The change of each account's balance, as { account, amount, asset }. */
export function netChanges(payments) {
  const sides = payments.flatMap(({ from, to, amount, asset }) =>
    [{ account: from, amount: `-${amount}`, asset }, { account: to, amount, asset }]);
  return [...grouped(sides, side => side.account).values()].map(all => withUnits(all[0], sumOf(all)));
}

export function paidWord(payments) {
  if (payments.every(each => each.kind === "refund")) return "refunded";
  if (payments.every(each => each.from === world(each))) return "deposited";
  return payments.every(each => each.to === world(each)) ? "withdrawn" : "paid";
}

/** Net payer, net payee and the words for all payments between two accounts. */
function pairClause(payments) {
  const [first] = payments, told = units => money(withUnits(first, units));
  const paidBy = payer => sumOf(payments.filter(each => each.from === payer));
  const [from, to] = paidBy(first.to) > paidBy(first.from) ? [first.to, first.from] : [first.from, first.to];
  const [forth, back] = [from, to].map(paidBy);
  if (!back) return { from, to, text: `${told(forth)} ${paidWord(payments)} from ${from} to ${to}` };
  const gross = `${told(forth)} less ${told(back)} TAKEN BACK in the same request`;
  return { from, to, text: `${told(forth - back)} net paid from ${from} to ${to} (${gross})` };
}

/** The accounts that both pay and are paid. */
export function onBothSides(payments) {
  const payees = new Set(payments.map(each => each.to));
  return [...new Set(payments.map(each => each.from))].filter(payer => payees.has(payer)).sort();
}

/** The net result of payments between many accounts; that for `account` if they are only its own. */
function bulkClause(payments, account) {
  const changes = netChanges(payments), count = `in ${payments.length} movements`, isNet = onBothSides(payments).length;
  if (account && isNet) {
    const change = changes.find(each => each.account === account), units = unitsOf(change);
    return `${money(withUnits(change, magnitude(units)))} net paid ${units > 0n ? "to" : "from"} ${account} ${count}`;
  }
  const [payers, payees] = [-1n, 1n].map(sign => changes.filter(each => sign * unitsOf(each) > 0n));
  if (!payees.length) return `no balance changed ${count}`;
  const [from, to] = [payers, payees].map(side => parties(side.map(each => each.account)));
  return `${summed(payees)} ${isNet ? "net paid" : paidWord(payments)} from ${from} to ${to} ${count}`;
}

function holdClause(holds, word) {
  const [from, to] = ["from", "to"].map(side => parties(holds.map(each => each[side])));
  return `${summed(holds)} ${word} from ${from} for ${to}`;
}

function paymentClauses(payments, account) {
  const groups = grouped(payments, ({ from, to }) => [from, to].sort().join(" "));
  if (groups.size > LISTED_MAX) {
    const isTakenBack = [...groups.values()].some(pair => pair.some(each => each.from !== pair[0].from));
    const notes = isTakenBack ? ["; money was TAKEN BACK in the same request"] : [];
    return { clauses: [bulkClause(payments, account)], notes };
  }
  const pairs = [...groups.values()].map(pairClause), changes = netChanges(payments);
  const notes = onBothSides(pairs).map(name => changes.find(each => each.account === name))
    .map(change => `; net change for ${change.account}: ${unitsOf(change) > 0n ? "+" : ""}${money(change)}`);
  return { clauses: pairs.map(pair => pair.text), notes };
}

/** States net amounts, so that no step can be shown off while another one undoes it. */
function movementsSummary(movements, account, when) {
  const payments = paymentsOf(movements), held = stillHeld(movements);
  const released = movements.filter(each => each.kind === "void");
  const { clauses, notes } = paymentClauses(payments, account);
  if (held.length) clauses.push(holdClause(held, "held"));
  if (released.length) clauses.push(holdClause(released, "no longer held"));
  if (!payments.length) notes.push(held.length ? `: ${ONLY_HELD}` : ": not a payment");
  else if (held.length) notes.push("; what is held is not yet paid");
  if (movements.some(each => each.force)) notes.push("; FORCED, regardless of funds and freezes");
  return capitalized(`${listed(clauses)} ${when}${notes.join("")}`);
}

function attestationSummary({ prefix, totals }, when) {
  const named = prefix && ` whose names start with "${prefix}"`;
  if (!totals.length) return `There were no accounts${named} ${when}`;
  const sums = side => totals.map(each => ({ amount: each[side], asset: each.asset }));
  const owed = sums("negative").filter(unitsOf);
  return `The balances of all accounts${named} totalled ${summed(sums("positive"))} ${when}`
    + (owed.length ? `, not counting negative balances of ${summed(owed)}` : "");
}

function balanceSummary({ account, state, header: { time } }) {
  const when = atMinute(time);
  if (!state) return `There was no account ${account} ${when}`;
  const closed = state.overdraft === "closed" ? ": the account was closed" : "";
  return `The balance of ${account} was ${money(state)} ${when}${closed}`;
}
