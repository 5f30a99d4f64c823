package raftbank;

/** Pays all that a hold still reserves. */
public record CaptureAll(String hold, String asset, String memo) implements Step {
  public CaptureAll {
    Fields.require("hold", hold);
  }

  public static CaptureAll of(String hold) {
    return new CaptureAll(hold, null, null);
  }

  public CaptureAll withAsset(String asset) {
    return new CaptureAll(hold, asset, memo);
  }

  public CaptureAll withMemo(String memo) {
    return new CaptureAll(hold, asset, memo);
  }
}
