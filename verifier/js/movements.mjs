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

/** The holds that these movements create or adjust and do not end, with what is left of each payer's part. */
export function stillHeld(movements) {
  const holds = new Map();
  for (const each of movements) {
    const part = `${each.hold} ${each.from}`, held = holds.get(part);
    if (["hold", "adjust"].includes(each.kind)) holds.set(part, each);
    if (["capture", "void"].includes(each.kind)) holds.delete(part);
    if (each.kind === "partial_capture" && held) holds.set(part, withUnits(held, unitsOf(held) - unitsOf(each)));
  }
  return [...holds.values()].filter(each => unitsOf(each) > 0n);
}

/** Whether an effect of this step gives up all of one payer's part of a hold. */
export const isRelease = (step, { part }) =>
  step.op === "void" || part === 2 && ["post", "adjust"].includes(step.op) && step.final !== false;

function movementOf(kind, of, links) {
  const [from, to] = endsOf(of);
  const optional = Object.entries({ asset: of.asset, force: of.force, ...links }).filter(([, value]) => value);
  return { kind, from, to, amount: of.amount, memo: of.memo ?? "", ...Object.fromEntries(optional) };
}

function stepMovements(step, position, { effects = [], originals = [] }) {
  if (step.from) return [movementOf(step.op, step, { hold: step.id })];
  return effects.filter(effect => effect.step === position).map(effect => {
    const moved = { ...effect, memo: step.memo, force: step.force };
    if (step.op === "reverse") {
      return movementOf("refund", moved, { refunds: step.request, hold: refundedHold(step, effect, originals) });
    }
    if (isRelease(step, effect)) return movementOf("void", moved, { hold: step.hold });
    const capture = step.final === false && !effect.part ? "partial_capture" : "capture";
    return movementOf(step.op === "post" ? capture : step.op, moved, { hold: step.hold ?? step.id });
  });
}

function refundedHold({ request: id }, { part }, originals) {
  const original = originals.find(each => each.id === id), step = original?.steps?.[part];
  if (!original || original.verb === "pending") return id;
  return original.pending ?? step?.hold ?? step?.id;
}
