package raftbank;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpResponse.ResponseInfo;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/**
 * A whole response.
 *
 * @param body of a file: its {@code text}. It has a {@code code} only if it is a gateway's error
 */
record Response(int status, long retryAfterNanos, JsonObject body, boolean isFromGateway, String cluster) {
  static final String CLUSTER_HEADER = "Raftbank-Cluster";
  static final String OTHER_CLUSTER = "other_cluster";
  /** These identify a gateway's error even without the cluster header or the request's id. */
  private static final List<String> DISTINCT_CODES =
      List.of("id_reused", "no_leader", "no_quorum", OTHER_CLUSTER, "too_many_requests");
  private static final Pattern CLUSTER_ID = Pattern.compile("[0-9a-fA-F]{64}");
  private static final String FOREIGN = "the response is apparently not from a raftbank gateway";
  private static final int JSON_BYTES_MAX = 64 << 20;
  private static final int FILE_BYTES_MAX = 500 << 20;
  private static final String FRAME_BEGIN = "; raftbank begin ";
  private static final String FRAME_END = "; raftbank end ";

  /** Another attempt would get as much. */
  static final class TooLong extends IOException {
    private static final long serialVersionUID = 1;

    TooLong(int bytesMax) {
      super("the response exceeds " + (bytesMax >> 20) + " MiB");
    }
  }

  /** Reads it up to a limit, and detects one that was cut off. */
  static Response read(Body source, Link.Request request, Patience patience) throws IOException, InterruptedException {
    ResponseInfo incoming = source.head;
    int status = incoming.statusCode();
    boolean hasFile = request.isFile() && status == 200;
    int bytesMax = hasFile ? FILE_BYTES_MAX : JSON_BYTES_MAX;
    ByteArrayOutputStream bytes = new ByteArrayOutputStream(256);
    while (source.readInto(bytes, patience)) {
      if (bytes.size() > bytesMax) {
        throw new TooLong(bytesMax);
      }
    }
    String text = bytes.toString(StandardCharsets.UTF_8);
    JsonObject body = hasFile ? unframe(text) : parse(text, incoming);
    String cluster = clusterOf(incoming);
    boolean isOwn = isOwn(request, status, body, cluster != null);
    String seconds = header(incoming, "Retry-After");
    boolean hasSeconds = !seconds.isEmpty() && seconds.matches("[0-9]{1,9}");
    long retryAfterNanos = hasSeconds ? TimeUnit.SECONDS.toNanos(Long.parseLong(seconds)) : 0;
    return new Response(status, retryAfterNanos, isOwn ? body : describeForeign(incoming, body), isOwn, cluster);
  }

  static String clusterOf(ResponseInfo incoming) {
    return clusterId(header(incoming, CLUSTER_HEADER));
  }

  /** Null unless the text is an id. */
  static String clusterId(String text) {
    return text != null && CLUSTER_ID.matcher(text).matches() ? text.toLowerCase(Locale.ROOT) : null;
  }

  static boolean hasType(ResponseInfo incoming, String mediaType) {
    return header(incoming, "Content-Type").toLowerCase(Locale.ROOT).startsWith(mediaType);
  }

  static Problem problem(int status, JsonObject reply) {
    String code = Objects.requireNonNullElse(Json.text(reply, "code"), "http_" + status);
    String message = Objects.requireNonNullElse(Json.text(reply, "detail"), "the response has no result");
    Integer step = Json.integer(reply, reply.has("step") ? "step" : "leg");
    boolean duplicate = "true".equals(Json.text(reply, "duplicate"));
    return new Problem(code, message, null, Json.text(reply, "account"), step, duplicate, null);
  }

  Problem problem() {
    return problem(status, body);
  }

  Response asForeign() {
    JsonObject description = new JsonObject();
    description.addProperty("detail", FOREIGN + ": %.200s".formatted(Json.text(body, "detail")));
    return new Response(status, retryAfterNanos, description, false, null);
  }

  /** For the log, which must not get the text of a body. */
  String reason() {
    return "HTTP " + status + (body.has("code") ? " " + Json.text(body, "code") : "");
  }

  /** Of a status, which names the cluster even where a proxy strips the header. */
  String namedCluster() {
    return cluster != null ? cluster : clusterId(Json.text(body, "cluster"));
  }

  /** Of a status. A rate limit, or a proxy that forwards only some routes, is no sign of an outage. */
  boolean isReady() {
    boolean lacksLeader = body.has("leader") && body.get("leader").isJsonNull();
    return !lacksLeader && (!isTemporary(status) || status == 429 || status == 501);
  }

  boolean isSuccess() {
    return isFromGateway && status < 300;
  }

  /** Whether another gateway may know more. */
  boolean isStale(Link.Request request) {
    boolean isMarked = body.get("stale") instanceof JsonPrimitive mark && mark.isBoolean() && mark.getAsBoolean();
    return isMarked && isSuccess() && request.body() == null;
  }

  /** Whether a write, or a row of a batch, was committed or refused just now, which takes a quorum. */
  boolean hasNewOutcome() {
    return isFromGateway && (body.has("results") ? rows().stream().anyMatch(this::isNew) : isNew(body));
  }

  boolean isOtherCluster() {
    return OTHER_CLUSTER.equals(Json.text(body, "code"));
  }

  /** The results of a batch. */
  List<JsonObject> rows() {
    if (!(body.get("results") instanceof JsonArray rows)) {
      return List.of();
    }
    return rows.asList().stream().map(row -> row instanceof JsonObject object ? object : new JsonObject()).toList();
  }

  static boolean isTemporary(int status) {
    return status == 408 || status == 429 || status >= 500;
  }

  /** Whether another attempt at the same URL may succeed. */
  boolean isTemporary() {
    // A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
    return status < 300 ? !isFromGateway || rows().stream().anyMatch(row -> statusOf(row) >= 500) : isTemporary(status);
  }

  /** Whether this URL does not take the request, although another one may. */
  boolean isRejection() {
    if (isFromGateway) {
      return status == 401 || "not_found".equals(Json.text(body, "code"));
    }
    return !isTemporary() && status != 413;
  }

  /** What is said of a whole batch is said of each row. */
  void deliverTo(List<Operation> operations, boolean wasSent, boolean isFinal) {
    List<JsonObject> rows = rows();
    for (int at = 0; at < operations.size(); at++) {
      Operation each = operations.get(at);
      if (!each.isSettled && at < rows.size()) {
        each.received(statusOf(rows.get(at)), rows.get(at), isFromGateway, wasSent, true);
        each.hasOwnResult = each.isSettled;
      } else if (!each.isSettled) {
        each.received(status, body, isFromGateway, wasSent, isFinal);
      }
    }
  }

  private boolean isNew(JsonObject reply) {
    int status = statusOf(reply);
    return (status < 300 || status == 422) && !"true".equals(Json.text(reply, "duplicate"));
  }

  private static boolean isOwn(Link.Request request, int status, JsonObject body, boolean namesCluster) {
    boolean isRead = request.body() == null;
    boolean hasId = request.id() != null && request.id().equals(Json.text(body, "id"));
    if (status == 200 || status == 201) {
      return isRead ? !body.isEmpty() : hasId || (request.id() == null && body.get("results") instanceof JsonArray);
    }
    boolean hasTexts = body.get("code") instanceof JsonPrimitive code && code.isString() && body.has("detail");
    if (status < 400 || !Objects.equals(Json.integer(body, "status"), status) || !hasTexts || body.has("type")) {
      return false;
    }
    // Proxies also write problem details, so a verdict on a payment needs more than the right shape.
    boolean isVerdict = !isRead && List.of(409, 422, 429, 503).contains(status);
    return !isVerdict || namesCluster || hasId || DISTINCT_CODES.contains(Json.text(body, "code"));
  }

  private static JsonObject describeForeign(ResponseInfo incoming, JsonObject body) {
    String said = Json.text(body, body.has("detail") ? "detail" : "message");
    JsonObject description = new JsonObject();
    description.addProperty("detail", incoming.statusCode() / 100 == 3
        ? "redirected to " + header(incoming, "Location") + ": check the gateway URL"
        : FOREIGN + (said == null ? "" : ": %.200s".formatted(said)));
    return description;
  }

  private int statusOf(JsonObject row) {
    return Objects.requireNonNullElse(Json.integer(row, "status"), status);
  }

  private static JsonObject parse(String text, ResponseInfo incoming) throws IOException {
    try {
      return JsonParser.parseString(text) instanceof JsonObject object ? object : new JsonObject();
    } catch (JsonParseException cause) {
      if (incoming.statusCode() == 200 && hasType(incoming, "application/json")) {
        throw new IOException("the response was cut off", cause);
      }
      return new JsonObject();
    }
  }

  /** Checks an export's first and last line. A journal that is cut off would still look valid. */
  private static JsonObject unframe(String text) throws IOException {
    int start = text.indexOf('\n') + 1;
    boolean hasBegin = start > 0 && text.startsWith(FRAME_BEGIN);
    String last = hasBegin ? FRAME_END + text.substring(FRAME_BEGIN.length(), start) : "";
    if (!hasBegin || !text.endsWith(last)) {
      throw new IOException("the response was cut off");
    }
    JsonObject file = new JsonObject();
    file.addProperty("text", text.substring(start, text.length() - last.length()));
    return file;
  }

  private static String header(ResponseInfo incoming, String name) {
    return incoming.headers().firstValue(name).orElse("");
  }
}
