package raftbank;

import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;

/**
 * Reserves money until it is captured, voided or expires.
 *
 * @param from the first of the sources
 * @param sources up to 8 accounts, which give in order as in a {@link Draw}. Null stands for {@code from} alone
 * @param expiresIn from a second to 366 days
 * @param id names the hold, and is required in a transaction. For {@link Bank#hold}, the id of the write is the hold's
 * @param fourEyes requires that someone other than its creator captures it
 */
public record Hold(
    String from, String to, BigDecimal amount, Duration expiresIn, String id, String asset, String memo,
    boolean fourEyes, List<String> sources) implements Step {
  public Hold {
    Fields.require("from", from);
    Fields.require("to", to);
    Fields.requireAmount(amount);
    Fields.require("expiresIn", expiresIn);
    sources = sources == null ? List.of(from) : List.copyOf(sources);
  }

  public static Hold of(String from, String to, BigDecimal amount, Duration expiresIn) {
    return new Hold(from, to, amount, expiresIn, null, null, null, false, null);
  }

  public static Hold of(List<String> from, String to, BigDecimal amount, Duration expiresIn) {
    return new Hold(from.isEmpty() ? null : from.get(0), to, amount, expiresIn, null, null, null, false, from);
  }

  public Hold withId(String id) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes, sources);
  }

  public Hold withAsset(String asset) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes, sources);
  }

  public Hold withMemo(String memo) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes, sources);
  }

  public Hold withFourEyes() {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, true, sources);
  }
}
