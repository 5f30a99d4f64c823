package raftbank;

import java.math.BigDecimal;
import java.util.Objects;

/** Selects the requests that match every criterion. It is immutable, and no criterion may be null. */
public final class Search {
  public static final Search ALL = new Search(Query.NONE);

  final Query query;

  private Search(Query query) {
    this.query = query;
  }

  /** Words that must all be part of an id, an account's name, a memo or a metadata value. */
  public Search text(String words) {
    return with("q", words);
  }

  public Search account(String account) {
    return with("account", account);
  }

  public Search amount(BigDecimal amount) {
    return with("amount", Fields.plain(amount));
  }

  /** The token or the user that sent them. */
  public Search by(String author) {
    return with("by", author);
  }

  /** A pair of their metadata. Repeatable. */
  public Search metadata(String key, String value) {
    if (key.contains(":")) {
      throw new IllegalArgumentException("the metadata key " + key + " has a colon");
    }
    return with("meta", key + ":" + Objects.requireNonNull(value));
  }

  public Search during(Span span) {
    return new Search(query.with(span));
  }

  private Search with(String name, String value) {
    return new Search(query.with(name, Fields.require(name, value)));
  }
}
