// Resuming and ending the event stream.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { all, problem, raw, serve } from "./server.mjs";

const event = (height) => `id: ${height}-0\r\ndata: {"height":${height},"memo":"€\u2028"}\r\n\r\n`;
const ending = (text) => raw(200, "text/event-stream", text);
const idle = (text) => (response) => response.writeHead(200, { "content-type": "text/event-stream" }).write(text);
const CAUGHT_UP = "event: caught_up\ndata: {}\n\n";
const cursors = (seen) => seen.map(({ headers }) => headers["last-event-id"]);

test("only whole events move the cursor", async (t) => {
  const ready = "id: 1-9\nevent: ready\ndata: {}\n\n:\n\n";
  const replies = [ending(ready), problem(429, "too_many_requests"), ending(event(2) + event(3).slice(0, -2))];
  const { bank, seen } = await serve(t, ...replies, idle("x".repeat(17 << 20)), ending(event(3) + CAUGHT_UP));
  const events = await all(bank.events({ after: null, follow: false, silence_ms: Infinity }));
  assert.deepEqual(events.map(({ cursor, memo }) => [cursor, memo]), [["2-0", "€\u2028"], ["3-0", "€\u2028"]]);
  assert.deepEqual(cursors(seen), [undefined, "1-9", "1-9", "2-0", "2-0"]);
});

test("the stream's cursor follows each event, and then the end", async (t) => {
  const { bank } = await serve(t, ending(`${event(2)}id: 9-9\n${CAUGHT_UP}`));
  const events = bank.events({ after: "1-0", follow: false });
  for (const cursor of ["1-0", "2-0", "9-9"]) {
    assert.equal(events.cursor, cursor);
    await events.next();
  }
});

test("a silent connection is replaced", async (t) => {
  const { bank } = await serve(t, idle(":\n\n"), ending(event(1) + CAUGHT_UP));
  assert.equal((await all(bank.events({ silence_ms: 200 }))).length, 1);
});

test("the cursor's hash is never dropped", async (t) => {
  const { bank, seen } = await serve(t, problem(400, "bad_cursor"), problem(400, "unknown_cursor"));
  const after = `7-0-${"ab".repeat(32)}`;
  for (const code of ["bad_cursor", "unknown_cursor"]) await assert.rejects(bank.events({ after }).next(), { code });
  assert.deepEqual(cursors(seen), [after, after]);
});

test("close, abort and return end a stream that is idle, connecting or pausing", async (t) => {
  for (const reply of [idle(":\n\n"), () => {}, problem(503, "no_leader", { "retry-after": "3600" })]) {
    for (const how of ["close", "abort", "return"]) {
      const { bank, seen } = await serve(t, reply);
      const controller = new AbortController();
      const events = bank.events({ signal: controller.signal, silence_ms: Infinity });
      const next = events.next();
      while (seen.length === 0) await setImmediate();
      await setImmediate();
      await { close: bank, abort: controller, return: events }[how][how]();
      assert.equal((await next).done, true);
    }
  }
});

test("a stream that has not caught up does not end regularly", async (t) => {
  const { bank } = await serve(t, ending(event(1) + event(2) + CAUGHT_UP), ending(""));
  const events = bank.events({ follow: false });
  await events.next();
  bank.close();
  await assert.rejects(events.next(), { name: "NotExecuted", code: "aborted" });
  await assert.rejects(all(bank.events({ follow: false, timeout_ms: 20 })), { code: "unreachable" });
});
