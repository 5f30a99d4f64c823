package raftbank;

/** This call had no effect and must be corrected: the input or the token is invalid, or its target does not exist. */
public sealed class WrongUsageException extends BankException permits IdReusedException {
  private static final long serialVersionUID = 1;

  WrongUsageException(Problem problem) {
    super(problem);
  }
}
