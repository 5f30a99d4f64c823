package raftbank;

import java.util.List;

/**
 * The failure of a call. The class says what became of the request, and {@link #code} says why.
 *
 * <p>An argument that is null or empty, or text that is not Unicode, causes an {@link IllegalArgumentException} or a
 * {@link NullPointerException} instead, and nothing is sent.
 */
public abstract sealed class BankException extends RuntimeException
    permits RefusedException, UnknownOutcomeException, NotExecutedException, WrongUsageException {
  private static final long serialVersionUID = 1;

  private final Problem problem;
  private transient List<Outcome> outcomes;

  BankException(Problem problem) {
    super(problem.message() + " (" + problem.code() + ")", problem.cause());
    this.problem = problem;
  }

  /** Stable and machine-readable, such as {@code insufficient_funds}. A newer gateway may send new ones. */
  public String code() {
    return problem.code();
  }

  /** The write's idempotency key, or null. */
  public String id() {
    return problem.id();
  }

  /** The account at fault, or null. */
  public String account() {
    return problem.account();
  }

  /** The step of a transaction or of linked transfers that is at fault, from 0, or null. */
  public Integer step() {
    return problem.step();
  }

  /**
   * From {@link Bank#transfers}: the outcome of each row, or none if nothing was sent. The class of this exception then
   * describes only one row, and others may have committed.
   */
  public List<Outcome> outcomes() {
    return outcomes == null ? List.of() : outcomes;
  }

  Problem problem() {
    return problem;
  }

  BankException withOutcomes(List<Outcome> outcomes) {
    this.outcomes = outcomes;
    return this;
  }
}
