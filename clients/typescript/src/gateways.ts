// The gateways of one client, and the one cluster that the client stays with.
import { invalid } from "./inputs.js";
import { Link, Progress, type Request } from "./link.js";
import {
  CLUSTER_HEADER, clusterId, hasNewOutcome, isRejection, isTemporary, OTHER_CLUSTER, readResponse, type Response,
} from "./response.js";
import { NoResponse, NotSent, TwoClusters } from "./transport.js";
import type { BankOptions } from "./types.js";

const GENERIC_ERRORS = [400, 401, 403, 429];
/** The first write waits for the other gateways to name their cluster: this share of its time, up to a limit. */
const SURVEY_SHARE = 0.1;
const SURVEY_MS_MAX = 2_000;

/** Retrying at another gateway is safe only within one cluster, because each ledger keeps its own ids. */
export class Gateways {
  readonly links: Link[];
  /** Where the next call starts. */
  current: Link;
  /** When a call last timed out, or waited for over three quarters of its timeout. */
  slowAt = -Infinity;
  /** When a failure last changed `current`. */
  movedAt = -Infinity;
  readonly #introduced = new Set<Link>();
  readonly #passingHeader = new Set<Link>();
  /** Without `cluster`, nothing says which of two ledgers is the right one. */
  readonly #mustAgree: boolean;
  #cluster?: string;
  #isSurveyed = false;
  #dissenter?: Link;

  constructor(options: BankOptions) {
    this.links = [options.url].flat().map((url) => new Link(url, options));
    if (!this.links[0]) throw new TypeError("the list of gateway URLs is empty");
    this.current = this.links[0];
    this.#mustAgree = options.cluster === undefined && this.links.length > 1;
    this.#cluster = clusterId(String(options.cluster).trim());
    if (options.cluster !== undefined && !this.#cluster) {
      throw invalid("cluster", "the 64 hexadecimal digits that `bankctl status` shows", options.cluster);
    }
  }

  /** One attempt. */
  async send(link: Link, request: Request, progress: Progress): Promise<Response> {
    const isWrite = request.body !== undefined;
    const needsProbe = isWrite && !this.#introduced.has(link) && !this.#dissenter;
    const probe = needsProbe ? await this.#identify(link, request, progress) : undefined;
    if (probe) {
      // A proxy may forward only some routes or methods, so its rejection does not stop the write.
      const isUnavailable = isTemporary(probe) && probe.status !== 200 && probe.status !== 501;
      if (isUnavailable || (probe.isFromGateway && probe.status === 401)) return probe;
    }
    if (isWrite && this.#mustAgree) await this.#requireAgreement(link, request, progress);
    const response = await this.#ask(link, request, progress);
    const mismatch = this.checkCluster(link, response.status, response.cluster);
    if (mismatch && isWrite && response.body.code !== OTHER_CLUSTER) throw new NoResponse(String(mismatch.body.detail));
    if (mismatch) return mismatch;
    // A gateway without a quorum still answers some reads, duplicates and invalid writes, so those end no silence.
    if (isWrite && hasNewOutcome(response)) link.heardAt = performance.now();
    if (isWrite && response.isFromGateway && response.status < 300) this.#introduced.add(link);
    const blocksAll = probe && isRejection(probe) && isRejection(response) && probe.status === response.status;
    if (blocksAll) progress.isSent = false;
    return response;
  }

  pinned(request: Request): Request {
    return this.#cluster ? { ...request, headers: { ...request.headers, [CLUSTER_HEADER]: this.#cluster } } : request;
  }

  /** Stays with the first cluster that accepts the token. For any other, returns the error of its gateway. */
  checkCluster(link: Link, status: number, cluster: string | undefined): Response | undefined {
    if (!cluster || status === 401 || status === 429) return undefined;
    this.#cluster ??= cluster;
    if (cluster === this.#cluster) {
      this.#introduced.add(link);
      return undefined;
    }
    this.#noteOtherCluster(link);
    const detail = `${link.url} serves cluster ${cluster}, but this client uses cluster ${this.#cluster}`;
    return { status: 503, body: { code: OTHER_CLUSTER, detail }, isFromGateway: true, retryAfterMs: 1000 };
  }

  /** Starts the next call at the next gateway. `why` is logged, so it must not quote a request or a response. */
  leave(failed: Link, why?: string): void {
    // Concurrent calls that see the same failure must not skip the healthy gateway between them.
    if (this.current === failed) {
      this.current = this.links[(this.links.indexOf(failed) + 1) % this.links.length]!;
      this.movedAt = performance.now();
    }
    if (!why || failed.isReported || this.links.length === 1) return;
    failed.isReported = true;
    console.warn(`raftbank: leaving the gateway ${failed.url}: ${why}`);
  }

  close(): void {
    for (const link of this.links) link.close();
  }

  #noteOtherCluster(link: Link): void {
    this.#introduced.delete(link);
    if (this.#mustAgree) this.#dissenter = link;
  }

  /** The refusal is permanent, because the gateway that stops answering may be the right one. */
  async #requireAgreement(link: Link, write: Request, progress: Progress): Promise<void> {
    if (!this.#isSurveyed && !this.#dissenter) await this.#survey(link, write, progress);
    if (!this.#dissenter) return;
    throw new TwoClusters("the gateways serve different clusters, so this client sends no writes: "
      + `${this.#dissenter.url} serves another cluster than ${this.#cluster}. `
      + "Set `cluster` to the id that `bankctl status` shows, or remove the old gateway");
  }

  /** Asks all other gateways at once for their cluster. */
  async #survey(own: Link, write: Request, progress: Progress): Promise<void> {
    const deadline = performance.now() + Math.min(SURVEY_SHARE * progress.leftMs(), SURVEY_MS_MAX);
    const others = this.links.filter((link) => link !== own && !this.#introduced.has(link));
    await Promise.allSettled(others.map((link) => this.#identify(link, write, new Progress(deadline))));
    if (!write.signal?.aborted && !progress.isStopped) this.#isSurveyed = true;
  }

  /** Learns the gateway's cluster before the first write, whose reply may be lost. */
  async #identify(link: Link, write: Request, progress: Progress): Promise<Response> {
    const { headers, signal } = write;
    const status = await this.#probe(link, { path: "/v1/status", headers, signal, expects: "json" }, progress);
    if (status.isFromGateway || status.status >= 500 || !this.#mustAgree) return status;
    // A write without an id executes nothing, but its error names the cluster.
    return this.#probe(link, { ...write, body: "{}", id: undefined }, progress);
  }

  /** Sends a request that executes nothing, and learns the cluster from its response. */
  async #probe(link: Link, request: Request, progress: Progress): Promise<Response> {
    const response = await this.#ask(link, request, progress).catch((error: unknown) => {
      throw error instanceof NoResponse ? new NotSent(error.message, { cause: error.cause }) : error;
    });
    progress.isSent = false;
    return this.checkCluster(link, response.status, response.cluster ?? clusterId(response.body.cluster)) ?? response;
  }

  /** Where the cluster header gets through, its absence unmasks a proxy whose errors look like a gateway's. */
  async #ask(link: Link, request: Request, progress: Progress): Promise<Response> {
    const response = await exchange(link, this.pinned(request), progress);
    const { status, body, cluster, isFromGateway } = response;
    if (body.code === OTHER_CLUSTER) this.#noteOtherCluster(link);
    if (cluster) this.#passingHeader.add(link);
    else if (this.#passingHeader.has(link) && isFromGateway && GENERIC_ERRORS.includes(status)) {
      const detail = `HTTP ${status}, apparently not from a raftbank gateway: ${String(body.detail).slice(0, 200)}`;
      return { ...response, body: { detail }, isFromGateway: false };
    }
    return response;
  }
}

export function exchange(link: Link, request: Request, progress: Progress): Promise<Response> {
  return link.send(request, progress, (response) => readResponse(response, request));
}
