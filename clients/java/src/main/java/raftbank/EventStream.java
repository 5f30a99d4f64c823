package raftbank;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.http.HttpResponse;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.Iterator;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Events, each once and in the order of the chain. One thread reads them, and any thread may close the stream.
 *
 * <p>It reconnects as needed, and logs why to the logger {@code raftbank} at the level DEBUG. Reading throws a
 * {@link WrongUsageException} with the code {@code unknown_cursor} if the cursor is not in this ledger, as after a
 * restore. It throws a {@link NotExecutedException} if the thread is interrupted, or a stream cannot catch up.
 */
public final class EventStream implements Iterable<Event>, AutoCloseable {
  private final Client client;
  private final EventOptions options;
  private final Set<EventStream> open;
  private final CountDownLatch closed = new CountDownLatch(1);
  private volatile Future<?> connecting;
  private volatile Body body;
  private Link link;
  private ServerSentEvents messages;
  private String cursor;
  private boolean hasCaughtUp;
  private int failures;
  private long failingSince;
  private long retryAfterNanos;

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
    while (!hasCaughtUp && !isClosed() && !Thread.currentThread().isInterrupted()) {
      try {
        if (messages == null) {
          messages = client.gateways().firstTrusted(this::connect);
        }
        Event event = read();
        if (event != null) {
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

  private ServerSentEvents connect(Link candidate) throws Link.Failure {
    link = candidate;
    long silence = options.silence.toNanos();
    long patience = options.follows ? silence : Math.min(silence, client.timeoutNanos() / client.gateways().count());
    Query query = Query.NONE.with("from", options.height).with("account", options.account)
        .with("follow", options.follows ? null : false);
    body = new Body();
    Future<HttpResponse<Body>> attempt = link.subscribe("/v1/events" + query.text(), cursor, body, patience);
    connecting = attempt;
    try {
      if (isClosed()) {
        disconnect();
      }
      HttpResponse<Body> incoming = attempt.get();
      if (incoming.statusCode() == 200 && Response.hasType(incoming, "text/event-stream")) {
        return new ServerSentEvents(body, silence);
      }
      Response response = Response.read(incoming, false, System.nanoTime() + patience);
      Problem problem = Response.problem(response.status(), response.body());
      if (response.status() != 408 && response.status() != 429 && response.status() < 500) {
        throw new WrongUsageException(problem);
      }
      retryAfterNanos = response.retryAfterNanos();
      throw new IOException(problem.message());
    } catch (ExecutionException failed) {
      throw link.failure(failed.getCause(), false);
    } catch (IOException | InterruptedException | CancellationException cause) {
      throw link.failure(cause, true);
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
      failures = event == null ? failures : 0;
      cursor = message.id() == null ? cursor : message.id();
      return event;
    } catch (IOException | InterruptedException | JsonParseException cause) {
      if (!isClosed()) {
        client.gateways().leave(link);
      }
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
    messages = null;
    failingSince = failures == 0 ? System.nanoTime() : failingSince;
    if (failure.isUntrusted) {
      close();
      throw new WrongUsageException(Problem.of("untrusted_certificate", failure.getMessage(), failure.getCause()));
    }
    if (!options.follows && System.nanoTime() - failingSince + retryAfterNanos >= client.timeoutNanos()) {
      close();
      String message = "the event stream did not catch up: " + failure.getMessage();
      throw new NotExecutedException(Problem.of("unreachable", message, failure.getCause()));
    }
    Gateways.LOG.log(Level.DEBUG, "reconnecting the event stream: {0}", failure.getMessage());
    long pause = Math.max(Client.backoff(failures++), Math.min(retryAfterNanos, options.silence.toNanos()));
    retryAfterNanos = 0;
    try {
      closed.await(pause, TimeUnit.NANOSECONDS);
    } catch (InterruptedException interrupt) {
      Thread.currentThread().interrupt();
    }
  }

  private void disconnect() {
    if (connecting != null) {
      connecting.cancel(true);
    }
    if (body != null) {
      body.close();
    }
  }
}
