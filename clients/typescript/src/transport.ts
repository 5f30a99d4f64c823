// What the client needs from HTTP. Node has a transport of its own, and other runtimes use `fetch`.
import type { BankOptions } from "./types.js";

/** The request never reached the gateway. */
export class NotSent extends Error {
  override name = "NotSent";
}

/** Nor will the next one: the server's certificate is not trusted. */
export class Untrusted extends NotSent {
  override readonly name = "Untrusted";
}

/** Nor will any other write: the gateways serve different clusters, and the application has chosen none. */
export class TwoClusters extends NotSent {
  override readonly name = "TwoClusters";
}

/** The request may have reached the gateway, but no complete response came back. */
export class NoResponse extends Error {
  override name = "NoResponse";
}

export interface Outgoing {
  path: string;
  headers: Record<string, string>;
  /** Makes it a POST. */
  body?: string;
  /** A stream has a connection of its own, so that it cannot starve other calls. */
  isStream: boolean;
  /** A watch's probe does not queue behind the requests that it is asking about. */
  isWatching: boolean;
}

export interface Incoming {
  status: number;
  header(name: string): string;
  /** Throws if the body is cut off. */
  body: AsyncIterable<Uint8Array>;
  /** Hangs up, which also fails a read of the body. */
  close(): void;
}

/** What a transport and its caller share about one attempt. */
export interface Attempt {
  /** Set by the transport: ends whatever it is doing for this attempt. */
  abandon(): void;
  /** Set by the transport: makes later attempts avoid this one's fate, and not queue behind it. */
  distrust(): void;
  /** The transport calls this just before the first byte can leave. It throws if it is too late for that. */
  beforeSending(): void;
}

/** Connections to one gateway. A transport follows no redirect, so that the token goes nowhere else. */
export interface Transport {
  send(request: Outgoing, attempt: Attempt): Promise<Incoming>;
  /** Closes the idle connections. */
  close(): void;
}

/** What differs between runtimes. */
export interface Runtime {
  transport(url: URL, tls: BankOptions["tls"]): Transport;
  /** Of UTF-8. It keeps a byte order mark. */
  decoder(): { decode(bytes?: Uint8Array, options?: { stream: boolean }): string };
  /** 32 hexadecimal digits. */
  randomId(): string;
  debug(message: string): void;
}

/** The error for a host with several addresses has a code, but no message. */
export function reason(error: unknown): string {
  const { message, code } = error as { message?: string; code?: string };
  return message || code || String(error);
}
