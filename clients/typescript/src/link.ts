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
  /** A single write has one, and a batch does not. */
  id?: string;
  /** With names in lower case. */
  headers?: Record<string, string>;
  signal?: AbortSignal;
  expects: "json" | "file" | "stream";
}

/** What the link and its caller share about an attempt. Times are those of `performance.now()`. */
export interface Progress {
  deadline: number;
  /** A download outlasts the deadline for as long as it never pauses for this long. */
  silenceMs: number;
  activeAt: number;
  /** A write may have left. */
  isSent: boolean;
}

export class Link {
  readonly #host: string;
  readonly #prefix: string;
  readonly #headers: Record<string, string>;
  readonly #transport: Transport;

  constructor(readonly url: string, { token, tls, insecure_plaintext }: BankOptions) {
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
      "authorization": `Bearer ${token.trim()}`,
      "content-type": "application/json",
      "user-agent": "raftbank-typescript",
    };
    this.#transport = runtime.transport(parsed, tls);
  }

  /** Sends a request and lets `read` have its response, both before the deadline. */
  async send<T>(request: Request, progress: Progress, read: (response: Incoming) => Promise<T>): Promise<T> {
    const { deadline } = progress;
    const isDownload = request.expects === "file" || /^[^?]*\/statement(\?|$)/.test(request.path);
    let isSent = false;
    let hasEnded = false;
    const attempt: Attempt = {
      abandon() {},
      beforeSending() {
        // The timer is late if the event loop was blocked.
        if (hasEnded || request.signal?.aborted || performance.now() >= deadline) throw new Error("timed out");
        isSent = true;
        progress.isSent = request.body !== undefined;
      },
    };
    const outgoing = {
      path: this.#prefix + request.path,
      headers: { ...this.#headers, ...request.headers, ...(request.id && { "idempotency-key": request.id }) },
      body: request.body,
      isStream: request.expects === "stream",
    };
    let timer: ReturnType<typeof setTimeout> | undefined;
    let forget = () => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        const allow = (ms: number) => {
          clearTimeout(timer);
          if (!hasEnded) timer = setTimeout(() => reject(new Error("timed out")), Math.max(ms, 1));
        };
        const extend = () => {
          progress.activeAt = performance.now();
          allow(progress.silenceMs);
        };
        const watch = (response: Incoming) =>
          isDownload && response.status === 200 ? { ...response, body: watched(response.body, extend) } : response;
        allow(deadline - performance.now());
        forget = onAbort(request.signal, () => reject(new Error("aborted")));
        this.#transport.send(outgoing, attempt).then(watch).then(read).then(resolve, reject);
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

async function* watched(body: AsyncIterable<Uint8Array>, onProgress: () => void): AsyncGenerator<Uint8Array, void> {
  onProgress();
  for await (const chunk of body) {
    onProgress();
    yield chunk;
  }
}

function parse(url: string): URL | undefined {
  try {
    return new URL(url);
  } catch {
    return undefined;
  }
}
