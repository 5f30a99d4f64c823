// Compiled against the installed package, and never run.
import { Bank, Refused, type Step, Unknown } from "raftbank";

export async function use(bank: Bank, maybe: string | undefined, error: unknown): Promise<unknown[]> {
  const steps: Step[] = [{ op: "postAll", hold: "h" }, { op: "refund", payment: "p", amount: "1" }];
  await bank.transaction({ id: "t", steps, metadata: { order: "17" } });
  await bank.receipt("t", { account: "ada" });
  await bank.export({ format: "chain", from: 0, to: new Date() });
  const { effects, balances } = await bank.draw({ from: ["promo:ada", "ada"], to: "shop", amount: "5.00" });
  // @ts-expect-error Amounts are strings.
  await bank.transfer({ from: "ada", to: "shop", amount: 12.5 });
  // @ts-expect-error It would be a full refund.
  await bank.refund({ payment: "p", amount: maybe });
  // @ts-expect-error It would be a sweep.
  steps.push({ op: "draw", from: "ada", to: "shop" });
  // @ts-expect-error A misspelt code.
  if (error instanceof Refused && error.code === "insufficient_fund") return [];
  if (error instanceof Unknown) return [error.id];
  for await (const page of bank.history("ada", { order: "desc" }).pages()) bank.history("ada", { after: page.next });
  return [effects.length, balances.ada, (await bank.balance("ada")).available];
}
