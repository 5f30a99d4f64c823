package raftbank;

/** Releases a hold. */
public record VoidHold(String hold) implements Step {
  public VoidHold {
    Fields.require("hold", hold);
  }

  public static VoidHold of(String hold) {
    return new VoidHold(hold);
  }
}
