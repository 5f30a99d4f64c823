package raftbank;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.lang.ref.Cleaner;
import java.net.http.HttpResponse;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Events, each once and in the order of the chain. One thread reads them, and any thread may close the stream.
 *
 * <p>It reconnects as needed, and logs why to the logger {@code raftbank} at the level DEBUG. Reading throws a
 * {@link WrongUsageException} with the code {@code unknown_cursor} if the cursor is not in this ledger, as after a
 * restore. It throws a {@link NotExecutedException} if the thread is interrupted, or a stream cannot catch up.
 * A client that was running before the restore throws a {@link NotExecutedException} with the code
 * {@code other_cluster} instead of {@code unknown_cursor}.
 */
public final class EventStream implements Iterable<Event>, AutoCloseable {
  private static final Cleaner CLEANER = Cleaner.create();

  private final Client client;
  private final EventOptions options;
  private final Set<EventStream> open;
  private final CountDownLatch closed = new CountDownLatch(1);
  /** Closes the connection, at the latest when this stream is garbage collected. */
  private volatile Cleaner.Cleanable release;
  private Body body;
  private Link link;
  private ServerSentEvents messages;
  private String cursor;
  private boolean hasCaughtUp;
  /** Null unless an attempt has failed since the last event. */
  private Schedule schedule;
  private long failingSince;
  /** The response to the last attempt, if that was not a stream. */
  private Response refusal;
  /** The gateways that were tried since a stream last opened. */
  private final Set<Link> tried = new HashSet<>();
  private long tryingSince;
  /** The last rejection by one of them, or null. */
  private BankException rejection;

  EventStream(Client client, EventOptions options, Set<EventStream> open) {
    this.client = client;
    this.options = options;
    this.open = open;
    this.cursor = options.cursor;
  }

  /** Continues where an earlier iterator has stopped. {@code hasNext} waits for the next event. */
  @Override
  public Iterator<Event> iterator() {
    return Stream.generate(this::next).takeWhile(Objects::nonNull).iterator();
  }

  /** If the action throws, this releases the connection. Reading again continues after the event that failed. */
  @Override
  public void forEach(Consumer<? super Event> action) {
    try {
      iterator().forEachRemaining(action);
    } finally {
      disconnect();
      messages = null;
      body = null;
    }
  }

  /**
   * The position that the stream has reached, or null before it has one. Store it when a stream that is
   * {@link EventOptions#untilCaughtUp} has ended, so that the next poll skips the blocks that had no event for it.
   */
  public String cursor() {
    return cursor;
  }

  /** Ends the iteration, even while it waits. */
  @Override
  public void close() {
    closed.countDown();
    disconnect();
    open.remove(this);
  }

  private boolean isClosed() {
    return closed.getCount() == 0;
  }

  private Event next() {
    if (body == null) {
      IdleStreams.trim();
      link = client.gateways().current.get();
    }
    IdleStreams.remove(body);
    while (!hasCaughtUp && !isClosed() && !Thread.currentThread().isInterrupted()) {
      try {
        if (messages == null) {
          messages = connect();
        }
        Event event = read();
        if (event != null) {
          IdleStreams.add(body);
          return event;
        }
      } catch (Link.Failure failure) {
        recover(failure);
      } catch (BankException error) {
        close();
        throw error;
      }
    }
    // A regular end of a finite stream would say that the caller has seen everything.
    boolean isRegular = hasCaughtUp || (isClosed() && options.follows);
    close();
    if (!isRegular) {
      throw new NotExecutedException(Problem.of("aborted", "the event stream was stopped", null));
    }
    return null;
  }

  private ServerSentEvents connect() throws Link.Failure {
    Gateways gateways = client.gateways();
    refusal = null;
    if (tried.isEmpty()) {
      tryingSince = System.nanoTime();
    }
    tried.add(link);
    long silence = options.silence.toNanos();
    long deadline = System.nanoTime() + (options.follows ? silence : Math.min(silence, client.timeoutNanos()));
    Patience patience = unused -> Patience.until(deadline);
    Query query = Query.NONE.with("from", options.height).with("account", options.account)
        .with("follow", options.follows ? null : false);
    Link.Request request = new Link.Request("/v1/events" + query.text(), client.headers(), null, null, false);
    // The cleaner must not refer to this stream.
    Body opened = new Body();
    body = opened;
    release = CLEANER.register(this, () -> {
      IdleStreams.remove(opened);
      opened.close();
    });
    try {
      if (isClosed()) {
        disconnect();
      }
      link.subscribe(request, gateways.cluster.get(), cursor, body, patience);
      HttpResponse.ResponseInfo incoming = body.head;
      refusal = gateways.checkCluster(link, incoming.statusCode(), Response.clusterOf(incoming));
      if (refusal == null && incoming.statusCode() == 200 && Response.hasType(incoming, "text/event-stream")) {
        tried.clear();
        rejection = null;
        link.wasWarnedOf.set(false);
        return new ServerSentEvents(body, silence);
      }
      if (refusal == null) {
        refusal = Response.read(body, request, patience);
      }
      throw new IOException(refusal.problem().message());
    } catch (IOException | InterruptedException | CancellationException cause) {
      throw link.failure(cause, body.head != null);
    }
  }

  /** Returns null for a message that is no event. */
  private Event read() throws Link.Failure {
    try {
      ServerSentEvents.Message message = messages.next();
      if (message == null || message.name().equals("unavailable")) {
        throw new IOException(message == null ? "the gateway closed the stream" : message.data());
      }
      hasCaughtUp = message.name().equals("caught_up");
      Event event = message.name().isEmpty() ? decode(message) : null;
      schedule = event == null ? schedule : null;
      cursor = message.id() == null ? cursor : message.id();
      return event;
    } catch (IOException | InterruptedException | JsonParseException cause) {
      throw link.failure(cause, true);
    }
  }

  private static Event decode(ServerSentEvents.Message message) {
    JsonObject json = Json.decode(JsonParser.parseString(message.data()), JsonObject.class);
    json.addProperty("cursor", message.id());
    if (!json.has("last")) {
      json.addProperty("last", true);
    }
    // The gateway leaves out a value date that is the day of the block in UTC.
    if (!json.has("date") && json.has("time_ms")) {
      Instant time = Json.decode(json.get("time_ms"), Instant.class);
      json.addProperty("date", LocalDate.ofInstant(time, ZoneOffset.UTC).toString());
    }
    return Json.decode(json, Event.class);
  }

  private void recover(Link.Failure failure) {
    disconnect();
    // A stream that was closed while it worked is no reason to leave its gateway.
    if (isClosed() && messages != null) {
      return;
    }
    messages = null;
    if (schedule == null) {
      schedule = new Schedule(client.gateways());
      failingSince = System.nanoTime();
    }
    BankException fatal = reschedule(failure);
    // The other gateways may stay unreachable, and so never confirm the rejection.
    boolean isOverdue =
        tried.containsAll(client.gateways().links) && System.nanoTime() - tryingSince >= client.timeoutNanos();
    if (fatal == null && options.follows && isOverdue && !isClosed() && !Thread.currentThread().isInterrupted()) {
      fatal = rejection;
    }
    long pause = schedule.pauseNanos();
    boolean isLate = schedule.hasTriedAll() && System.nanoTime() - failingSince + pause >= client.timeoutNanos();
    if (fatal == null && !options.follows && isLate) {
      String message = "the event stream did not catch up: " + failure.getMessage();
      fatal = new NotExecutedException(Problem.of("unreachable", message, failure.getCause()));
    }
    if (fatal != null) {
      close();
      throw fatal;
    }
    Gateways.LOG.log(Level.DEBUG, "reconnecting the event stream: {0}", failure.getMessage());
    try {
      closed.await(pause, TimeUnit.NANOSECONDS);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
    link = schedule.next();
  }

  /** Returns an error that no gateway will mend, or null. */
  private BankException reschedule(Link.Failure failure) {
    if (refusal != null && refusal.status() >= 400 && !refusal.isTemporary() && !refusal.isRejection()) {
      return new WrongUsageException(refusal.problem());
    }
    boolean isStopped = isClosed() || Thread.currentThread().isInterrupted();
    String reason = refusal == null ? failure.reason() : refusal.reason();
    client.gateways().leave(link, isStopped ? null : reason);
    if (failure.isUntrusted) {
      Problem problem = Problem.of("untrusted_certificate", failure.getMessage(), failure.getCause());
      return schedule.rejected(link) ? new WrongUsageException(problem) : null;
    }
    if (refusal != null && refusal.isOtherCluster()) {
      client.gateways().noteConflict(link);
      rejection = new NotExecutedException(refusal.problem());
      return schedule.rejected(link) ? rejection : null;
    }
    if (refusal == null || Response.isTemporary(refusal.status())) {
      schedule.failed(link, refusal == null ? 0 : Math.min(refusal.retryAfterNanos(), options.silence.toNanos()));
      return null;
    }
    rejection = new WrongUsageException(refusal.problem());
    return schedule.rejected(link) ? rejection : null;
  }

  private void disconnect() {
    if (release != null) {
      release.clean();
    }
  }
}
