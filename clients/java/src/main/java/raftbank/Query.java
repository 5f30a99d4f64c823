package raftbank;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;

/** The query string of a URL, with its question mark. */
record Query(String text) {
  static final Query NONE = new Query("");

  /** Leaves out a value that is null. */
  Query with(String name, Object value) {
    if (value == null) {
      return this;
    }
    return new Query(text + (text.isEmpty() ? "?" : "&") + escape(name) + "=" + escape(value.toString()));
  }

  Query with(Span span) {
    return with("from", span.from()).with("to", span.to());
  }

  /** A name or id in a path. Proxies remove the segments . and .., so the gateway takes and drops a leading ~. */
  static String segment(String what, String name) {
    Fields.require(what, name);
    return (name.startsWith(".") || name.startsWith("~") ? "~" : "") + escape(name);
  }

  private static String escape(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
  }
}
