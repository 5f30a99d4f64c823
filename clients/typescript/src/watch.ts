// Tells a slow gateway, which keeps the call, from a silent gateway or a dead connection.
//
// Calls share only timestamps, because an edge function's request must not use another's promises or timers.
import { exchange, type Gateways } from "./gateways.js";
import { type Link, Progress, type Request } from "./link.js";
import { isTemporary } from "./response.js";

/** A gateway is silent after a third of the time that is left, within these limits. A busy one answers in bursts. */
const SILENT_MS_MIN = 300;
const SILENT_MS_MAX = 4_000;
/** A gateway responds within this time even if its node does not, so a longer wait means a dead connection. */
export const DEAD_MS = 10_000;

/** An attempt of a call. */
export class Watched extends Progress {
  readonly silentMs: number;
  readonly #leftMs: number;
  readonly #probes = new Set<Progress>();

  constructor(
    private readonly gateways: Gateways, readonly link: Link, readonly request: Request, deadline: number,
    timeoutMs: number,
  ) {
    super(deadline, timeoutMs, request.expects === "file" || /^[^?]*\/statement(\?|$)/.test(request.path));
    this.#leftMs = deadline - this.startedAt;
    this.silentMs = Math.min(Math.max(this.#leftMs / 3, SILENT_MS_MIN), SILENT_MS_MAX);
  }

  isSilent(): boolean {
    return this.#unheardMs() >= this.silentMs;
  }

  deadAt(): number {
    const shareMs = Math.max(0.75 * this.#leftMs, SILENT_MS_MIN);
    // A statement or an export may take long to begin.
    const usualMs = this.isDownload ? shareMs : Math.min(shareMs, DEAD_MS);
    // Under overload every connection looks dead, and an early repeat would add to the load.
    const isOverloaded = performance.now() - this.gateways.slowAt < DEAD_MS;
    return this.activeAt + (isOverloaded ? Math.max(usualMs, DEAD_MS) : usualMs);
  }

  /** Concurrent calls share their probes, and send none to a gateway that is deciding other writes. */
  async probeIfDue(): Promise<void> {
    const now = performance.now();
    if (Math.min(this.#unheardMs(), now - this.link.probedAt) < this.silentMs / 3) return;
    this.link.probedAt = now;
    const probe = new Progress(now + this.silentMs);
    const request = { path: "/v1/status", headers: this.request.headers, expects: "json", isWatching: true } as const;
    this.#probes.add(probe);
    const status = await exchange(this.link, this.gateways.pinned(request), probe).catch(() => undefined);
    this.#probes.delete(probe);
    // A rate limit, or a proxy that forwards only some routes, is no sign of an outage.
    const isAvailable = status && (!isTemporary(status) || [200, 429, 501].includes(status.status));
    if (isAvailable && status.body.leader !== null) this.link.heardAt = performance.now();
  }

  stopProbes(): void {
    for (const probe of this.#probes) probe.stop();
  }

  /** A call with a single gateway has nowhere else to go. */
  #unheardMs(): number {
    return this.gateways.links.length > 1 ? performance.now() - Math.max(this.activeAt, this.link.heardAt) : 0;
  }
}
