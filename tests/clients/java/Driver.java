import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonArray;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Security;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.stream.Stream;
import raftbank.Bank;
import raftbank.BankException;
import raftbank.BatchTransfer;
import raftbank.Call;
import raftbank.Capture;
import raftbank.Event;
import raftbank.EventOptions;
import raftbank.EventStream;
import raftbank.Hold;
import raftbank.HoldState;
import raftbank.Refund;
import raftbank.RefusedException;
import raftbank.Request;
import raftbank.Span;
import raftbank.Sweep;
import raftbank.Transfer;
import raftbank.UnknownOutcomeException;

/** Lets scenarios.py use the Java client. The protocol is described in driver.py, and each command is a method. */
public final class Driver {
  private static final Gson GSON = new GsonBuilder().serializeNulls().create();
  /** The default backend of {@code System.Logger}. It forgets the settings of a logger that nobody refers to. */
  private static final Logger LOG = Logger.getLogger("raftbank");

  private final List<String> warnings = new CopyOnWriteArrayList<>();
  private Bank.Builder builder;
  private String cluster;
  private Bank bank;
  private Iterator<Event> events;

  record Row(String id, String to, BigDecimal amount, String memo) {}

  private Driver() {}

  public static void main(String[] unused) throws IOException, ReflectiveOperationException {
    Security.setProperty("networkaddress.cache.ttl", "0");
    LOG.setUseParentHandlers(false);
    Driver driver = new Driver();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      System.out.println(GSON.toJson(driver.execute(JsonParser.parseString(line).getAsJsonArray())));
    }
  }

  private Object execute(JsonArray words) throws ReflectiveOperationException {
    String name = words.remove(0).getAsString().replace("_", "");
    Method command = Arrays.stream(Driver.class.getDeclaredMethods())
        .filter(each -> each.getName().equalsIgnoreCase(name)).findFirst().orElseThrow();
    Object[] arguments = new Object[words.size()];
    Arrays.setAll(arguments, at -> GSON.fromJson(words.get(at), command.getGenericParameterTypes()[at]));
    try {
      return command.invoke(this, arguments);
    } catch (InvocationTargetException failure) {
      if (failure.getCause() instanceof BankException error) {
        return describe(error);
      }
      throw failure;
    }
  }

  private static String kind(BankException error) {
    return error.getClass().getSimpleName().replaceAll("(Outcome)?Exception", "");
  }

  private static Map<String, Object> describe(BankException error) {
    Map<String, Object> reply = new HashMap<>(Map.of("error", kind(error)));
    reply.put("id", error.id());
    return reply;
  }

  private static Transfer payment(String to, long amount) {
    return Transfer.of("payer", to, BigDecimal.valueOf(amount));
  }

  private static long millis(double seconds) {
    return Math.round(seconds * 1000);
  }

  private static void impatiently(double seconds, Runnable call) throws InterruptedException {
    Thread caller = new Thread(call);
    caller.setUncaughtExceptionHandler((thread, error) -> {
      if (!(error instanceof BankException)) {
        error.printStackTrace();
        System.exit(1);
      }
    });
    caller.start();
    caller.join(millis(seconds));
    caller.interrupt();
    caller.join();
  }

  private static Field field(Class<?> type, String name) throws ReflectiveOperationException {
    Field field = type.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }

  void connect(String[] urls, String token, double timeout) {
    if (bank != null) {
      bank.close();
    }
    builder = Bank.builder(urls).token(token).timeout(Duration.ofMillis(millis(timeout)));
    bank = (cluster == null ? builder : builder.cluster(cluster)).build();
  }

  boolean pay(String id, String to, long amount) {
    return bank.transfer(id, payment(to, amount)).duplicate();
  }

  List<Boolean> payMany(List<String> ids, String to) {
    List<BatchTransfer> rows = ids.stream().map(id -> BatchTransfer.of(id, payment(to, 1))).toList();
    return bank.transfers(rows).stream().map(each -> each.committed().duplicate()).toList();
  }

  void checkout(List<String> orders, String shop, String fees) {
    for (String order : orders) {
      bank.hold(order, Hold.of("payer", shop, BigDecimal.TEN, Duration.ofMinutes(10)));
      bank.transaction(order + ":capture",
          List.of(Capture.of(order, new BigDecimal("8")), Transfer.of(shop, fees, BigDecimal.ONE)));
      bank.refund(order + ":refund", Refund.of(order + ":capture", new BigDecimal("3")).withStep(0));
    }
  }

  Map<String, Object> failBatch(List<Row> rows) {
    try {
      bank.transfers(rows.stream()
          .map(row -> BatchTransfer.of(row.id(), Transfer.of("payer", row.to(), row.amount()).withMemo(row.memo())))
          .toList());
      return null;
    } catch (BankException error) {
      Map<String, Object> reply = describe(error);
      reply.put("message", error.getMessage());
      reply.put("results", error.outcomes().isEmpty() ? null : error.outcomes().stream()
          .map(each -> List.of(each.id(), each.isCommitted() ? "Committed" : kind(each.error()))).toList());
      return reply;
    }
  }

  List<Object> overdraw(String id, String to) {
    try {
      return List.of(pay(id, to, 999_999));
    } catch (RefusedException error) {
      return List.of(error.duplicate(), error.getMessage());
    }
  }

  void payImpatiently(String id, String to, double seconds) throws InterruptedException {
    impatiently(seconds, () -> pay(id, to, 1));
  }

  boolean payWhilePolling(String id, String to, String earlier) throws InterruptedException {
    CompletableFuture<Boolean> payment =
        CompletableFuture.supplyAsync(() -> pay(id, to, 1), task -> new Thread(task).start());
    while (!payment.isDone()) {
      bank.receipt(earlier);
      Thread.sleep(50);
    }
    try {
      return payment.join();
    } catch (CompletionException failed) {
      throw failed.getCause() instanceof BankException error ? error : failed;
    }
  }

  void listenImpatiently(double seconds) throws InterruptedException {
    impatiently(seconds, () -> bank.events(EventOptions.ALL).iterator().next());
  }

  void readConcurrently(int count) {
    try {
      Stream.generate(() -> CompletableFuture.runAsync(() -> bank.balance("payer"), task -> new Thread(task).start()))
          .limit(count).toList().forEach(CompletableFuture::join);
    } catch (CompletionException failed) {
      throw failed.getCause() instanceof BankException error ? error : failed;
    }
  }

  void readWithNewClients(int count) {
    for (int done = 0; done < count; done++) {
      builder.build().balance("payer");
    }
  }

  /** Only delays the lookups. Java 17 has no interface for that, and 18 has renamed the field. */
  void resolve(List<String> addresses, double seconds) throws ReflectiveOperationException {
    InetAddress.getLoopbackAddress();
    boolean is17 = Runtime.version().feature() == 17;
    Field service = field(InetAddress.class, is17 ? "nameService" : "resolver");
    Object real = field(InetAddress.class, is17 ? "nameService" : "BUILTIN_RESOLVER").get(null);
    service.set(null, Proxy.newProxyInstance(null, new Class<?>[] {service.getType()}, (proxy, method, arguments) -> {
      Thread.sleep(millis(seconds));
      method.setAccessible(true);
      return method.invoke(real, arguments);
    }));
  }

  /** Ages the pool's view of the clock, because a JVM's clock cannot be set. */
  void skipTime(double seconds) throws ReflectiveOperationException {
    Class<?> pool = Class.forName("raftbank.Pool");
    Field offset = field(pool, "clockOffsetMillis");
    for (Object each : ((Map<?, ?>) field(pool, "SHARED").get(null)).values()) {
      offset.setLong(each, offset.getLong(each) - millis(seconds));
    }
  }

  /** It cannot freeze the thread that watches the idle connections. */
  boolean payAfterFreezing(String file, String id, String to, long amount) throws IOException, InterruptedException {
    Path frozen = Files.createFile(Path.of(file));
    for (boolean exists = true; exists; Thread.sleep(300)) {
      exists = Files.exists(frozen);
    }
    return pay(id, to, amount);
  }

  void expectCluster(String id) {
    cluster = id;
  }

  String payWithHeaders(String id, String to, Map<String, String> headers) {
    try {
      return bank.withHeaders(headers).transfer(id, payment(to, 1)).rawJson();
    } catch (IllegalArgumentException invalid) {
      return null;
    }
  }

  boolean isStale(String id) {
    return bank.request(id).stale();
  }

  void recordLog() {
    LOG.setLevel(Level.WARNING);
    LOG.setFilter(entry -> warnings.add(new SimpleFormatter().formatMessage(entry)));
  }

  List<String> warnings() {
    return warnings;
  }

  String statement(String account) {
    return bank.statement(account, Span.ALL).closing().toString();
  }

  void sweep(String id, String from, String to) {
    bank.sweep(id, Sweep.of(List.of(from), to));
  }

  String balanceAt(String account, long height) {
    return bank.balanceAt(account, Span.block(height)).balance().toString();
  }

  Long holdsOf(String account) {
    try {
      return bank.holds(account).count();
    } catch (IllegalArgumentException invalid) {
      return null;
    }
  }

  List<Object> poll(String account, String cursor) {
    List<String> ids = new ArrayList<>();
    try (EventStream stream = bank.events(EventOptions.ALL.account(account).after(cursor).untilCaughtUp())) {
      stream.forEach(event -> ids.add(event.id()));
      return List.of(ids, stream.cursor());
    }
  }

  List<String> facts(String holdId, String payment) {
    HoldState hold = bank.getHold(holdId);
    Request.RecordedRefund refund = bank.request(payment).refunds().get(0);
    return List.of(hold.notBy(), hold.metadata().get("order"), events.next().holdMetadata().get("order"), refund.id(),
        refund.amount().toString());
  }

  void failInHandlers(int count) {
    for (int failures = 0; failures < count; ) {
      try {
        for (Event event : bank.events(EventOptions.ALL)) {
          throw new UnknownOutcomeException("the handler fails", "timeout", event.id());
        }
      } catch (UnknownOutcomeException expected) {
        failures++;
      }
    }
  }

  void collectGarbage() {
    System.gc();
  }

  /** The JDK numbers its clients, so this also counts those that were garbage collected. */
  int countHttpClients() {
    return Thread.getAllStackTraces().keySet().stream().map(Thread::getName)
        .filter(name -> name.startsWith("HttpClient-"))
        .mapToInt(name -> Integer.parseInt(name.split("-")[1])).max().orElseThrow();
  }

  String export() {
    return bank.call(Call.get("/v1/export").with("format", "csv"), String.class);
  }

  void subscribe(String account, long height) {
    events = bank.events(EventOptions.ALL.account(account).from(height)).iterator();
  }

  String nextEvent() {
    return events.hasNext() ? events.next().id() : null;
  }

  void closeSoon() {
    CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS).execute(bank::close);
  }
}
