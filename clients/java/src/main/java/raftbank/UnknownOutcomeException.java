package raftbank;

/** The request may have committed, or still may. Retry with the same id to find out. */
public final class UnknownOutcomeException extends BankException {
  private static final long serialVersionUID = 1;

  /** For an application's own tests. {@code id} may be null. */
  public UnknownOutcomeException(String message, String code, String id) {
    this(Problem.of(code, message, null).withId(id));
  }

  UnknownOutcomeException(Problem problem) {
    super(problem);
  }
}
