// Retries and failover, by the rules in docs/guide/integration.md.
import type { Call } from "./call.js";
import type { Gateways } from "./gateways.js";
import type { Link, Request } from "./link.js";
import { isRejection, isStale, isTemporary, type Response, rowsOf, statusLine } from "./response.js";
import { REJECTED_MS, Schedule } from "./schedule.js";
import { NoResponse, NotSent, TwoClusters, Untrusted } from "./transport.js";
import { sleep } from "./waiting.js";
import { DEAD_MS, Watched } from "./watch.js";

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

interface Ended {
  attempt: Watched;
  calls: readonly Call[];
  result: Response | NotSent | NoResponse;
}

/**
 * The attempts of one request. The next one begins only if those before it have failed or look lost. An attempt that
 * looks lost stays open, because the guess may be wrong.
 */
export class Retries {
  private readonly schedule: Schedule;
  readonly #deadline: number;
  readonly #lastStart: number;
  readonly #running = new Map<Watched, Promise<Ended>>();
  #open: readonly Call[] = [];
  /** The result, unless another gateway has a better one. */
  #stale?: Response;
  #throttledUntil = 0;

  constructor(private readonly gateways: Gateways, private readonly settings: Settings, private readonly hooks: Hooks) {
    this.schedule = new Schedule(gateways);
    this.#deadline = performance.now() + settings.timeoutMs;
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    this.#lastStart = this.#deadline - Math.min(settings.timeoutMs / 4, 1000);
  }

  /** Makes attempts until every call is settled or time is up. */
  async settle(calls: readonly Call[]): Promise<void> {
    const { signal } = this.settings;
    this.#open = calls.filter(isOpen);
    let link: Link | undefined = this.gateways.current;
    while (link && !signal?.aborted) {
      await this.#run(link);
      link = this.#open.length > 0 ? await this.#pause() : undefined;
    }
    for (const call of this.#open) {
      if (signal?.aborted) call.aborted(signal.reason);
      else if (this.#stale) call.received(this.#stale, undefined, false, true);
    }
  }

  async #run(link: Link): Promise<void> {
    const { silentMs } = this.#begin(link);
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
      for (let waitMs = silentMs / 3; this.#running.size > 0; waitMs = silentMs / 10) {
        const nextCheck = new Promise<void>((resolve) => (timer = setTimeout(resolve, Math.ceil(waitMs))));
        const ended = await Promise.race([...this.#running.values(), nextCheck]);
        clearTimeout(timer);
        if (ended) this.#record(ended);
        if (this.#running.size > 0 && !this.settings.signal?.aborted) this.#check();
      }
    } finally {
      clearTimeout(timer);
      this.#abandon();
    }
  }

  /** Returns the next gateway when its turn has come, or nothing if the request should end. */
  async #pause(): Promise<Link | undefined> {
    if (this.#stale && this.schedule.hasTriedAll()) return undefined;
    const { link, due } = this.schedule.next();
    const now = performance.now();
    const start = Math.max(now, due, this.#throttledUntil);
    if (start > now && start < this.#lastStart) await sleep(Math.ceil(start - now), this.settings.signal);
    return Math.max(start, performance.now()) < this.#lastStart ? link : undefined;
  }

  #begin(link: Link): Watched {
    const { timeoutMs, headers, signal } = this.settings;
    const calls = this.#open;
    const request = { ...this.hooks.build(calls), headers, signal };
    const attempt = new Watched(this.gateways, link, request, this.#deadline, timeoutMs);
    this.schedule.slot(link).due = attempt.deadAt();
    for (const earlier of this.#running.keys()) {
      if (earlier.link === link) {
        earlier.exchange?.distrust();
        // Repeats must not pile up.
        attempt.deadline = Math.min(this.#deadline, attempt.startedAt + DEAD_MS);
      } else if (earlier.isSilent() || attempt.startedAt >= earlier.deadAt()) {
        this.gateways.leave(earlier.link, "no response in time");
      }
    }
    this.#running.set(attempt, this.#send(attempt, calls));
    return attempt;
  }

  async #send(attempt: Watched, calls: readonly Call[]): Promise<Ended> {
    try {
      return { attempt, calls, result: await this.gateways.send(attempt.link, attempt.request, attempt) };
    } catch (error) {
      if (error instanceof NotSent || error instanceof NoResponse) return { attempt, calls, result: error };
      throw error;
    } finally {
      attempt.stopProbes();
    }
  }

  /** Starts the probes and the attempt that are due. */
  #check(): void {
    for (const attempt of this.#running.keys()) void attempt.probeIfDue();
    const link = this.#successor();
    if (link && this.#stale && this.schedule.hasTriedAll()) this.#abandon();
    else if (link) this.#begin(link);
  }

  /** The gateway for another attempt, if each running one has a silent gateway or a dead connection. */
  #successor(): Link | undefined {
    const now = performance.now();
    const running = [...this.#running.keys()];
    // The call's first gateway gets the retries that it would get if no other were listed.
    const first = this.schedule.first();
    const isFree = !this.#stale && running.every((each) => each.link !== first.link);
    if (isFree && now >= Math.max(first.due, this.#throttledUntil) && now < this.#lastStart) return first.link;
    const alive = running.filter((each) => !each.isSilent());
    const isAllowed = now >= this.#throttledUntil && now < (alive.length > 0 ? this.#deadline : this.#lastStart);
    if (!isAllowed || alive.some((each) => now < each.deadAt())) return undefined;
    // A dead connection is first replaced at its own gateway, just as if no other were listed.
    const own = alive.length === 1 ? [this.schedule.slot(alive[0]!.link)] : [];
    return [...own, this.schedule.next()].find(({ due }) => due <= now)?.link;
  }

  #record({ attempt, calls, result }: Ended): void {
    const now = performance.now();
    this.#running.delete(attempt);
    const wasSlow = now - attempt.startedAt > 0.75 * this.settings.timeoutMs;
    if (wasSlow || now >= this.#deadline) this.gateways.slowAt = now;
    if (result instanceof Error) {
      const isFinal = this.#lost(attempt, result);
      if (isFinal) this.#abandon();
      for (const call of calls) call.lost(result, isFinal);
    } else if (isStale(attempt.request, result)) {
      this.#stale = result;
      this.schedule.pause(attempt.link, REJECTED_MS);
      this.gateways.leave(attempt.link, "its answer is stale");
    } else {
      const isFinal = this.#responded(attempt, result);
      const rows = rowsOf(result);
      if (isFinal) this.#abandon();
      if (isFinal) this.hooks.inspect?.(calls, result);
      for (const [at, call] of calls.entries()) {
        // A row may be settled while another attempt still carries it.
        if (rows.length > 0 && this.#running.size > 0) call.doubt();
        call.received(result, rows[at], attempt.isSent, isFinal);
      }
    }
    this.#open = this.#open.filter(isOpen);
    if (this.#open.length === 0) this.#abandon();
  }

  #abandon(): void {
    for (const attempt of this.#running.keys()) {
      attempt.stop();
      if (attempt.isSent) for (const call of this.#open) call.doubt();
    }
    this.#running.clear();
  }

  /** Returns whether the error is final, so that no other gateway needs to be heard. */
  #lost({ link, startedAt }: Watched, error: Error): boolean {
    if (error instanceof TwoClusters) return true;
    if (error instanceof Untrusted) return this.schedule.rejected(link, error.message) && this.#running.size === 0;
    this.schedule.pause(link);
    // An abort counts too: with short-lived signals, a gateway that hangs would otherwise get every call.
    const isOver = this.settings.signal?.aborted || performance.now() >= this.#deadline;
    // A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
    const isBusy = link.answeredAt >= startedAt || performance.now() - this.gateways.movedAt < 1000;
    if (!isOver || !isBusy) this.gateways.leave(link, isOver ? "no response in time" : error.message);
    return false;
  }

  /** Returns whether the response is final. */
  #responded({ link, startedAt }: Watched, response: Response): boolean {
    const { status, retryAfterMs } = response;
    // One gateway must not fail a call that another gateway has answered, or may still execute.
    const isDisputed = this.#stale !== undefined || [...this.#running.keys()].some((each) => each.isSent);
    if (isRejection(response) || (isDisputed && [400, 403, 404].includes(status))) {
      return this.schedule.rejected(link, statusLine(response)) && this.#running.size === 0;
    }
    if (status === 429 && response.isFromGateway) this.#throttledUntil = performance.now() + retryAfterMs;
    // Even a success can lack the results of some rows.
    this.schedule.pause(link, retryAfterMs);
    if (isTemporary(response)) {
      this.gateways.leave(link, statusLine(response));
      return false;
    }
    link.answeredAt = performance.now();
    // Callers that each followed their own last response would stay split between two gateways.
    if (this.gateways.current.answeredAt < startedAt) this.gateways.current = link;
    // It may be a proxy's after all.
    if (status === 403 && !response.cluster) this.gateways.leave(link, statusLine(response));
    else link.isReported = false;
    return true;
  }
}

export function isOpen(call: Call): boolean {
  return !call.isSettled;
}
