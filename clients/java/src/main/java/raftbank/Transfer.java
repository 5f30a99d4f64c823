package raftbank;

import java.math.BigDecimal;

/**
 * Moves money between two accounts.
 *
 * @param force may overdraw the payer, and ignores a freeze. It needs the role {@code force}
 */
public record Transfer(
    String from, String to, BigDecimal amount, String asset, String memo, boolean force) implements Step {
  public Transfer {
    Fields.require("from", from);
    Fields.require("to", to);
    Fields.requireAmount(amount);
  }

  public static Transfer of(String from, String to, BigDecimal amount) {
    return new Transfer(from, to, amount, null, null, false);
  }

  public Transfer withAsset(String asset) {
    return new Transfer(from, to, amount, asset, memo, force);
  }

  public Transfer withMemo(String memo) {
    return new Transfer(from, to, amount, asset, memo, force);
  }

  public Transfer withForce() {
    return new Transfer(from, to, amount, asset, memo, true);
  }
}
