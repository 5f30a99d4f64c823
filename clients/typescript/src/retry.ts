// Retries and failover, by the rules in docs/guide/integration.md.
import type { Call } from "./call.js";
import type { Gateways } from "./gateways.js";
import { type Link, Progress, type Request } from "./link.js";
import { isRejection, isStale, isTemporary, type Response, rowsOf, statusLine } from "./response.js";
import { REJECTED_MS, Schedule } from "./schedule.js";
import { NoResponse, NotSent, Untrusted } from "./transport.js";
import { sleep } from "./waiting.js";
import { Watch, type Watched } from "./watch.js";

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

/** The attempts of one request, one at a time. */
export class Retries implements Watched {
  readonly schedule: Schedule;
  readonly deadline: number;
  /** The result, unless another gateway has a better one. */
  #stale?: Response;
  overdueAttempts = 0;
  #throttledUntil = 0;
  #hasGivenUpWrite = false;

  constructor(readonly gateways: Gateways, readonly settings: Settings, private readonly hooks: Hooks) {
    this.schedule = new Schedule(gateways);
    this.deadline = performance.now() + settings.timeoutMs;
  }

  /** Makes attempts until every call is settled or time is up. */
  async settle(calls: readonly Call[]): Promise<void> {
    const { signal } = this.settings;
    let link: Link | undefined = this.gateways.current;
    while (link && !signal?.aborted) {
      const successor = await this.#attempt(link, calls.filter(isOpen));
      if (!calls.some(isOpen) || (this.#stale && this.schedule.hasTriedAll())) break;
      link = successor ?? (await this.#pause());
    }
    for (const call of calls.filter(isOpen)) {
      if (signal?.aborted) call.aborted(signal.reason);
      else if (this.#stale) call.received(this.#stale, undefined, false, true);
    }
  }

  /** Returns the next gateway when its turn has come, or nothing if that would be too late. */
  async #pause(): Promise<Link | undefined> {
    const { link, due } = this.schedule.next();
    const now = performance.now();
    const start = Math.max(now, due, this.#throttledUntil);
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    const lastStart = this.deadline - Math.min(this.settings.timeoutMs / 4, 1000);
    if (start > now && start < lastStart) await sleep(Math.ceil(start - now), this.settings.signal);
    return Math.max(start, performance.now()) < lastStart ? link : undefined;
  }

  /** If the watch gives the attempt up, returns the gateway that it has chosen. */
  async #attempt(link: Link, calls: readonly Call[]): Promise<Link | undefined> {
    const { timeoutMs, headers, signal } = this.settings;
    const request = { ...this.hooks.build(calls), headers, signal };
    const isDownload = request.expects === "file" || /^[^?]*\/statement(\?|$)/.test(request.path);
    const progress = new Progress(this.deadline, timeoutMs, isDownload);
    const watch = new Watch(this, link, progress);
    let response: Response;
    try {
      response = await this.gateways.send(link, request, progress);
    } catch (error) {
      if (!(error instanceof NotSent || error instanceof NoResponse)) throw error;
      if (watch.successor && error instanceof NoResponse && request.body !== undefined) this.#hasGivenUpWrite = true;
      const isFinal = this.#lost(link, error, progress, watch.successor);
      for (const call of calls) call.lost(error, isFinal);
      return watch.successor;
    } finally {
      watch.end();
    }
    if (isStale(request, response)) {
      this.#stale = response;
      this.schedule.pause(link, REJECTED_MS);
      this.gateways.leave(link, "its answer is stale");
      return undefined;
    }
    const isFinal = this.#responded(link, response);
    if (isFinal) this.hooks.inspect?.(calls, response);
    const rows = rowsOf(response);
    for (const [at, call] of calls.entries()) call.received(response, rows[at], progress.isSent, isFinal);
    return undefined;
  }

  /** Returns whether the error is final, so that no other gateway needs to be heard. */
  #lost(link: Link, error: Error, progress: Progress, successor: Link | undefined): boolean {
    if (error instanceof Untrusted) return this.schedule.rejected(link, error.message);
    this.schedule.pause(link);
    // An abort counts too: with short-lived signals, a gateway that hangs would otherwise get every call.
    const isOver = this.settings.signal?.aborted || performance.now() >= progress.deadline;
    // A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
    const isBusy = link.answeredAt >= progress.startedAt || performance.now() - this.gateways.movedAt < 1000;
    const stays = successor ? successor === link : isOver && isBusy;
    if (!stays) this.gateways.leave(link, successor || isOver ? "no response in time" : error.message);
    return false;
  }

  /** Returns whether the response is final. */
  #responded(link: Link, response: Response): boolean {
    const { status, retryAfterMs } = response;
    // This gateway may be outdated, while another has answered the read or may still execute the write.
    const isDisputed = (this.#hasGivenUpWrite || this.#stale) && [400, 403, 404].includes(status);
    if (isRejection(response) || isDisputed) return this.schedule.rejected(link, statusLine(response));
    if (status === 429 && response.isFromGateway) this.#throttledUntil = performance.now() + retryAfterMs;
    // Even a success can lack the results of some rows.
    this.schedule.pause(link, retryAfterMs);
    if (isTemporary(response)) {
      this.gateways.leave(link, statusLine(response));
      return false;
    }
    link.answeredAt = performance.now();
    link.heardAt = link.answeredAt;
    this.gateways.current = link;
    // It may be a proxy's after all.
    if (status === 403 && !response.cluster) this.gateways.leave(link, statusLine(response));
    else link.isReported = false;
    return true;
  }
}

export function isOpen(call: Call): boolean {
  return !call.isSettled;
}
