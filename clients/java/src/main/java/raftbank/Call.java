package raftbank;

import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.List;

/** A request to any route of the HTTP API, for {@link Bank#call}. It is immutable. */
public final class Call {
  private static final Gson KEEPING_NULLS = Json.GSON.newBuilder().serializeNulls().create();
  /** The API reads the absence of these fields as "everything". */
  private static final List<String> LIMITS = List.of("amount", "step", "leg", "prefix");

  final String path;
  final Query query;
  final String id;
  final JsonObject body;

  private Call(String path, Query query, String id, JsonObject body) {
    this.path = path;
    this.query = query;
    this.id = id;
    this.body = body;
  }

  /** A read. The path starts with {@code /v1/}, and is already escaped. */
  public static Call get(String path) {
    return new Call(below(path), Query.NONE, null, null);
  }

  /**
   * A write under an id. The body is a map or a record, and is sent as it is, without its nulls. A capture or a
   * refund without an amount moves the whole remainder, so an amount, a step or a prefix that is null is an error.
   */
  public static Call post(String id, String path, Object body) {
    if (!(Json.GSON.toJsonTree(body) instanceof JsonObject json)) {
      throw new IllegalArgumentException("the body must be a map or a record");
    }
    requireLimits(KEEPING_NULLS.toJsonTree(body));
    return new Call(below(path), Query.NONE, Fields.require("the id", id), json);
  }

  /** Adds a parameter to the query. */
  public Call with(String name, Object value) {
    if (name.equals("dry_run")) {
      throw new IllegalArgumentException("use Bank.dryRun in place of the parameter dry_run");
    }
    return new Call(path, query.with(name, Fields.require(name, value)), id, body);
  }

  private static void requireLimits(JsonElement part) {
    if (!(part instanceof JsonObject fields)) {
      return;
    }
    for (String name : LIMITS) {
      if (fields.has(name) && fields.get(name).isJsonNull()) {
        throw new IllegalArgumentException(name + " is null: pass a value, or a body that lacks this field");
      }
    }
    if (fields.get("steps") instanceof JsonArray steps) {
      steps.forEach(Call::requireLimits);
    }
  }

  private static String below(String path) {
    if (!path.matches("/v1/[^?#\\s]+")) {
      throw new IllegalArgumentException("the path " + path + " must start with /v1/, and have no query");
    }
    String rest = path.substring("/v1/".length());
    if (rest.equals("events") || rest.equals(Batch.PATH)) {
      throw new IllegalArgumentException("use Bank.events and Bank.transfers for " + path);
    }
    return rest;
  }
}
