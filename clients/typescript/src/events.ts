// The event stream, resumed across reconnects.
import { type ErrorCode, NotExecuted, WrongUsage } from "./errors.js";
import type { Gateways } from "./gateways.js";
import { target } from "./inputs.js";
import { type Link, Progress, type Request } from "./link.js";
import {
  CLUSTER_HEADER, clusterId, isRejection, isTemporary, mediaType, OTHER_CLUSTER, readResponse, type Response,
  statusLine,
} from "./response.js";
import { runtime } from "./runtime.js";
import { Schedule } from "./schedule.js";
import { serverSentEvents } from "./sse.js";
import { type Incoming, NoResponse, NotSent, reason, Untrusted } from "./transport.js";
import type { EventOptions, EventStream, LedgerEvent } from "./types.js";
import { onAbort, sleep } from "./waiting.js";

const SILENCE_MS = 30_000;

type Options = EventOptions & { timeout_ms: number };
type Events = AsyncGenerator<LedgerEvent, void>;
type Position = { cursor: string | undefined };

/** The streams of one client. It has no AbortSignal, because an edge function's requests cannot share one. */
export class Subscriptions {
  readonly #running = new Set<AbortController>();
  #isClosed = false;

  /** Events until the caller's signal is aborted, the client is closed, or the iterator is ended. */
  add(gateways: Gateways, options: Options): EventStream {
    const stop = new AbortController();
    const position = { cursor: options.after ?? undefined };
    const events = stoppable(this.#run(gateways, options, position, stop), stop);
    return Object.defineProperty(events, "cursor", { get: () => position.cursor }) as EventStream;
  }

  close(): void {
    this.#isClosed = true;
    for (const stop of this.#running) stop.abort();
  }

  async *#run(gateways: Gateways, options: Options, position: Position, stop: AbortController): Events {
    const forget = onAbort(options.signal, () => stop.abort(options.signal?.reason));
    this.#running.add(stop);
    if (this.#isClosed) stop.abort();
    try {
      for await (const event of resumed(gateways, options, position, stop.signal)) yield event;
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

async function* resumed(gateways: Gateways, options: Options, position: Position, signal: AbortSignal): Events {
  const { from = 0, account, follow = true, silence_ms = SILENCE_MS, timeout_ms, headers } = options;
  const path = target("events", { from, account, follow: follow ? undefined : false });
  const connectMs = follow ? silence_ms : Math.min(silence_ms, timeout_ms);
  let outage: { schedule: Schedule; since: number } | undefined;
  // The attempts to connect since a stream last opened.
  let attempts: { since: number; links: Set<Link>; rejection?: Error } | undefined;
  let link = gateways.current;
  while (!signal.aborted) {
    attempts ??= { since: performance.now(), links: new Set() };
    attempts.links.add(link);
    let failure: unknown = new Error("the gateway closed the stream");
    try {
      const request = { path, headers, signal, expects: "stream" } as const;
      const response = await connect(gateways, link, request, position.cursor, connectMs);
      attempts = undefined;
      link.isReported = false;
      for await (const { name, id, data } of serverSentEvents(response, silence_ms, signal)) {
        if (signal.aborted) break;
        const body = JSON.parse(data);
        position.cursor = id || position.cursor;
        if (name === "caught_up") return;
        if (name === "unavailable") failure = new Error(String(body.detail));
        if (name === "message") {
          outage = undefined;
          yield { ...body, date: body.date ?? new Date(body.time_ms ?? 0).toISOString().slice(0, 10), cursor: id };
        }
      }
    } catch (error) {
      failure = error;
    }
    if (signal.aborted) break;
    const now = performance.now();
    outage ??= { schedule: new Schedule(gateways), since: now };
    const { schedule, since } = outage;
    const rejection = reschedule(schedule, link, failure, silence_ms);
    gateways.leave(link, describe(failure));
    if (follow && attempts) {
      attempts.rejection = rejection ?? attempts.rejection;
      // The other gateways may stay unreachable, and so never confirm the rejection.
      const isOverdue = attempts.links.size === gateways.links.length && now - attempts.since >= timeout_ms;
      if (attempts.rejection && isOverdue) throw attempts.rejection;
    }
    const next = schedule.next();
    if (!follow && schedule.hasTriedAll() && Math.max(next.due, now) - since >= timeout_ms) {
      throw new NotExecuted(`the event stream did not catch up: ${reason(failure)}`, "unreachable");
    }
    runtime.debug(`reconnecting the event stream: ${reason(failure)}`);
    await sleep(Math.max(next.due - now, 0), signal);
    link = next.link;
  }
  // A regular end would say that the caller has seen everything.
  if (follow) return;
  throw new NotExecuted("the event stream was stopped before it caught up", "aborted", { cause: signal.reason });
}

/** The response is not an event stream. */
class TurnedAway extends Error {
  constructor(readonly response: Response) {
    super(String(response.body.detail ?? `expected an event stream, got HTTP ${response.status}`));
  }
}

/** Throws an error that no gateway will mend. Returns a rejection that another gateway may mend. */
function reschedule(schedule: Schedule, link: Link, error: unknown, pauseMsMax: number): Error | void {
  if (error instanceof Untrusted) {
    if (schedule.rejected(link, describe(error))) throw new WrongUsage(error.message, "untrusted_certificate");
    return;
  }
  if (!(error instanceof TurnedAway)) return schedule.pause(link);
  const { response, message } = error;
  const { status, body, retryAfterMs } = response;
  if (body.code === OTHER_CLUSTER) {
    const mismatch = new NotExecuted(message, OTHER_CLUSTER);
    if (schedule.rejected(link, describe(error))) throw mismatch;
    return mismatch;
  }
  if (status >= 400 && isTemporary(response)) return schedule.pause(link, Math.min(retryAfterMs, pauseMsMax));
  const rejection = new WrongUsage(message, (body.code ?? `http_${status}`) as ErrorCode);
  if ((status >= 400 && !isRejection(response)) || schedule.rejected(link, describe(error))) throw rejection;
  return rejection;
}

/** For the log. Any other error can quote an event. */
function describe(failure: unknown): string {
  if (failure instanceof TurnedAway) return statusLine(failure.response);
  return failure instanceof NotSent || failure instanceof NoResponse ? failure.message : "the event stream broke off";
}

async function connect(
  gateways: Gateways, link: Link, request: Request, cursor: string | undefined, timeoutMs: number,
): Promise<Incoming> {
  const resumption = cursor && { "last-event-id": cursor };
  const own = { "accept": "text/event-stream", ...resumption };
  const read = async (response: Incoming) => {
    const mismatch = gateways.checkCluster(link, response.status, clusterId(response.header(CLUSTER_HEADER)));
    const isStream = response.status === 200 && mediaType(response) === "text/event-stream";
    if (mismatch) response.close();
    return mismatch ?? (isStream ? response : readResponse(response, request));
  };
  const progress = new Progress(performance.now() + timeoutMs);
  const outgoing = gateways.pinned({ ...request, headers: { ...request.headers, ...own } });
  const response = await link.send(outgoing, progress, read).catch((error: unknown) => {
    // With short-lived signals, a gateway that hangs would otherwise get every call. An abort deserves no warning.
    if (request.signal?.aborted) gateways.leave(link);
    throw error;
  });
  if ("retryAfterMs" in response) throw new TurnedAway(response);
  return response;
}
