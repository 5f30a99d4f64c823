// Outcomes after responses that a real cluster rarely gives. Real faults are in tests/clients/scenarios.py.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:https";
import process from "node:process";
import { test } from "node:test";

import { Bank, Refused } from "raftbank";

import { committed, json, lost, PAYMENT, problem, raw, serve } from "./server.mjs";

/** Longer than the timeout, so the call ends at once. */
const LATER = { "retry-after": "3600" };

test("the error tells what may have happened in any attempt", async (t) => {
  for (const [name, code, ...replies] of [
    ["Refused", "insufficient_funds", lost, problem(422, "insufficient_funds")],
    ["IdReused", "id_reused", problem(409, "id_reused")],
    ["WrongUsage", "unauthorized", problem(503, "no_leader"), problem(401, "unauthorized")],
    ["Unknown", "http_422", raw(422, "text/html", "proxy")],
    ["Unknown", "http_307", raw(307, "text/html", "", { location: "/elsewhere" })],
    ["NotExecuted", "no_leader", problem(503, "no_leader", LATER)],
    ["Unknown", "http_429", raw(429, "text/html", "proxy", LATER)],
    ["Unknown", "http_503", raw(503, "text/html", "proxy", LATER)],
    ["Unknown", "http_200", json(200, { id: "another" }, LATER)],
    ["Unknown", "no_leader", problem(504, "outcome_unknown"), problem(503, "no_leader", LATER)],
    ["Unknown", "unauthorized", lost, problem(401, "unauthorized")],
  ]) {
    const { bank, seen } = await serve(t, ...replies);
    await assert.rejects(bank.transfer(PAYMENT), { name, code, id: "x" });
    assert.deepEqual(seen.map(({ headers }) => headers["idempotency-key"]), replies.map(() => "x"));
  }
});

test("reads and dry runs are never unknown, and reads are never declined", async (t) => {
  const unknown = problem(504, "timeout", LATER);
  const { bank, seen } = await serve(t, unknown, unknown, problem(422, "upgrade_required"));
  await assert.rejects(bank.transfer({ ...PAYMENT, dry_run: true }), { name: "NotExecuted" });
  assert.equal(seen[0].url, "/v1/transfers?dry_run=true");
  await assert.rejects(bank.period(), { name: "NotExecuted" });
  await assert.rejects(bank.receipt("x"), { name: "WrongUsage" });
});

test("an abort is unknown only once the write was sent", async (t) => {
  const controller = new AbortController();
  const { bank, seen } = await serve(t, () => controller.abort("shutdown"));
  for (const name of ["Unknown", "NotExecuted"]) {
    const call = bank.transfer({ ...PAYMENT, signal: controller.signal });
    await assert.rejects(call, { name, code: "aborted", id: "x", cause: "shutdown" });
  }
  assert.equal(seen.length, 1);
});

test("a response that never ends times out, and the next gateway takes over", async (t) => {
  const [hung, healthy] = [await serve(t, (response) => response.write("{")), await serve(t, committed)];
  const bank = new Bank({ url: [hung.url, healthy.url], token: "secret" });
  await assert.rejects(hung.bank.period({ timeout_ms: 40 }), { name: "NotExecuted" });
  hung.probes.reply = json(200, { leader: null });
  await bank.transfer(PAYMENT);
  hung.stop();
  const unsent = hung.bank.transfer({ ...PAYMENT, timeout_ms: 40 });
  await assert.rejects(unsent, { name: "NotExecuted", code: "unreachable" });
});

test("a batch is split, and only its open rows are resent", async (t) => {
  const results = [{ id: "0" }, { status: 422, code: "account_frozen" }, { status: 504, code: "outcome_unknown" }];
  const [first, second] = [await serve(t, json(200, { results })), await serve(t, committed)];
  const bank = new Bank({ url: [first.url, second.url], token: "secret" });
  const rows = Array.from({ length: 1_001 }, (_, at) => ({ ...PAYMENT, id: String(at) }));
  const outcomes = await bank.transfers(rows);
  assert.deepEqual(outcomes.map(({ id }) => id), rows.map(({ id }) => id));
  assert.ok(outcomes[1] instanceof Refused);
  assert.deepEqual(second.seen.map(({ body }) => body.transfers.length), [998, 1]);
});

test("an export is whole or retried", async (t) => {
  const framed = "; raftbank begin 7\na,b\n; raftbank end 7\n";
  const cut = [0, 5, 23, undefined].map((end) => raw(200, "text/csv", framed.slice(0, end)));
  const { bank } = await serve(t, raw(200, "text/plain", "a proxy's page\n"), ...cut);
  assert.equal(await bank.export({ format: "csv" }), "a,b\n");
});

test("the keys' history is never missing from a success", async (t) => {
  const { bank } = await serve(t, json(200, { history: null }), json(200, { history: "h" }));
  await assert.rejects(bank.keyHistory(), { name: "NotExecuted", code: "lagging" });
  assert.equal(await bank.keyHistory(), "h");
});

test("a batch that stops is not blamed on its bad row", async (t) => {
  const results = [{ status: 400, code: "bad_amount" }, { id: "1" }, { status: 503, code: "no_leader" }];
  const { bank, stop } = await serve(t, json(200, { results }, LATER));
  const rows = ["0", "1", "2"].map((id) => ({ ...PAYMENT, id }));
  const error = await bank.transfers(rows).catch((error) => error);
  assert.deepEqual([error.name, error.id], ["NotExecuted", "2"]);
  assert.deepEqual(error.results.map(({ name }) => name), ["WrongUsage", undefined, "NotExecuted"]);
  stop();
  bank.close();
  await assert.rejects(bank.transfers(rows, { timeout_ms: 40 }), (error) => error.results === undefined);
});

test("the build for fetch rejects what it cannot honour", () => {
  const program = `import { Bank } from "raftbank";
    const options = { url: "http://127.0.0.1:1", token: "secret" };
    console.log(await new Bank(options).request("..").catch(({ code }) => code));
    try { new Bank({ ...options, tls: { ca: "" } }) } catch ({ name }) { console.log(name) }`;
  const printed = execFileSync(process.execPath, ["--conditions=workerd", "--input-type=module", "-e", program]);
  assert.equal(String(printed), "bad_request\nTypeError\n");
});

test("a response has a size limit", async (t) => {
  const { bank } = await serve(t, raw(200, "application/json", new Uint8Array(65 << 20)));
  await assert.rejects(bank.statement("ada"), { code: "reply_too_long" });
});

test("an untrusted certificate is final, unless another gateway is left", async (t) => {
  const command = "req -x509 -newkey ed25519 -nodes -subj /CN=bank -addext subjectAltName=IP:127.0.0.1 -keyout -";
  const pem = execFileSync("openssl", command.split(" "), { stdio: "pipe" });
  const server = createServer({ key: pem, cert: pem }, (request, response) => committed(response, request));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `https://127.0.0.1:${server.address().port}`;
  const pay = (options) => new Bank({ url, token: "secret", ...options }).transfer(PAYMENT);
  await assert.rejects(pay({}), { name: "WrongUsage", code: "untrusted_certificate" });
  await pay({ tls: { ca: pem } });
  await pay({ url: [url, (await serve(t, committed)).url] });
});
