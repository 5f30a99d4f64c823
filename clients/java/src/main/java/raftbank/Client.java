package raftbank;

import com.google.gson.JsonObject;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.regex.Pattern;

/** The settings of a {@link Bank} or of one of its views, which turn reads and writes into requests. */
record Client(Gateways gateways, long timeoutNanos, boolean isDryRun, Map<String, String> headers) {
  private static final Pattern RESERVED_HEADER = Pattern.compile("(?i)accept|accept-encoding|authorization|connection"
      + "|content-.*|expect|host|idempotency-key|last-event-id|raftbank-cluster|transfer-encoding|upgrade");

  /** An error shows no value, because a value may be a secret. */
  Client withHeaders(Map<String, String> extra) {
    Map<String, String> all = new HashMap<>(headers);
    extra.forEach((name, value) -> {
      if (!name.matches("[\\w.-]+") || value == null || !value.matches("[ -~]*")) {
        throw new IllegalArgumentException("the header " + name + " has an invalid name or value");
      }
      if (RESERVED_HEADER.matcher(name).matches()) {
        throw new IllegalArgumentException("the header " + name + " is reserved for the client");
      }
      all.put(name.toLowerCase(Locale.ROOT), value);
    });
    return new Client(gateways, timeoutNanos, isDryRun, all);
  }

  <T> T read(String path, Query query, Function<JsonObject, T> decode) {
    boolean isFile = path.equals("export");
    String target = "/v1/" + path + query.with("framed", isFile ? true : null).text();
    return send(new Operation(null, false, null), new Link.Request(target, headers, null, null, isFile), decode);
  }

  <T> T write(String id, String path, Query query, Fields body, Function<JsonObject, T> decode) {
    return send(new Operation(id, isDryRun, null), post(id, path, query, body.encode(id)), decode);
  }

  Link.Request post(String id, String path, Query query, byte[] body) {
    String target = "/v1/" + path + query.with("dry_run", isDryRun ? true : null).text();
    return new Link.Request(target, headers, id, body, false);
  }

  static List<Operation> unsettled(List<Operation> all) {
    return all.stream().filter(each -> !each.isSettled).toList();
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
    new Retries(this, open -> request, (sent, response) -> false).settle(List.of(operation));
    return operation.result(decode);
  }
}
