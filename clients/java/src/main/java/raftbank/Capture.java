package raftbank;

import java.math.BigDecimal;

/**
 * Pays an amount of a hold, and releases the rest.
 *
 * @param memo replaces that of the hold
 * @param keepOpen keeps the rest held for further captures
 */
public record Capture(String hold, BigDecimal amount, String asset, String memo, boolean keepOpen) implements Step {
  public Capture {
    Fields.require("hold", hold);
    Fields.requireAmount(amount);
  }

  public static Capture of(String hold, BigDecimal amount) {
    return new Capture(hold, amount, null, null, false);
  }

  public Capture withAsset(String asset) {
    return new Capture(hold, amount, asset, memo, keepOpen);
  }

  public Capture withMemo(String memo) {
    return new Capture(hold, amount, asset, memo, keepOpen);
  }

  public Capture withKeepOpen() {
    return new Capture(hold, amount, asset, memo, true);
  }
}
