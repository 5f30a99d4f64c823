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
import raftbank.Bank;
import raftbank.Transfer;

/** The same as ../go/load. */
public final class Load {
  private static final BigDecimal AMOUNT = new BigDecimal("10.00");

  private Load() {}

  public static void main(String[] arguments) throws InterruptedException, ExecutionException {
    Bank bank = Bank.builder(arguments[0]).token(arguments[1]).build();
    int callers = Integer.parseInt(arguments[2]);
    String[] users = new String[Integer.parseInt(arguments[3])];
    Arrays.setAll(users, "user:%06d"::formatted);
    ExecutorService threads = Executors.newFixedThreadPool(callers);
    try (Scanner input = new Scanner(System.in, StandardCharsets.UTF_8)) {
      while (input.hasNextLong()) {
        long duration = Duration.ofSeconds(input.nextLong()).toNanos();
        long start = System.nanoTime();
        long cpuBefore = cpuNanos();
        Callable<Long> caller = () -> {
          long paid = 0;
          for (; System.nanoTime() - start < duration; paid++) {
            pay(bank, users);
          }
          return paid;
        };
        double count = 0;
        for (Future<Long> paid : threads.invokeAll(Collections.nCopies(callers, caller))) {
          count += paid.get();
        }
        System.out.println(count * 1e9 / (System.nanoTime() - start) + " " + (cpuNanos() - cpuBefore) / 1000 / count);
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
