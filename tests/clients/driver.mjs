// Lets scenarios.py use the TypeScript client. The protocol is described in driver.py.
import { stdin } from "node:process";
import { createInterface } from "node:readline";

import { Bank, BankError } from "raftbank";

let bank, events;
const commands = {
  connect(url, token, timeoutS) {
    bank?.close();
    bank = new Bank({ url, token, timeout_ms: timeoutS * 1000 });
  },
  pay: async (id, to, amount) => (await bank.transfer({ id, from: "payer", to, amount })).duplicate,
  async pay_many(ids, to) {
    const outcomes = await bank.transfers(ids.map((id) => ({ id, from: "payer", to, amount: "1" })));
    return outcomes.map(({ duplicate }) => duplicate);
  },
  export: () => bank.export({ format: "csv" }),
  subscribe(account, from) {
    events = bank.events({ account, from });
  },
  next_event: async () => (await events.next()).value?.id,
  close_soon() {
    setTimeout(() => bank.close(), 100);
  },
};

for await (const line of createInterface({ input: stdin })) {
  const [name, ...args] = JSON.parse(line);
  try {
    console.log(JSON.stringify((await commands[name](...args)) ?? null));
  } catch (error) {
    if (!(error instanceof BankError)) throw error;
    console.log(JSON.stringify({ error: error.name, id: error.id }));
  }
}
bank?.close();
