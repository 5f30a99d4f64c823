package raftbank;

/**
 * Opens an account, or reopens a closed one.
 *
 * @param asset required if the ledger has several
 */
public record Open(String account, String asset, Overdraft overdraft) implements Step {
  public Open {
    Fields.require("account", account);
  }

  public static Open of(String account) {
    return new Open(account, null, null);
  }

  public Open withAsset(String asset) {
    return new Open(account, asset, overdraft);
  }

  public Open withOverdraft(Overdraft overdraft) {
    return new Open(account, asset, overdraft);
  }
}
