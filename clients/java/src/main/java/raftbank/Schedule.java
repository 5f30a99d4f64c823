package raftbank;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Which gateway a call or an event stream tries next, and when. Each gateway has a pause of its own, so that one
 * gateway's trouble does not delay the others.
 */
final class Schedule {
  static final long REJECTED = Duration.ofSeconds(5).toNanos();
  private static final long PAUSE_MIN = Duration.ofMillis(50).toNanos();
  private static final long PAUSE_MAX = Duration.ofSeconds(2).toNanos();
  private static final Comparator<Slot> BY_DUE = (one, other) -> Long.signum(one.due - other.due);

  private final List<Slot> slots = new ArrayList<>();

  private static final class Slot {
    final Link link;
    /** When its pause ends, as a {@code System.nanoTime()}. */
    long due;
    int failures;
    boolean wasTried;
    boolean hasRejected;

    Slot(Link link, long due) {
      this.link = link;
      this.due = due;
    }
  }

  Schedule(Gateways gateways) {
    long now = System.nanoTime();
    gateways.links.forEach(link -> slots.add(new Slot(link, now)));
    Collections.rotate(slots, -gateways.links.indexOf(gateways.current.get()));
  }

  Link first() {
    return slots.get(0).link;
  }

  /** The gateway whose pause ends first. */
  Link next() {
    return Collections.min(slots, BY_DUE).link;
  }

  /** What is left of that pause. */
  long pauseNanos() {
    return Math.max(slot(next()).due - System.nanoTime(), 0);
  }

  boolean isDue(Link link) {
    return System.nanoTime() - slot(link).due >= 0;
  }

  boolean hasTriedAll() {
    return slots.stream().allMatch(slot -> slot.wasTried);
  }

  /** Unless the attempt fails, the gateway gets no other before {@code deadAt}. */
  void begun(Link link, long deadAt) {
    Slot slot = slot(link);
    slot.due = deadAt;
    slot.wasTried = true;
  }

  void failed(Link link, long retryAfterNanos) {
    Slot slot = slot(link);
    long longest = Math.min(PAUSE_MIN << Math.min(slot.failures++, 10), PAUSE_MAX);
    long backoff = longest - ThreadLocalRandom.current().nextLong(longest / 2);
    slot.due = System.nanoTime() + Math.max(backoff, retryAfterNanos);
    slot.wasTried = true;
    slot.hasRejected = false;
  }

  /** Returns whether every gateway has now rejected the request. */
  boolean rejected(Link link) {
    failed(link, REJECTED);
    slot(link).hasRejected = true;
    return slots.stream().allMatch(slot -> slot.hasRejected);
  }

  private Slot slot(Link link) {
    return slots.stream().filter(slot -> slot.link.equals(link)).findFirst().orElseThrow();
  }
}
