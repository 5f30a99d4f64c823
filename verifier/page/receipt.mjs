// What a customer reads first on a valid receipt: the total, the date and the movements.
import { MOVEMENT_LABELS, isoTime, quoted } from "../js/facts.mjs";
import { magnitude, money, sumOf, unitsOf, withUnits } from "../js/money.mjs";
import { paymentsOf, world } from "../js/movements.mjs";
import { capitalized, netChanges, onBothSides, paidWord, parties, summed } from "../js/summary.mjs";

/** With more movements, a reader could overlook one that passes the money on. */
const AT_A_GLANCE_MAX = 6;
const LOCAL_TIME = { day: "numeric", month: "long", year: "numeric", hour: "2-digit", minute: "2-digit",
  timeZoneName: "short" };

/** Leaves out the deposits that their account spends at once, as when a card is charged for an order. */
export function withoutTopUps(payments) {
  const isDeposit = each => each.from === world(each);
  const spendsAll = account => sumOf(payments.filter(each => each.from === account))
    >= sumOf(payments.filter(each => each.to === account));
  return payments.filter(each => !(isDeposit(each) && spendsAll(each.to)));
}

/** { total, title } for payments without a caveat. Money that is passed on counts once. */
export function headlineOf({ movements, account }) {
  const payments = withoutTopUps(paymentsOf(movements));
  if (movements.length > AT_A_GLANCE_MAX && onBothSides(payments).length) return undefined;
  const changes = netChanges(payments);
  if (onBothSides(payments).includes(account)) {
    const change = changes.find(each => each.account === account);
    const total = money(withUnits(change, magnitude(unitsOf(change))));
    return { total, title: `net paid ${unitsOf(change) > 0n ? "to" : "from"} ${account}` };
  }
  const payers = changes.filter(each => unitsOf(each) < 0n);
  const payees = changes.filter(each => unitsOf(each) > 0n);
  const names = side => parties(side.map(each => each.account));
  return {
    total: capitalized(summed(payees)),
    title: `${paidWord(payments)} from ${names(payers)} to ${names(payees)}`,
  };
}

/** The block's time in the reader's time zone. */
export const recordedOf = ({ header }) => new Date(isoTime(header.time)).toLocaleString("en-GB", LOCAL_TIME);

/** A memo is the sender's text, so it stands in quotes. */
export const itemsOf = ({ movements }) => movements.map(each => ({
  accounts: `${each.from} → ${each.to}`,
  memo: each.memo && quoted(each.memo),
  amount: money(each),
  kind: [each.force && "FORCED", each.kind !== "transfer" && MOVEMENT_LABELS[each.kind]].filter(Boolean).join(", "),
}));
