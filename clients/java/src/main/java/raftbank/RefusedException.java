package raftbank;

/** The ledger declined the request. This is final for its id; a new attempt needs a new id. */
public final class RefusedException extends BankException {
  private static final long serialVersionUID = 1;

  /** For an application's own tests. {@code id} may be null. */
  public RefusedException(String message, String code, String id) {
    this(Problem.of(code, message, null).withId(id));
  }

  RefusedException(Problem problem) {
    super(problem);
  }

  /** Whether this repeats the outcome of an earlier call. */
  public boolean duplicate() {
    return problem().duplicate();
  }
}
