// Reads whole responses, up to a limit, and detects those that were cut off or are not a gateway's.
import { isObject, type Values } from "./inputs.js";
import type { Request } from "./link.js";
import { runtime } from "./runtime.js";
import type { Incoming } from "./transport.js";

export const CLUSTER_HEADER = "raftbank-cluster";
export const OTHER_CLUSTER = "other_cluster";
/** These identify a gateway's error even without the cluster header or the request's id. */
const DISTINCT_CODES = ["id_reused", "no_leader", "no_quorum", OTHER_CLUSTER, "too_many_requests"];
const JSON_BYTES_MAX = 64 << 20;
/** Just below the longest string that V8 can hold. */
const FILE_BYTES_MAX = 500 << 20;
const FILE_TYPES = ["text/plain", "text/csv"];
const FRAME_BEGIN = "; raftbank begin ";
const FRAME_END = "; raftbank end ";

export interface Response {
  status: number;
  retryAfterMs: number;
  /** Of a file: `{ text }`. It has a `code` only if it is a gateway's error. */
  body: Values;
  isFromGateway: boolean;
  cluster?: string;
}

/** Another attempt would get as much. */
export class TooLong extends Error {}

export async function readResponse(response: Incoming, request: Request): Promise<Response> {
  const { status } = response;
  const seconds = response.header("retry-after");
  const content = request.expects === "file" && status === 200 ? await readFile(response) : await readObject(response);
  const cluster = clusterId(response.header(CLUSTER_HEADER));
  const isFromGateway = isOwn(request, status, content, cluster !== undefined);
  const body = isFromGateway ? content : { detail: describeForeign(response, content) };
  return { status, retryAfterMs: /^\d{1,9}$/.test(seconds) ? Number(seconds) * 1000 : 0, body, isFromGateway, cluster };
}

/** Whether another attempt at the same URL may succeed. */
export function isTemporary(response: Response): boolean {
  const { status, isFromGateway } = response;
  // A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
  if (status < 300) return !isFromGateway || rowsOf(response).some((row) => Number(row.status) >= 500);
  return status === 408 || status === 429 || status >= 500;
}

/** Whether this URL does not take the request, although another one may. */
export function isRejection(response: Response): boolean {
  const { status, body, isFromGateway } = response;
  return isFromGateway ? status === 401 || body.code === "not_found" : !isTemporary(response) && status !== 413;
}

/** Whether no quorum has confirmed this answer, so that another gateway may have a newer one. */
export function isStale(request: Request, { status, body }: Response): boolean {
  return body.stale === true && status < 300 && request.body === undefined;
}

/** Whether a write, or a row of a batch, was committed or refused just now, which takes a quorum. */
export function hasNewOutcome(response: Response): boolean {
  const isNew = ({ status = 200, duplicate }: Values) => (Number(status) < 300 || status === 422) && !duplicate;
  return response.isFromGateway && (response.body.results ? rowsOf(response).some(isNew) : isNew(response.body));
}

/** For the log. It leaves out the body's text, which can quote the request. */
export function statusLine(response: Response): string {
  const failedRow = rowsOf(response).find((row) => Number(row.status) >= 500);
  const status = Number(failedRow?.status ?? response.status);
  const { code } = failedRow ?? response.body;
  return typeof code === "string" && /^[a-z_]+$/.test(code) ? `HTTP ${status} ${code}` : `HTTP ${status}`;
}

export function clusterId(text: unknown): string | undefined {
  return typeof text === "string" && /^[0-9a-f]{64}$/i.test(text) ? text.toLowerCase() : undefined;
}

export function mediaType(response: Incoming): string {
  return response.header("content-type").replace(/\s*;.*/, "").toLowerCase();
}

/** The results of a batch. */
export function rowsOf({ body }: Response): Values[] {
  return Array.isArray(body.results) ? body.results.map((row) => (isObject(row) ? row : {})) : [];
}

function isOwn(request: Request, status: number, body: Values, namesCluster: boolean): boolean {
  const isRead = request.body === undefined;
  const hasId = request.id !== undefined && body.id === request.id;
  if (status === 200 || status === 201) {
    return isRead ? Object.keys(body).length > 0 : hasId || (request.id === undefined && Array.isArray(body.results));
  }
  const { code, detail } = body;
  const hasTexts = typeof code === "string" && typeof detail === "string";
  if (status < 400 || body.status !== status || !hasTexts || "type" in body) return false;
  // Proxies also write problem details, so a verdict on a payment needs more than the right shape.
  return isRead || ![409, 422, 429, 503].includes(status) || namesCluster || hasId || DISTINCT_CODES.includes(code);
}

function describeForeign(response: Incoming, body: Values): string {
  const { status } = response;
  if (status >= 300 && status < 400) return `redirected to ${response.header("location")}: check the gateway URL`;
  const said = body.detail ?? body.message;
  const quote = typeof said === "string" ? `: ${said.slice(0, 200)}` : "";
  return `HTTP ${status}, apparently not from a raftbank gateway${quote}`;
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

/** A journal that is cut off still looks valid, and a proxy can end such a response regularly. */
async function readFile(response: Incoming): Promise<Values> {
  if (!FILE_TYPES.includes(mediaType(response))) throw new Error(`expected an export, got "${mediaType(response)}"`);
  const text = await readText(response, FILE_BYTES_MAX);
  const start = text.indexOf("\n") + 1;
  const last = FRAME_END + text.slice(FRAME_BEGIN.length, start);
  if (!text.startsWith(FRAME_BEGIN) || start === 0 || !text.endsWith(last)) throw new Error("the response was cut off");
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
