package raftbank;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

/**
 * A whole response.
 *
 * @param body of a file: its {@code text}. Empty if something other than a gateway has responded, such as a proxy
 */
record Response(int status, long retryAfterNanos, JsonObject body) {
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

  /** Reads it until the deadline and up to a limit, and detects one that was cut off. */
  static Response read(HttpResponse<Body> incoming, boolean isFile, long deadline)
      throws IOException, InterruptedException {
    int status = incoming.statusCode();
    boolean hasFile = isFile && status == 200;
    int bytesMax = hasFile ? FILE_BYTES_MAX : JSON_BYTES_MAX;
    ByteArrayOutputStream bytes = new ByteArrayOutputStream(256);
    while (incoming.body().readInto(bytes, deadline - System.nanoTime())) {
      if (bytes.size() > bytesMax) {
        throw new TooLong(bytesMax);
      }
    }
    String text = bytes.toString(StandardCharsets.UTF_8);
    JsonObject body = hasFile ? unframe(text) : parse(text, incoming);
    if (status >= 300 && status < 400) {
      body.addProperty("detail", "redirected to " + header(incoming, "Location") + ": check the gateway URL");
    }
    String seconds = header(incoming, "Retry-After");
    boolean hasSeconds = !seconds.isEmpty() && seconds.matches("[0-9]{1,9}");
    return new Response(status, hasSeconds ? TimeUnit.SECONDS.toNanos(Long.parseLong(seconds)) : 0, body);
  }

  static boolean hasType(HttpResponse<?> incoming, String mediaType) {
    return header(incoming, "Content-Type").toLowerCase(Locale.ROOT).startsWith(mediaType);
  }

  static Problem problem(int status, JsonObject reply) {
    String code = Objects.requireNonNullElse(Json.text(reply, "code"), "http_" + status);
    String message = Objects.requireNonNullElse(Json.text(reply, "detail"), "not from a raftbank gateway");
    Integer step = Json.integer(reply, reply.has("step") ? "step" : "leg");
    boolean duplicate = "true".equals(Json.text(reply, "duplicate"));
    return new Problem(code, message, null, Json.text(reply, "account"), step, duplicate, null);
  }

  /** The results of a batch. */
  List<JsonObject> rows() {
    if (!(body.get("results") instanceof JsonArray rows)) {
      return List.of();
    }
    return rows.asList().stream().map(row -> row instanceof JsonObject object ? object : new JsonObject()).toList();
  }

  /** A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row. */
  boolean isServerError() {
    return status >= 500 || rows().stream().anyMatch(row -> statusOf(row) >= 500);
  }

  /** What is said of a whole batch is said of each row. */
  void deliverTo(List<Operation> operations) {
    List<JsonObject> rows = rows();
    for (int at = 0; at < operations.size(); at++) {
      boolean hasRow = at < rows.size();
      operations.get(at).received(hasRow ? statusOf(rows.get(at)) : status, hasRow ? rows.get(at) : body);
    }
  }

  private int statusOf(JsonObject row) {
    return Objects.requireNonNullElse(Json.integer(row, "status"), status);
  }

  private static JsonObject parse(String text, HttpResponse<?> incoming) throws IOException {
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

  private static String header(HttpResponse<?> incoming, String name) {
    return incoming.headers().firstValue(name).orElse("");
  }
}
