// The same as go/load, for the TypeScript client.
import { randomUUID } from "node:crypto";
import process from "node:process";
import { createInterface } from "node:readline";

import { Bank, NotExecuted, Unknown } from "raftbank";

const [urls, token] = process.argv.slice(2);
const [callers, accounts, timeout_ms] = process.argv.slice(4).map(Number);
const bank = new Bank({ url: urls.split(","), token, timeout_ms });
const below = (limit) => Math.floor(Math.random() * limit);
const user = (number) => `user:${String(number % accounts).padStart(6, "0")}`;

async function pay(until, counts) {
  while (performance.now() < until) {
    const payer = below(accounts);
    const payee = payer + 4 + 2 * below(1000);
    try {
      await bank.transfer({ id: randomUUID(), from: user(payer), to: user(payee), amount: "10.00" });
      counts.paid++;
    } catch (error) {
      if (!(error instanceof Unknown || error instanceof NotExecuted)) throw error;
      counts.failed++;
    }
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const start = performance.now();
  const cpuBefore = process.cpuUsage();
  const counts = { paid: 0, failed: 0 };
  await Promise.all(Array.from({ length: callers }, () => pay(start + 1000 * Number(line), counts)));
  const { user: own, system } = process.cpuUsage(cpuBefore);
  console.log(`${counts.paid} ${counts.failed} ${(performance.now() - start) / 1000} ${own + system}`);
}
bank.close();
