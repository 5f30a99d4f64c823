package raftbank;

import java.math.BigDecimal;
import java.util.List;

/** Pays an amount from up to 8 accounts in order. {@link Committed#effects} says what each of them gave. */
public record Draw(List<String> from, String to, BigDecimal amount, String asset, String memo) implements Step {
  public Draw {
    from = List.copyOf(from);
    Fields.require("to", to);
    Fields.requireAmount(amount);
  }

  public static Draw of(List<String> from, String to, BigDecimal amount) {
    return new Draw(from, to, amount, null, null);
  }

  public Draw withAsset(String asset) {
    return new Draw(from, to, amount, asset, memo);
  }

  public Draw withMemo(String memo) {
    return new Draw(from, to, amount, asset, memo);
  }
}
