// Failover between the gateways of one cluster. Retrying elsewhere is safe because the ledger keeps the ids.
import { Link, type Request } from "./link.js";
import { readResponse, type Response, rowsOf } from "./response.js";
import { runtime } from "./runtime.js";
import { Untrusted } from "./transport.js";
import type { BankOptions } from "./types.js";

/** Uses one gateway until it fails, then the next. */
export class Gateways {
  readonly #links: Link[];
  readonly #warnedOf = new Set<Link>();
  #current = 0;

  constructor(options: BankOptions) {
    this.#links = [options.url].flat().map((url) => new Link(url, options));
    if (this.count === 0) throw new TypeError("the list of gateway URLs is empty");
  }

  get count(): number {
    return this.#links.length;
  }

  /** One attempt. */
  send(request: Request, timeoutMs: number): Promise<Response> {
    const deadline = performance.now() + timeoutMs;
    return this.firstTrusted(async (link) => {
      const response = await exchange(link, request, deadline);
      // A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
      if ([response, ...rowsOf(response)].some(({ status }) => Number(status) >= 500)) this.leave(link);
      return response;
    });
  }

  /** Passes over gateways with an expired or unknown certificate. Throws `Untrusted` only if all have one. */
  async firstTrusted<T>(use: (link: Link) => Promise<T>): Promise<T> {
    const first = this.#current;
    for (let offset = 0; ; offset++) {
      const link = this.#links[(first + offset) % this.count]!;
      try {
        return await use(link);
      } catch (error) {
        // Also after an abort: with short-lived signals, a gateway that hangs would otherwise get every call.
        this.leave(link);
        if (!(error instanceof Untrusted) || offset === this.count - 1) throw error;
        if (!this.#warnedOf.has(link)) runtime.warn(`raftbank: trying the next gateway: ${error.message}`);
        this.#warnedOf.add(link);
      }
    }
  }

  close(): void {
    for (const link of this.#links) link.close();
  }

  /** Concurrent calls that see the same failure must not skip the healthy gateway between them. */
  leave(failed: Link): void {
    if (this.#links[this.#current] === failed) this.#current = (this.#current + 1) % this.count;
  }
}

async function exchange(link: Link, request: Request, deadline: number): Promise<Response> {
  const isFile = request.expects === "file";
  const send = (path: string) =>
    link.send({ ...request, path }, deadline - performance.now(), (response) => readResponse(response, isFile));
  if (isFile) {
    const response = await send(`${request.path}&framed=true`);
    // Gateways up to 0.4.0 reject the parameter. Any other mistake is reported again.
    if (response.status !== 400) return response;
  }
  return send(request.path);
}
