// HTTP transport to one gateway.
//
// It uses node:http and not fetch, which cannot tell whether a request was sent, and resolves the valid id `..` in a
// path. The token goes nowhere else: redirects are not followed, and the environment's proxies are not used.
import http from "node:http";
import https from "node:https";
import type { TLSSocket } from "node:tls";
import { urlToHttpOptions } from "node:url";

import type { BankOptions } from "./types.js";
import { onAbort } from "./waiting.js";

/** Half of the requests that a gateway lets a token have in flight. Further calls wait, within their timeout. */
const CONNECTIONS_MAX = 256;
/** Half of the gateway's idle timeout, so that no request races with it. */
const IDLE_MS = 30_000;
const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** The request never reached the gateway. */
export class NotSent extends Error {
  override name = "NotSent";
}

/** Nor will the next one: the server's certificate is not trusted. */
export class Untrusted extends NotSent {
  override readonly name = "Untrusted";
}

/** The request may have reached the gateway, but no complete response came back. */
export class NoResponse extends Error {
  override name = "NoResponse";
}

export interface Request {
  path: string;
  /** Makes it a POST. */
  body?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** A stream has a connection of its own, so that it cannot starve other calls. */
  expects: "json" | "file" | "stream";
}

export class Link {
  readonly #address: http.RequestOptions;
  readonly #prefix: string;
  readonly #token: string;
  readonly #isTls: boolean;
  readonly #pool: http.Agent;
  readonly #streams: http.Agent;

  constructor(url: string, { token, tls, insecure_plaintext }: BankOptions) {
    const parsed = URL.canParse(url) ? new URL(url) : undefined;
    if (!parsed || !/^https?:$/.test(parsed.protocol) || parsed.username || parsed.password || parsed.search) {
      throw new TypeError("url must be a gateway's URL such as https://bank.example:8645, without a user or a query");
    }
    this.#isTls = parsed.protocol === "https:";
    if (!this.#isTls && !LOOPBACK.test(parsed.hostname) && !insecure_plaintext) {
      throw new TypeError(`${url} would send the token in cleartext: use https or, for a development container, pass `
        + "insecure_plaintext: true");
    }
    this.#token = token.trim();
    if (!/^[ -~]+$/.test(this.#token)) {
      throw new TypeError("the token is empty, or is not one printed by `raftbank-httpd token add`");
    }
    const { protocol, hostname, port } = urlToHttpOptions(parsed);
    this.#address = { protocol, hostname, port };
    this.#prefix = parsed.pathname.replace(/\/+$/, "");
    const agent = (options: http.AgentOptions) =>
      this.#isTls ? new https.Agent({ ...(tls as https.AgentOptions), ...options }) : new http.Agent(options);
    this.#pool = agent({ keepAlive: true, maxSockets: CONNECTIONS_MAX, timeout: IDLE_MS });
    this.#streams = agent({});
  }

  /** Sends a request and lets `read` have its response, both within `timeoutMs`. */
  async send<T>(request: Request, timeoutMs: number, read: (response: http.IncomingMessage) => Promise<T>): Promise<T> {
    const outgoing = (this.#isTls ? https : http).request({
      ...this.#address,
      agent: request.expects === "stream" ? this.#streams : this.#pool,
      method: request.body === undefined ? "GET" : "POST",
      path: this.#prefix + request.path,
      headers: {
        "Authorization": `Bearer ${this.#token}`,
        "Content-Type": "application/json",
        "User-Agent": "raftbank-typescript",
        ...request.headers,
      },
    });
    let isSent = false;
    outgoing.once("socket", (socket) => {
      if (socket.connecting) socket.once(this.#isTls ? "secureConnect" : "connect", () => (isSent = true));
      else isSent = !socket.destroyed;
    });
    let timer: NodeJS.Timeout | undefined;
    let forget = () => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        let hasResponse = false;
        timer = setTimeout(() => reject(new Error("timed out")), Math.max(timeoutMs, 1));
        forget = onAbort(request.signal, () => reject(new Error("aborted")));
        // A gateway that turns a request away may close before it has read all of it. Its response tells why.
        outgoing.on("error", (error) => hasResponse || reject(error));
        outgoing.once("response", (response) => {
          hasResponse = true;
          read(response).then(resolve, reject);
        });
        outgoing.end(request.body);
      });
    } catch (cause) {
      const [host, why] = [this.#address.hostname, reason(cause)];
      const isUntrusted = (outgoing.socket as TLSSocket | null)?.authorizationError;
      outgoing.destroy();
      if (isSent) throw new NoResponse(`no complete response from ${host}: ${why}`, { cause });
      if (!isUntrusted) throw new NotSent(`cannot connect to ${host}: ${why}`, { cause });
      throw new Untrusted(`the certificate of ${host} is not trusted: ${why}. To trust a private CA, pass tls: { ca }`);
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  /** Closes the idle connections. */
  close(): void {
    for (const socket of Object.values(this.#pool.freeSockets).flat()) socket?.destroy();
  }
}

/** The error for a host with several addresses has a code, but no message. */
export function reason(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException;
  return message || code || String(error);
}
