package raftbank;

import java.time.LocalDate;

/**
 * A range that includes both ends. Each is a value date such as {@code 2026-11-30}, an RFC 3339 time, a relative time
 * such as {@code -7d}, or a {@link #block}. An end that is null is open.
 */
public record Span(String from, String to) {
  public static final Span ALL = new Span(null, null);

  public Span {
    if ("".equals(from) || "".equals(to)) {
      throw new IllegalArgumentException("an end of the span is empty: pass null for an open end");
    }
  }

  /** Writes a height as an end of a span, such as {@code block:2027}. */
  public static String block(long height) {
    return "block:" + height;
  }

  public static Span of(String from, String to) {
    return new Span(from, to);
  }

  public static Span ofDays(LocalDate first, LocalDate last) {
    return new Span(first.toString(), last.toString());
  }
}
