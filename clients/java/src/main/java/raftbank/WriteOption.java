package raftbank;

import java.time.LocalDate;
import java.util.Map;
import java.util.function.Consumer;

/** Adds to a whole request. */
public final class WriteOption {
  private final Consumer<Fields> addition;

  private WriteOption(Consumer<Fields> addition) {
    this.addition = addition;
  }

  /** Records up to 16 pairs of text with a request. Those of {@link Bank#open} become the account's. */
  public static WriteOption metadata(Map<String, String> pairs) {
    Map<String, String> copy = Map.copyOf(pairs);
    return new WriteOption(body -> body.metadata(copy));
  }

  /** Sets the value date of a payment. Default: the ledger's day at execution. */
  public static WriteOption date(LocalDate day) {
    String text = day.toString();
    return new WriteOption(body -> body.text("date", text));
  }

  void addTo(Fields body) {
    addition.accept(body);
  }
}
