package raftbank;

import java.util.List;

/** Moves all that is available in up to 8 accounts, without their overdrafts. That may be nothing. */
public record Sweep(List<String> from, String to, String asset, String memo) implements Step {
  public Sweep {
    from = List.copyOf(from);
    Fields.require("to", to);
  }

  public static Sweep of(List<String> from, String to) {
    return new Sweep(from, to, null, null);
  }

  public Sweep withAsset(String asset) {
    return new Sweep(from, to, asset, memo);
  }

  public Sweep withMemo(String memo) {
    return new Sweep(from, to, asset, memo);
  }
}
