package raftbank;

import java.time.Duration;

/** What the calls of a client have learned about one gateway. The times are those of {@code System.nanoTime()}. */
final class Health {
  /** When a call last got an answer, or a probe found the gateway ready. */
  volatile long heardAt = longAgo();
  /** When a probe of a {@link Watch} last failed or found no leader. */
  volatile long silentAt = longAgo();
  private volatile long answeredAt = longAgo();
  private long probedAt = longAgo();

  static long longAgo() {
    return System.nanoTime() - Duration.ofDays(1).toNanos();
  }

  /** A call got a response that is neither temporary nor stale. */
  void answered() {
    answeredAt = System.nanoTime();
    heardAt = answeredAt;
  }

  boolean hasAnsweredSince(long time) {
    return answeredAt - time > 0;
  }

  boolean isReadySince(long time) {
    return heardAt - time > 0 && heardAt - silentAt > 0;
  }

  boolean isSilentSince(long time) {
    return silentAt - time > 0 && silentAt - heardAt > 0;
  }

  /** Lets one caller probe in each interval, so that a thousand waiting calls do not send a thousand probes. */
  synchronized boolean claimProbe(long intervalNanos) {
    long now = System.nanoTime();
    if (now - heardAt < intervalNanos || now - probedAt < intervalNanos) {
      return false;
    }
    probedAt = now;
    return true;
  }
}
