package raftbank;

/**
 * The id belongs to a different request. Use a new id only if the message says so, because that request may have paid
 * the order.
 */
public final class IdReusedException extends WrongUsageException {
  private static final long serialVersionUID = 1;

  /** For an application's own tests. {@code id} may be null. */
  public IdReusedException(String message, String code, String id) {
    this(Problem.of(code, message, null).withId(id));
  }

  IdReusedException(Problem problem) {
    super(problem);
  }
}
