// Retries and failover, by the rules in docs/guide/integration.md.
import type { Call } from "./call.js";
import type { Gateways } from "./gateways.js";
import type { Link, Progress, Request } from "./link.js";
import { isRejection, isTemporary, type Response, rowsOf } from "./response.js";
import { Schedule, SILENT_MS } from "./schedule.js";
import { NoResponse, NotSent, Untrusted } from "./transport.js";
import { onAbort } from "./waiting.js";

const HEAD_START_MS_MAX = 5_000;

export interface Settings {
  timeoutMs: number;
  signal?: AbortSignal;
  headers?: Record<string, string>;
}

/** `build` makes the request for the unsettled calls. `inspect` sees a final response before they do. */
interface Hooks {
  build(open: readonly Call[]): Request;
  inspect?(sent: readonly Call[], response: Response): void;
}

interface Attempt extends Progress {
  link: Link;
  calls: readonly Call[];
  stop: AbortController;
  result?: Response | NotSent | NoResponse;
}

/** The attempts of one request. A slow attempt keeps running while the next gateway is tried. */
export class Retries {
  readonly #running = new Set<Attempt>();
  readonly #schedule: Schedule;
  readonly #deadline: number;
  #throttledUntil = 0;
  #wake = () => {};
  #fatal?: unknown;

  constructor(private readonly gateways: Gateways, private readonly settings: Settings, private readonly hooks: Hooks) {
    this.#schedule = new Schedule(gateways);
    this.#deadline = performance.now() + settings.timeoutMs;
  }

  /** Makes attempts until every call is settled or time is up. */
  async settle(calls: readonly Call[]): Promise<void> {
    const { signal } = this.settings;
    const forget = onAbort(signal, () => {
      this.#abandon();
      this.#wake();
    });
    try {
      if (!signal?.aborted) await this.#run(calls);
    } finally {
      forget();
      this.#abandon();
    }
    if (signal?.aborted) for (const call of calls.filter(isOpen)) call.aborted(signal.reason);
  }

  async #run(calls: readonly Call[]): Promise<void> {
    const { timeoutMs, signal } = this.settings;
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    const lastStart = this.#deadline - Math.min(timeoutMs / 4, 1000);
    const headStartMs = Math.min(timeoutMs / (4 * this.gateways.links.length), HEAD_START_MS_MAX);
    this.#start(this.#schedule.next().link, calls);
    while (calls.some(isOpen) && !signal?.aborted) {
      if (this.#fatal) throw this.#fatal;
      const now = performance.now();
      const running = [...this.#running];
      const ended = running.find(({ result }) => result);
      const { link, due } = this.#schedule.next();
      const start = Math.max(now, due, this.#throttledUntil, ...running.map((each) => each.activeAt + headStartMs));
      if (ended?.result) this.#finish(ended, ended.result);
      else if (start >= lastStart && running.length === 0) return;
      else if (start >= lastStart) await this.#wait(timeoutMs);
      else if (start > now) await this.#wait(start - now);
      else this.#start(link, calls.filter(isOpen));
    }
  }

  async #wait(ms: number): Promise<void> {
    const timer = setTimeout(() => this.#wake(), Math.ceil(ms));
    await new Promise<void>((resolve) => (this.#wake = resolve));
    clearTimeout(timer);
  }

  #start(link: Link, calls: readonly Call[]): void {
    const { timeoutMs: silenceMs, headers } = this.settings;
    const activeAt = performance.now();
    // Only a gateway's oldest attempt has the whole timeout, so that attempts do not pile up there.
    const isSpare = [...this.#running].some((each) => each.link === link);
    const deadline = Math.min(this.#deadline, isSpare ? activeAt + SILENT_MS : Infinity);
    const stop = new AbortController();
    const attempt: Attempt = { link, calls, stop, deadline, activeAt, silenceMs, isSent: false };
    this.#schedule.started(link);
    this.#running.add(attempt);
    void this.#send(attempt, { ...this.hooks.build(calls), headers, signal: stop.signal });
  }

  async #send(attempt: Attempt, request: Request): Promise<void> {
    try {
      attempt.result = await this.gateways.send(attempt.link, request, attempt);
    } catch (error) {
      if (error instanceof NotSent || error instanceof NoResponse) attempt.result = error;
      else this.#fatal = error;
    }
    this.#wake();
  }

  #finish(attempt: Attempt, result: Response | Error): void {
    const { link, calls, isSent } = attempt;
    this.#running.delete(attempt);
    const isFinal = this.#reschedule(link, result);
    if (result instanceof Error) return calls.forEach((call) => call.lost(result, isFinal));
    if (isFinal) this.hooks.inspect?.(calls, result);
    const rows = rowsOf(result);
    for (const [at, call] of calls.entries()) {
      if (rows.length > 0 && this.#running.size > 0) call.doubt();
      call.received(result, rows[at], isSent, isFinal);
    }
  }

  /** Returns whether the result is final, so that no other gateway needs to be heard. */
  #reschedule(link: Link, result: Response | Error): boolean {
    if (result instanceof Error ? result instanceof Untrusted : this.#needsSecondOpinion(result)) {
      return this.#schedule.rejected(link, result) && this.#running.size === 0;
    }
    if (result instanceof Error) {
      this.#schedule.failed(link);
      return false;
    }
    if (result.status === 429 && result.isFromGateway) this.#throttledUntil = performance.now() + result.retryAfterMs;
    if (isTemporary(result)) {
      this.#schedule.failed(link, result.retryAfterMs);
      return false;
    }
    this.#abandon();
    this.gateways.current = link;
    // It may be a proxy's after all.
    if (result.status === 403 && !result.cluster) this.gateways.leave(link);
    return true;
  }

  #needsSecondOpinion(response: Response): boolean {
    const isInvalid = [400, 403, 404].includes(response.status);
    return isRejection(response) || (isInvalid && [...this.#running].some(({ isSent }) => isSent));
  }

  #abandon(): void {
    for (const { link, calls, stop, isSent } of this.#running) {
      stop.abort();
      // Also after an abort: with short-lived signals, a gateway that hangs would otherwise get every call.
      this.gateways.leave(link);
      if (isSent) for (const call of calls) call.doubt();
    }
    this.#running.clear();
  }
}

export function isOpen(call: Call): boolean {
  return !call.isSettled;
}
