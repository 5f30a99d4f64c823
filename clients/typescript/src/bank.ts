// The client, with its writes. Its reads are in reports.ts.
import { Batch } from "./batch.js";
import type { Refused } from "./errors.js";
import { BODIES } from "./generated/fields.js";
import {
  apiStep, CALL_FIELDS, type Fields, list, segment, STEP_FIELDS, type Values, values, without, writeValues,
} from "./inputs.js";
import { Reports } from "./reports.js";
import type { BatchTransfer, Committed, Schemas, Step, Steps, WithAmount, WriteOptions } from "./types.js";

/** The one argument of a write. As a list, so that a second one, such as `{ dry_run: true }`, is not ignored. */
type Write<T> = [input: T & WriteOptions];
type Dated = Omit<Schemas["NewTransaction"], "steps">;
type OfAccount<Name extends keyof Schemas> = { account: string } & Schemas[Name];

const DATED = without(BODIES.NewTransaction, "steps");

/**
 * A client for the gateways of one raftbank cluster. Share one between all concurrent calls.
 *
 * Every write takes an `id`, its idempotency key: the ledger executes each id at most once, and ids never expire. A
 * call retries with the same id until its timeout, and then resolves or throws a `BankError`.
 */
export class Bank extends Reports {
  /** Transfers money. With `force`, which needs that role, it may overdraw the payer and ignores a freeze. */
  transfer(...args: Write<WithAmount<Schemas["Transfer"]>>): Promise<Committed> {
    return this.#write("transfers", args, BODIES.Transfer);
  }

  /** Pays an amount from up to 8 accounts in order. The result's `effects` say what each of them gave. */
  draw(...args: Write<Steps["draw"] & Dated>): Promise<Committed> {
    return this.#oneStep("draw", args);
  }

  /** Moves whatever is available in up to 8 accounts, without their overdrafts. `effects` may be empty. */
  sweep(...args: Write<Steps["sweep"] & Dated>): Promise<Committed> {
    return this.#oneStep("sweep", args);
  }

  /**
   * Submits independent transfers and returns the outcome of each, in order. Much faster than one call for each.
   *
   * Any error other than a refusal is thrown. Its class describes the row with its `id`, and its `results` has the
   * outcome of every row: after a bad row, all the others have been executed. It is safe to retry the whole batch.
   * A dry run takes up to 128 transfers.
   */
  async transfers(
    transfers: readonly BatchTransfer[], options: Omit<WriteOptions, "id"> = {},
  ): Promise<(Committed | Refused)[]> {
    const { dry_run = false, ...limits }: WriteOptions = values(options, { dry_run: false, ...CALL_FIELDS });
    const batch = new Batch(list("transfers", transfers), (row) => writeValues(row, BODIES.Row), dry_run);
    return this.client.batch(batch, limits);
  }

  /** Executes several transfers atomically. Each sees the balances left by the previous ones. */
  linked(...args: Write<{ transfers: readonly WithAmount<Schemas["LinkedLeg"]>[] } & Dated>): Promise<Committed> {
    return this.#write("transfers/linked", args, BODIES.Linked);
  }

  /** Executes 1 to 128 steps in order, all or none. An error names the `step` at fault. */
  transaction(...args: Write<{ steps: readonly Step[] } & Dated>): Promise<Committed> {
    return this.#write("transactions", args, BODIES.NewTransaction);
  }

  /** Refunds an amount of a payment. Refunds can never total more than the original. */
  refund(...args: Write<Steps["refund"] & Dated>): Promise<Committed> {
    return this.#write("requests/{payment}/reverse", args, { ...STEP_FIELDS.refund, ...DATED });
  }

  /** Refunds all of a payment that has not been refunded yet. */
  refundAll(...args: Write<Steps["refundAll"] & Dated>): Promise<Committed> {
    return this.#write("requests/{payment}/reverse", args, { ...STEP_FIELDS.refundAll, ...DATED });
  }

  /** Deposits money into an account from outside the ledger. */
  deposit(...args: Write<WithAmount<Schemas["Cash"]>>): Promise<Committed> {
    return this.#write("credits", args, BODIES.Cash);
  }

  /** Withdraws money from an account to outside the ledger. */
  withdraw(...args: Write<WithAmount<Schemas["Cash"]>>): Promise<Committed> {
    return this.#write("debits", args, BODIES.Cash);
  }

  /** Reserves money until the hold is captured, voided or expires. The `id` becomes the hold's. */
  hold(...args: Write<WithAmount<Schemas["NewHold"]>>): Promise<Committed> {
    return this.#write("holds", args, BODIES.NewHold);
  }

  /** Pays an amount of a hold, and releases the remainder unless `final` is false. */
  capture(...args: Write<Steps["capture"] & Dated>): Promise<Committed> {
    return this.#write("holds/{hold}/post", args, { ...STEP_FIELDS.capture, ...DATED });
  }

  /** Pays all that a hold still reserves. */
  captureAll(...args: Write<Steps["captureAll"] & Dated>): Promise<Committed> {
    return this.#write("holds/{hold}/post", args, { ...STEP_FIELDS.captureAll, ...DATED });
  }

  /** Sets the amount that an open hold still reserves, the seconds from now until it expires, or both. */
  adjust(...args: Write<Steps["adjust"] & Schemas["Nothing"]>): Promise<Committed> {
    return this.#write("holds/{hold}/adjust", args, BODIES.Adjustment);
  }

  /** Voids a hold, releasing the reserved money. */
  void(...args: Write<Steps["void"] & Schemas["Nothing"]>): Promise<Committed> {
    return this.#write("holds/{hold}/void", args, BODIES.Nothing);
  }

  /** Opens an account. Pass `asset` if the ledger has several. */
  open(...args: Write<Schemas["NewAccount"]>): Promise<Committed> {
    return this.#write("accounts", args, BODIES.NewAccount);
  }

  /** Sets the given keys of an account's metadata. An empty value removes its key; other keys stay. */
  annotate(...args: Write<OfAccount<"Annotation">>): Promise<Committed> {
    return this.#write("accounts/{account}/metadata", args, BODIES.Annotation);
  }

  /** Closes an account that has no balance and no holds. `open` reopens it. */
  closeAccount(...args: Write<OfAccount<"Nothing">>): Promise<Committed> {
    return this.#write("accounts/{account}/close", args, BODIES.Nothing);
  }

  /** Sets how far an account may go below 0: an amount, "0" or "unlimited". */
  setOverdraft(...args: Write<OfAccount<"NewOverdraft">>): Promise<Committed> {
    return this.#write("accounts/{account}/overdraft", args, BODIES.NewOverdraft);
  }

  /** Stops money from leaving an account. It can still receive money. */
  freeze(...args: Write<OfAccount<"Nothing">>): Promise<Committed> {
    return this.#write("accounts/{account}/freeze", args, BODIES.Nothing);
  }

  /** Lifts an account's freeze. */
  unfreeze(...args: Write<OfAccount<"Nothing">>): Promise<Committed> {
    return this.#write("accounts/{account}/unfreeze", args, BODIES.Nothing);
  }

  /** Closes a past day and all days before it: no payment can have such a value date any more. */
  closePeriod(...args: Write<Schemas["PeriodChange"]>): Promise<Committed> {
    return this.#write("period/close", args, BODIES.PeriodChange);
  }

  /** Reopens a day and all days after it. */
  reopenPeriod(...args: Write<Schemas["PeriodChange"]>): Promise<Committed> {
    return this.#write("period/reopen", args, BODIES.PeriodChange);
  }

  /** Records the totals of the accounts under a `prefix`. The receipt of its id is the quorum's statement of them. */
  attest(...args: Write<Schemas["NewAttestation"]>): Promise<Committed> {
    return this.#write("attestations", args, BODIES.NewAttestation);
  }

  // These bypass overrides, because a released subclass may have a `deposit` of its own that calls `credit`.

  /** The older name of `deposit`. */
  credit(...args: Write<WithAmount<Schemas["Cash"]>>): Promise<Committed> {
    return Bank.prototype.deposit.apply(this, args);
  }

  /** The older name of `withdraw`. */
  debit(...args: Write<WithAmount<Schemas["Cash"]>>): Promise<Committed> {
    return Bank.prototype.withdraw.apply(this, args);
  }

  /** The older name of `capture`. */
  post(...args: Write<Steps["post"] & Dated>): Promise<Committed> {
    return Bank.prototype.capture.apply(this, args);
  }

  /** The older name of `captureAll`. */
  postAll(...args: Write<Steps["postAll"] & Dated>): Promise<Committed> {
    return Bank.prototype.captureAll.apply(this, args);
  }

  /** Ends every `events()` and closes the idle connections. Calls in flight finish, and a later one reconnects. */
  close(): void {
    this.client.close();
  }

  /** The field that `route` has in braces goes into the path. */
  async #write(route: string, args: unknown[], fields: Fields): Promise<Committed> {
    const name = /{(\w+)}/.exec(route)?.[1];
    if (name === undefined) return this.client.write(route, inputOf(args, fields));
    const { [name]: value, ...input } = inputOf(args, { [name]: true, ...fields });
    return this.client.write(route.replace(`{${name}}`, segment(name, value)), input);
  }

  async #oneStep(op: "draw" | "sweep", args: unknown[]): Promise<Committed> {
    const input = inputOf(args, { ...STEP_FIELDS[op], ...DATED });
    const { id, dry_run, signal, timeout_ms, headers, date, metadata, ...step } = input;
    const steps = [apiStep({ op, ...step })];
    return this.client.write("transactions", { id, dry_run, signal, timeout_ms, headers, date, metadata, steps });
  }
}

function inputOf([input, ...others]: unknown[], fields: Fields): Values & WriteOptions {
  if (others.some((each) => each !== undefined)) {
    throw new TypeError("a write takes one object, which also holds its id, dry_run and signal. Nothing was sent");
  }
  return writeValues(input, { id: false, ...fields, dry_run: false, ...CALL_FIELDS });
}
