package raftbank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static raftbank.LedgerTest.assertValues;
import static raftbank.LedgerTest.eur;
import static raftbank.LedgerTest.pay;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** What no real gateway of today shows. The faults of networks are in the scenarios of tests/clients. */
class ClientTest {
  private static final String COMMITTED = "{'id':'a','outcome':'committed','height':1,'novel':{'x':[1]}}";
  private static final InetSocketAddress ANY_PORT = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);

  private final Queue<HttpHandler> handlers = new ConcurrentLinkedQueue<>();
  private HttpServer server;

  static HttpHandler respond(int status, String body) {
    return exchange -> {
      exchange.getResponseHeaders().add("Content-Type", body.startsWith("event") ? "text/event-stream" : "text/html");
      exchange.sendResponseHeaders(status, 0);
      exchange.getResponseBody().write(body.replace('\'', '"').getBytes(StandardCharsets.UTF_8));
    };
  }

  /** Responds to each request with the next handler. */
  private Bank.Builder serve(HttpServer unstarted, HttpHandler... all) {
    server = unstarted;
    handlers.addAll(List.of(all));
    server.createContext("/", exchange -> {
      try (exchange) {
        exchange.getRequestBody().readAllBytes();
        boolean isProbe = exchange.getRequestURI().getPath().equals("/v1/status");
        (isProbe ? respond(200, "{'cluster':'%064d'}".formatted(1)) : handlers.remove()).handle(exchange);
      }
    });
    server.start();
    String scheme = server instanceof HttpsServer ? "https" : "http";
    return Bank.builder(scheme + "://127.0.0.1:" + server.getAddress().getPort()).token("s3cret");
  }

  private Bank serve(HttpHandler... all) throws IOException {
    return serve(HttpServer.create(ANY_PORT, 0), all).build();
  }

  @AfterEach
  void stop() {
    server.stop(0);
    assertEquals(0, handlers.size());
  }

  @Test
  void nullsAndMalformedValuesSendNothing() throws IOException {
    Bank bank = serve();
    for (Executable mistake : List.<Executable>of(
        () -> Refund.of("p", null), () -> Capture.of("h", null), () -> Draw.of(List.of("a"), "b", null),
        () -> RefundAll.of(""), () -> bank.transfer(null, pay("1")), () -> bank.transfer("a", pay("1E+999999999")),
        () -> bank.transfer("a", pay("1").withMemo("🎉".substring(0, 1))), () -> bank.holds(null),
        () -> bank.accountReceipt("a", null), () -> EventOptions.ALL.after(""), () -> Search.ALL.account(null),
        () -> bank.hold("a", Hold.of("a", "b", eur("1"), Duration.ofMillis(600))),
        () -> bank.accounts(""), () -> Span.of("", null),
        () -> Bank.builder("http://bank.example").token("t").build())) {
      assertThrows(IllegalArgumentException.class, mistake);
    }
    for (String id : List.of(" a", "\"a\"", "a/1")) {
      assertEquals("bad_id", assertThrows(WrongUsageException.class, () -> bank.transfer(id, pay("1"))).code());
    }
  }

  @Test
  void rawCallDropsNoNullThatLimitsIt() throws IOException {
    record Reversal(BigDecimal amount, Integer step, String memo) {}
    for (Reversal body : List.of(new Reversal(null, 0, ""), new Reversal(eur("1"), null, ""))) {
      assertThrows(IllegalArgumentException.class, () -> Call.post("a", "/v1/requests/p/reverse", body));
      Map<String, Object> transaction = Map.of("steps", List.of(body));
      assertThrows(IllegalArgumentException.class, () -> Call.post("a", "/v1/transactions", transaction));
    }
    Call lacksMemo = Call.post("a", "/v1/requests/p/reverse", new Reversal(eur("1"), 0, null));
    assertEquals(1, serve(respond(201, COMMITTED)).call(lacksMemo, Committed.class).height());
  }

  @Test
  void unknownFieldsCodesAndStepsAreNoError() throws IOException {
    Bank bank = serve(respond(201, COMMITTED),
        respond(422, "{'status':422,'id':'a','code':'novel','detail':'no','more':1}"),
        respond(200, "{'id':'a','verb':'transaction','steps':[{'op':'novel','x':{}}]}"),
        respond(200, "event: novel\ndata: 1\n\nid: 1-0\r\ndata: {'verb':'novel','x':1}\r\n\r\n"));
    assertEquals(1, bank.transfer("a", pay("1")).height());
    assertEquals("novel", assertThrows(RefusedException.class, () -> bank.transfer("a", pay("1"))).code());
    assertEquals("novel", bank.request("a").steps().get(0).op());
    try (EventStream events = bank.events(EventOptions.ALL)) {
      Event event = events.iterator().next();
      assertValues("novel, 1-0", event.verb(), event.cursor());
    }
  }

  @Test
  void forEachContinuesAfterItsActionThrew() throws IOException {
    List<String> seen = new ArrayList<>();
    Bank bank = serve(respond(200, "event: ready\ndata: {}\n\nid: 1-0\ndata: {}\n\nid: 2-0\ndata: {}\n\n"), exchange -> {
      assertEquals("1-0", exchange.getRequestHeaders().getFirst("Last-Event-ID"));
      respond(200, "event: ready\ndata: {}\n\nid: 2-0\ndata: {}\n\nevent: caught_up\ndata: {}\n\n").handle(exchange);
    });
    try (EventStream events = bank.events(EventOptions.ALL.untilCaughtUp())) {
      assertThrows(IllegalStateException.class, () -> events.forEach(event -> {
        throw new IllegalStateException();
      }));
      events.forEach(event -> seen.add(event.cursor()));
    }
    assertEquals(List.of("2-0"), seen);
  }

  @Test
  void laterRejectionDoesNotSettleAnEarlierAttempt() throws IOException {
    Bank bank = serve(exchange -> {}, respond(401, "{'status':401,'code':'unauthorized','detail':'no'}"));
    BankException error = assertThrows(UnknownOutcomeException.class, () -> bank.transfer("a", pay("1")));
    assertEquals("unauthorized", error.code());
  }

  @Test
  void proxyNeitherConfirmsNorRefuses() throws IOException {
    Bank bank = serve(respond(200, "<html>"), respond(502, "?"), respond(200, COMMITTED), respond(422, "<html>"));
    bank.transfer("a", pay("1"));
    assertEquals("http_422", assertThrows(UnknownOutcomeException.class, () -> bank.transfer("b", pay("1"))).code());
  }

  @Test
  void unreadableResultOfAWriteIsUnknown() throws IOException {
    Bank bank = serve(respond(201, "{'id':'a','balances':[7]}"));
    assertEquals("malformed", assertThrows(UnknownOutcomeException.class, () -> bank.transfer("a", pay("1"))).code());
  }

  @Test
  void privateCa(@TempDir Path dir) throws Exception {
    char[] password = "password".toCharArray();
    Path store = dir.resolve("keys.p12");
    String keytool = Path.of(System.getProperty("java.home"), "bin", "keytool").toString();
    assertEquals(0, new ProcessBuilder(keytool, "-genkeypair", "-keyalg", "EC", "-alias", "gateway", "-dname", "CN=t",
        "-ext", "san=ip:127.0.0.1", "-keystore", store.toString(), "-storepass", "password").start().waitFor());
    KeyStore keys = KeyStore.getInstance(store.toFile(), password);
    KeyManagerFactory managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    managers.init(keys, password);
    SSLContext tls = SSLContext.getInstance("TLS");
    tls.init(managers.getKeyManagers(), null, null);
    HttpsServer https = HttpsServer.create(ANY_PORT, 0);
    https.setHttpsConfigurator(new HttpsConfigurator(tls));
    Bank.Builder builder = serve(https, respond(201, COMMITTED));

    BankException untrusted = assertThrows(WrongUsageException.class, () -> builder.build().transfer("a", pay("1")));
    assertValues("untrusted_certificate, true", untrusted.code(), untrusted.getMessage().contains("Builder.trust"));
    String pem = "-----BEGIN CERTIFICATE-----\n"
        + Base64.getMimeEncoder().encodeToString(keys.getCertificate("gateway").getEncoded())
        + "\n-----END CERTIFICATE-----\n";
    Bank trusting = builder.trust(Files.writeString(dir.resolve("ca.pem"), pem)).build();
    assertEquals(1, trusting.transfer("a", pay("1")).height());
  }
}
