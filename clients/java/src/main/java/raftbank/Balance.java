package raftbank;

import java.math.BigDecimal;
import java.util.Map;

/**
 * The current state of an account.
 *
 * @param available what it can pay now, unless it is {@code frozen}
 * @param held what holds reserve of it
 * @param overdraft null if it has none
 */
public record Balance(
    String account, String asset, BigDecimal balance, BigDecimal available, BigDecimal held, Overdraft overdraft,
    boolean frozen, boolean closed, Map<String, String> metadata, long height) implements Result {
  public Balance {
    metadata = Json.orEmpty(metadata);
  }
}
