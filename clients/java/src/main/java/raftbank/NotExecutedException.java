package raftbank;

/** This call had no effect. Retry later with the same id. It does not resolve an earlier unknown outcome. */
public final class NotExecutedException extends BankException {
  private static final long serialVersionUID = 1;

  NotExecutedException(Problem problem) {
    super(problem);
  }
}
