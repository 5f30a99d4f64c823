package raftbank;

import java.math.BigDecimal;
import java.util.List;

/** An account's postings between two balances. */
public record Statement(
    String account, String asset, BigDecimal opening, BigDecimal in, BigDecimal out, BigDecimal closing,
    List<Posting> postings) implements Result {
  public Statement {
    postings = Json.orEmpty(postings);
  }
}
