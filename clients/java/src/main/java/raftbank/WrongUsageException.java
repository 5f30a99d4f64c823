package raftbank;

/** This call had no effect and must be corrected: the input or the token is invalid, or its target does not exist. */
public sealed class WrongUsageException extends BankException permits IdReusedException {
  private static final long serialVersionUID = 1;

  /** For an application's own tests. {@code id} may be null. */
  public WrongUsageException(String message, String code, String id) {
    this(Problem.of(code, message, null).withId(id));
  }

  WrongUsageException(Problem problem) {
    super(problem);
  }
}
