package raftbank;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;

/** Retries: a request is resent under the same id until its outcome is final or the timeout expires. */
record Client(Gateways gateways, long timeoutNanos, boolean isDryRun) {
  /** An attempt without a response ends after this time, so that there is another one. */
  private static final long ATTEMPT_MAX = Duration.ofSeconds(10).toNanos();
  private static final long PAUSE_MIN = Duration.ofMillis(50).toNanos();
  private static final long PAUSE_MAX = Duration.ofSeconds(2).toNanos();
  private static final long SECOND = Duration.ofSeconds(1).toNanos();

  <T> T read(String path, Query query, Function<JsonObject, T> decode) {
    boolean isFile = path.equals("export");
    String target = "/v1/" + path + query.with("framed", isFile ? true : null).text();
    return send(new Operation(null, false, null), new Link.Request(target, null, null, isFile), decode);
  }

  <T> T write(String id, String path, Query query, Fields body, Function<JsonObject, T> decode) {
    return send(new Operation(id, isDryRun, null), post(id, path, query, body.encode(id)), decode);
  }

  Link.Request post(String id, String path, Query query, byte[] body) {
    return new Link.Request("/v1/" + path + query.with("dry_run", isDryRun ? true : null).text(), id, body, false);
  }

  /**
   * Makes attempts until every operation is settled or time is up. {@code build} makes the request for those that are
   * not. If {@code intercept} returns true for a response, this returns and the operations do not see it.
   */
  void settle(List<Operation> all, Function<List<Operation>, Link.Request> build, Predicate<Response> intercept) {
    long deadline = System.nanoTime() + timeoutNanos;
    // An attempt that begins shortly before the end would only make unknown what was not executed.
    long lastStart = deadline - Math.min(timeoutNanos / 4, SECOND);
    List<Operation> open = all;
    for (int failures = 0; !Thread.currentThread().isInterrupted(); failures++) {
      Link.Request request = build.apply(open);
      // A gateway that hangs must leave time for the others, but a second attempt at a file would be no quicker.
      long share = request.isFile() ? timeoutNanos : Math.min(ATTEMPT_MAX, timeoutNanos / gateways.count());
      long pause = backoff(failures);
      try {
        long now = System.nanoTime();
        Response response = gateways.send(request, now + Math.min(share, deadline - now));
        if (intercept.test(response)) {
          return;
        }
        response.deliverTo(open);
        pause = Math.max(pause, response.retryAfterNanos());
      } catch (Link.Failure failure) {
        open.forEach(each -> each.lost(failure));
      }
      open = unsettled(open);
      if (open.isEmpty() || lastStart - System.nanoTime() <= pause) {
        break;
      }
      sleep(pause);
    }
    if (Thread.currentThread().isInterrupted()) {
      open.forEach(each -> each.abandoned("aborted", "the thread was interrupted"));
    }
  }

  static List<Operation> unsettled(List<Operation> all) {
    return all.stream().filter(each -> !each.isSettled).toList();
  }

  /** The pause after so many earlier failures in a row: exponential, with jitter. */
  static long backoff(int failures) {
    long pause = Math.min(PAUSE_MIN << Math.min(failures, 10), PAUSE_MAX);
    return pause - ThreadLocalRandom.current().nextLong(pause / 2);
  }

  /** Ends early on an interrupt, and keeps that for the caller to see. */
  static void sleep(long nanos) {
    try {
      TimeUnit.NANOSECONDS.sleep(nanos);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  private <T> T send(Operation operation, Link.Request request, Function<JsonObject, T> decode) {
    settle(List.of(operation), open -> request, response -> false);
    return operation.result(decode);
  }
}
