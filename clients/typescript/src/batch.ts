// Batches of transfers. They travel in parts, and a bad row does not keep the others from being paid.
import { Call } from "./call.js";
import { BankError, NotExecuted, Refused, Unknown } from "./errors.js";
import type { Gateways } from "./gateways.js";
import type { Values } from "./inputs.js";
import { BODY_BYTES_MAX, byteLength, committed, encoded, post } from "./requests.js";
import type { Response } from "./response.js";
import { isOpen, Retries, type Settings } from "./retry.js";
import type { Committed } from "./types.js";
import { sleep } from "./waiting.js";

/** The most transfers in one request. */
const BATCH_MAX = 1_000;
/** A batch that exceeds a token's rate limit takes this share of it, so that the token's other calls do not starve. */
const RATE_SHARE = 0.9;

/** The gateway has rejected a part as a whole, and may take smaller ones. */
class Split extends Error {
  constructor(readonly rowsMax: number) {
    super();
  }
}

/** One call of `transfers`. */
export class Batch {
  /** With the JSON of each row. */
  readonly #calls = new Map<Call, string>();
  readonly #isDryRun: boolean;
  #rowsPerSecond?: number;

  /** Checks the rows, and sends nothing. */
  constructor(transfers: unknown[], check: (transfer: unknown) => Values, isDryRun: boolean) {
    this.#isDryRun = isDryRun;
    for (const [at, transfer] of transfers.entries()) {
      try {
        const row = check(transfer);
        this.#calls.set(new Call(String(row.id), isDryRun), encoded(row, String(row.id)));
      } catch (error) {
        throw naming(error as Error, at, (transfer as Values | undefined)?.id);
      }
    }
  }

  /** Each part has the whole timeout, so that a rate limit can slow a long batch down. */
  async send(gateways: Gateways, settings: Settings): Promise<(Committed | Refused)[]> {
    const calls = [...this.#calls.keys()];
    // One part of a dry run would not see what the parts before it did.
    const parts = this.#isDryRun && calls.length > 0 ? [calls] : this.#parts(calls, BATCH_MAX);
    let bystander: Call | undefined;
    for (let part = parts.shift(); part; part = parts.shift()) {
      try {
        bystander = await this.#sendPart(gateways, settings, part);
      } catch (error) {
        if (!(error instanceof Split)) throw error;
        parts.unshift(...this.#parts(part.filter(isOpen), error.rowsMax));
        continue;
      }
      if (bystander || part.some(isOpen)) break;
      if (parts.length > 0 && this.#rowsPerSecond) {
        await sleep(1000 * part.length / this.#rowsPerSecond, settings.signal);
      }
    }
    for (const call of parts.flat()) call.skipped();
    const results = calls.map(({ error, body }) => error ?? committed(body));
    if (calls.some(hasFailed)) throw this.#error(calls, results, bystander);
    return results as (Committed | Refused)[];
  }

  /** Returns one of the rows if the part was rejected as a whole, for no row's fault. */
  async #sendPart(gateways: Gateways, settings: Settings, part: Call[]): Promise<Call | undefined> {
    const build = (open: readonly Call[]) => {
      const rows = open.map((call) => this.#calls.get(call));
      return post("transfers/batch", `{"transfers":[${rows.join(",")}]}`, this.#isDryRun);
    };
    const inspect = (sent: readonly Call[], response: Response) => {
      // The gateway does not say which row it cannot parse, so halving finds it.
      const blamesContent = response.status === 413 || response.body.code === "bad_json";
      if (blamesContent && sent.length > 1 && !this.#isDryRun) {
        const limit = Number(response.body.transfers_max);
        if (!(limit > 0 && limit < sent.length)) throw new Split(Math.ceil(sent.length / 2));
        this.#rowsPerSecond = Math.max(Math.floor(limit * RATE_SHARE), 1);
        throw new Split(this.#rowsPerSecond);
      }
      sent[0]!.hasOwnResult ||= blamesContent && sent.length === 1;
    };
    await new Retries(gateways, settings, { build, inspect }).settle(part);
    return part.find((call) => call.isSettled && call.error && !call.hasOwnResult);
  }

  #parts(calls: readonly Call[], rowsMax: number): Call[][] {
    const parts: Call[][] = [];
    let size = 0;
    for (const call of calls) {
      if (parts.length === 0 || parts.at(-1)!.length === rowsMax || size >= BODY_BYTES_MAX) {
        parts.push([]);
        size = 0;
      }
      parts.at(-1)!.push(call);
      size += byteLength(this.#calls.get(call)!);
    }
    return parts;
  }

  /** A bad row is named only once every good one is decided. */
  #error(calls: Call[], results: (Committed | BankError)[], bystander: Call | undefined): BankError {
    const failed = calls.filter(hasFailed);
    const unknown = failed.find(({ error }) => error instanceof Unknown);
    const blamed = unknown ?? (bystander && hasFailed(bystander) ? bystander : undefined)
      ?? failed.find(({ error }) => error instanceof NotExecuted) ?? failed[0]!;
    const { message, code, id, account, cause, constructor: Kind } = blamed.error!;
    const namesRow = blamed === unknown || blamed !== bystander;
    const wasSent = calls.some((call) => call.wasSent);
    const prefix = namesRow ? `transfer ${calls.indexOf(blamed)} (${id}): ` : "";
    const suffix = wasSent && !this.#isDryRun ? `. ${summary(calls)}` : "";
    const error = new (Kind as typeof BankError)(prefix + message + suffix, code, {
      id: namesRow ? id : undefined, account, cause,
    });
    // Not enumerable, so that a logger does not write out the whole batch.
    return wasSent ? Object.defineProperty(error, "results", { value: results }) : error;
  }
}

function hasFailed({ error }: Call): boolean {
  return error !== undefined && !(error instanceof Refused);
}

function summary(calls: Call[]): string {
  const paid = calls.filter(({ error }) => !error).length;
  const unknown = calls.filter(({ error }) => error instanceof Unknown).length;
  const doubt = unknown > 0 ? ` and ${unknown} more may be` : "";
  return `In the whole batch, ${paid} of the ${calls.length} transfers are committed${doubt}; see \`results\``;
}

function naming(error: Error, at: number, id: unknown): Error {
  const hasId = typeof id === "string";
  const why = error.message.replace(/(\. Nothing was sent)?$/, ". Nothing was sent");
  error.message = `transfer ${at}${hasId ? ` (${id.slice(0, 80)})` : ""}: ${why}`;
  return error instanceof BankError && hasId ? Object.assign(error, { id }) : error;
}
