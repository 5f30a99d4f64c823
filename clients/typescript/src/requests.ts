// The requests and results of writes.
import { WrongUsage } from "./errors.js";
import { target, type Values } from "./inputs.js";
import type { Request } from "./link.js";
import type { Committed } from "./types.js";

/** The gateway's limit. It closes the connection on a longer body, which would look like an unknown outcome. */
export const BODY_BYTES_MAX = 256 << 10;

export function post(path: string, body: string, isDryRun: boolean): Request {
  return { path: target(path, { dry_run: isDryRun || undefined }), body, expects: "json" };
}

/** Serialised once, so that every attempt is the same request even if the caller changes its objects. */
export function encoded(body: Values, id: string): string {
  const json = JSON.stringify(body);
  if (byteLength(json) <= BODY_BYTES_MAX) return json;
  throw new WrongUsage(`the request exceeds ${BODY_BYTES_MAX >> 10} KiB`, "bad_body", { id });
}

export function committed(body: Values): Committed {
  const { balances, effects, warnings } = body;
  return { ...body, balances: balances ?? {}, effects: effects ?? [], warnings: warnings ?? [] } as Committed;
}

export function byteLength(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : new Blob([text]).size;
}
