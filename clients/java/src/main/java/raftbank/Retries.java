package raftbank;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Future;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.function.Function;

/**
 * The attempts of one call, by the rules in docs/guide/integration.md. A slow attempt keeps running while the next
 * gateway is tried.
 */
final class Retries {
  private static final long HEAD_START_MAX = Duration.ofSeconds(5).toNanos();
  private static final long SECOND = Duration.ofSeconds(1).toNanos();
  /** {@link Gateways#turns} bounds the number of its threads. */
  private static final Executor THREADS =
      new ThreadPoolExecutor(0, Integer.MAX_VALUE, 5, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> {
        Thread thread = new Thread(null, task, "raftbank", 0, false);
        thread.setDaemon(true);
        return thread;
      });

  private final Gateways gateways;
  private final long timeoutNanos;
  private final Function<List<Operation>, Link.Request> build;
  private final BiPredicate<List<Operation>, Response> intercept;
  private final CompletionService<Response> ended = new ExecutorCompletionService<>(THREADS);
  private final Map<Future<Response>, Attempt> running = new LinkedHashMap<>();
  private final long deadline;
  private final long lastStart;
  private long throttledUntil = System.nanoTime();
  private Schedule schedule;
  private boolean isIntercepted;

  /**
   * {@code build} makes the request for the unsettled operations. If {@code intercept} returns true for a final
   * response, the call ends and the operations do not see that response.
   */
  Retries(
      Client client, Function<List<Operation>, Link.Request> build, BiPredicate<List<Operation>, Response> intercept) {
    this.gateways = client.gateways();
    this.timeoutNanos = client.timeoutNanos();
    this.build = build;
    this.intercept = intercept;
    deadline = System.nanoTime() + timeoutNanos;
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    lastStart = deadline - Math.min(timeoutNanos / 4, SECOND);
  }

  /** Makes attempts until every operation is settled or time is up. */
  void settle(List<Operation> all) {
    try {
      if (!gateways.turns.tryAcquire(lastStart - System.nanoTime(), TimeUnit.NANOSECONDS)) {
        all.forEach(each -> each.abandoned("unreachable", "too many calls are in flight"));
        return;
      }
      try {
        run(all);
      } finally {
        abandon();
        gateways.turns.release();
      }
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
      Client.unsettled(all).forEach(each -> each.abandoned("aborted", "the thread was interrupted"));
    }
  }

  @SuppressWarnings("CollectionUndefinedEquality") // These futures compare by identity.
  private void run(List<Operation> all) throws InterruptedException {
    schedule = new Schedule(gateways);
    start(all);
    for (List<Operation> open = all; !open.isEmpty() && !isIntercepted; open = Client.unsettled(open)) {
      long pause = pauseNanos();
      boolean hasTime = pause < lastStart - System.nanoTime();
      if (!hasTime && running.isEmpty()) {
        return;
      }
      Future<Response> result = ended.poll(hasTime ? pause : timeoutNanos, TimeUnit.NANOSECONDS);
      if (running.containsKey(result)) {
        finish(running.remove(result), result);
      } else if (hasTime && pause == 0) {
        start(open);
      }
    }
  }

  /** The time until the next attempt. */
  private long pauseNanos() {
    long now = System.nanoTime();
    long headStart = Math.min(timeoutNanos / (4L * gateways.links.size()), HEAD_START_MAX);
    long pause = Math.max(schedule.pauseNanos(), throttledUntil - now);
    for (Attempt each : running.values()) {
      pause = Math.max(pause, each.activeAt + headStart - now);
    }
    return pause;
  }

  private void start(List<Operation> operations) {
    Link link = schedule.next();
    long now = System.nanoTime();
    // Only a gateway's oldest attempt has the whole timeout, so that attempts do not pile up there.
    boolean isSpare = running.values().stream().anyMatch(each -> each.link.equals(link));
    long until = isSpare ? now + Math.min(Schedule.SILENT, deadline - now) : deadline;
    Attempt attempt = new Attempt(link, build.apply(operations), operations, until, timeoutNanos);
    schedule.started(link);
    running.put(ended.submit(() -> gateways.send(attempt)), attempt);
  }

  private void finish(Attempt attempt, Future<Response> result) throws InterruptedException {
    try {
      Response response = result.get();
      boolean isFinal = reschedule(attempt.link, response);
      isIntercepted = isFinal && intercept.test(attempt.operations, response);
      if (!running.isEmpty() && !response.rows().isEmpty()) {
        attempt.operations.forEach(Operation::doubt);
      }
      if (!isIntercepted) {
        response.deliverTo(attempt.operations, attempt.isSent, isFinal);
      }
    } catch (ExecutionException failed) {
      // Whatever else was thrown, the caller must still learn whether the write was sent.
      Link.Failure failure =
          failed.getCause() instanceof Link.Failure own ? own : attempt.link.failure(failed.getCause(), attempt.shut());
      boolean isFinal = failure.isUntrusted && schedule.rejected(attempt.link, failure) && running.isEmpty();
      if (!failure.isUntrusted) {
        schedule.failed(attempt.link, 0);
      }
      Client.unsettled(attempt.operations).forEach(each -> each.lost(failure, isFinal));
    }
  }

  /** Returns whether the response is final, so that no other gateway needs to be heard. */
  private boolean reschedule(Link link, Response response) {
    boolean isInvalid = List.of(400, 403, 404).contains(response.status());
    if (response.isRejection() || (isInvalid && running.values().stream().anyMatch(each -> each.isSent))) {
      return schedule.rejected(link, null) && running.isEmpty();
    }
    if (response.status() == 429 && response.isFromGateway()) {
      throttledUntil = System.nanoTime() + response.retryAfterNanos();
    }
    if (response.isTemporary()) {
      schedule.failed(link, response.retryAfterNanos());
      return false;
    }
    abandon();
    gateways.current.set(link);
    // It may be a proxy's after all.
    if (response.status() == 403 && response.cluster() == null) {
      gateways.leave(link);
    }
    return true;
  }

  private void abandon() {
    running.forEach((result, attempt) -> {
      attempt.isAbandoned = true;
      if (attempt.shut()) {
        attempt.operations.forEach(Operation::doubt);
      }
      result.cancel(true);
      attempt.link.pool.suspect(attempt.http);
      // Also after an interrupt: with impatient callers, a gateway that hangs would otherwise get every call.
      gateways.leave(attempt.link);
    });
    running.clear();
  }
}
