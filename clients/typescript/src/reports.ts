// The reads of `Bank`: balances, histories, searches, exports and the chain.
import { Client } from "./client.js";
import { NotExecuted } from "./errors.js";
import { QUERIES } from "./generated/fields.js";
import { type Fields, invalid, readValues, reportValues, segment, type Values, without } from "./inputs.js";
import type { BankOptions, CallOptions, EventOptions, EventStream, Paged, Query, Schemas, When } from "./types.js";

const PAGE_MAX = 1_000;

/**
 * Reads. `at`, `from` and `to` take a value date, a time or a block height; ranges include both ends.
 *
 * A filter such as `account` may be omitted, but must not be `undefined`, `null` or empty.
 */
export class Reports {
  /** @internal */
  protected readonly client: Client;

  constructor(options: BankOptions) {
    this.client = new Client(options);
  }

  /** An account's balance, reflecting every write acknowledged before the call. */
  balance(account: string, options?: CallOptions & { at?: undefined }): Promise<Schemas["BalanceBody"]>;
  /** An account's balance as it was `at`. */
  balance(account: string, options: CallOptions & { at: When | undefined }): Promise<Schemas["BalanceThenBody"]>;
  async balance(account: string, options: CallOptions & { at?: When } = {}): Promise<unknown> {
    return this.#get(accountPath(account), options, { at: false });
  }

  /** The accounts, ordered by name. With `at`, the trial balance at that point. */
  accounts(options?: Query<"list">): Paged<Schemas["AccountBody"], Schemas["AccountsPage"]> {
    return this.#paged("accounts", "accounts", { limit: PAGE_MAX, ...reportValues(options, QUERIES.list) });
  }

  /** The sums of the positive and of the negative balances under a `prefix`, by asset. */
  totals(options?: Query<"totals">): Promise<Schemas["TotalsBody"]> {
    return this.#get("totals", options, QUERIES.totals);
  }

  /** The assets and their decimals. None if the ledger counts whole units. */
  assets(options?: CallOptions): Promise<Schemas["AssetsBody"]> {
    return this.#get("assets", options);
  }

  /** The open holds, earliest expiry first. */
  holds(options?: Query<"list_holds">): Paged<Schemas["HoldBody"], Schemas["HoldsPage"]> {
    return this.#paged("holds", "pending", reportValues(options, QUERIES.list_holds));
  }

  /** A hold, whether it is open or has ended. */
  async getHold(id: string, options?: CallOptions): Promise<Schemas["HoldBody"]> {
    return this.#get(`holds/${segment("id", id)}`, options);
  }

  /** An account's history, oldest first by default, including refused requests. */
  history(account: string, options?: Query<"history">): Paged<Schemas["PostingBody"], Schemas["HistoryPage"]> {
    const query = { limit: PAGE_MAX, ...reportValues(options, QUERIES.history) };
    return this.#paged(`${accountPath(account)}/history`, "postings", query);
  }

  /** A whole account statement. For more than about 200,000 postings, use `statementPages`. */
  async statement(account: string, options?: Query<"statement">): Promise<Schemas["StatementBody"]> {
    return this.#get(`${accountPath(account)}/statement`, options, QUERIES.statement);
  }

  /** A statement of any length. There is at least one page, and each has the totals of the whole statement. */
  statementPages(account: string, options?: Query<"statement">): AsyncGenerator<Schemas["StatementBody"], void> {
    const query = { limit: PAGE_MAX, ...reportValues(options, QUERIES.statement) };
    return this.#paged<unknown, Schemas["StatementBody"]>(`${accountPath(account)}/statement`, "postings", query)
      .pages();
  }

  /** Money in and out of the accounts under a `prefix`, by account, day, month or counterpart. */
  turnover(options?: Query<"turnover">): Paged<Schemas["TurnoverRowBody"], Schemas["TurnoverBody"]> {
    return this.#paged("turnover", "rows", reportValues(options, QUERIES.turnover));
  }

  /** The requests that match every criterion, newest first, including refused ones. A page can be empty. */
  search(
    options?: Omit<Query<"search">, "meta"> & { metadata?: Record<string, string> },
  ): Paged<Schemas["SearchHit"], Schemas["SearchResults"]> {
    const { metadata = {}, ...query } = reportValues(options, { ...without(QUERIES.search, "meta"), metadata: false });
    const meta = Object.entries(metadata as Values).map(([key, value]) => {
      if (key.includes(":")) throw invalid("a metadata key", "free of colons", key);
      return `${key}:${value}`;
    });
    return this.#paged("search", "requests", { ...query, meta });
  }

  /** The journal or the chain as `bankctl export` writes it, up to 500 MiB. A download that breaks off is retried. */
  async export(options: Omit<Query<"export_journal">, "framed">): Promise<string> {
    const query = { ...reportValues(options, without(QUERIES.export_journal, "framed")), framed: true };
    return (await this.client.read("export", query, "file")).text as string;
  }

  /** The last closed day. */
  period(options?: CallOptions): Promise<Schemas["PeriodBody"]> {
    return this.#get("period", options);
  }

  /**
   * A request and its outcome. To resolve an `Unknown`, retry the write with the same id instead.
   *
   * `stale` is true if no gateway could confirm the answer with a quorum, so later refunds may be missing.
   */
  async request(id: string, options?: CallOptions): Promise<Schemas["RequestBody"]> {
    const body = await this.#get<Schemas["RequestBody"]>(`requests/${segment("id", id)}`, options);
    return { ...body, stale: body.stale === true };
  }

  /** Proof of a request or, with `account`, of all of that account's movements in it. Pass it to `verify`. */
  async receipt(id: string, options?: Query<"receipt">): Promise<Schemas["ReceiptBody"]> {
    return this.#proof(`requests/${segment("id", id)}/receipt`, options, QUERIES.receipt);
  }

  /** Proof of an account's balance, now or after the block `at`. Pass it to `verify`. */
  async proof(account: string, options?: Query<"proof">): Promise<Schemas["BalanceProofBody"]> {
    return this.#proof(`${accountPath(account)}/proof`, options, QUERIES.proof);
  }

  /** The latest head of the chain that a quorum has signed. */
  checkpoint(options?: Query<"checkpoint">): Promise<Schemas["CheckpointBody"]> {
    return this.#proof("checkpoint", options, QUERIES.checkpoint);
  }

  /** Proof that the latest checkpoint extends the one of size `old`. */
  consistency(options: Query<"consistency">): Promise<Schemas["ConsistencyBody"]> {
    return this.#proof("consistency", options, QUERIES.consistency);
  }

  /** The public keys of today's members. They are the trust anchor of `verify`, so confirm them and store them. */
  keys(options?: CallOptions): Promise<Schemas["KeysBody"]> {
    return this.#get("keys", options);
  }

  /** The keys file with every change of members and the gateway's witnesses. It also verifies old proofs. */
  async keyHistory(options?: CallOptions): Promise<string> {
    const { history } = await this.keys(options);
    if (!history) throw new NotExecuted("the gateway does not have the keys' history yet; retry", "lagging");
    return history;
  }

  /** The blocks, in order. */
  blocks(options?: Query<"blocks">): Paged<Schemas["BlockBody"], Schemas["BlocksPage"]> {
    return this.#paged("blocks", "blocks", readValues(options, QUERIES.blocks), "from");
  }

  /** The block at a height. */
  async block(height: number, options?: CallOptions): Promise<Schemas["BlockBody"]> {
    if (!Number.isSafeInteger(height)) throw invalid("height", "an integer", height);
    return this.#get(`blocks/${height}`, options);
  }

  /** The status of the responding node, including its current leader. */
  status(options?: CallOptions): Promise<Schemas["StatusBody"]> {
    return this.#get("status", options);
  }

  /**
   * Streams events, each once and in chain order, reconnecting as needed. `close()` or the `signal` ends it.
   *
   * Throws `WrongUsage` with the code `unknown_cursor` if `after` is not in this ledger, as after a restore.
   * A client that was running before the restore throws `NotExecuted` with the code `other_cluster` instead.
   */
  events(options?: EventOptions): EventStream {
    const query = readValues(options, { ...QUERIES.events, after: false, silence_ms: false });
    const { after } = query;
    if (after === undefined) return this.client.events(query);
    // An empty cursor comes from a file that was cut off, and must not replay every event.
    if (typeof after !== "string" || !/^[!-~]+$/.test(after.trim())) throw invalid("after", "an event's cursor", after);
    return this.client.events({ ...query, after: after.trim() });
  }

  async #get<T>(path: string, options: unknown, fields: Fields = {}): Promise<T> {
    return (await this.client.read(path, reportValues(options, fields))) as T;
  }

  /** The `at` of a proof is always a height. */
  async #proof<T>(path: string, options: unknown, fields: Fields): Promise<T> {
    return (await this.client.read(path, readValues(options, fields))) as T;
  }

  #paged<Item, Page>(path: string, itemsField: string, query: Values, cursorField = "after"): Paged<Item, Page> {
    const { client } = this;
    async function* pages(): AsyncGenerator<Page & Values, void> {
      let cursor = query[cursorField];
      do {
        const page = await client.read(path, { ...query, [cursorField]: cursor });
        cursor = page.next ?? undefined;
        yield page as Page & Values;
      } while (cursor !== undefined);
    }
    async function* items(): AsyncGenerator<Item, void> {
      const signal = query.signal as AbortSignal | undefined;
      for await (const page of pages()) {
        for (const item of page[itemsField] as Item[]) {
          if (signal?.aborted) throw new NotExecuted("the call was aborted", "aborted", { cause: signal.reason });
          yield item;
        }
      }
    }
    return Object.assign(items(), { pages });
  }
}

function accountPath(account: string): string {
  return `accounts/${segment("account", account)}`;
}
