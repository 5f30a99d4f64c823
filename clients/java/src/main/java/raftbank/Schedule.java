package raftbank;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Which gateway a call or an event stream tries next, and when. Each gateway has a pause of its own, so that one
 * gateway's trouble does not delay the others.
 */
final class Schedule {
  /** A gateway that is silent gets another attempt after this time, in case only the connection is dead. */
  static final long SILENT = Duration.ofSeconds(10).toNanos();
  private static final long REJECTED = Duration.ofSeconds(5).toNanos();
  private static final long PAUSE_MIN = Duration.ofMillis(50).toNanos();
  private static final long PAUSE_MAX = Duration.ofSeconds(2).toNanos();

  private final Gateways gateways;
  private final List<Slot> slots = new ArrayList<>();

  private static final class Slot {
    final Link link;
    /** When its pause ends, as a {@code System.nanoTime()}. */
    long due;
    int failures;
    boolean hasRejected;

    Slot(Link link, long due) {
      this.link = link;
      this.due = due;
    }
  }

  Schedule(Gateways gateways) {
    this.gateways = gateways;
    long now = System.nanoTime();
    gateways.links.forEach(link -> slots.add(new Slot(link, now)));
    Collections.rotate(slots, -gateways.links.indexOf(gateways.current.get()));
  }

  /** The gateway whose pause ends first. */
  Link next() {
    return Collections.min(slots, (one, other) -> Long.signum(one.due - other.due)).link;
  }

  /** What is left of that pause. */
  long pauseNanos() {
    return Math.max(slot(next()).due - System.nanoTime(), 0);
  }

  boolean haveAllFailed() {
    return slots.stream().allMatch(slot -> slot.failures > 0);
  }

  void started(Link link) {
    slot(link).due = System.nanoTime() + SILENT;
    slot(link).hasRejected = false;
  }

  void failed(Link link, long retryAfterNanos) {
    Slot slot = slot(link);
    long longest = Math.min(PAUSE_MIN << Math.min(slot.failures++, 10), PAUSE_MAX);
    long backoff = longest - ThreadLocalRandom.current().nextLong(longest / 2);
    slot.due = System.nanoTime() + Math.max(backoff, retryAfterNanos);
    gateways.leave(link);
  }

  /** Returns whether every gateway has now rejected the request. {@code untrusted} is null after a response. */
  boolean rejected(Link link, Link.Failure untrusted) {
    failed(link, REJECTED);
    slot(link).hasRejected = true;
    boolean isLast = slots.stream().allMatch(slot -> slot.hasRejected);
    if (untrusted != null && !isLast && !link.wasWarnedOf.getAndSet(true)) {
      Gateways.LOG.log(Level.WARNING, "trying the next gateway: {0}", untrusted.getMessage());
    }
    return isLast;
  }

  private Slot slot(Link link) {
    return slots.stream().filter(slot -> slot.link.equals(link)).findFirst().orElseThrow();
  }
}
