package raftbank;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.regex.Pattern;

/** Makes attempts at one gateway, and tells whether they may have arrived. It follows no redirect. */
final class Link {
  private static final Pattern LOOPBACK = Pattern.compile("localhost|127(\\.[0-9]+){3}|\\[::1]");

  final AtomicBoolean wasWarnedOf = new AtomicBoolean();
  private final Pool pool;
  private final String base;
  private final String host;
  private final String authorization;

  /** A {@code body} makes it a POST. */
  @SuppressWarnings("ArrayRecordComponent")
  record Request(String target, String id, byte[] body, boolean isFile) {}

  /** An attempt without a complete response. */
  static final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    final boolean wasSent;
    final boolean isUntrusted;

    Failure(String message, Throwable cause, boolean wasSent, boolean isUntrusted) {
      super(message, cause);
      this.wasSent = wasSent;
      this.isUntrusted = isUntrusted;
    }
  }

  Link(String url, String token, boolean allowsPlaintext, Function<String, Pool> poolOf) {
    URI parsed = url.matches("https?://[^?#@\\s]+") ? URI.create(url) : null;
    if (parsed == null || parsed.getHost() == null) {
      throw new IllegalArgumentException("a gateway's URL is such as https://bank.example:8645, without a user or a "
          + "query, and without an underscore in its host");
    }
    if (parsed.getScheme().equals("http") && !LOOPBACK.matcher(parsed.getHost()).matches() && !allowsPlaintext) {
      throw new IllegalArgumentException(url + " would get the token in cleartext: use https or, for a development "
          + "container, call insecurePlaintext()");
    }
    if (token == null || !token.strip().matches("[ -~]+")) {
      throw new IllegalArgumentException("the token is missing, or is not one printed by `raftbank-httpd token add`");
    }
    base = url.replaceAll("/+$", "");
    host = parsed.getHost();
    authorization = "Bearer " + token.strip();
    pool = poolOf.apply(parsed.getAuthority());
  }

  /** Sends a request and reads its response, both until the deadline. */
  Response exchange(Request request, long deadline) throws Failure {
    HttpRequest.Builder outgoing = builder(request.target());
    Gate gate = request.body() == null ? null : new Gate(request.body(), deadline);
    if (gate != null) {
      outgoing.POST(gate);
    }
    if (request.id() != null) {
      outgoing.header("Idempotency-Key", request.id());
    }
    HttpClient client = null;
    try {
      // HttpClient would resolve the name in this thread too, and then connect however late it has become.
      InetAddress.getAllByName(host);
      if (!pool.turns.tryAcquire(deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
        throw new HttpTimeoutException("too many calls are in flight");
      }
      try (Body body = new Body()) {
        HttpClient current = pool.client();
        outgoing.timeout(until(deadline));
        client = current;
        Response response = Response.read(client.send(outgoing.build(), info -> body), request.isFile(), deadline);
        pool.markUsed(client);
        return response;
      } finally {
        pool.turns.release();
      }
    } catch (IOException | InterruptedException cause) {
      boolean wasConnected =
          client != null && !(cause instanceof ConnectException || cause instanceof HttpConnectTimeoutException);
      Failure failure = failure(cause, gate == null ? wasConnected : gate.shut());
      // Whatever has silenced this connection has probably silenced the idle ones too, and each would cost an attempt.
      if (wasConnected && !failure.isUntrusted) {
        pool.drop(client);
      }
      throw failure;
    }
  }

  /** Begins to open an event stream. */
  CompletableFuture<HttpResponse<Body>> subscribe(String target, String cursor, Body body, long timeoutNanos) {
    HttpRequest.Builder outgoing = builder(target).timeout(Duration.ofNanos(timeoutNanos))
        .header("Accept", "text/event-stream").header("Event-Stream-Version", "2");
    if (cursor != null) {
      outgoing.header("Last-Event-ID", cursor);
    }
    return pool.client().sendAsync(outgoing.build(), info -> body);
  }

  /** Keeps an interrupt for the caller to see. */
  Failure failure(Throwable cause, boolean wasSent) {
    if (cause instanceof InterruptedException) {
      Thread.currentThread().interrupt();
    }
    for (Throwable each = cause; each != null; each = each.getCause()) {
      if (each instanceof CertificateException) {
        String message = "the certificate of " + host + " is not trusted: " + each.getMessage();
        String advice = each.getCause() instanceof CertPathBuilderException ? "; pass its CA to Builder.trust" : "";
        return new Failure(message + advice, cause, false, true);
      }
    }
    String what = wasSent ? "no complete response from " : "cannot connect to ";
    return new Failure(what + base + ": " + cause, cause, wasSent, false);
  }

  private HttpRequest.Builder builder(String target) {
    return HttpRequest.newBuilder(URI.create(base + target)).header("Authorization", authorization)
        .header("Content-Type", "application/json").header("User-Agent", "raftbank-java");
  }

  private static Duration until(long deadline) throws HttpTimeoutException {
    long left = deadline - System.nanoTime();
    if (left <= 0) {
      throw new HttpTimeoutException("timed out");
    }
    return Duration.ofNanos(left);
  }

  /**
   * Releases a body only before the deadline, and knows whether it has. {@code HttpClient} asks for it once the headers
   * are on their way, and without it a gateway executes nothing.
   */
  private static final class Gate implements HttpRequest.BodyPublisher {
    private final HttpRequest.BodyPublisher body;
    private final long deadline;
    private boolean isShut;
    private boolean wasReleased;

    Gate(byte[] bytes, long deadline) {
      this.body = HttpRequest.BodyPublishers.ofByteArray(bytes);
      this.deadline = deadline;
    }

    /** Returns whether the body was released before. */
    synchronized boolean shut() {
      isShut = true;
      return wasReleased;
    }

    @Override
    public long contentLength() {
      return body.contentLength();
    }

    /** A body that is shorter than announced fails its request. */
    @Override
    public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
      (release() ? body : HttpRequest.BodyPublishers.noBody()).subscribe(subscriber);
    }

    /** Only once, because a system property can make {@code HttpClient} repeat a POST by itself. */
    private synchronized boolean release() {
      boolean isOpen = !isShut && deadline - System.nanoTime() > 0;
      isShut = true;
      wasReleased |= isOpen;
      return isOpen;
    }
  }
}
