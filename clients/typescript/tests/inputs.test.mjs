// Mistakes that plain JavaScript allows must not reach the gateway.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Bank } from "raftbank";

import { committed, json, PAYMENT, serve } from "./server.mjs";

const ACCOUNTS = { from: "ada", to: "shop" };
const STEPS = {
  transfer: ACCOUNTS, draw: ACCOUNTS, hold: { ...ACCOUNTS, id: "h", expires_in_s: 9 }, post: { hold: "h" },
  refund: { payment: "p" },
};
const EVERYTHING = { sweep: ACCOUNTS, postAll: { hold: "h" }, refundAll: { payment: "p" } };
const BAD_AMOUNTS = [
  ...[undefined, null, NaN, Infinity, 0, 12.5, 1n, false, [], { toJSON() {} }, () => "1", "", "NaN", "undefined"]
    .map((amount) => ({ amount })),
  { amout: "1" }, { Amount: undefined },
];

const isRejection = (error) => error instanceof TypeError || error.code === "bad_amount";
const aloneAndAsStep = (bank, kinds) => Object.entries(kinds).flatMap(([op, fields]) => [
  (more) => bank[op]({ ...fields, ...more }),
  (more) => bank.transaction({ steps: [{ op, ...fields, ...more }] }),
]);

test("no method, step or batch sends a bad or missing amount", async (t) => {
  const { bank, seen } = await serve(t, committed);
  const calls = [
    ...aloneAndAsStep(bank, STEPS),
    (more) => bank.credit({ account: "ada", ...more }),
    (more) => bank.debit({ account: "ada", ...more }),
    (more) => bank.linked({ transfers: [{ ...ACCOUNTS, ...more }] }),
    (more) => bank.transfers([PAYMENT, { id: "y", ...ACCOUNTS, ...more }]),
  ];
  for (const call of calls) await assert.rejects(call({}), TypeError);
  for (const call of [...calls, ...aloneAndAsStep(bank, { adjust: { hold: "h", expires_in_s: 9 } })]) {
    for (const bad of BAD_AMOUNTS) await assert.rejects(call(bad), isRejection);
    assert.deepEqual(seen, []);
    await call({ amount: "7.25" });
    assert.match(JSON.stringify(seen.pop().body), /"amount":"7.25"/);
  }
});

test("what moves everything takes no amount", async (t) => {
  const { bank, seen } = await serve(t, committed);
  for (const call of aloneAndAsStep(bank, EVERYTHING)) {
    for (const bad of [...BAD_AMOUNTS, { amount: "1" }]) await assert.rejects(call(bad), TypeError);
    assert.deepEqual(seen, []);
    await call({});
    assert.doesNotMatch(JSON.stringify(seen.pop().body), /amount/);
  }
});

test("an inherited amount is sent, although JSON would drop it", async (t) => {
  const { bank, seen } = await serve(t, committed);
  await bank.post(Object.assign(Object.create({ amount: "2" }), { hold: "h" }));
  assert.deepEqual(seen[0].body, { amount: "2" });
});

test("other mistakes that would change a payment", async (t) => {
  const { bank, seen } = await serve(t, committed);
  const mistakes = [
    { dryRun: true }, { dry_run: "true" }, { force: "false" }, { id: undefined }, { id: 17 }, { to: undefined },
    { metadata: new Map([["a", "b"]]) }, { metadata: { order: undefined } }, { date: new Date(NaN) }, { asset: NaN },
  ];
  for (const mistake of mistakes) await assert.rejects(bank.transfer({ ...PAYMENT, ...mistake }), TypeError);
  for (const step of [undefined, null, NaN]) await assert.rejects(bank.refundAll({ payment: "p", step }), TypeError);
  for (const id of ["17 ", "17\n", '"17"', "", "€", "x".repeat(65)]) {
    await assert.rejects(bank.transfer({ ...PAYMENT, id }), { name: "WrongUsage", code: "bad_id" });
  }
  await assert.rejects(bank.transfer(PAYMENT, { dry_run: true }), TypeError);
  await assert.rejects(bank.transfers([PAYMENT], { dryRun: true }), TypeError);
  await assert.rejects(bank.transaction({ steps: [{ op: "reverse", request: "p" }] }), TypeError);
  await assert.rejects(bank.transfer({ ...PAYMENT, memo: "x".repeat(1 << 20) }), { code: "bad_body" });
  for (const absent of [undefined, null]) {
    await assert.rejects(bank.post({ hold: "h", amount: "1", final: absent }), TypeError);
    await assert.rejects(bank.receipt("p", { account: absent }), TypeError);
  }
  await assert.rejects(bank.balance(undefined), TypeError);
  assert.throws(() => bank.events({ after: "" }), TypeError);
  assert.deepEqual(seen, []);
});

test("a sweep is a step of its own", async (t) => {
  const { bank, seen } = await serve(t, committed);
  for (const call of aloneAndAsStep(bank, { sweep: ACCOUNTS })) await call({});
  assert.deepEqual(seen.map(({ body }) => body.steps[0].op), ["sweep", "sweep"]);
});

test("an empty filter or an unknown option reads nothing", async (t) => {
  const { bank, seen } = await serve(t, json(200, { next: null }));
  const filters = {
    holds: ["account"], events: ["account"], accounts: ["prefix"], totals: ["prefix"], turnover: ["prefix", "account"],
    search: ["q", "account", "amount", "by", "metadata"],
  };
  const reads = Object.entries(filters).map(([method, names]) => [async (options) => bank[method](options), names]);
  reads.push([(options) => bank.receipt("p", options), ["account"]]);
  for (const [read, names] of reads) {
    for (const name of names) {
      for (const empty of [undefined, null, "", " ", [], {}]) {
        await assert.rejects(read({ [name]: empty }), { name: "TypeError", message: RegExp(`omit ${name}`) });
      }
    }
    for (const options of [null, "ada", { acount: "ada" }]) await assert.rejects(read(options), TypeError);
  }
  assert.throws(() => bank.search({ metadata: { order: "" } }), TypeError);
  assert.throws(() => bank.history("ada", { after: "" }), TypeError);
  await assert.rejects(bank.balance("ada", { at: "" }), TypeError);
  assert.throws(() => new Bank({ url: "https://127.0.0.1", token: "secret", tls: { CA: "" } }), TypeError);
  assert.deepEqual(seen, []);
});

test("heights, days and instants are told apart", async (t) => {
  const { bank, seen } = await serve(t, json(200, { next: null }));
  for (const to of [new Date("2026-11-30"), new Date(2026, 10, 30)]) {
    await assert.rejects(bank.statement("ada", { to }), /not a day/);
  }
  await bank.statement("ada", { from: 2027, to: new Date("2026-11-30T12:34:56Z") });
  await bank.proof("ada", { at: 2027 });
  await bank.blocks({ from: 2027 }).pages().next();
  const queries = seen.map(({ url }) => decodeURIComponent(url.split("?")[1]));
  assert.deepEqual(queries, ["from=block:2027&to=2026-11-30T12:34:56.000Z", "at=2027", "from=2027"]);
});

test("the constructor refuses to expose the token", () => {
  for (const url of ["http://bank.invalid", "bank.invalid:8645", "https://u:p@bank.invalid", [], undefined]) {
    assert.throws(() => new Bank({ url, token: "secret" }), TypeError);
  }
  assert.ok(new Bank({ url: "http://bank.invalid", token: "secret\n", insecure_plaintext: true }));
});
