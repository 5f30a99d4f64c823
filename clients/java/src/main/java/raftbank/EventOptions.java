package raftbank;

import java.time.Duration;

/** Selects events. It is immutable. */
public final class EventOptions {
  /** Follows all events that the token may read, from the start of the ledger. */
  public static final EventOptions ALL = new EventOptions(null, 0, null, true, Duration.ofSeconds(30));

  final String cursor;
  final long height;
  final String account;
  final boolean follows;
  final Duration silence;

  private EventOptions(String cursor, long height, String account, boolean follows, Duration silence) {
    this.cursor = cursor;
    this.height = height;
    this.account = account;
    this.follows = follows;
    this.silence = silence;
  }

  /** Resumes after the last event that you processed. Null means that there was none. */
  public EventOptions after(String cursor) {
    // An empty cursor comes from a file that was cut off, and must not replay every event.
    if (cursor != null && !cursor.strip().matches("[!-~]+")) {
      throw new IllegalArgumentException("\"%.80s\" is not an event's cursor".formatted(cursor));
    }
    return new EventOptions(cursor == null ? null : cursor.strip(), height, account, follows, silence);
  }

  /** Starts at this block, unless there is a cursor. */
  public EventOptions from(long height) {
    return new EventOptions(cursor, height, account, follows, silence);
  }

  /** Only the events that concern this account. */
  public EventOptions account(String account) {
    return new EventOptions(cursor, height, Fields.require("account", account), follows, silence);
  }

  /** Ends the stream after every write that was acknowledged before it began. */
  public EventOptions untilCaughtUp() {
    return new EventOptions(cursor, height, account, false, silence);
  }

  /** Replaces a connection that is silent for this long. Keep-alives come every 10 seconds. Default: 30 seconds. */
  public EventOptions silence(Duration silence) {
    return new EventOptions(cursor, height, account, follows, Duration.ofNanos(Bank.nanos(silence)));
  }
}
