// The rules for waiting, leaving and warning that the shared scenarios in tests/clients do not reach.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";

import { Bank } from "raftbank";

import { all, committed, json, PAYMENT, problem, raw, serve } from "./server.mjs";

const silent = () => {};
const current = json(200, { id: "x" });
const stale = json(200, { id: "x", stale: true });

function connect(t, ...gateways) {
  const warn = t.mock.method(console, "warn", () => {});
  const bank = new Bank({ url: gateways.map(({ url }) => url), token: "secret" });
  return { bank, warnings: () => warn.mock.calls.map((call) => call.arguments[0]) };
}

async function until(condition) {
  while (!condition()) await sleep(1);
}

// The longest timeout to which the client's limits are proportional. It leaves a busy machine over a second to spare.
const timeout_ms = 12_000;

test("a response ends the probe, which has the call's headers", async (t) => {
  let held;
  let closed;
  const slow = await serve(t, (response) => (held = response));
  slow.probes.reply = (probe) => {
    closed = once(probe, "close");
    if (held) current(held);
    held = undefined;
  };
  const { bank } = connect(t, slow, await serve(t, silent));
  await bank.request("x", { timeout_ms, headers: { traceparent: "00-7" } });
  const answeredAt = performance.now();
  await closed;
  assert.equal(slow.probes.seen[0].headers.traceparent, "00-7");
  // The probe's own limit is a third of the timeout.
  assert.ok(performance.now() - answeredAt < timeout_ms / 6);
});

test("a probe does not queue behind the 256 calls in flight", async (t) => {
  const held = [];
  let isReleased = false;
  const slow = await serve(t, (response) => (isReleased ? current(response) : held.push(response)));
  slow.probes.reply = (probe) => {
    current(probe);
    isReleased ||= held.length >= 256;
    if (isReleased) held.splice(0).forEach(current);
  };
  const { bank } = connect(t, slow, await serve(t, silent));
  await Promise.all(Array.from({ length: 300 }, () => bank.request("x", { timeout_ms: 4 * timeout_ms })));
  assert.equal(slow.seen.length, 300);
});

test("a response that keeps arriving is not given up", async (t) => {
  const dripping = await serve(t, async (response) => {
    for (let count = 0; count < 20; count++) {
      response.write(" ");
      await sleep(timeout_ms / 40);
    }
    response.end('{"id":"x"}');
  });
  dripping.probes.reply = silent;
  const other = await serve(t, current);
  await connect(t, dripping, other).bank.request("x", { timeout_ms });
  assert.equal(other.seen.length, 0);
});

test("a response that arrives while the event loop is blocked is not given up", async (t) => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 0.85 * timeout_ms);
  const { bank, seen } = await serve(t, (response) => current(response.on("finish", () => setImmediate(block))));
  await bank.request("x", { timeout_ms });
  assert.equal(seen.length, 1);
});

test("an abort leaves a gateway only if no other call has heard from it", async (t) => {
  const busy = await serve(t, silent, current, current, silent);
  const other = await serve(t, current);
  const { bank, warnings } = connect(t, busy, other);
  const abortAfter = async (meanwhile) => {
    const controller = new AbortController();
    const count = busy.seen.length;
    const call = bank.request("x", { signal: controller.signal });
    await until(() => busy.seen.length > count);
    await meanwhile();
    controller.abort();
    await assert.rejects(call, { code: "aborted" });
    await bank.request("x");
  };
  await abortAfter(() => bank.request("x"));
  assert.equal(other.seen.length, 0);
  await abortAfter(() => {});
  assert.equal(other.seen.length, 1);
  assert.deepEqual(warnings(), [`raftbank: leaving the gateway ${busy.url}: no response in time`]);
});

test("a stale answer outranks a rejection, but not an abort", async (t) => {
  const controller = new AbortController();
  const cutOff = await serve(t, stale);
  const other = await serve(t, problem(401, "unauthorized"), () => controller.abort());
  const { bank } = connect(t, cutOff, other);
  assert.equal((await bank.request("x")).stale, true);
  await assert.rejects(bank.request("x", { signal: controller.signal }), { code: "aborted" });
});

test("a gateway is reported again only after it has recovered", async (t) => {
  const down = problem(503, "no_leader");
  const first = await serve(t, down, committed, down);
  const second = await serve(t, committed, raw(502, "text/html", "proxy"), committed);
  const { bank, warnings } = connect(t, first, second);
  for (let count = 0; count < 3; count++) await bank.transfer(PAYMENT);
  const reasons = warnings().map((warning) => warning.split(": ").at(-1));
  assert.deepEqual(reasons, ["HTTP 503 no_leader", "HTTP 502", "HTTP 503 no_leader"]);
});

test("a stream's failover is reported without its data", async (t) => {
  const broken = await serve(t, raw(200, "text/event-stream", "data: private\n\n"));
  const healthy = await serve(t, raw(200, "text/event-stream", "event: caught_up\ndata: {}\n\n"));
  const { bank, warnings } = connect(t, broken, healthy);
  await all(bank.events({ follow: false }));
  assert.deepEqual(warnings(), [`raftbank: leaving the gateway ${broken.url}: the event stream broke off`]);
});
