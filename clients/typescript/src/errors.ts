// The errors of a call. The class says what became of the request, and `code` says why.
import type { Committed, Schemas } from "./types.js";

/** The gateway's codes and the client's own. A newer gateway may send others. */
export type ErrorCode = Schemas["Problem"]["code"] | "aborted" | "untrusted_certificate" | `http_${number}`;

/** What an error is about, as far as it is known. */
export type ErrorDetails = Partial<Pick<BankError, "id" | "account" | "step" | "leg">> & { cause?: unknown };

/** Base class of the errors of a call. Arguments of the wrong shape cause a `TypeError`, and nothing is sent. */
export class BankError extends Error {
  override name = "BankError";
  /** Stable and machine-readable. */
  readonly code: ErrorCode;
  /** The write's idempotency key. */
  declare readonly id?: string;
  /** The account at fault. */
  declare readonly account?: string;
  /** The step of a transaction at fault, from 0. */
  declare readonly step?: number;
  /** The leg of linked transfers at fault, from 0. */
  declare readonly leg?: number;
  /**
   * From `transfers`: the outcome of each row, unless none was sent. The class of this error then describes only the
   * row with its `id`, and others may have committed.
   */
  declare readonly results?: (Committed | BankError)[];

  constructor(message: string, code: ErrorCode, { cause, ...details }: ErrorDetails = {}) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    const known = Object.entries(details).filter(([, value]) => value !== undefined && value !== null);
    Object.assign(this, Object.fromEntries(known));
  }
}

/** The ledger declined the request. This is final for this id; a new attempt needs a new id. */
export class Refused extends BankError {
  override readonly name = "Refused";
  /** An earlier call was refused, and this is a repeat of its outcome. */
  duplicate = false;
}

/** The outcome is unknown: the request may have committed, or still may. Retry with the same `id` to find out. */
export class Unknown extends BankError {
  override readonly name = "Unknown";
}

/** This call had no effect. Retry later with the same id. It does not resolve an earlier `Unknown`. */
export class NotExecuted extends BankError {
  override readonly name = "NotExecuted";
}

/** This call had no effect and must be corrected: the input or token is invalid, or its target does not exist. */
export class WrongUsage extends BankError {
  override readonly name: "WrongUsage" | "IdReused" = "WrongUsage";
}

/**
 * The id belongs to a different request. Use a new id only if the message says so, because that request may have paid
 * the order.
 */
export class IdReused extends WrongUsage {
  override readonly name = "IdReused";
}
