package raftbank;

import java.net.http.HttpTimeoutException;

/** Decides how long a thread waits for a response. It is asked before each wait, and again when that wait is over. */
interface Patience {
  /** Returns the length of the next wait, or throws to give up. */
  long nanos(Body awaited) throws HttpTimeoutException;

  /** Throws once the deadline has passed. */
  static long until(long deadline) throws HttpTimeoutException {
    long left = deadline - System.nanoTime();
    if (left <= 0) {
      throw new HttpTimeoutException("timed out");
    }
    return left;
  }
}
