// What reads and writes share: the gateways, the timeout, and the way from checked values to a result.
import type { Batch } from "./batch.js";
import { Call } from "./call.js";
import type { Refused } from "./errors.js";
import { Subscriptions } from "./events.js";
import { Gateways } from "./gateways.js";
import { target, type Values, values } from "./inputs.js";
import type { Request } from "./link.js";
import { committed, encoded, post } from "./requests.js";
import { Retries, type Settings } from "./retry.js";
import { runtime } from "./runtime.js";
import type { BankOptions, CallOptions, Committed, EventOptions, EventStream, WriteOptions } from "./types.js";

const TIMEOUT_MS = 30_000;

export class Client {
  readonly #gateways: Gateways;
  readonly #timeoutMs: number;
  #subscriptions = new Subscriptions();

  constructor(input: BankOptions) {
    const fields = { url: true, token: true, cluster: false, timeout_ms: false, tls: false, insecure_plaintext: false };
    const options = values(input, fields) as unknown as BankOptions;
    this.#gateways = new Gateways(options);
    this.#timeoutMs = options.timeout_ms ?? TIMEOUT_MS;
  }

  close(): void {
    this.#subscriptions.close();
    this.#subscriptions = new Subscriptions();
    this.#gateways.close();
  }

  read(path: string, options: Values & CallOptions, expects: "json" | "file" = "json"): Promise<Values> {
    const { signal, timeout_ms, headers, ...query } = options;
    return this.#send(new Call(), { path: target(path, query), expects }, { signal, timeout_ms, headers });
  }

  events(options: EventOptions): EventStream {
    return this.#subscriptions.add(this.#gateways, { timeout_ms: this.#timeoutMs, ...options });
  }

  async write(path: string, input: Values & WriteOptions): Promise<Committed> {
    const { id = runtime.randomId(), dry_run = false, signal, timeout_ms, headers, ...body } = input;
    const request = { ...post(path, encoded(body, id), dry_run), id };
    return committed(await this.#send(new Call(id, dry_run), request, { signal, timeout_ms, headers }));
  }

  batch(batch: Batch, options: CallOptions): Promise<(Committed | Refused)[]> {
    return batch.send(this.#gateways, this.#settings(options));
  }

  async #send(call: Call, request: Request, options: CallOptions): Promise<Values> {
    await new Retries(this.#gateways, this.#settings(options), { build: () => request }).settle([call]);
    if (call.error) throw call.error;
    return call.body;
  }

  #settings({ signal, timeout_ms, headers }: CallOptions): Settings {
    return { signal, headers, timeoutMs: timeout_ms ?? this.#timeoutMs };
  }
}
