package raftbank;

/** The verbs of the requests and events that concern money. There are others, and later versions may add some. */
public final class Verbs {
  public static final String TRANSFER = "transfer";
  public static final String DEPOSIT = "credit";
  public static final String WITHDRAW = "debit";
  public static final String HOLD = "pending";
  public static final String CAPTURE = "post";
  public static final String PARTIAL_CAPTURE = "partial_post";
  public static final String ADJUST = "adjust";
  public static final String VOID = "void";
  public static final String EXPIRE = "expire";
  public static final String REFUND = "reverse";
  public static final String DRAW = "draw";
  public static final String LINKED = "linked";
  public static final String TRANSACTION = "transaction";

  private Verbs() {}
}
