package raftbank;

/** The id belongs to a different request. Do not retry with a new id: that request may have paid the order. */
public final class IdReusedException extends WrongUsageException {
  private static final long serialVersionUID = 1;

  IdReusedException(Problem problem) {
    super(problem);
  }
}
