package raftbank;

import java.io.IOException;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;

/** Tells a slow gateway, which keeps the call, from a silent gateway or a dead connection. */
final class Watch implements Patience {
  /** A gateway responds within this time even if its node does not, so a longer wait means a dead connection. */
  static final long DEAD_AFTER = Duration.ofSeconds(10).toNanos();
  /** How often the caller's thread looks for the results of other threads. */
  static final long POLL = Duration.ofMillis(20).toNanos();
  /** A gateway is silent after a third of the time that is left, within these limits. A busy one answers in bursts. */
  private static final long SILENT_MIN = Duration.ofMillis(300).toNanos();
  private static final long SILENT_MAX = Duration.ofSeconds(4).toNanos();

  final Attempt attempt;
  final List<Operation> operations;
  /** Runs between the waits of the attempt in the caller's thread. Returns whether other threads have attempts too. */
  BooleanSupplier check = () -> false;
  volatile boolean hasEnded;
  private final Client client;
  private final long left;
  private final long silentAfter;
  private long checkAt;
  private volatile Body awaited;
  /** When it began, or when bytes last arrived for an earlier request of this attempt, such as a probe. */
  private volatile long earlierActiveAt;

  Watch(Client client, Link link, Link.Request request, List<Operation> operations, long deadline) {
    this.client = client;
    this.operations = operations;
    attempt = new Attempt(link, request, deadline, this);
    left = deadline - attempt.startedAt;
    silentAfter = Math.min(Math.max(left / 3, SILENT_MIN), SILENT_MAX);
    checkAt = attempt.startedAt + silentAfter / 3;
    earlierActiveAt = attempt.startedAt;
  }

  static void inBackground(Runnable work) {
    Thread thread = new Thread(work, "raftbank-failover");
    thread.setDaemon(true);
    thread.start();
  }

  @Override
  public long nanos(Body awaited) throws HttpTimeoutException {
    earlierActiveAt = activeAt();
    this.awaited = awaited;
    if (System.nanoTime() - checkAt >= 0) {
      checkAt = System.nanoTime() + (check.getAsBoolean() ? POLL : silentAfter / 10);
    }
    // A download outlasts the deadline for as long as data arrives.
    boolean isDownloading = awaited.head != null && awaited.head.statusCode() == 200 && attempt.request.isDownload();
    long deadline = isDownloading ? awaited.activeAt + client.timeoutNanos() : attempt.deadline;
    return Math.min(unlessEnded(deadline), checkAt - System.nanoTime());
  }

  boolean isSilent() {
    return unheardNanos() >= silentAfter;
  }

  long deadAt() {
    long share = Math.max(left / 4 * 3, SILENT_MIN);
    // A statement or an export may take long to begin.
    long usual = attempt.request.isDownload() ? share : Math.min(share, DEAD_AFTER);
    // Under overload every connection looks dead, and an early repeat would add to the load.
    boolean isOverloaded = System.nanoTime() - client.gateways().slowAt < DEAD_AFTER;
    return activeAt() + (isOverloaded ? Math.max(usual, DEAD_AFTER) : usual);
  }

  /** Concurrent calls share their probes, and send none to a gateway that is deciding other writes. */
  void probeIfDue() {
    long now = System.nanoTime();
    long last = attempt.link.probedAt.get();
    if (Math.min(unheardNanos(), now - last) >= silentAfter / 3 && attempt.link.probedAt.compareAndSet(last, now)) {
      inBackground(() -> probe(now + silentAfter));
    }
  }

  private void probe(long limit) {
    Link link = attempt.link;
    Patience patience = unused -> Math.min(unlessEnded(limit), silentAfter / 10);
    try {
      if (link.probe(Link.Request.status(client.headers()), client.gateways().cluster.get(), patience).isReady()) {
        link.heardAt = System.nanoTime();
      }
    } catch (IOException | InterruptedException failure) {
      if (!hasEnded) {
        link.pool.suspect();
      }
    }
  }

  private long unlessEnded(long deadline) throws HttpTimeoutException {
    return Patience.until(hasEnded ? System.nanoTime() : deadline);
  }

  /** Only arriving bytes count, so that the wait for other gateways does not postpone the repeat of a lost write. */
  private long activeAt() {
    Body body = awaited;
    return body == null || body.head == null ? earlierActiveAt : body.activeAt;
  }

  /** A call with a single gateway has nowhere else to go. */
  private long unheardNanos() {
    long now = System.nanoTime();
    return client.gateways().links.size() > 1 ? Math.min(now - activeAt(), now - attempt.link.heardAt) : 0;
  }
}
