package raftbank;

import java.math.BigDecimal;
import java.util.Optional;

/**
 * How far an account may go below 0.
 *
 * @param limit empty for {@link #UNLIMITED}
 */
public record Overdraft(Optional<BigDecimal> limit) {
  public static final Overdraft UNLIMITED = new Overdraft(Optional.empty());

  public static Overdraft of(BigDecimal limit) {
    return new Overdraft(Optional.of(limit));
  }
}
