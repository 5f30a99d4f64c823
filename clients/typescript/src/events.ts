// The event stream, resumed across reconnects.
import { type ErrorCode, NotExecuted, WrongUsage } from "./errors.js";
import type { Gateways } from "./gateways.js";
import { target } from "./inputs.js";
import type { Link, Request } from "./link.js";
import { mediaType, readResponse } from "./response.js";
import { runtime } from "./runtime.js";
import { serverSentEvents } from "./sse.js";
import { type Incoming, NoResponse, reason, Untrusted } from "./transport.js";
import type { EventOptions, LedgerEvent } from "./types.js";
import { backoff, onAbort, sleep } from "./waiting.js";

const SILENCE_MS = 30_000;

type Options = EventOptions & { timeout_ms: number };
type Events = AsyncGenerator<LedgerEvent, void>;

/** The streams of one client. It has no AbortSignal, because an edge function's requests cannot share one. */
export class Subscriptions {
  readonly #running = new Set<AbortController>();
  #isClosed = false;

  /** Events until the caller's signal is aborted, the client is closed, or the iterator is ended. */
  add(gateways: Gateways, options: Options): Events {
    const stop = new AbortController();
    return stoppable(this.#run(gateways, options, stop), stop);
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#running) stop.abort();
  }

  async *#run(gateways: Gateways, options: Options, stop: AbortController): Events {
    const forget = onAbort(options.signal, () => stop.abort(options.signal?.reason));
    this.#running.add(stop);
    if (this.#isClosed) stop.abort();
    try {
      for await (const event of resumed(gateways, options, stop.signal)) yield event;
    } finally {
      this.#running.delete(stop);
      forget();
    }
  }
}

function stoppable(events: Events, stop: AbortController): Events {
  // A generator would queue these behind a `next()` that waits for an event, possibly forever.
  const [end, fail] = [events.return.bind(events), events.throw.bind(events)];
  events.return = (value) => {
    stop.abort();
    return end(value);
  };
  events.throw = (error) => {
    stop.abort();
    return fail(error);
  };
  return events;
}

async function* resumed(gateways: Gateways, options: Options, signal: AbortSignal): Events {
  const { from = 0, account, follow = true, silence_ms = SILENCE_MS, timeout_ms } = options;
  const path = target("events", { from, account, follow: follow ? undefined : false });
  const connectMs = follow ? silence_ms : Math.min(silence_ms, timeout_ms / gateways.count);
  let cursor = options.after;
  let failures = 0;
  let failingSince: number | undefined;
  while (!signal.aborted) {
    let used: Link | undefined;
    let why = "the gateway closed the stream";
    let retryAfterMs = 0;
    try {
      const response = await gateways.firstTrusted((link) => {
        used = link;
        return connect(link, { path, signal, expects: "stream" }, cursor, connectMs);
      });
      for await (const { name, id, data } of serverSentEvents(response, silence_ms, signal)) {
        if (signal.aborted) break;
        if (name === "caught_up") return;
        const body = JSON.parse(data);
        if (name === "unavailable") why = String(body.detail);
        if (name === "message") {
          [failures, failingSince] = [0, undefined];
          yield { ...body, date: body.date ?? new Date(body.time_ms ?? 0).toISOString().slice(0, 10), cursor: id };
        }
        cursor = id || cursor;
      }
    } catch (error) {
      if (error instanceof WrongUsage) throw error;
      if (error instanceof Untrusted) throw new WrongUsage(error.message, "untrusted_certificate");
      if (error instanceof Unavailable) retryAfterMs = error.retryAfterMs;
      why = reason(error);
    }
    if (signal.aborted) break;
    if (used) gateways.leave(used);
    failingSince ??= performance.now();
    if (!follow && performance.now() + retryAfterMs - failingSince >= timeout_ms) {
      throw new NotExecuted(`the event stream did not catch up: ${why}`, "unreachable");
    }
    runtime.debug(`reconnecting the event stream: ${why}`);
    await sleep(Math.max(backoff(failures++), Math.min(retryAfterMs, silence_ms)), signal);
  }
  // A regular end would say that the caller has seen everything.
  if (follow) return;
  throw new NotExecuted("the event stream was stopped before it caught up", "aborted", { cause: signal.reason });
}

class Unavailable extends NoResponse {
  constructor(message: string, readonly retryAfterMs: number) {
    super(message);
  }
}

async function connect(
  link: Link, request: Request, cursor: EventOptions["after"], timeoutMs: number,
): Promise<Incoming> {
  const headers: Record<string, string> = { "Accept": "text/event-stream", "Event-Stream-Version": "2" };
  if (cursor) headers["Last-Event-ID"] = cursor;
  const read = async (response: Incoming) =>
    response.status === 200 && mediaType(response) === "text/event-stream" ? response : readResponse(response);
  const response = await link.send({ ...request, headers }, timeoutMs, read);
  if (!("retryAfterMs" in response)) return response;

  const { status, body, retryAfterMs } = response;
  const message = String(body.detail ?? `expected an event stream, got HTTP ${status}`);
  if (status === 408 || status === 429 || status >= 500) throw new Unavailable(message, retryAfterMs);
  // Gateways before 0.3.0 cannot read a cursor with a hash. Newer ones call a wrong hash `unknown_cursor`.
  const position = cursor?.match(/^(\d+-\d+)-[0-9a-f]{64}$/)?.[1];
  if (body.code === "bad_cursor" && position) {
    runtime.warn("raftbank: the gateway is too old to check the cursor's block hash: resuming by height alone");
    return connect(link, request, position, timeoutMs);
  }
  throw new WrongUsage(message, (body.code ?? `http_${status}`) as ErrorCode);
}
