// What reads and writes share: the gateways, the timeout, and the way from checked values to a result.
import { randomBytes } from "node:crypto";

import { Refused, Unknown, WrongUsage } from "./errors.js";
import { subscribe } from "./events.js";
import { Gateways } from "./gateways.js";
import { target, type Values, values } from "./inputs.js";
import type { Request } from "./link.js";
import { Call, type Limits, settle } from "./retry.js";
import type { BankOptions, CallOptions, Committed, EventOptions, LedgerEvent, WriteOptions } from "./types.js";

const TIMEOUT_MS = 30_000;
/** The gateway's limit. It closes the connection on a longer body, which would look like an unknown outcome. */
const BODY_BYTES_MAX = 256 << 10;
/** The most transfers in one request of a batch. */
const BATCH_MAX = 1_000;

export class Client {
  readonly #gateways: Gateways;
  readonly #timeoutMs: number;
  #closed = new AbortController();

  constructor(input: BankOptions) {
    const fields = { url: true, token: true, timeout_ms: false, tls: false, insecure_plaintext: false };
    const options = values(input, fields) as unknown as BankOptions;
    this.#gateways = new Gateways(options);
    this.#timeoutMs = options.timeout_ms ?? TIMEOUT_MS;
  }

  close(): void {
    this.#closed.abort();
    this.#closed = new AbortController();
    this.#gateways.close();
  }

  read(path: string, options: Values & CallOptions, expects: "json" | "file" = "json"): Promise<Values> {
    const { signal, timeout_ms, ...query } = options;
    return this.#send(new Call(), { path: target(path, query), expects }, { signal, timeout_ms });
  }

  events(options: EventOptions): AsyncGenerator<LedgerEvent, void> {
    return subscribe(this.#gateways, { timeout_ms: this.#timeoutMs, ...options }, this.#closed.signal);
  }

  async write(path: string, input: Values & WriteOptions): Promise<Committed> {
    const { id = randomBytes(16).toString("hex"), dry_run = false, signal, timeout_ms, ...body } = input;
    const request = { ...post(path, encoded(body, id, dry_run), dry_run), headers: { "Idempotency-Key": id } };
    const result = await this.#send(new Call(id, dry_run), request, { signal, timeout_ms });
    // A 0.4.0 gateway omits the amounts that it fails to read, which would pass for a sweep of nothing.
    if (!result.effects && (body.steps as Values[] | undefined)?.some((step) => step.op === "draw")) {
      throw new Unknown("the response lacks the amounts that moved; retry with the same id", "outcome_unknown", { id });
    }
    return committed(result);
  }

  async batch(transfers: Values[], { dry_run = false, ...options }: WriteOptions): Promise<(Committed | Refused)[]> {
    const rows = transfers.map((row): Row => {
      const id = String(row.id);
      return [new Call(id, dry_run), encoded(row, id, dry_run)];
    });
    // One part of a dry run would not see what the parts before it did.
    for (const part of dry_run && rows.length > 0 ? [new Map(rows)] : parts(rows)) {
      const calls = [...part.keys()];
      await settle(this.#gateways, calls, this.#limits(options), (open) =>
        post("transfers/batch", `{"transfers":[${open.map((call) => part.get(call)).join(",")}]}`, dry_run));
      const errors = calls.map(({ error }) => error).filter((error) => error && !(error instanceof Refused));
      if (errors.length > 0) throw errors.find((error) => error instanceof Unknown) ?? errors[0];
    }
    return rows.map(([{ error, body }]) => (error instanceof Refused ? error : committed(body)));
  }

  async #send(call: Call, request: Request, options: CallOptions): Promise<Values> {
    await settle(this.#gateways, [call], this.#limits(options), () => request);
    if (call.error) throw call.error;
    return call.body;
  }

  #limits({ signal, timeout_ms }: CallOptions): Limits {
    return { signal, timeoutMs: timeout_ms ?? this.#timeoutMs };
  }
}

type Row = [call: Call, json: string];

/** Splits a batch into requests that the gateway accepts. */
function* parts(rows: Row[]): Generator<Map<Call, string>> {
  let [part, size] = [new Map<Call, string>(), 0];
  for (const [call, json] of rows) {
    if (part.size === BATCH_MAX || size >= BODY_BYTES_MAX) {
      yield part;
      [part, size] = [new Map(), 0];
    }
    part.set(call, json);
    size += Buffer.byteLength(json);
  }
  if (part.size > 0) yield part;
}

function post(path: string, body: string, isDryRun: boolean): Request {
  return { path: target(path, { dry_run: isDryRun || undefined }), body, expects: "json" };
}

/** Serialised once, so that every attempt is the same request even if the caller changes its objects. */
function encoded(body: Values, id: string, isDryRun: boolean): string {
  // A 0.2.0 gateway would ignore `?dry_run=true` and pay. It does reject a field that it does not know.
  const json = JSON.stringify(isDryRun ? { ...body, metadata: body.metadata ?? {} } : body);
  if (Buffer.byteLength(json) <= BODY_BYTES_MAX) return json;
  throw new WrongUsage(`the request exceeds ${BODY_BYTES_MAX >> 10} KiB`, "bad_body", { id });
}

function committed(body: Values): Committed {
  const { balances, effects, warnings } = body;
  return { ...body, balances: balances ?? {}, effects: effects ?? [], warnings: warnings ?? [] } as Committed;
}
