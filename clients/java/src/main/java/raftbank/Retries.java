package raftbank;

import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Function;

/** The attempts of one call, one at a time and in the caller's thread, by the rules in docs/guide/integration.md. */
final class Retries {
  private static final long SECOND = Duration.ofSeconds(1).toNanos();
  private static final List<Integer> INVALID = List.of(400, 403, 404);

  private final Gateways gateways;
  private final Function<List<Operation>, Link.Request> build;
  private final BiPredicate<List<Operation>, Response> intercept;
  private final Schedule schedule;
  private final Watch watch;
  private final long deadline;
  private final long lastStart;
  private long throttledUntil = System.nanoTime();
  private boolean isIntercepted;
  private boolean hasGivenUpWrite;
  /** The answer to a read, unless another gateway has a better one. */
  private Response stale;

  /**
   * {@code build} makes the request for the unsettled operations. If {@code intercept} returns true for a final
   * response, the call ends and the operations do not see that response.
   */
  Retries(
      Client client, Function<List<Operation>, Link.Request> build, BiPredicate<List<Operation>, Response> intercept) {
    this.gateways = client.gateways();
    this.build = build;
    this.intercept = intercept;
    deadline = System.nanoTime() + client.timeoutNanos();
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    lastStart = deadline - Math.min(client.timeoutNanos() / 4, SECOND);
    schedule = new Schedule(gateways);
    watch = new Watch(client, schedule, deadline);
  }

  /** Makes attempts until every operation is settled or time is up. */
  void settle(List<Operation> all) {
    List<Operation> open = all;
    Link link = schedule.next();
    while (link != null && !Thread.currentThread().isInterrupted()) {
      Attempt attempt = new Attempt(link, build.apply(open), deadline, watch);
      run(attempt, open);
      open = Client.unsettled(open);
      if (open.isEmpty() || isIntercepted) {
        return;
      }
      if (stale != null && schedule.haveAllFailed()) {
        break;
      }
      link = attempt.successor != null ? attempt.successor : awaitNext();
    }
    if (Thread.currentThread().isInterrupted()) {
      open.forEach(each -> each.abandoned("aborted", "the thread was interrupted"));
    } else if (stale != null) {
      stale.deliverTo(open, false, true);
    }
  }

  /** Returns null if no time is left for another attempt. */
  private Link awaitNext() {
    long now = System.nanoTime();
    long pause = Math.max(schedule.pauseNanos(), throttledUntil - now);
    if (pause >= lastStart - now) {
      return null;
    }
    Client.sleep(pause);
    return schedule.next();
  }

  private void run(Attempt attempt, List<Operation> operations) {
    Response response;
    watch.begin(attempt);
    try {
      response = gateways.send(attempt);
    } catch (Link.Failure | RuntimeException thrown) {
      // Whatever was thrown, the caller must still learn whether the write was sent.
      Link.Failure failure = thrown instanceof Link.Failure own ? own : attempt.link.failure(thrown, attempt.shut());
      boolean isFinal = reschedule(attempt, failure);
      operations.forEach(each -> each.lost(failure, isFinal));
      return;
    } finally {
      watch.end();
    }
    if (response.isStale(attempt.request)) {
      stale = response;
      schedule.failed(attempt.link, Schedule.REJECTED);
      gateways.leave(attempt.link, "its answer is stale");
      return;
    }
    boolean isFinal = reschedule(attempt.link, response);
    isIntercepted = isFinal && intercept.test(operations, response);
    if (!isIntercepted) {
      response.deliverTo(operations, attempt.isSent, isFinal);
    }
  }

  /** Returns whether the failure is final. */
  private boolean reschedule(Attempt attempt, Link.Failure failure) {
    Link link = attempt.link;
    hasGivenUpWrite |= attempt.successor != null && attempt.isSent;
    if (isGatewayAtFault(attempt, failure.getCause())) {
      gateways.leave(link, failure.reason());
    }
    if (failure.isUntrusted) {
      return schedule.rejected(link);
    }
    schedule.failed(link, 0);
    return false;
  }

  /** Returns whether the response is final, so that no other gateway needs to be heard. */
  private boolean reschedule(Link link, Response response) {
    // An outdated gateway may find fault with a request that another one is executing, or has answered.
    boolean isDisputed = (hasGivenUpWrite || stale != null) && INVALID.contains(response.status());
    if (response.isRejection() || isDisputed) {
      gateways.leave(link, response.reason());
      return schedule.rejected(link);
    }
    if (response.status() == 429 && response.isFromGateway()) {
      throttledUntil = System.nanoTime() + response.retryAfterNanos();
    }
    // Even a final response can leave rows of a batch open.
    schedule.failed(link, response.retryAfterNanos());
    if (response.isTemporary()) {
      gateways.leave(link, response.reason());
      return false;
    }
    gateways.current.set(link);
    // It may be a proxy's after all.
    if (response.status() == 403 && response.cluster() == null) {
      gateways.leave(link, response.reason());
    } else {
      link.wasWarnedOf.set(false);
    }
    return true;
  }

  private boolean isGatewayAtFault(Attempt attempt, Throwable cause) {
    Health health = attempt.link.health;
    if (attempt.successor != null) {
      return health.isSilentSince(attempt.startedAt) || !attempt.successor.equals(attempt.link);
    }
    boolean isOutOfPatience = cause instanceof HttpTimeoutException || cause instanceof InterruptedException;
    // A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
    boolean isBusy = health.hasAnsweredSince(attempt.startedAt) || System.nanoTime() - gateways.movedAt < SECOND;
    return !isOutOfPatience || !isBusy;
  }
}
