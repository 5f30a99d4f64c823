package raftbank;

import java.net.http.HttpClient;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import javax.net.ssl.SSLContext;

/** The connections to one gateway. An {@code HttpClient} cannot drop its idle ones, so it is replaced instead. */
final class Pool {
  /** Half of the requests that a gateway lets a token have in flight. Further calls wait, within their timeout. */
  private static final int REQUESTS_MAX = 256;
  /** After a longer suspension of the machine, the gateway may have closed the connections unnoticed. */
  private static final long SUSPENSION_MILLIS_MAX = Duration.ofSeconds(30).toMillis();
  private static final long SUSPICION_INTERVAL = Duration.ofSeconds(30).toNanos();
  /** Keeps a program that makes a client for each request from leaking connections and threads. */
  private static final Map<List<?>, Pool> SHARED = new ConcurrentHashMap<>();

  final Semaphore turns = new Semaphore(REQUESTS_MAX, true);
  private final SSLContext tls;
  private HttpClient client;
  /** It has had a response, so it may have idle connections. */
  private HttpClient used;
  /** The wall clock less {@code nanoTime}, which stands still while the machine is suspended. */
  private long clockOffsetMillis;
  private long suspectedAt = System.nanoTime() - SUSPICION_INTERVAL;

  private Pool(SSLContext tls) {
    this.tls = tls;
  }

  /** Shares the connections among the clients that are known to trust the same certificates. */
  static Pool of(String authority, SSLContext tls, List<Certificate> trusted) {
    return trusted == null ? new Pool(tls) : SHARED.computeIfAbsent(List.of(authority, trusted), key -> new Pool(tls));
  }

  synchronized HttpClient client() {
    long offset = System.currentTimeMillis() - System.nanoTime() / 1_000_000;
    if (client == null || offset - clockOffsetMillis > SUSPENSION_MILLIS_MAX) {
      // A proxy would get the token. The callbacks never block, so handing them to other threads would only cost time.
      HttpClient.Builder builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)
          .proxy(HttpClient.Builder.NO_PROXY).executor(Runnable::run);
      client = (tls == null ? builder : builder.sslContext(tls)).build();
    }
    clockOffsetMillis = offset;
    return client;
  }

  synchronized void markUsed(HttpClient succeeded) {
    used = succeeded;
  }

  /** An interrupt, a probe or a timeout under load may point to a dead connection, but mostly means impatience. */
  synchronized void suspect() {
    if (used != null && System.nanoTime() - suspectedAt >= SUSPICION_INTERVAL) {
      suspectedAt = System.nanoTime();
      drop(used);
    }
  }

  /** The garbage collector ends the old client and its thread, so a long outage must not make one for each attempt. */
  @SuppressWarnings("ReferenceEquality")
  synchronized void drop(HttpClient failed) {
    if (client == failed && used == failed) {
      client = null;
      used = null;
    }
  }
}
