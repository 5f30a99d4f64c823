package raftbank;

import com.google.gson.JsonObject;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The gateways of one client, and the one cluster that the client stays with. Retrying at another gateway is safe only
 * within that cluster, because each ledger keeps its own ids.
 */
final class Gateways {
  static final System.Logger LOG = System.getLogger("raftbank");
  private static final List<Integer> GENERIC_ERRORS = List.of(400, 401, 403, 429);
  /** The longest that a dead gateway delays a client's first write. */
  private static final long SURVEY_MAX = TimeUnit.SECONDS.toNanos(2);

  final List<Link> links;
  /** Where the next call starts. */
  final AtomicReference<Link> current;
  /** Null until it is known. */
  final AtomicReference<String> cluster;
  /** Takes the place of every write's response, once gateways that must agree have named two clusters. */
  final AtomicReference<Response> conflict = new AtomicReference<>();
  /** When a call last timed out, or waited for over three quarters of its timeout. */
  volatile long slowAt = longAgo();
  /** When a failure last changed {@link #current}. */
  volatile long movedAt = longAgo();
  /** There are several gateways, and nothing says which of their clusters is the right one. */
  private final boolean mustAgree;
  private volatile boolean isSurveyed;
  private final Set<Link> introduced = ConcurrentHashMap.newKeySet();
  private final Set<Link> passingHeader = ConcurrentHashMap.newKeySet();

  Gateways(List<Link> links, String cluster) {
    this.links = links;
    this.current = new AtomicReference<>(links.get(0));
    this.cluster = new AtomicReference<>(cluster);
    this.mustAgree = cluster == null && links.size() > 1;
  }

  /** As a {@code System.nanoTime()}. */
  static long longAgo() {
    return System.nanoTime() - TimeUnit.DAYS.toNanos(1);
  }

  Response send(Attempt attempt) throws Link.Failure {
    Link link = attempt.link;
    boolean isWrite = attempt.request.body() != null;
    Response probe = isWrite && !introduced.contains(link) && conflict.get() == null ? identify(attempt) : null;
    if (probe != null) {
      // A proxy may forward only some routes or methods, so its rejection does not stop the write.
      boolean isUnavailable = Response.isTemporary(probe.status()) && probe.status() != 501;
      if (isUnavailable || (probe.isFromGateway() && probe.status() == 401)) {
        return Objects.requireNonNullElse(conflict.get(), probe);
      }
    }
    if (isWrite) {
      survey(attempt);
      if (conflict.get() != null) {
        return conflict.get();
      }
    }
    Response response = ask(attempt, attempt.request);
    Response mismatch = checkCluster(link, response.status(), response.cluster());
    if (mismatch != null && isWrite && !response.isOtherCluster()) {
      throw new Link.Failure(mismatch.problem().message(), null, true, false);
    }
    if (mismatch != null) {
      return mismatch;
    }
    if (!response.isTemporary() && !response.isStale(attempt.request)) {
      link.answeredAt = System.nanoTime();
    }
    // A gateway without a quorum still answers some reads, duplicates and invalid writes, so those end no silence.
    if (isWrite && response.hasNewOutcome()) {
      link.heardAt = System.nanoTime();
    }
    if (response.isSuccess() && isWrite) {
      introduced.add(link);
    }
    // Then nothing gets through this URL.
    if (probe != null && probe.isRejection() && response.isRejection() && probe.status() == response.status()) {
      attempt.isSent = false;
    }
    return response;
  }

  /** Stays with the first cluster that accepts the token. For any other, returns the error of its gateway. */
  Response checkCluster(Link link, int status, String found) {
    if (found == null || status == 401 || status == 429) {
      return null;
    }
    cluster.compareAndSet(null, found);
    if (found.equals(cluster.get())) {
      introduced.add(link);
      return null;
    }
    introduced.remove(link);
    noteConflict(link);
    return otherCluster(link.base + " serves cluster " + found + ", but this client uses cluster " + cluster.get());
  }

  /** Stops all writes for good. Either cluster may be the old ledger, and the same id would pay in both. */
  void noteConflict(Link other) {
    if (mustAgree && cluster.get() != null) {
      conflict.compareAndSet(null, otherCluster("the gateways serve different clusters, so this client sends no "
          + "writes: " + other.base + " serves another cluster than " + cluster.get()
          + ". Pass the id that `bankctl status` shows to Builder.cluster, or remove the old gateway"));
    }
  }

  /**
   * Moves on only once, so that concurrent calls that see the same failure do not skip a healthy gateway. Without a
   * reason, it logs nothing.
   */
  void leave(Link failed, String reason) {
    Link next = links.get((links.indexOf(failed) + 1) % links.size());
    if (current.compareAndSet(failed, next)) {
      movedAt = System.nanoTime();
    }
    if (links.size() > 1 && reason != null && !failed.wasWarnedOf.getAndSet(true)) {
      LOG.log(Level.WARNING, "leaving the gateway " + failed.url + ": " + reason);
    }
  }

  /** Asks the other gateways for their cluster before the client's first write. Those that fail are ignored. */
  private void survey(Attempt write) throws Link.Failure {
    if (!mustAgree || isSurveyed || conflict.get() != null) {
      return;
    }
    long now = System.nanoTime();
    long deadline = now + Math.min((write.deadline - now) / 10, SURVEY_MAX);
    List<Link> others = links.stream().filter(link -> !link.equals(write.link) && !introduced.contains(link)).toList();
    CountDownLatch running = new CountDownLatch(others.size());
    for (Link link : others) {
      Attempt attempt = new Attempt(link, write.request, deadline, unused -> Patience.until(deadline));
      attempt.needsTurn = false;
      Watch.inBackground(() -> {
        try {
          identify(attempt);
        } catch (Link.Failure ignored) {
          // This gateway is probed again before it gets a write.
        } finally {
          running.countDown();
        }
      });
    }
    try {
      running.await(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException interrupt) {
      throw write.link.failure(interrupt, false);
    }
    isSurveyed = true;
  }

  /** Learns the gateway's cluster before the first write, whose reply may be lost. */
  private Response identify(Attempt attempt) throws Link.Failure {
    Link.Request write = attempt.request;
    Response status = probe(attempt, Link.Request.status(write.headers()));
    if (status.isFromGateway() || status.status() >= 500 || !mustAgree) {
      return status;
    }
    // A write without an id executes nothing, but its error names the cluster.
    return probe(attempt, new Link.Request(write.target(), write.headers(), null, new byte[] {'{', '}'}, false));
  }

  /** Where the cluster header gets through, its absence unmasks a proxy whose errors look like a gateway's. */
  private Response ask(Attempt attempt, Link.Request request) throws Link.Failure {
    Response response = attempt.link.exchange(request, cluster.get(), attempt);
    if (response.isOtherCluster()) {
      noteConflict(attempt.link);
    }
    if (response.cluster() != null) {
      passingHeader.add(attempt.link);
      return response;
    }
    boolean isAmbiguous = response.isFromGateway() && GENERIC_ERRORS.contains(response.status());
    return isAmbiguous && passingHeader.contains(attempt.link) ? response.asForeign() : response;
  }

  private static Response otherCluster(String detail) {
    JsonObject problem = new JsonObject();
    problem.addProperty("code", Response.OTHER_CLUSTER);
    problem.addProperty("detail", detail);
    return new Response(503, TimeUnit.SECONDS.toNanos(1), problem, true, null);
  }

  private Response probe(Attempt attempt, Link.Request request) throws Link.Failure {
    Response response = ask(attempt, request);
    return Objects.requireNonNullElse(checkCluster(attempt.link, response.status(), response.namedCluster()), response);
  }
}
