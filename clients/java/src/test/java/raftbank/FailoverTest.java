package raftbank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftbank.ClientTest.respond;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The rules for leaving a gateway that the scenarios of tests/clients do not reach. */
@Timeout(120)
class FailoverTest {
  private static final Logger LOG = Logger.getLogger("raftbank");
  private static final String CLUSTER = "1".repeat(64);
  private static final HttpHandler READY = closing(respond(200, "{'leader':'n1'}"));
  private static final HttpHandler CURRENT = closing(respond(200, "{'id':'a'}"));
  private static final HttpHandler STALE = closing(respond(200, "{'id':'a','stale':true}"));
  private static final HttpHandler DOWN = closing(respond(502, "?"));

  private final List<HttpServer> servers = new ArrayList<>();

  private static HttpHandler closing(HttpHandler handler) {
    return exchange -> {
      try (exchange) {
        handler.handle(exchange);
      }
    };
  }

  private static HttpHandler inTurn(HttpHandler... handlers) {
    AtomicInteger count = new AtomicInteger();
    return exchange -> handlers[count.getAndIncrement() % handlers.length].handle(exchange);
  }

  private static Bank bank(String... urls) {
    return Bank.builder(urls).token("s3cret").cluster(CLUSTER).timeout(Duration.ofMinutes(1)).build();
  }

  private String gateway(HttpHandler status, HttpHandler rest) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    servers.add(server);
    server.createContext("/v1/status", status);
    server.createContext("/", rest);
    server.start();
    return "http://127.0.0.1:" + server.getAddress().getPort();
  }

  @AfterEach
  void stop() {
    LOG.setFilter(null);
    servers.forEach(server -> server.stop(0));
  }

  @Test
  void onlyTheFirstOfSeveralSlowCallsIsRepeatedEarly() throws IOException {
    AtomicInteger lookups = new AtomicInteger();
    Bank bank = bank(gateway(READY, exchange -> lookups.incrementAndGet())).withTimeout(Duration.ofMillis(500));
    for (int call = 0; call < 4; call++) {
      assertThrows(NotExecutedException.class, () -> bank.request("a"));
    }
    assertTrue(lookups.get() <= 4 + 1, lookups + " lookups");
  }

  @Test
  void warningIsRepeatedOnlyAfterTheGatewayHasAnswered() throws IOException {
    List<String> warnings = new ArrayList<>();
    LOG.setFilter(entry -> !warnings.add(entry.getMessage()));
    String first = gateway(READY, inTurn(DOWN, CURRENT, STALE));
    String second = gateway(READY, inTurn(CURRENT, DOWN));
    Bank bank = bank(first, second);
    for (int call = 0; call < 3; call++) {
      bank.request("a");
    }
    String leaving = "leaving the gateway ";
    assertEquals(List.of(leaving + first + ": HTTP 502", leaving + second + ": HTTP 502",
        leaving + first + ": its answer is stale"), warnings);
  }

  @Test
  void streamWarnsOfAFailoverButNotOfItsEnd() throws IOException {
    List<String> warnings = new ArrayList<>();
    LOG.setFilter(entry -> !warnings.add(entry.getMessage()));
    String down = gateway(READY, DOWN);
    Bank bank = bank(down, gateway(READY, closing(respond(200, "event: caught_up\ndata: {}\n\n"))));
    bank.events(EventOptions.ALL.untilCaughtUp()).forEach(event -> {});
    assertEquals(List.of("leaving the gateway " + down + ": HTTP 502"), warnings);
  }

  @Test
  void interruptEndsTheAttemptAndItsProbe() throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
      String url = "http://127.0.0.1:" + silent.getLocalPort();
      Bank bank = bank(url, url);
      FutureTask<String> call = new FutureTask<>(() -> {
        String code = assertThrows(NotExecutedException.class, () -> bank.request("a")).code();
        return code + " " + Thread.interrupted();
      });
      Thread caller = new Thread(call);
      caller.start();
      try (Socket attempt = silent.accept(); Socket probe = silent.accept()) {
        caller.interrupt();
        assertEquals("aborted true", call.get());
        for (Socket each : List.of(attempt, probe)) {
          each.setSoTimeout(30_000);
          each.getInputStream().readAllBytes();
        }
      }
    }
  }
}
