package raftbank;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.SocketException;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpTimeoutException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertificateException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.regex.Pattern;
import javax.net.ssl.SSLException;

/** Makes attempts at one gateway, and tells whether they may have arrived. It follows no redirect. */
final class Link {
  private static final Pattern LOOPBACK = Pattern.compile("localhost|127(\\.[0-9]+){3}|\\[::1]");

  final AtomicBoolean wasWarnedOf = new AtomicBoolean();
  /** When it last answered a call. */
  volatile long answeredAt = Gateways.longAgo();
  /** When a write or a probe last showed that it reaches a quorum. */
  volatile long heardAt = Gateways.longAgo();
  final AtomicLong probedAt = new AtomicLong(Gateways.longAgo());
  final Pool pool;
  final String url;
  final String base;
  private final String host;
  private final String authorization;

  /** A {@code body} makes it a POST. */
  @SuppressWarnings("ArrayRecordComponent")
  record Request(String target, Map<String, String> headers, String id, byte[] body, boolean isFile) {
    static Request status(Map<String, String> headers) {
      return new Request("/v1/status", headers, null, null, false);
    }

    boolean isDownload() {
      return isFile || (body == null && target.split("\\?", 2)[0].endsWith("/statement"));
    }
  }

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

    /** For the log. The messages of other causes can quote the response. */
    String reason() {
      Throwable cause = getCause();
      if (isUntrusted) {
        return getMessage();
      }
      if (cause instanceof HttpTimeoutException || cause instanceof InterruptedException) {
        return "no response in time";
      }
      boolean isOfNetwork =
          cause instanceof SocketException || cause instanceof UnknownHostException || cause instanceof SSLException;
      return isOfNetwork ? cause.toString() : "no complete response";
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
    this.url = url;
    base = url.replaceAll("/+$", "");
    host = parsed.getHost();
    authorization = "Bearer " + token.strip();
    pool = poolOf.apply(parsed.getAuthority());
  }

  /** Sends a request and reads its response, within the attempt's time. */
  Response exchange(Request request, String cluster, Attempt attempt) throws Failure {
    HttpRequest.Builder outgoing = builder(request, cluster);
    if (request.body() != null) {
      boolean isProbe = !request.equals(attempt.request);
      outgoing.POST(isProbe ? HttpRequest.BodyPublishers.ofByteArray(request.body()) : attempt.gatedBody());
    }
    if (request.id() != null) {
      outgoing.header("Idempotency-Key", request.id());
    }
    HttpClient client = null;
    try (Body body = new Body()) {
      // HttpClient would resolve the name in this thread too, and then connect however late it has become.
      InetAddress.getAllByName(host);
      while (attempt.needsTurn && !pool.turns.tryAcquire(attempt.patience.nanos(body), TimeUnit.NANOSECONDS)) {
        // The calls that have the turns may be waiting for a silent gateway, so this wait is watched too.
      }
      try {
        client = pool.client();
        attempt.client = client;
        body.open(client, outgoing.build(), attempt.patience);
        Response response = Response.read(body, request, attempt.patience);
        pool.markUsed(client);
        return response;
      } finally {
        pool.turns.release(attempt.needsTurn ? 1 : 0);
      }
    } catch (IOException | InterruptedException cause) {
      boolean wasConnected = client != null && !(cause instanceof ConnectException);
      Failure failure = failure(cause, attempt.request.body() == null ? wasConnected : attempt.shut());
      // Whatever has silenced this connection has probably silenced the idle ones too, and each would cost an attempt.
      boolean isBusy = cause instanceof HttpTimeoutException && answeredAt - attempt.startedAt > 0;
      if (wasConnected && (isBusy || cause instanceof InterruptedException)) {
        pool.suspect();
      } else if (wasConnected && !failure.isUntrusted) {
        pool.drop(client);
      }
      throw failure;
    }
  }

  /** Takes no turn in the pool, because a busy gateway would then look silent. */
  Response probe(Request request, String cluster, Patience patience) throws IOException, InterruptedException {
    try (Body body = new Body()) {
      body.open(pool.client(), builder(request, cluster).build(), patience);
      return Response.read(body, request, patience);
    }
  }

  /** Opens an event stream, up to its headers. */
  void subscribe(Request request, String cluster, String cursor, Body body, Patience patience)
      throws IOException, InterruptedException {
    HttpRequest.Builder outgoing = builder(request, cluster).header("Accept", "text/event-stream");
    if (cursor != null) {
      outgoing.header("Last-Event-ID", cursor);
    }
    body.open(pool.client(), outgoing.build(), patience);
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

  private HttpRequest.Builder builder(Request request, String cluster) {
    HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create(base + request.target()))
        .header("Authorization", authorization).header("Content-Type", "application/json")
        .header("User-Agent", "raftbank-java");
    request.headers().forEach(builder::setHeader);
    return cluster == null ? builder : builder.header(Response.CLUSTER_HEADER, cluster);
  }
}
