// HTTP on node:http. Unlike `fetch`, it can tell that a request has not left, and takes the valid id `..` in a path.
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import type { TLSSocket } from "node:tls";
import { urlToHttpOptions } from "node:url";

import { type Attempt, type Incoming, type Outgoing, reason, type Transport, Untrusted } from "../transport.js";
import type { BankOptions } from "../types.js";
import { CONNECT_OPTIONS, recordConnected, recordFailed } from "./addresses.js";
import { nextTurn, Pool } from "./pool.js";
import { Turns } from "./turns.js";

/** Half of the requests that a gateway lets a token have in flight. Further calls wait, within their timeout. */
const REQUESTS_MAX = 256;

export class NodeTransport implements Transport {
  readonly #isTls: boolean;
  readonly #options: https.RequestOptions;
  readonly #pool: Pool;
  readonly #turns = new Turns(REQUESTS_MAX);

  constructor(url: URL, tls: BankOptions["tls"]) {
    const { protocol, hostname, port } = urlToHttpOptions(url);
    this.#isTls = protocol === "https:";
    this.#options = { ...(tls as https.RequestOptions), protocol, hostname, port };
    this.#pool = new Pool(url, tls);
  }

  async send(request: Outgoing, attempt: Attempt): Promise<Incoming> {
    const turn = request.isStream || request.isWatching ? undefined : this.#turns.take();
    let isAbandoned = false;
    attempt.abandon = () => {
      isAbandoned = true;
      turn?.end();
    };
    await turn?.admitted;
    await this.#pool.dropStale();
    if (isAbandoned) throw new Error("abandoned");

    const outgoing = this.#request(request);
    attempt.abandon = () => {
      outgoing.destroy();
      turn?.end();
    };
    attempt.distrust = () => {
      if (outgoing.socket) recordFailed(outgoing.socket);
      // Whatever has silenced this connection has probably silenced the idle ones too, and each would cost an attempt.
      this.#pool.dropAll();
      turn?.end();
    };
    const response = await this.#exchange(outgoing, request.body, attempt);
    const { socket } = response;
    // Only its reader's timer keeps the process alive, so a stream that nobody waits for does not.
    if (request.isStream) socket?.unref?.();
    response.once("end", () => {
      if (socket) this.#pool.markUsed(socket);
      turn?.end();
    });
    return {
      status: response.statusCode ?? 0,
      header: (name) => String(response.headers[name] ?? ""),
      body: response,
      close: () => response.destroy(),
    };
  }

  close(): void {
    this.#pool.dropAll();
  }

  #request({ path, headers, body, isStream }: Outgoing): http.ClientRequest {
    const client = this.#isTls ? https : http;
    const agent = isStream ? new client.Agent(CONNECT_OPTIONS) : this.#pool.agent;
    return client.request({ ...this.#options, agent, method: body === undefined ? "GET" : "POST", path, headers });
  }

  #exchange(outgoing: http.ClientRequest, body: string | undefined, attempt: Attempt): Promise<http.IncomingMessage> {
    return new Promise((resolve, reject) => {
      const fail = (error: Error) =>
        reject((outgoing.socket as TLSSocket | null)?.authorizationError ? this.#untrusted(error) : error);
      // A gateway that turns a request away may close before it has read all of it. Then the response comes first.
      outgoing.once("response", resolve).on("error", fail);
      this.#connected(outgoing).then(() => {
        attempt.beforeSending();
        outgoing.end(body);
      }).catch(fail);
    });
  }

  /** A runtime that only imitates node:http shows no socket. There, a request counts as sent from the start. */
  async #connected(outgoing: http.ClientRequest): Promise<void> {
    await Promise.race([once(outgoing, "socket"), nextTurn()]);
    const { socket } = outgoing;
    if (!socket?.connecting) return;
    await once(socket, this.#isTls ? "secureConnect" : "connect");
    recordConnected(socket);
  }

  #untrusted(error: Error): Untrusted {
    return new Untrusted(`the certificate of ${this.#options.hostname} is not trusted: ${reason(error)}. To trust a `
      + "private CA, pass tls: { ca }");
  }
}
