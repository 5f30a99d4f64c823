// Tells a slow gateway, which keeps the call, from a silent gateway or a dead connection.
//
// Calls share only timestamps, because an edge function's request must not use another's promises or timers.
import { exchange, type Gateways } from "./gateways.js";
import { type Link, Progress } from "./link.js";
import { isTemporary } from "./response.js";
import type { Schedule } from "./schedule.js";

/** A silent gateway is left within this time, and within half of the timeout. */
const LEAVE_MS_MAX = 5_000;
/** A busy gateway answers in bursts, so a shorter pause says nothing. */
const INTERVAL_MS_MIN = 100;
/** After this much silence, the connection is presumed dead. */
const DEAD_MS = 10_000;

/** What a watch needs to know about its call. */
export interface Watched {
  readonly gateways: Gateways;
  readonly schedule: Schedule;
  readonly settings: { timeoutMs: number; headers?: Record<string, string> };
  readonly deadline: number;
  overdueAttempts: number;
}

/** Watches one attempt until `end`. A fast attempt pays only for a timer. */
export class Watch {
  /** Where the next attempt goes, if the watch has given this one up. */
  successor?: Link;
  readonly #intervalMs: number;
  #checkedAt = -Infinity;
  #timer?: ReturnType<typeof setTimeout>;
  #probe?: Progress;
  #hasEnded = false;

  constructor(private readonly call: Watched, private readonly own: Link, private readonly attempt: Progress) {
    // One interval of silence, two for this gateway's probe, one for each other's, and one to spare.
    const shareMs = Math.min(call.settings.timeoutMs / 2, LEAVE_MS_MAX) / (call.gateways.links.length + 3);
    this.#intervalMs = Math.max(shareMs, INTERVAL_MS_MIN);
    this.#wait();
  }

  end(): void {
    this.#hasEnded = true;
    clearTimeout(this.#timer);
    this.#probe?.stop();
    const now = performance.now();
    // A dead connection is no sign of an overload, unless its repeat times out too.
    const wasSlow = now - this.attempt.startedAt > this.call.settings.timeoutMs / 2 && !this.successor;
    if (wasSlow || now >= this.call.deadline) this.call.gateways.slowAt = now;
  }

  #wait(): void {
    const due = this.#checkAt();
    if (due >= this.call.deadline) return;
    this.#timer = setTimeout(() => void this.#check(), Math.max(Math.ceil(due - performance.now()), 1));
  }

  #checkAt(): number {
    if (this.call.gateways.links.length === 1) return this.#overdueAt();
    return Math.min(Math.max(this.attempt.activeAt, this.#checkedAt) + this.#intervalMs, this.#overdueAt());
  }

  #overdueAt(): number {
    const { gateways, settings, overdueAttempts } = this.call;
    // If another attempt has just been slow, an early repeat would only add to an overload.
    const repeatsEarly = overdueAttempts === 0 && performance.now() - gateways.slowAt > DEAD_MS;
    // A statement or an export may take long to begin.
    const usualMs = this.attempt.isDownload ? Infinity : DEAD_MS * 2 ** overdueAttempts;
    return this.attempt.activeAt + (repeatsEarly ? Math.min(usualMs, 0.9 * settings.timeoutMs) : usualMs);
  }

  async #check(): Promise<void> {
    if (performance.now() < this.#checkAt()) return this.#wait();
    const { activeAt } = this.attempt;
    const isOverdue = performance.now() >= this.#overdueAt();
    const successor = await this.#findSuccessor(isOverdue);
    this.#checkedAt = performance.now();
    // After a blocked event loop, timers run before the response that has arrived meanwhile is read.
    if (successor && !this.#hasEnded) await new Promise((resolve) => (this.#timer = setTimeout(resolve, 1)));
    if (this.#hasEnded || performance.now() >= this.call.deadline) return;
    if (!successor || this.attempt.activeAt !== activeAt) return this.#wait();
    if (isOverdue) this.call.overdueAttempts++;
    this.successor = successor;
    this.attempt.stop();
  }

  /** Returns nothing if waiting is still the best hope. */
  async #findSuccessor(isOverdue: boolean): Promise<Link | undefined> {
    if (!isOverdue && !this.#isOwnSilent()) await this.#ask(this.own);
    if (!isOverdue && !this.#isOwnSilent()) return undefined;
    const others = this.call.schedule.available().filter((link) => link !== this.own);
    for (const other of [...others].sort((one, another) => another.heardAt - one.heardAt)) {
      await this.#ask(other);
      if (other.heardAt > Math.max(this.attempt.activeAt, other.silentAt)) return other;
    }
    if (!isOverdue) return undefined;
    return this.#isOwnSilent() ? others[0] ?? this.own : this.own;
  }

  #isOwnSilent(): boolean {
    return this.own.silentAt > Math.max(this.attempt.activeAt, this.own.heardAt);
  }

  /** Concurrent calls share their probes, and send none to a gateway that is answering other calls. */
  async #ask(link: Link): Promise<void> {
    const { gateways, settings, deadline } = this.call;
    const now = performance.now();
    if (this.#hasEnded || now >= deadline || now - Math.max(link.heardAt, link.probedAt) < this.#intervalMs) return;
    link.probedAt = now;
    const leftMs = deadline - now;
    const limitMs = link === this.own ? Math.min(2 * this.#intervalMs, leftMs / 2)
      : Math.min(this.#intervalMs, leftMs / (gateways.links.length + 1));
    this.#probe = new Progress(now + limitMs);
    const request = { path: "/v1/status", headers: settings.headers, expects: "json", isWatching: true } as const;
    // It learns no cluster id, because the call may never use this gateway.
    const response = await exchange(link, gateways.pinned(request), this.#probe).catch(() => undefined);
    // A probe that was cut short says nothing about the gateway.
    if (this.#hasEnded) return;
    const isSuccess = response?.isFromGateway && response.status < 300;
    // A rate limit, or a proxy that forwards only some routes, says nothing about the gateway either.
    const hasFailed = !response || (isTemporary(response) && ![200, 429, 501].includes(response.status));
    if (isSuccess && response.body.leader !== null) link.heardAt = performance.now();
    else if (isSuccess || hasFailed) link.silentAt = performance.now();
  }
}
