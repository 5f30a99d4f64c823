// What callers pass and get, derived from the OpenAPI document. Fields keep the names of the HTTP API.
import type { components, operations } from "./generated/api.js";

/** The schemas of the HTTP API, by name. */
export type Schemas = components["schemas"];

/** A decimal string, such as "12.50". */
export type Amount = string;

/** A value date such as "2026-11-30", a time, a relative time such as "-7d", or a block height. */
export type When = string | Date | number;

export interface BankOptions {
  /** A gateway, or several of one cluster to fail over between. */
  url: string | readonly string[];
  token: string;
  /**
   * The id that `bankctl status` shows. Gateways of any other cluster execute nothing for this client. Without it,
   * the client stays with the first cluster that it reaches, and refuses to write if its gateways serve different ones.
   */
  cluster?: string | undefined;
  /** How long a call retries. Default: 30,000. */
  timeout_ms?: number;
  /** In PEM: a private certificate authority, and a client certificate for a proxy that asks for one. */
  tls?: { ca?: string | Uint8Array; cert?: string | Uint8Array; key?: string | Uint8Array };
  /** Allows `http:` beyond loopback, which exposes the token. For a development container. */
  insecure_plaintext?: boolean;
}

export interface CallOptions {
  /** Ends the call. A write that may have been sent then throws `Unknown`. */
  signal?: AbortSignal | undefined;
  /** Replaces the client's timeout; of an iterator, for each page. */
  timeout_ms?: number | undefined;
  /** Extra HTTP headers, such as `traceparent`. */
  headers?: Record<string, string> | undefined;
}

export interface WriteOptions extends CallOptions {
  /** The idempotency key. If omitted, a random one is generated, and included in the result and in every error. */
  id?: string;
  /** Returns or throws what the write would, but records nothing and leaves the id free. */
  dry_run?: boolean | undefined;
}

/** A request with an amount, even where the API reads a missing one as "everything". */
export type WithAmount<T> = Omit<T, "amount"> & { amount: Amount };
/** A request that moves everything. */
export type WithoutAmount<T> = Omit<T, "amount" | "final"> & { amount?: never };

type ApiStep<Op> = Omit<Extract<Schemas["NewStep"], { op: Op }>, "op">;
type RefundStep = Omit<ApiStep<"reverse">, "request" | "step"> & {
  /** The id of the request to refund. */
  payment: string;
  /** One step of a transaction or leg of linked transfers, from 0. Default: all of them, the last first. */
  step?: number;
};

/** The fields of each kind of step. */
export interface Steps {
  transfer: WithAmount<ApiStep<"transfer">>;
  draw: WithAmount<ApiStep<"draw">>;
  sweep: WithoutAmount<ApiStep<"draw">>;
  hold: WithAmount<ApiStep<"hold">>;
  adjust: Omit<ApiStep<"adjust">, "amount"> & { amount?: Amount };
  capture: WithAmount<ApiStep<"post">>;
  captureAll: WithoutAmount<ApiStep<"post">>;
  /** The older names of `capture` and `captureAll`. */
  post: WithAmount<ApiStep<"post">>;
  postAll: WithoutAmount<ApiStep<"post">>;
  void: ApiStep<"void">;
  refund: WithAmount<RefundStep>;
  refundAll: WithoutAmount<RefundStep>;
  open: ApiStep<"open">;
}

/** A step of a transaction. `op` names the method that would execute it alone. */
export type Step = { [Op in keyof Steps]: { op: Op } & Steps[Op] }[keyof Steps];

/** A transfer of a batch. */
export type BatchTransfer = WithAmount<Schemas["Row"]>;

/** The result of a write. */
export type Committed = Omit<Schemas["WrittenBody"], "balances" | "effects" | "warnings"> & {
  /** The current balances of the accounts involved that the token may read. Empty in a batch. */
  balances: Record<string, Amount>;
  /** The amounts that the ledger decided, such as what each source of a draw gave. */
  effects: Schemas["EffectBody"][];
  /** What is allowed but probably a mistake. */
  warnings: string[];
};

type ApiQuery<Op extends keyof operations> = NonNullable<operations[Op]["parameters"]["query"]>;
type Widened<Name, T> = Name extends "after" ? T | null
  : Name extends "at" | "from" | "to" ? (T extends string ? When : T)
  : T;

/** The options of a read: the query parameters of its route. */
export type Query<Op extends keyof operations> = CallOptions & {
  [Name in keyof ApiQuery<Op>]: Widened<Name, ApiQuery<Op>[Name]>;
};

/** Iterates over items, and fetches pages as it goes. */
export interface Paged<Item, Page> extends AsyncGenerator<Item, void> {
  /** Iterates over whole pages instead. To resume later, pass a page's `next` as `after` (for blocks, as `from`). */
  pages(): AsyncGenerator<Page, void>;
}

export interface EventOptions extends CallOptions {
  /** The `cursor` of the last event that you processed. */
  after?: string | null | undefined;
  /** Without `after`, the block to start at. Default: 0. */
  from?: number | undefined;
  /** Only the events that concern this account. */
  account?: string;
  /** If false, ends once it has caught up, and throws `NotExecuted` if it cannot. */
  follow?: boolean | undefined;
  /** Replaces a connection that is silent for this long. Keep-alives come every 10 seconds. Default: 30,000. */
  silence_ms?: number | undefined;
}

/** Iterates over events. */
export interface EventStream extends AsyncGenerator<LedgerEvent, void> {
  /**
   * The position to pass as `after`: behind the last event returned, or where the stream has caught up. Store it after
   * a loop with `follow: false`, so that the next poll skips the blocks that had no event for you.
   */
  readonly cursor: string | undefined;
}

/** A request, a step of a committed transaction, or an expired hold. */
export type LedgerEvent = Schemas["EventBody"] & { cursor: string; date: string };
