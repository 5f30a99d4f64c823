// What a request moved, as the objects of a movement receipt.
import { unitsOf, withUnits } from "./money.mjs";

export const world = of => of.asset ? `world:${of.asset}` : "world";
/** Payer and payee of a request, leg, step or effect. */
export const endsOf = of =>
  ({ credit: [world(of), of.account], debit: [of.account, world(of)] })[of.verb] ?? [of.from, of.to];
/** The movements that change balances. */
export const paymentsOf = movements => movements.filter(({ kind }) => !["hold", "adjust", "void"].includes(kind));

/** Empty for a refusal, and for a single post or void, whose entry names no accounts. */
export function movementsOf(request) {
  const { verb, memo, original, reverses } = request;
  if (request.outcome !== "committed") return [];
  if (["transfer", "credit", "debit"].includes(verb)) return [movementOf("transfer", request)];
  if (verb === "pending") return [movementOf("hold", request, { hold: request.id })];
  if (verb === "linked") return request.transfers.map(leg => movementOf("transfer", leg));
  if (verb === "reverse") {
    return (original.transfers?.toReversed() ?? [{ ...original, amount: request.amount }]).map(leg => {
      const [to, from] = endsOf(leg), links = { refunds: reverses, hold: original.verb === "pending" && reverses };
      return { ...movementOf("refund", leg, links), from, to, memo };
    });
  }
  return request.steps?.flatMap((step, position) => stepMovements(step, position, request)) ?? [];
}

/** The holds that these movements create or adjust and do not end, each with the amount that is left. */
export function stillHeld(movements) {
  const holds = new Map();
  for (const each of movements) {
    const held = holds.get(each.hold);
    if (["hold", "adjust"].includes(each.kind)) holds.set(each.hold, each);
    if (["capture", "void"].includes(each.kind)) holds.delete(each.hold);
    if (each.kind === "partial_capture" && held) holds.set(each.hold, withUnits(held, unitsOf(held) - unitsOf(each)));
  }
  return [...holds.values()];
}

function movementOf(kind, of, links) {
  const [from, to] = endsOf(of);
  const optional = Object.entries({ asset: of.asset, force: of.force, ...links }).filter(([, value]) => value);
  return { kind, from, to, amount: of.amount, memo: of.memo ?? "", ...Object.fromEntries(optional) };
}

function stepMovements(step, position, { effects = [], originals = [] }) {
  if (step.op === "transfer" || step.op === "hold") return [movementOf(step.op, step, { hold: step.id })];
  return effects.filter(effect => effect.step === position).map(effect => {
    const moved = { ...effect, memo: step.memo, force: step.force };
    if (step.op === "reverse") {
      return movementOf("refund", moved, { refunds: step.request, hold: refundedHold(step, effect, originals) });
    }
    const capture = step.final === false && !effect.part ? "partial_capture" : "capture";
    return movementOf(step.op === "post" ? capture : step.op, moved, { hold: step.hold });
  });
}

function refundedHold({ request: id }, { part }, originals) {
  const original = originals.find(each => each.id === id), step = original?.steps?.[part];
  if (!original || original.verb === "pending") return id;
  return original.pending ?? step?.hold ?? step?.id;
}
