// What the attempts so far say about the outcome of a read, a write or a row of a batch.
import {
  type BankError, type ErrorCode, type ErrorDetails, IdReused, NotExecuted, Refused, Unknown, WrongUsage,
} from "./errors.js";
import type { Values } from "./inputs.js";
import { OTHER_CLUSTER, type Response, TooLong } from "./response.js";
import { NotSent, TwoClusters, Untrusted } from "./transport.js";
import type { Schemas } from "./types.js";

/** A read, a write or a row of a batch, and what is known of its outcome. */
export class Call {
  isSettled = false;
  /** It may have reached a gateway. */
  wasSent = false;
  /** In a batch: the outcome is about this row, and not about the whole request. */
  hasOwnResult = false;
  /** The response, unless there is an `error`. */
  body: Values = {};
  error?: BankError;
  readonly #id?: string;
  readonly #isWrite: boolean;
  /** An attempt may have been executed. Then "not executed" speaks only of a later one. */
  #isInDoubt = false;
  /** Why a gateway turned it away. Another gateway's outage must not hide that. */
  #rejection?: { code: ErrorCode; message: string };

  constructor(id?: string, isDryRun = false) {
    this.#id = id;
    this.#isWrite = id !== undefined && !isDryRun;
  }

  /** An attempt may have been executed. That does not matter for a read. */
  doubt(): void {
    this.wasSent = true;
    this.#isInDoubt = this.#isWrite;
  }

  /** Without a `row`, what is said of a whole batch is said of each of its rows. */
  received(response: Response, row: Values | undefined, wasSent: boolean, isFinal: boolean): void {
    if (this.isSettled) return;
    this.wasSent = true;
    const body = row ?? response.body;
    const status = Number(row?.status ?? response.status);
    const isOwn = response.isFromGateway;
    if (isOwn && status < 300 && (this.#id === undefined || this.#id === body.id)) {
      // What an earlier attempt of this call did is no duplicate.
      this.body = this.#isInDoubt ? { ...body, duplicate: false } : body;
      this.error = undefined;
      this.isSettled = true;
      return;
    }
    const problem = body as Partial<Schemas["Problem"]>;
    const code: ErrorCode = problem.code ?? `http_${status}`;
    const message = problem.detail ?? "the response has no result for this request";
    const details = { account: problem.account, step: problem.step, leg: problem.leg } as ErrorDetails;
    // A proxy may have passed the request on, whatever it says, unless it found the request too large.
    const hadNoEffect = isOwn ? (status >= 400 && status < 500 && status !== 408) || status === 503 : status === 413;
    if (wasSent && !hadNoEffect) this.doubt();
    // A receipt that cannot be issued is also a 422, and must not pass for a declined payment.
    if (isOwn && status === 422 && this.#id !== undefined) {
      this.#refused(code, message, details, problem.duplicate === true && !this.#isInDoubt);
    } else if (isOwn && status === 409) {
      this.#end(IdReused, code, message, details);
    } else if (status < 300 || status === 408 || status === 429 || status >= 500) {
      this.#again(code, message, details);
    } else {
      this.#rejected(code, message, details, isFinal || row !== undefined);
    }
    this.hasOwnResult ||= this.isSettled && row !== undefined;
  }

  lost(error: Error, isFinal: boolean): void {
    if (this.isSettled) return;
    const { message, cause } = error;
    if (!(error instanceof NotSent)) this.doubt();
    if (error instanceof TwoClusters) {
      this.#again(OTHER_CLUSTER, message, {});
      this.isSettled = true;
    } else if (error instanceof Untrusted) this.#rejected("untrusted_certificate", message, {}, isFinal);
    else if (cause instanceof TooLong && !this.#isWrite) this.#rejected("reply_too_long", cause.message, {}, true);
    else this.#again(error instanceof NotSent ? "unreachable" : "connection_lost", message, { cause });
  }

  aborted(cause: unknown): void {
    this.#rejection = undefined;
    this.#again("aborted", "the call was aborted", { cause });
  }

  /** Its batch has stopped before it. */
  skipped(): void {
    this.#again("not_sent", "not sent, because an earlier part of the batch failed", {});
  }

  #refused(code: ErrorCode, message: string, details: ErrorDetails, duplicate: boolean): void {
    const note = duplicate ? " (refused by an earlier attempt with this id: a new attempt needs a new id)" : "";
    this.error = Object.assign(new Refused(message + note, code, { id: this.#id, ...details }), { duplicate });
    this.isSettled = true;
  }

  /** Another attempt at this gateway would fail in the same way. That says nothing of earlier attempts. */
  #rejected(code: ErrorCode, message: string, details: ErrorDetails, isFinal: boolean): void {
    this.#rejection = { code, message };
    if (!isFinal) this.#again(code, message, details);
    else if (!this.#isInDoubt) this.#end(WrongUsage, code, message, details);
    else this.#end(Unknown, code, `${message}. However, the request may have been executed`, details);
  }

  #end(Kind: typeof BankError, code: ErrorCode, message: string, details: ErrorDetails): void {
    this.error = new Kind(message, code, { id: this.#id, ...details });
    this.isSettled = true;
  }

  #again(code: ErrorCode, message: string, details: ErrorDetails): void {
    if (code === OTHER_CLUSTER) this.#rejection = { code, message };
    if (this.#rejection && this.#rejection.code !== code) {
      message += `. Another attempt was rejected: ${this.#rejection.message}`;
      if (this.#rejection.code === OTHER_CLUSTER) code = OTHER_CLUSTER;
    }
    this.error = this.#isInDoubt
      ? new Unknown(`the outcome is unknown: ${message}`, code, { id: this.#id, ...details })
      : new NotExecuted(message, code, { id: this.#id, ...details });
  }
}
