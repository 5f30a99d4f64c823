// Every route of the OpenAPI document against a real ledger, which needs RAFTBANK_BIN or `bankctl` in PATH.
import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import { test } from "node:test";

import { InvalidProof, Unverifiable, verify } from "raftbank";
import { startLedger } from "raftbank/testing";

import { all } from "./server.mjs";

const { bank, url } = await startLedger("--asset", "EUR", "--accounts", "ada:100,promo:3,shop:0,fees:0");
const pay = (amount, from = "ada", to = "shop") => ({ from, to, amount });
const amounts = (rows) => rows.map(({ amount }) => amount);
const succeeded = [];
subscribe("http.client.response.finish", ({ request, response }) => {
  if (response.statusCode < 300) succeeded.push(`${request.method} ${request.path.split("?")[0]}`);
});

test("a hold on several accounts", async () => {
  const held = await bank.hold({ id: "ride", ...pay("10", ["promo", "ada"]), expires_in_s: 3600 });
  assert.deepEqual(amounts(held.effects), ["3.00", "7.00"]);
  assert.deepEqual((await bank.getHold("ride")).sources.map((each) => each.held), ["3.00", "7.00"]);
  await bank.void({ hold: "ride" });
  const found = [];
  for await (const each of bank.accounts({ min_balance: "0.01", max_balance: "4" })) found.push(each.account);
  assert.deepEqual(found, ["promo"]);
});

test("payments", async () => {
  assert.equal((await bank.transfer({ id: "..", ...pay("50"), dry_run: true })).dry_run, true);
  assert.equal((await bank.transfer({ id: "..", ...pay("10"), metadata: { order: "a&b c" } })).balances.ada, "90.00");
  assert.equal((await bank.refund({ payment: "..", amount: "4" })).balances.ada, "94.00");
  assert.equal((await bank.refundAll({ payment: ".." })).balances.ada, "100.00");
  assert.deepEqual(amounts((await bank.draw(pay("5", ["promo", "ada"]))).effects), ["3.00", "2.00"]);
  assert.deepEqual(amounts((await bank.sweep({ from: "shop", to: "ada" })).effects), ["5.00"]);
  assert.deepEqual((await bank.sweep({ from: "shop", to: "ada" })).effects, []);
  await bank.credit({ account: "ada", amount: "1" });
  assert.equal((await bank.debit({ account: "ada", amount: "4" })).balances.ada, "100.00");
  await bank.linked({ id: "sale", transfers: [pay("10"), pay("1", "shop", "fees")] });
  await assert.rejects(bank.linked({ transfers: [pay("1"), pay("999")] }), { name: "Refused", leg: 1, account: "ada" });
  const batch = await bank.transfers([{ id: "b0", ...pay("1") }, { id: "b1", ...pay("999") }]);
  assert.deepEqual(batch.map((each) => each.outcome ?? each.code), ["committed", "insufficient_funds"]);
});

test("holds and steps", async () => {
  const hold = (id) => ({ id, ...pay("5"), expires_in_s: 3600 });
  for (const id of [".", "h1"]) await bank.hold(hold(id));
  await bank.void({ hold: "h1" });
  await bank.adjust({ hold: ".", amount: "4" });
  await bank.post({ hold: ".", amount: "1", final: false });
  for (const amount of ["0", "-1", "1,5"]) {
    await assert.rejects(bank.post({ hold: ".", amount }), { code: "bad_amount" });
    await assert.rejects(bank.refund({ payment: "b0", amount }), { code: "bad_amount" });
    await assert.rejects(bank.draw(pay(amount)), { code: "bad_amount" });
  }
  const holds = await all(bank.holds());
  assert.deepEqual(holds.map(({ held }) => held), ["3.00"]);
  assert.deepEqual(await bank.getHold(holds[0].id), holds[0]);
  assert.equal((await bank.postAll({ hold: "." })).balances.ada, "85.00");
  await bank.transaction({ steps: [{ op: "hold", ...hold("h2") }, { op: "open", account: "kim" }] });
  const steps = [
    { op: "postAll", hold: "h2" }, { op: "refundAll", payment: "b0" },
    { op: "refund", payment: "sale", step: 0, amount: "2" }, { op: "sweep", from: "fees", to: "kim" },
  ];
  assert.deepEqual(amounts((await bank.transaction({ steps })).effects), ["5.00", "1.00", "2.00", "1.00"]);
});

test("accounts and periods", async () => {
  const account = "..";
  await bank.open({ account });
  await bank.annotate({ account, metadata: { kyc: "done" } });
  await bank.setOverdraft({ account, overdraft: "5" });
  await bank.freeze({ account });
  const { metadata, overdraft, frozen } = await bank.balance(account);
  assert.deepEqual([metadata, overdraft, frozen], [{ kyc: "done" }, "5.00", true]);
  await bank.unfreeze({ account });
  await bank.closeAccount({ account });
  await bank.closePeriod({ day: "2020-01-31" });
  await bank.reopenPeriod({ day: "2020-01-31" });
  assert.equal((await bank.period()).closed_through, "2020-01-30");
});

test("reports and pages", async () => {
  for (const list of [bank.accounts, bank.blocks, bank.search, (options) => bank.history("ada", options)]) {
    assert.deepEqual(await all(list.call(bank, { limit: 4 })), await all(list.call(bank)));
    assert.ok((await all(list.call(bank, { limit: 4 }).pages())).length > 1);
  }
  const pages = await all(bank.statementPages("ada", { limit: 4 }));
  assert.deepEqual(pages.flatMap(({ postings }) => postings), (await bank.statement("ada")).postings);
  const found = (await all(bank.search({ metadata: { order: "a&b c" }, from: new Date(0) }))).at(-1);
  assert.equal((await bank.request("..")).height, found.height);
  assert.equal((await bank.block(found.height)).requests[0].id, "..");
  assert.equal((await bank.balance("ada", { at: found.height })).balance, "90.00");
  assert.equal((await all(bank.events({ from: found.height, follow: false })))[0].id, "..");
  assert.deepEqual((await bank.attest({ prefix: "a*" })).totals, (await bank.totals({ prefix: "a*" })).totals);
  const turnover = await all(bank.turnover({ limit: 1 }));
  const { opening, in: moneyIn, out, closing } = await bank.statement("ada");
  assert.deepEqual(turnover[0], { account: "ada", asset: "EUR", opening, in: moneyIn, out, closing });
  assert.deepEqual(await all(bank.turnover({ account: "ada" })), [turnover[0]]);
  assert.equal((await bank.request("..")).payment.amounts[0].amount, found.amount);
  assert.deepEqual(turnover, await all(bank.turnover({ to: "today", group: "account" })));
  assert.deepEqual((await bank.assets()).assets, [{ asset: "EUR", decimals: 2 }]);
  assert.equal((await bank.status()).role, "leader");
  const chain = (await bank.export({ format: "chain" })).trimEnd().split("\n");
  assert.ok(chain.every((line, height) => JSON.parse(line).height === height));
});

test("proofs", async () => {
  const { size } = await bank.checkpoint();
  assert.equal((await bank.consistency({ old: size })).old_size, size);
  const keys = await bank.keys();
  const { receipt } = await bank.receipt("sale", { account: "ada" });
  assert.deepEqual(amounts((await verify(receipt, keys.keys)).movements), ["10.00"]);
  await assert.rejects(verify(receipt.replace('"10.00"', '"90.00"'), keys), InvalidProof);
  assert.equal((await verify(await bank.proof("kim"), keys)).balance, "1.00");

  const transfers = Array.from({ length: 30 }, () => ({ ...pay("0.01"), memo: '€"'.repeat(60) }));
  await bank.linked({ id: "long", transfers, metadata: { 9: "a", 10: "b", "\uff21": "c", "\u{1f600}": "d" } });
  const long = await bank.receipt("long");
  assert.equal((await verify(long, keys)).movements.length, 30);
  await assert.rejects(verify(long.receipt, keys), Unverifiable);
});

test("the tests above have used every route", async () => {
  const { paths } = await (await fetch(`${url}/openapi.json`)).json();
  const routes = Object.entries(paths).flatMap(([path, methods]) => Object.keys(methods).map((m) => `${m} ${path}`));
  const isUsed = (route) => succeeded.some((each) => RegExp(`^${route.replace(/{\w+}/g, "[^/]+")}$`, "i").test(each));
  assert.ok(routes.length > 30);
  assert.deepEqual(routes.filter((route) => !isUsed(route)), []);
});
