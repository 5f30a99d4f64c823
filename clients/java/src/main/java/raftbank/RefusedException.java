package raftbank;

/** The ledger declined the request. This is final for its id; a new attempt needs a new id. */
public final class RefusedException extends BankException {
  private static final long serialVersionUID = 1;

  RefusedException(Problem problem) {
    super(problem);
  }

  /** Whether this repeats the outcome of an earlier call. */
  public boolean duplicate() {
    return problem().duplicate();
  }
}
