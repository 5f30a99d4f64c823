// Offline verification. The build packs the repository's JavaScript verifier, which does the work.
import * as verifier from "./generated/verifier/verify.js";
import type { Verified, VerifiedBalance, VerifiedReceipt } from "./generated/verifier/verify.js";
import { isObject } from "./inputs.js";
import type { Schemas } from "./types.js";

export type { Movement, Verified, VerifiedBalance, VerifiedReceipt } from "./generated/verifier/verify.js";

type File = string | Uint8Array;
type Keys = File | Schemas["KeysBody"];

/** The proof is not valid. The message says why. */
export class InvalidProof extends Error {
  override readonly name = "InvalidProof";
}

/** There is no verdict: the format is not supported, or the request is missing or superfluous. */
export class Unverifiable extends Error {
  override readonly name = "Unverifiable";
}

/** Verifies a receipt offline. A refusal or a hold has a valid receipt too, so check the `movements`. */
export function verify(receipt: Schemas["ReceiptBody"], keys: Keys): Promise<VerifiedReceipt>;
/** Verifies a balance proof offline. */
export function verify(proof: Schemas["BalanceProofBody"], keys: Keys): Promise<VerifiedBalance>;
/** Verifies the contents of a receipt or balance proof offline. `request` is needed if a receipt has only its hash. */
export function verify(proof: File, keys: Keys, request?: File | Schemas["EntryBody"]): Promise<Verified>;
export async function verify(proof: unknown, keys: unknown, request?: unknown): Promise<Verified> {
  if (isObject(proof) && proof.request_apart) request ??= proof.request;
  try {
    return await verifier.verify(
      (isObject(proof) ? proof.receipt ?? proof.proof : proof) as File,
      (isObject(keys) ? keys.keys : keys) as File,
      (isObject(request) ? `${canonical(request)}\n` : request) as File | undefined,
    );
  } catch (error) {
    if (error instanceof verifier.Invalid) throw new InvalidProof(error.message);
    if (error instanceof verifier.Usage) throw new Unverifiable(error.message);
    throw error;
  }
}

/** JSON with keys sorted by their UTF-8. JSON.stringify would put those that look like integers first. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (!isObject(value)) return JSON.stringify(value);
  const keys = Object.keys(value).sort((one, other) => (codePoints(one) < codePoints(other) ? -1 : 1));
  return `{${keys.map((key) => `${JSON.stringify(key)}:${canonical(value[key])}`).join(",")}}`;
}

/** Text that sorts like the UTF-8 of `text`. Its UTF-16 does not. */
function codePoints(text: string): string {
  return Array.from(text, (character) => character.codePointAt(0)!.toString(16).padStart(6, "0")).join("");
}
