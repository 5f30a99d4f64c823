package raftbank;

import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BiPredicate;
import java.util.function.Function;

/**
 * The attempts of one call, by the rules in docs/guide/integration.md. The next one begins only if those before it have
 * failed or look lost. An attempt that looks lost stays open, because the guess may be wrong. Only its successors need
 * threads, and only the caller's thread touches this state.
 */
final class Retries {
  private static final long SECOND = Duration.ofSeconds(1).toNanos();
  private static final List<Integer> INVALID = List.of(400, 403, 404);

  private final Client client;
  private final Gateways gateways;
  private final Function<List<Operation>, Link.Request> build;
  private final BiPredicate<List<Operation>, Response> intercept;
  private final Schedule schedule;
  private final long deadline;
  private final long lastStart;
  private final List<Watch> running = new ArrayList<>();
  private final Queue<Ended> ended = new ConcurrentLinkedQueue<>();
  private List<Operation> open;
  private long throttledUntil = System.nanoTime();
  /** The answer to a read, unless another gateway has a better one. */
  private Response stale;

  /** It has either a response or a failure. */
  private record Ended(Watch watch, Response response, Link.Failure failure) {}

  /**
   * {@code build} makes the request for the unsettled operations. If {@code intercept} returns true for a final
   * response, the call ends and the operations do not see that response.
   */
  Retries(
      Client client, Function<List<Operation>, Link.Request> build, BiPredicate<List<Operation>, Response> intercept) {
    this.client = client;
    this.gateways = client.gateways();
    this.build = build;
    this.intercept = intercept;
    deadline = System.nanoTime() + client.timeoutNanos();
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    lastStart = deadline - Math.min(client.timeoutNanos() / 4, SECOND);
    schedule = new Schedule(gateways);
  }

  /** Makes attempts until every operation is settled or time is up. */
  void settle(List<Operation> all) {
    open = all;
    Thread caller = Thread.currentThread();
    for (Link link = schedule.next(); link != null && !caller.isInterrupted(); link = open.isEmpty() ? null : pause()) {
      Watch first = begin(link);
      first.check = this::check;
      record(send(first));
      while (!running.isEmpty() && !caller.isInterrupted()) {
        Client.sleep(Watch.POLL);
        check();
      }
      abandon();
    }
    if (caller.isInterrupted()) {
      open.forEach(each -> each.abandoned("aborted", "the thread was interrupted"));
    } else if (stale != null) {
      stale.deliverTo(open, false, true);
    }
  }

  /** Returns the next gateway when its turn has come, or null if the call should end. */
  private Link pause() {
    long now = System.nanoTime();
    long pause = Math.max(schedule.pauseNanos(), throttledUntil - now);
    if (pause >= lastStart - now || (stale != null && schedule.hasTriedAll())) {
      return null;
    }
    Client.sleep(pause);
    return schedule.next();
  }

  private Watch begin(Link link) {
    Watch next = new Watch(client, link, build.apply(open), open, deadline);
    schedule.begun(link, next.deadAt());
    for (Watch earlier : running) {
      if (earlier.attempt.link.equals(link)) {
        next.attempt.replace(earlier.attempt, Watch.DEAD_AFTER);
      } else if (earlier.isSilent() || next.attempt.startedAt - earlier.deadAt() >= 0) {
        gateways.leave(earlier.attempt.link, "no response in time");
      }
    }
    running.add(next);
    return next;
  }

  private Ended send(Watch watch) {
    Attempt attempt = watch.attempt;
    try {
      return new Ended(watch, gateways.send(attempt), null);
    } catch (Link.Failure failure) {
      return new Ended(watch, null, failure);
    } catch (RuntimeException thrown) {
      // Whatever was thrown, the caller must still learn whether the write was sent.
      return new Ended(watch, null, attempt.link.failure(thrown, attempt.shut()));
    } finally {
      watch.hasEnded = true;
    }
  }

  /** Collects results, and starts the probes and the attempt that are due. */
  private boolean check() {
    while (!ended.isEmpty()) {
      record(ended.remove());
    }
    running.forEach(Watch::probeIfDue);
    Link link = successor();
    if (link != null && stale != null && schedule.hasTriedAll()) {
      abandon();
    } else if (link != null) {
      Watch next = begin(link);
      Watch.inBackground(() -> ended.add(send(next)));
    }
    return running.size() > 1;
  }

  /** Returns the gateway for another attempt, if each running one has a silent gateway or a dead connection. */
  private Link successor() {
    long now = System.nanoTime();
    // The call's first gateway gets the retries that it would get if no other were listed.
    Link first = schedule.first();
    boolean isFree = !running.isEmpty() && running.stream().noneMatch(each -> each.attempt.link.equals(first));
    if (isFree && stale == null && schedule.isDue(first) && now - throttledUntil >= 0 && lastStart - now > 0) {
      return first;
    }
    List<Watch> alive = running.stream().filter(each -> !each.isSilent()).toList();
    boolean isAllowed = now - throttledUntil >= 0 && (alive.isEmpty() ? lastStart : deadline) - now > 0;
    if (running.isEmpty() || !isAllowed || alive.stream().anyMatch(each -> each.deadAt() - now > 0)) {
      return null;
    }
    // A dead connection is first replaced at its own gateway, just as if no other were listed.
    if (alive.size() == 1 && schedule.isDue(alive.get(0).attempt.link)) {
      return alive.get(0).attempt.link;
    }
    return schedule.isDue(schedule.next()) ? schedule.next() : null;
  }

  private void record(Ended result) {
    if (!running.remove(result.watch())) {
      return;
    }
    Attempt attempt = result.watch().attempt;
    List<Operation> operations = result.watch().operations;
    long now = System.nanoTime();
    if (now - deadline >= 0 || now - attempt.startedAt > client.timeoutNanos() / 4 * 3) {
      gateways.slowAt = now;
    }
    if (result.failure() != null) {
      boolean isFinal = reschedule(attempt, result.failure());
      Client.unsettled(operations).forEach(each -> each.lost(result.failure(), isFinal));
    } else if (result.response().equals(gateways.conflict.get())) {
      halt(result.response().problem());
    } else if (result.response().isStale(attempt.request)) {
      stale = result.response();
      schedule.failed(attempt.link, Schedule.REJECTED);
      gateways.leave(attempt.link, "its answer is stale");
    } else {
      deliver(result.response(), attempt, operations);
    }
    open = Client.unsettled(open);
    if (open.isEmpty()) {
      abandon();
    }
  }

  private void deliver(Response response, Attempt attempt, List<Operation> operations) {
    boolean isFinal = reschedule(attempt, response);
    if (isFinal) {
      abandon();
    } else if (!running.isEmpty() && !response.rows().isEmpty()) {
      // A row may be settled while another attempt still carries it.
      operations.forEach(Operation::doubt);
    }
    if (isFinal && intercept.test(operations, response)) {
      open = List.of();
    } else {
      response.deliverTo(operations, attempt.isSent, isFinal);
    }
  }

  /** Ends a write that no gateway may get. An earlier attempt keeps its outcome unknown. */
  private void halt(Problem conflict) {
    abandon();
    open.forEach(each -> each.abandoned(conflict.code(), conflict.message()));
    open = List.of();
  }

  private void abandon() {
    for (Watch each : running) {
      each.hasEnded = true;
      if (each.attempt.shut()) {
        each.operations.forEach(Operation::doubt);
      }
    }
    running.clear();
  }

  /** Returns whether the failure is final. */
  private boolean reschedule(Attempt attempt, Link.Failure failure) {
    Link link = attempt.link;
    Throwable cause = failure.getCause();
    boolean isOutOfPatience = cause instanceof HttpTimeoutException || cause instanceof InterruptedException;
    // A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
    boolean isBusy = link.answeredAt - attempt.startedAt > 0 || System.nanoTime() - gateways.movedAt < SECOND;
    if (!isOutOfPatience || !isBusy) {
      gateways.leave(link, failure.reason());
    }
    if (failure.isUntrusted) {
      return schedule.rejected(link) && running.isEmpty();
    }
    schedule.failed(link, 0);
    return false;
  }

  /** Returns whether the response is final, so that no other gateway needs to be heard. */
  private boolean reschedule(Attempt attempt, Response response) {
    Link link = attempt.link;
    // An outdated gateway may find fault with a request that another one is executing, or has answered.
    boolean isDisputed = INVALID.contains(response.status())
        && (stale != null || running.stream().anyMatch(each -> each.attempt.isSent));
    if (response.isRejection() || isDisputed) {
      gateways.leave(link, response.reason());
      return schedule.rejected(link) && running.isEmpty();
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
    // Callers that each followed their own last response would stay split between two gateways.
    if (gateways.current.get().answeredAt - attempt.startedAt < 0) {
      gateways.current.set(link);
    }
    // It may be a proxy's after all.
    if (response.status() == 403 && response.cluster() == null) {
      gateways.leave(link, response.reason());
    } else {
      link.wasWarnedOf.set(false);
    }
    return true;
  }
}
