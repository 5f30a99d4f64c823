/** The proof is not valid. The message says why: it was altered, was damaged in transit, or needs other keys. */
export class Invalid extends Error {}
/** There is no verdict: for example, the request is missing or superfluous. */
export class Usage extends Error {}
/** There is no verdict: the proof has a format that this verifier does not support. */
export class Newer extends Usage {}

export interface Movement {
  /** `hold`, `adjust` and `void` change no balance. */
  kind: "transfer" | "hold" | "capture" | "void" | "refund" | "draw" | "partial_capture" | "adjust";
  from: string;
  to: string;
  amount: string;
  asset?: string;
  memo: string;
  hold?: string;
  refunds?: string;
  force?: true;
}

interface Signed {
  schema: 1;
  ok: true;
  /** One sentence for a customer. */
  summary: string;
  height: number;
  time_ms: number;
  origin: string;
  size: number;
  root: string;
  /** Nodes and witnesses. */
  signers: string[];
  /** The signers who are no longer voters, if there are any. They could have backdated the proof. */
  signers_left?: string[];
  /** One sentence that says so. */
  notice?: string;
}

export interface VerifiedReceipt extends Signed {
  kind: "receipt";
  index: number;
  /** Set if the receipt has only this account's movements. `request` then has only `id`, `outcome` and `date`. */
  account?: string;
  request: { id: string; outcome: string; date?: string; [field: string]: unknown };
  /** What is proven to have moved or been held. A refused request has a valid receipt too, without any. */
  movements: Movement[];
  balance?: undefined;
}

export interface VerifiedBalance extends Signed {
  kind: "balance";
  account: string;
  /** `null` if there was no such account. */
  balance: string | null;
  asset?: string;
  movements?: undefined;
}

/** The fields of `bankctl -o json verify-receipt`. */
export type Verified = VerifiedReceipt | VerifiedBalance;

/**
 * Verifies a receipt or balance proof offline. The arguments are the files' contents; `request` is needed if the
 * receipt has only its hash. Rejects with {@link Invalid} or {@link Usage}.
 */
export function verify(
  proof: string | Uint8Array,
  keys: string | Uint8Array,
  request?: string | Uint8Array | null,
): Promise<Verified>;
