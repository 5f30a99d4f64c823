package raftbank;

/** The request may have committed, or still may. Retry with the same id to find out. */
public final class UnknownOutcomeException extends BankException {
  private static final long serialVersionUID = 1;

  UnknownOutcomeException(Problem problem) {
    super(problem);
  }
}
