// Attempts at one gateway: their deadline, and whether they may have arrived.
import { WrongUsage } from "./errors.js";
import { runtime } from "./runtime.js";
import { type Attempt, type Incoming, NoResponse, NotSent, reason, type Transport, Untrusted } from "./transport.js";
import type { BankOptions } from "./types.js";
import { onAbort } from "./waiting.js";

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

export interface Request {
  path: string;
  /** Makes it a POST. */
  body?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  expects: "json" | "file" | "stream";
}

export class Link {
  readonly #host: string;
  readonly #prefix: string;
  readonly #headers: Record<string, string>;
  readonly #transport: Transport;

  constructor(url: string, { token, tls, insecure_plaintext }: BankOptions) {
    const parsed = parse(url);
    if (!parsed || !/^https?:$/.test(parsed.protocol) || parsed.username || parsed.password || parsed.search) {
      throw new TypeError("url must be a gateway's URL such as https://bank.example:8645, without a user or a query");
    }
    if (parsed.protocol === "http:" && !LOOPBACK.test(parsed.hostname) && !insecure_plaintext) {
      throw new TypeError(`${url} would send the token in cleartext: use https or, for a development container, pass `
        + "insecure_plaintext: true");
    }
    if (!/^[ -~]+$/.test(token.trim())) {
      throw new TypeError("the token is empty, or is not one printed by `raftbank-httpd token add`");
    }
    this.#host = parsed.hostname;
    this.#prefix = parsed.pathname.replace(/\/+$/, "");
    this.#headers = {
      "Authorization": `Bearer ${token.trim()}`,
      "Content-Type": "application/json",
      "User-Agent": "raftbank-typescript",
    };
    this.#transport = runtime.transport(parsed, tls);
  }

  /** Sends a request and lets `read` have its response, both within `timeoutMs`. */
  async send<T>(request: Request, timeoutMs: number, read: (response: Incoming) => Promise<T>): Promise<T> {
    const deadline = performance.now() + timeoutMs;
    let isSent = false;
    let hasEnded = false;
    const attempt: Attempt = {
      abandon() {},
      beforeSending() {
        // The timer is late if the event loop was blocked.
        if (hasEnded || request.signal?.aborted || performance.now() >= deadline) throw new Error("timed out");
        isSent = true;
      },
    };
    const outgoing = {
      path: this.#prefix + request.path,
      headers: { ...this.#headers, ...request.headers },
      body: request.body,
      isStream: request.expects === "stream",
    };
    let timer: ReturnType<typeof setTimeout> | undefined;
    let forget = () => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        timer = setTimeout(() => reject(new Error("timed out")), Math.max(timeoutMs, 1));
        forget = onAbort(request.signal, () => reject(new Error("aborted")));
        this.#transport.send(outgoing, attempt).then(read).then(resolve, reject);
      });
    } catch (cause) {
      hasEnded = true;
      attempt.abandon();
      if (isSent) throw new NoResponse(`no complete response from ${this.#host}: ${reason(cause)}`, { cause });
      if (cause instanceof Untrusted || cause instanceof WrongUsage) throw cause;
      throw new NotSent(`cannot connect to ${this.#host}: ${reason(cause)}`, { cause });
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  /** Closes the idle connections. */
  close(): void {
    this.#transport.close();
  }
}

function parse(url: string): URL | undefined {
  try {
    return new URL(url);
  } catch {
    return undefined;
  }
}
