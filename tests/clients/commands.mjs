// What the scenarios do with the TypeScript client, in any runtime. The protocol is described in driver.py.
import { Bank, BankError } from "raftbank";

let options, bank, events, cluster, warnings;

// Failovers would clutter the output of the tests.
console.warn = (message) => warnings?.push(message);

export const commands = {
  connect(url, token, timeoutS) {
    bank?.close();
    options = { url, token, cluster, timeout_ms: timeoutS * 1000 };
    bank = new Bank(options);
  },
  pay: async (id, to, amount) => (await bank.transfer({ id, from: "payer", to, amount })).duplicate,
  async pay_many(ids, to) {
    const outcomes = await bank.transfers(ids.map((id) => ({ id, from: "payer", to, amount: "1" })));
    return outcomes.map(({ duplicate }) => duplicate);
  },
  async checkout(orders, shop, fees) {
    for (const id of orders) {
      await bank.hold({ id, from: "payer", to: shop, amount: "10", expires_in_s: 600 });
      const steps = [{ op: "capture", hold: id, amount: "8" }, { op: "transfer", from: shop, to: fees, amount: "1" }];
      await bank.transaction({ id: `${id}:capture`, steps });
      await bank.refund({ id: `${id}:refund`, payment: `${id}:capture`, step: 0, amount: "3" });
    }
  },
  async fail_batch(rows) {
    const error = await bank.transfers(rows.map((row) => ({ from: "payer", ...row }))).catch((error) => error);
    const results = error.results?.map((each) => [each.id, each.name ?? "Committed"]) ?? null;
    return { error: error.name, id: error.id ?? null, message: error.message, results };
  },
  async overdraw(id, to) {
    const error = await bank.transfer({ id, from: "payer", to, amount: "999999" }).catch((error) => error);
    return [error.duplicate ?? null, error.message];
  },
  async pay_impatiently(id, to, seconds) {
    const signal = AbortSignal.timeout(seconds * 1000);
    await bank.transfer({ id, from: "payer", to, amount: "1", signal }).catch(() => {});
  },
  async pay_while_polling(id, to, earlier) {
    const payment = commands.pay(id, to, "1");
    const ended = payment.then(() => true, () => true);
    const pause = () => new Promise((resolve) => setTimeout(resolve, 50, false));
    while (!(await Promise.race([ended, pause()]))) await bank.receipt(earlier);
    return payment;
  },
  async listen_impatiently(seconds) {
    await bank.events({ signal: AbortSignal.timeout(seconds * 1000) }).next();
  },
  async read_concurrently(count) {
    await Promise.all(Array.from({ length: count }, () => bank.balance("payer")));
  },
  async read_with_new_clients(count) {
    for (let done = 0; done < count; done++) await new Bank(options).balance("payer");
  },
  expect_cluster(id) {
    cluster = id;
  },
  pay_with_headers: (id, to, headers) => bank.transfer({ id, from: "payer", to, amount: "1", headers })
    .then(JSON.stringify, (error) => (error instanceof TypeError ? null : Promise.reject(error))),
  is_stale: async (id) => (await bank.request(id)).stale,
  record_log() {
    warnings = [];
  },
  warnings: () => warnings,
  statement: async (account) => (await bank.statement(account)).closing,
  async sweep(id, from, to) {
    await bank.sweep({ id, from, to });
  },
  balance_at: async (account, at) => (await bank.balance(account, { at })).balance,
  async holds_of(account) {
    try {
      return (await all(bank.holds({ account }))).length;
    } catch (error) {
      if (error instanceof TypeError) return null;
      throw error;
    }
  },
  async poll(account, after) {
    const stream = bank.events({ account, after, follow: false });
    const ids = (await all(stream)).map(({ id }) => id);
    return [ids, stream.cursor];
  },
  async facts(holdId, payment) {
    const hold = await bank.getHold(holdId);
    const { value: event } = await events.next();
    const [refund] = (await bank.request(payment)).reversals;
    return [hold.not_by, hold.metadata.order, event.hold_metadata.order, refund.id, refund.returned_amount];
  },
  export: () => bank.export({ format: "csv" }),
  subscribe(account, from) {
    events = bank.events({ account, from });
  },
  next_event: async () => (await events.next()).value?.id,
  close_soon() {
    setTimeout(() => bank.close(), 100);
  },
  close: () => bank?.close(),
};

export async function execute(line) {
  const [name, ...args] = JSON.parse(line);
  try {
    return JSON.stringify((await commands[name](...args)) ?? null);
  } catch (error) {
    if (!(error instanceof BankError)) throw error;
    return JSON.stringify({ error: error.name, id: error.id });
  }
}

async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}
