// Reads whole responses, up to a limit, and detects those that were cut off.
import { isObject, type Values } from "./inputs.js";
import { runtime } from "./runtime.js";
import type { Incoming } from "./transport.js";

const JSON_BYTES_MAX = 64 << 20;
/** Just below the longest string that V8 can hold. */
const FILE_BYTES_MAX = 500 << 20;
const FILE_TYPES = ["text/plain", "text/csv"];
const FRAME_BEGIN = "; raftbank begin ";
const FRAME_END = "; raftbank end ";

export interface Response {
  status: number;
  retryAfterMs: number;
  /** Of a file: `{ text }`. Empty if something other than a gateway has responded, such as a proxy. */
  body: Values;
}

/** Another attempt would get as much. */
export class TooLong extends Error {}

export async function readResponse(response: Incoming, isFile = false): Promise<Response> {
  const { status } = response;
  const seconds = response.header("retry-after");
  const body = isFile && status === 200 ? await readFile(response) : await readObject(response);
  const location = response.header("location");
  if (status >= 300 && status < 400) body.detail = `redirected to ${location}: check the gateway URL`;
  return { status, retryAfterMs: /^\d{1,9}$/.test(seconds) ? Number(seconds) * 1000 : 0, body };
}

export function mediaType(response: Incoming): string {
  return response.header("content-type").replace(/\s*;.*/, "").toLowerCase();
}

/** The results of a batch. */
export function rowsOf({ body }: Response): Values[] {
  return Array.isArray(body.results) ? body.results.map((row) => (isObject(row) ? row : {})) : [];
}

async function readObject(response: Incoming): Promise<Values> {
  const text = await readText(response, JSON_BYTES_MAX);
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : {};
  } catch (cause) {
    if (response.status !== 200 || mediaType(response) !== "application/json") return {};
    throw new Error("the response was cut off", { cause });
  }
}

/** A journal that is cut off still looks valid, and a proxy can end it regularly, even within its first line. */
async function readFile(response: Incoming): Promise<Values> {
  if (!FILE_TYPES.includes(mediaType(response))) throw new Error(`expected an export, got "${mediaType(response)}"`);
  const text = await readText(response, FILE_BYTES_MAX);
  if (!FRAME_BEGIN.startsWith(text.slice(0, FRAME_BEGIN.length))) return { text };
  const start = text.indexOf("\n") + 1;
  const last = FRAME_END + text.slice(FRAME_BEGIN.length, start);
  if (start === 0 || !text.endsWith(last)) throw new Error("the response was cut off");
  return { text: text.slice(start, -last.length) };
}

async function readText(response: Incoming, bytesMax: number): Promise<string> {
  const decoder = runtime.decoder();
  let text = "";
  let size = 0;
  for await (const chunk of response.body) {
    size += chunk.length;
    if (size > bytesMax) throw new TooLong(`the response exceeds ${bytesMax >> 20} MiB`);
    text += decoder.decode(chunk, { stream: true });
  }
  return text + decoder.decode();
}
