import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.HexFormat;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.LongAdder;
import raftbank.Bank;
import raftbank.NotExecutedException;
import raftbank.Transfer;
import raftbank.UnknownOutcomeException;

/** The same as ../go/load. */
public final class Load {
  private static final BigDecimal AMOUNT = new BigDecimal("10.00");

  private Load() {}

  public static void main(String[] arguments) throws InterruptedException, ExecutionException {
    Duration timeout = Duration.ofMillis(Long.parseLong(arguments[4]));
    Bank bank = Bank.builder(arguments[0].split(",")).token(arguments[1]).timeout(timeout).build();
    int callers = Integer.parseInt(arguments[2]);
    String[] users = new String[Integer.parseInt(arguments[3])];
    Arrays.setAll(users, "user:%06d"::formatted);
    ExecutorService threads = Executors.newFixedThreadPool(callers);
    try (Scanner input = new Scanner(System.in, StandardCharsets.UTF_8)) {
      while (input.hasNextLong()) {
        long duration = Duration.ofSeconds(input.nextLong()).toNanos();
        long start = System.nanoTime();
        long cpuBefore = cpuNanos();
        LongAdder paid = new LongAdder();
        LongAdder failed = new LongAdder();
        Callable<Void> caller = () -> {
          while (System.nanoTime() - start < duration) {
            try {
              pay(bank, users);
              paid.increment();
            } catch (UnknownOutcomeException | NotExecutedException timedOut) {
              failed.increment();
            }
          }
          return null;
        };
        for (Future<Void> ended : threads.invokeAll(Collections.nCopies(callers, caller))) {
          ended.get();
        }
        double seconds = (System.nanoTime() - start) / 1e9;
        System.out.println(paid + " " + failed + " " + seconds + " " + (cpuNanos() - cpuBefore) / 1000);
      }
    } finally {
      threads.shutdown();
    }
  }

  private static long cpuNanos() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
  }

  private static void pay(Bank bank, String[] users) {
    ThreadLocalRandom random = ThreadLocalRandom.current();
    int payer = random.nextInt(users.length);
    int payee = (payer + 4 + 2 * random.nextInt(1000)) % users.length;
    String id = HexFormat.of().toHexDigits(random.nextLong()) + HexFormat.of().toHexDigits(random.nextLong());
    bank.transfer(id, Transfer.of(users[payer], users[payee], AMOUNT));
  }
}
