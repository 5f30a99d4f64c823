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
  /** It is a watch's probe. */
  isWatching?: boolean;
}

/** What the link and its caller share about an attempt. Times are those of `performance.now()`. */
export class Progress {
  readonly startedAt = performance.now();
  /** When bytes of a response last arrived. */
  activeAt = this.startedAt;
  /** A write may have left. */
  isSent = false;
  isStopped = false;
  onStop?: () => void;
  /** Of its latest request. */
  exchange?: Attempt;

  /** A download moves the deadline for as long as it never pauses for `silenceMs`. */
  constructor(public deadline: number, readonly silenceMs = 0, readonly isDownload = false) {}

  /** Ends the attempt like a timeout. An AbortController would cost every call too much CPU time in Node. */
  stop(): void {
    this.isStopped = true;
    this.onStop?.();
  }

  leftMs(): number {
    return this.isStopped ? 0 : this.deadline - performance.now();
  }
}

export class Link {
  /** When it last gave a call a final response. */
  answeredAt = -Infinity;
  /** When a write or a probe last showed that it reaches a quorum. */
  heardAt = -Infinity;
  /** When a watch last began to probe it. */
  probedAt = -Infinity;
  /** The client has warned of leaving it, and it has not served the client since. */
  isReported = false;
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
    let isSent = false;
    let hasEnded = false;
    const attempt: Attempt = {
      abandon() {},
      distrust() {},
      beforeSending() {
        // The timer is late if the event loop was blocked.
        if (hasEnded || request.signal?.aborted || progress.leftMs() <= 0) throw new Error("timed out");
        isSent = true;
        progress.isSent = request.body !== undefined;
      },
    };
    progress.exchange = attempt;
    const outgoing = {
      path: this.#prefix + request.path,
      headers: { ...this.#headers, ...request.headers, ...(request.id && { "idempotency-key": request.id }) },
      body: request.body,
      isStream: request.expects === "stream",
      isWatching: request.isWatching === true,
    };
    let timer: ReturnType<typeof setTimeout> | undefined;
    let forget = () => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        const expire = () => {
          const leftMs = progress.leftMs();
          if (leftMs > 0) timer = setTimeout(expire, Math.ceil(leftMs));
          else reject(new Error("timed out"));
        };
        const track = (response: Incoming) =>
          read({ ...response, body: tracked(response.body, progress, progress.isDownload && response.status === 200) });
        expire();
        progress.onStop = expire;
        forget = onAbort(request.signal, () => reject(new Error("aborted")));
        this.#transport.send(outgoing, attempt).then(track).then(resolve, reject);
      });
    } catch (cause) {
      hasEnded = true;
      // A probe that is no longer needed casts no suspicion on the other connections.
      if (!request.isWatching || !progress.isStopped) attempt.distrust();
      attempt.abandon();
      // It goes into the log, and some runtimes quote the URL, which can hold a request's id.
      const why = reason(cause).replaceAll(outgoing.path, "");
      if (isSent) throw new NoResponse(`no complete response from ${this.#host}: ${why}`, { cause });
      if (cause instanceof Untrusted || cause instanceof WrongUsage) throw cause;
      throw new NotSent(`cannot connect to ${this.#host}: ${why}`, { cause });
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

async function* tracked(body: Incoming["body"], progress: Progress, isDownload: boolean): Incoming["body"] {
  const note = () => {
    progress.activeAt = performance.now();
    if (isDownload) progress.deadline = progress.activeAt + progress.silenceMs;
  };
  note();
  for await (const chunk of body) {
    note();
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
