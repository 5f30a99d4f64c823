package raftbank;

import java.math.BigDecimal;
import java.time.Duration;

/**
 * Reserves money until it is captured, voided or expires.
 *
 * @param expiresIn from a second to 366 days
 * @param id names the hold, and is required in a transaction. For {@link Bank#hold}, the id of the write is the hold's
 * @param fourEyes requires that someone other than its creator captures it
 */
public record Hold(
    String from, String to, BigDecimal amount, Duration expiresIn, String id, String asset, String memo,
    boolean fourEyes) implements Step {
  public Hold {
    Fields.require("from", from);
    Fields.require("to", to);
    Fields.requireAmount(amount);
    Fields.require("expiresIn", expiresIn);
  }

  public static Hold of(String from, String to, BigDecimal amount, Duration expiresIn) {
    return new Hold(from, to, amount, expiresIn, null, null, null, false);
  }

  public Hold withId(String id) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes);
  }

  public Hold withAsset(String asset) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes);
  }

  public Hold withMemo(String memo) {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, fourEyes);
  }

  public Hold withFourEyes() {
    return new Hold(from, to, amount, expiresIn, id, asset, memo, true);
  }
}
