package raftbank;

import java.io.IOException;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Decides when a call gives up an attempt that is silent, and where it goes next. A slow gateway keeps the call,
 * because another one would only queue behind the same leader. The watch runs in the caller's thread, between waits.
 */
final class Watch implements Patience {
  private static final long FAILOVER_MAX = Duration.ofSeconds(5).toNanos();
  private static final long DEAD_AFTER = Duration.ofSeconds(10).toNanos();
  /** A busy gateway answers in bursts, so a shorter pause says nothing. */
  private static final long INTERVAL_MIN = Duration.ofMillis(100).toNanos();
  /** During a probe, the attempt's response waits at most this long. */
  private static final long PROBE_SLICE = Duration.ofMillis(10).toNanos();

  private final Client client;
  private final Schedule schedule;
  private final long deadline;
  private final int gatewayCount;
  /** One passes in silence, two in this gateway's probe, one in each other's, and one in calls that share them. */
  private final long interval;
  private Attempt attempt;
  private int overdueAttempts;
  private long checkedAt;
  private Body awaited;
  private long silentSince;

  Watch(Client client, Schedule schedule, long deadline) {
    this.client = client;
    this.schedule = schedule;
    this.deadline = deadline;
    gatewayCount = client.gateways().links.size();
    interval = Math.max(Math.min(client.timeoutNanos() / 2, FAILOVER_MAX) / (gatewayCount + 3), INTERVAL_MIN);
  }

  void begin(Attempt attempt) {
    this.attempt = attempt;
    checkedAt = attempt.startedAt;
  }

  void end() {
    long now = System.nanoTime();
    // A dead connection is no sign of an overload, unless its repeat times out too.
    if (now - deadline >= 0 || (now - attempt.startedAt > client.timeoutNanos() / 2 && attempt.successor == null)) {
      client.gateways().slowAt = now;
    }
  }

  @Override
  public long nanos(Body awaited) throws HttpTimeoutException, InterruptedException {
    this.awaited = awaited;
    silentSince = awaited.activeAt;
    long now = System.nanoTime();
    boolean isDownloading = awaited.head != null && awaited.head.statusCode() == 200 && attempt.request.isDownload();
    long left = Patience.until(isDownloading ? silentSince + client.timeoutNanos() : deadline);
    if (now - deadline >= 0) {
      return left;
    }
    long silence = now - silentSince;
    long untilOverdue = deadAfter(now) - silence;
    long untilCheck = Math.min(interval - Math.min(silence, now - checkedAt), untilOverdue);
    if (untilCheck > 0) {
      return Math.min(untilCheck, left);
    }
    boolean isOverdue = untilOverdue <= 0;
    Link successor = check(isOverdue);
    if (successor != null && !hasProgressed()) {
      overdueAttempts += isOverdue ? 1 : 0;
      attempt.successor = successor;
      throw new HttpTimeoutException("no response in time");
    }
    checkedAt = System.nanoTime();
    return 0;
  }

  /** A short timeout gets one early repeat, unless another attempt was just as slow: that would add to an overload. */
  private long deadAfter(long now) {
    // A statement or an export may take long to begin.
    long usual = attempt.request.isDownload() ? client.timeoutNanos() : DEAD_AFTER << overdueAttempts;
    if (overdueAttempts == 0 && now - client.gateways().slowAt > DEAD_AFTER) {
      return Math.min(usual, client.timeoutNanos() / 10 * 9);
    }
    return usual;
  }

  /** Returns the gateway for the next attempt, or null to keep waiting. */
  private Link check(boolean isOverdue) throws InterruptedException {
    Link own = attempt.link;
    if (!isOverdue && gatewayCount > 1 && !own.health.isSilentSince(silentSince)) {
      probe(own);
    }
    if (!isOverdue && !own.health.isSilentSince(silentSince)) {
      return null;
    }
    List<Link> others = schedule.dueBesides(own);
    List<Link> lastHeardFirst = new ArrayList<>(others);
    lastHeardFirst.sort((one, other) -> Long.signum(other.health.heardAt - one.health.heardAt));
    for (Link other : lastHeardFirst) {
      probe(other);
      if (other.health.isReadySince(silentSince)) {
        return other;
      }
    }
    if (!isOverdue) {
      return null;
    }
    return own.health.isSilentSince(silentSince) && !others.isEmpty() ? others.get(0) : own;
  }

  /** It pins no cluster, because the attempt's own gateway may yet answer. */
  private void probe(Link link) throws InterruptedException {
    if (hasProgressed() || !link.health.claimProbe(interval)) {
      return;
    }
    long now = System.nanoTime();
    long left = deadline - now;
    boolean isOwn = link.equals(attempt.link);
    long limit = now + (isOwn ? Math.min(2 * interval, left / 2) : Math.min(interval, left / (gatewayCount + 1)));
    String cluster = client.gateways().cluster.get();
    try {
      Response status = link.probe(Link.Request.status(client.headers()), cluster,
          unused -> Math.min(Patience.until(hasProgressed() ? now : limit), PROBE_SLICE));
      boolean isOurs = cluster == null || status.namedCluster() == null || cluster.equals(status.namedCluster());
      if (status.isSuccess() && isOurs && !status.lacksLeader()) {
        link.health.heardAt = System.nanoTime();
      } else if (status.isUnavailable() || status.lacksLeader()) {
        link.health.silentAt = System.nanoTime();
      }
    } catch (IOException failure) {
      // A probe that was cut short for the attempt's response says nothing about the gateway.
      if (!hasProgressed()) {
        link.health.silentAt = System.nanoTime();
        link.pool.suspect();
      }
    }
  }

  private boolean hasProgressed() {
    return awaited.activeAt != silentSince;
  }
}
