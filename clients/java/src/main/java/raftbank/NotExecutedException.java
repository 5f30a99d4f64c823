package raftbank;

/** This call had no effect. Retry later with the same id. It does not resolve an earlier unknown outcome. */
public final class NotExecutedException extends BankException {
  private static final long serialVersionUID = 1;

  /** For an application's own tests. {@code id} may be null. */
  public NotExecutedException(String message, String code, String id) {
    this(Problem.of(code, message, null).withId(id));
  }

  NotExecutedException(Problem problem) {
    super(problem);
  }
}
