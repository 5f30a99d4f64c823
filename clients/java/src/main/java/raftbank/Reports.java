package raftbank;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import java.math.BigDecimal;
import java.util.Iterator;
import java.util.List;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/** The reads of {@link Bank}. A {@link Stream} fetches pages as it goes, and each page has the whole timeout. */
public abstract sealed class Reports permits Bank {
  private static final Query FULL_PAGES = Query.NONE.with("limit", 1_000);

  final Client client;

  /** The order of a history. */
  public enum Order { OLDEST_FIRST, NEWEST_FIRST }

  Reports(Client client) {
    this.client = client;
  }

  /** An account's state, which reflects every write that was acknowledged before the call. */
  public Balance balance(String account) {
    return get(path(account), Query.NONE, Balance.class);
  }

  /** An account as it was at a point, which is written like an end of a {@link Span}. */
  public Account balanceAt(String account, String at) {
    return get(path(account), Query.NONE.with("at", Fields.require("at", at)), Account.class);
  }

  /**
   * The accounts under a prefix, ordered by name. The prefix {@code sales} selects {@code sales} and {@code sales:eu},
   * and {@code sales*} also selects {@code salestax}.
   */
  public Stream<Account> accounts(String prefix) {
    if (prefix.isEmpty()) {
      throw new IllegalArgumentException("the prefix is empty: call allAccounts to list every account");
    }
    return items("accounts", FULL_PAGES.with("prefix", prefix), "accounts", Account.class);
  }

  /**
   * The accounts under a prefix whose balance lies within inclusive bounds, in whichever asset. Either bound may be
   * null, and the prefix {@code *} selects all accounts.
   */
  public Stream<Account> accountsByBalance(String prefix, BigDecimal min, BigDecimal max) {
    if (prefix.isEmpty()) {
      throw new IllegalArgumentException("the prefix is empty: pass * to search every account");
    }
    Query query = FULL_PAGES.with("prefix", prefix).with("min_balance", min == null ? null : min.toPlainString())
        .with("max_balance", max == null ? null : max.toPlainString());
    return items("accounts", query, "accounts", Account.class);
  }

  /** All accounts that the token may read, ordered by name. */
  public Stream<Account> allAccounts() {
    return items("accounts", FULL_PAGES, "accounts", Account.class);
  }

  /** A hold, whether it is open or has ended. */
  public HoldState getHold(String id) {
    return get("holds/" + Query.segment("id", id), Query.NONE, HoldState.class);
  }

  /** The open holds from or to an account, earliest expiry first. */
  public Stream<HoldState> holds(String account) {
    return items("holds", Query.NONE.with("account", Fields.require("account", account)), "pending", HoldState.class);
  }

  /** All open holds that the token may read, earliest expiry first. */
  public Stream<HoldState> allHolds() {
    return items("holds", Query.NONE, "pending", HoldState.class);
  }

  /** A request and its outcome. To resolve an unknown outcome, retry the write with the same id instead. */
  public Request request(String id) {
    return get("requests/" + Query.segment("id", id), Query.NONE, Request.class);
  }

  /** An account's postings, including those of refused requests. */
  public Stream<Posting> history(String account, Order order) {
    Query query = FULL_PAGES.with("order", order.equals(Order.NEWEST_FIRST) ? "desc" : "asc");
    return items(path(account) + "/history", query, "postings", Posting.class);
  }

  /** The matching requests, newest first, including refused ones. */
  public Stream<Request> search(Search search) {
    return items("search", search.query, "requests", Request.class);
  }

  /** A whole statement. For more than about 200,000 postings, use {@link #statementPages}. */
  public Statement statement(String account, Span span) {
    return get(path(account) + "/statement", Query.NONE.with(span), Statement.class);
  }

  /** A statement of any length. There is at least one page, and each has the balances and sums of the whole. */
  public Stream<Statement> statementPages(String account, Span span) {
    return paged(path(account) + "/statement", FULL_PAGES.with(span),
        page -> List.of(Json.decode(page, Statement.class)));
  }

  /** The proof of a whole request. */
  public Receipt receipt(String id) {
    return readReceipt(id, Query.NONE);
  }

  /** The proof of one account's movements in a request. It hides the others, such as a fee. */
  public Receipt accountReceipt(String id, String account) {
    return readReceipt(id, Query.NONE.with("account", Fields.require("account", account)));
  }

  static String path(String account) {
    return "accounts/" + Query.segment("account", account);
  }

  private Receipt readReceipt(String id, Query query) {
    return client.read("requests/" + Query.segment("id", id) + "/receipt", query, body -> {
      JsonObject flattened = body.deepCopy();
      flattened.addProperty("request", String.valueOf(body.get("request")));
      Receipt receipt = Json.decode(flattened, Receipt.class);
      RawJson.remember(receipt, body);
      return receipt;
    });
  }

  private <T> T get(String path, Query query, Class<T> type) {
    return client.read(path, query, body -> Json.decode(body, type));
  }

  private <T> Stream<T> items(String path, Query query, String field, Class<T> type) {
    return paged(path, query, page -> {
      if (!(page.get(field) instanceof JsonArray items)) {
        throw new WrongUsageException(Problem.of("malformed", "the response has no list of " + field, null));
      }
      return items.asList().stream().map(item -> Json.decode(item, type)).toList();
    });
  }

  private <T> Stream<T> paged(String path, Query query, Function<JsonObject, List<T>> decode) {
    return StreamSupport.stream(new Spliterators.AbstractSpliterator<T>(Long.MAX_VALUE, Spliterator.ORDERED) {
      private Iterator<T> items;
      private String next;

      @Override
      public boolean tryAdvance(Consumer<? super T> action) {
        // The page of a search can be empty.
        while (items == null || (!items.hasNext() && next != null)) {
          JsonObject page = client.read(path, query.with("after", next), Function.identity());
          items = decode.apply(page).iterator();
          next = Json.text(page, "next");
        }
        if (!items.hasNext()) {
          return false;
        }
        action.accept(items.next());
        return true;
      }
    }, false);
  }
}
