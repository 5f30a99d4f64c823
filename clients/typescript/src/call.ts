// Retries: a request is resent with the same idempotency key until its outcome is final or the timeout expires.
import {
  type BankError, type ErrorCode, type ErrorDetails, IdReused, NotExecuted, Refused, Unknown, WrongUsage,
} from "./errors.js";
import type { Gateways } from "./gateways.js";
import type { Values } from "./inputs.js";
import type { Request } from "./link.js";
import { type Response, rowsOf, TooLong } from "./response.js";
import { NoResponse, NotSent, Untrusted } from "./transport.js";
import type { Schemas } from "./types.js";
import { backoff, sleep } from "./waiting.js";

/** An attempt without a response ends after this time, so that there is another one. */
const ATTEMPT_MS_MAX = 10_000;

export interface Limits {
  timeoutMs: number;
  signal?: AbortSignal;
}

/**
 * Makes attempts until every call is settled or time is up. `build` makes the request for those that are not, and
 * `inspect` sees each response before they do.
 */
export async function settle(
  gateways: Gateways, calls: readonly Call[], { timeoutMs, signal }: Limits, build: (open: readonly Call[]) => Request,
  inspect?: (response: Response) => void,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  // An attempt that begins shortly before the end would only make unknown what was not executed.
  const lastStart = deadline - Math.min(timeoutMs / 4, 1000);
  let open = calls;
  for (let failures = 0; !signal?.aborted; failures++) {
    const request = { ...build(open), signal };
    // A gateway that hangs must leave time for the others, but a second attempt at a file would be no quicker.
    const shareMs = request.expects === "file" ? timeoutMs : Math.min(ATTEMPT_MS_MAX, timeoutMs / gateways.count);
    let pauseMs = backoff(failures);
    try {
      const response = await gateways.send(request, Math.min(shareMs, deadline - performance.now()));
      inspect?.(response);
      const rows = rowsOf(response);
      // What is said of a whole batch is said of each row.
      open.forEach((call, at) => call.received(Number(rows[at]?.status ?? response.status), rows[at] ?? response.body));
      pauseMs = Math.max(pauseMs, response.retryAfterMs);
    } catch (error) {
      if (!(error instanceof NotSent || error instanceof NoResponse)) throw error;
      for (const call of open) call.lost(error);
    }
    open = open.filter((call) => !call.isSettled);
    if (open.length === 0 || performance.now() + pauseMs >= lastStart) break;
    await sleep(pauseMs, signal);
  }
  if (signal?.aborted) for (const call of open) call.aborted(signal.reason);
}

/** A read, a write or a row of a batch, and what is known of its outcome. */
export class Call {
  isSettled = false;
  /** It may have reached a gateway. */
  wasSent = false;
  /** The response, unless there is an `error`. */
  body: Values = {};
  error?: BankError;
  readonly #id?: string;
  readonly #isWrite: boolean;
  /** An attempt may have been executed. Then "not executed" speaks only of a later one. */
  #isInDoubt = false;

  constructor(id?: string, isDryRun = false) {
    this.#id = id;
    this.#isWrite = id !== undefined && !isDryRun;
  }

  received(status: number, body: Values): void {
    this.wasSent = true;
    const isSuccess = status === 200 || status === 201;
    if (isSuccess && Object.keys(body).length > 0 && (this.#id === undefined || this.#id === body.id)) {
      // What an earlier attempt of this call did is no duplicate.
      this.body = this.#isInDoubt ? { ...body, duplicate: false } : body;
      this.error = undefined;
      this.isSettled = true;
      return;
    }
    const problem = body as Partial<Schemas["Problem"]>;
    // Without a code, it comes from a proxy, which knows nothing of payments.
    const ownCode = typeof problem.code === "string" && problem.code;
    const code: ErrorCode = ownCode || `http_${status}`;
    const message = String(problem.detail ?? `HTTP ${status}, not from a raftbank gateway`);
    const details = (ownCode ? { account: problem.account, step: problem.step, leg: problem.leg } : {}) as ErrorDetails;
    // A receipt that cannot be issued is also a 422, and must not pass for a declined payment.
    if (ownCode && status === 422 && this.#id !== undefined) {
      this.#refused(code, message, details, problem.duplicate === true && !this.#isInDoubt);
    } else if (ownCode && status === 409) {
      this.#end(IdReused, code, `the id ${this.#id} was already used for a different request: fix the caller`, details);
    } else if (status === 429 || (ownCode && status === 503)) {
      // A proxy that limits the rate has not passed the request on.
      this.#again(NotExecuted, code, message, details);
    } else if (isSuccess || status === 408 || status >= 500) {
      this.#again(Unknown, code, message, details);
    } else {
      this.#rejected(code, message, details);
    }
  }

  lost(error: Error): void {
    const { message, cause } = error;
    this.wasSent ||= error instanceof NoResponse;
    if (error instanceof Untrusted) this.#rejected("untrusted_certificate", message, {});
    else if (cause instanceof TooLong && !this.#isWrite) this.#rejected("reply_too_long", cause.message, {});
    else if (error instanceof NotSent) this.#again(NotExecuted, "unreachable", message, { cause });
    else this.#again(Unknown, "connection_lost", message, { cause });
  }

  aborted(cause: unknown): void {
    this.#again(NotExecuted, "aborted", "the call was aborted", { cause });
  }

  /** Its batch has stopped before it. */
  skipped(): void {
    this.#again(NotExecuted, "not_sent", "not sent, because an earlier part of the batch failed", {});
  }

  #refused(code: ErrorCode, message: string, details: ErrorDetails, duplicate: boolean): void {
    const note = duplicate ? " (refused by an earlier attempt with this id: a new attempt needs a new id)" : "";
    this.error = Object.assign(new Refused(message + note, code, { id: this.#id, ...details }), { duplicate });
    this.isSettled = true;
  }

  /** Another attempt would fail in the same way. That says nothing of earlier ones. */
  #rejected(code: ErrorCode, message: string, details: ErrorDetails): void {
    if (!this.#isInDoubt) this.#end(WrongUsage, code, message, details);
    else this.#end(Unknown, code, `${message}. However, an earlier attempt may have been executed`, details);
  }

  #end(Kind: typeof BankError, code: ErrorCode, message: string, details: ErrorDetails): void {
    this.error = new Kind(message, code, { id: this.#id, ...details });
    this.isSettled = true;
  }

  #again(Kind: typeof BankError, code: ErrorCode, message: string, details: ErrorDetails): void {
    this.#isInDoubt ||= Kind === Unknown && this.#isWrite;
    this.error = this.#isInDoubt
      ? new Unknown(`the outcome is unknown: ${message}`, code, { id: this.#id, ...details })
      : new NotExecuted(message, code, { id: this.#id, ...details });
  }
}
