package raftbank;

import java.math.BigDecimal;

/** Money that enters or leaves the ledger through an account. */
public record Cash(String account, BigDecimal amount, String asset, String memo) {
  public Cash {
    Fields.require("account", account);
    Fields.requireAmount(amount);
  }

  public static Cash of(String account, BigDecimal amount) {
    return new Cash(account, amount, null, null);
  }

  public Cash withAsset(String asset) {
    return new Cash(account, amount, asset, memo);
  }

  public Cash withMemo(String memo) {
    return new Cash(account, amount, asset, memo);
  }
}
