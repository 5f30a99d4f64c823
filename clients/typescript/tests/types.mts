// Compiled against the installed package, and never run.
import { Bank, Refused, type Schemas, type Step, Unknown } from "raftbank";

export async function use(bank: Bank, maybe: string | undefined, error: unknown): Promise<unknown[]> {
  const steps: Step[] = [{ op: "postAll", hold: "h" }, { op: "refund", payment: "p", amount: "1" }];
  await bank.transaction({ id: "t", steps, metadata: { order: "17" } });
  await bank.receipt("t", { account: "ada" });
  await bank.export({ format: "chain", from: 0, to: new Date() });
  await bank.hold({ from: ["promo:ada", "ada"], to: "shop", amount: "5.00", expires_in_s: 60 });
  const { effects, balances } = await bank.draw({ from: ["promo:ada", "ada"], to: "shop", amount: "5.00" });
  const stale: boolean | undefined = (await bank.request("t")).stale;
  // @ts-expect-error It is a boolean, and not `any`.
  (await bank.request("t")).stale satisfies string | undefined;
  // @ts-expect-error Amounts are strings.
  await bank.transfer({ from: "ada", to: "shop", amount: 12.5 });
  // @ts-expect-error It would be a full refund.
  await bank.refund({ payment: "p", amount: maybe });
  // @ts-expect-error It would be a sweep.
  steps.push({ op: "draw", from: "ada", to: "shop" });
  // @ts-expect-error A misspelt code.
  if (error instanceof Refused && error.code === "insufficient_fund") return [];
  bank.events({ after: bank.events({ follow: false }).cursor });
  if (error instanceof Unknown) return [error.id];
  for await (const page of bank.history("ada", { order: "desc" }).pages()) bank.history("ada", { after: page.next });
  return [stale, effects.length, balances.ada, (await bank.balance("ada")).available];
}

/** A stand-in that was written before lookups always had `stale`. */
export function stub(body: Omit<Schemas["RequestBody"], "stale">): Pick<Bank, "request"> {
  return { request: async () => body };
}
