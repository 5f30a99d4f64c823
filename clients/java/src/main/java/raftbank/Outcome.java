package raftbank;

/** The outcome of one row of a batch. Either {@code committed} or {@code error} is null. */
public record Outcome(String id, Committed committed, BankException error) {
  public boolean isCommitted() {
    return committed != null;
  }
}
