package raftbank;

import com.google.gson.JsonObject;

/** A request to any route of the HTTP API, for {@link Bank#call}. It is immutable. */
public final class Call {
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
   * A write under an id. The body is a map or a record, and is sent as it is, without its nulls. The API reads a
   * missing amount as "everything", so prefer a typed call.
   */
  public static Call post(String id, String path, Object body) {
    if (!(Json.GSON.toJsonTree(body) instanceof JsonObject json)) {
      throw new IllegalArgumentException("the body must be a map or a record");
    }
    return new Call(below(path), Query.NONE, Fields.require("the id", id), json);
  }

  /** Adds a parameter to the query. */
  public Call with(String name, Object value) {
    if (name.equals("dry_run")) {
      throw new IllegalArgumentException("use Bank.dryRun in place of the parameter dry_run");
    }
    return new Call(path, query.with(name, Fields.require(name, value)), id, body);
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
