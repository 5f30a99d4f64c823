import java.math.BigDecimal;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import raftbank.Bank;
import raftbank.Transfer;

/** The same as ../go/load. */
public final class Load {
  private static final BigDecimal AMOUNT = new BigDecimal("10.00");
  private static final AtomicLong PAID = new AtomicLong();

  private Load() {}

  public static void main(String[] arguments) throws InterruptedException {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    Bank bank = Bank.builder(arguments[0]).token(arguments[1]).build();
    String[] users = new String[Integer.parseInt(arguments[3])];
    Arrays.setAll(users, "user:%06d"::formatted);
    for (int caller = 0; caller < Integer.parseInt(arguments[2]); caller++) {
      new Thread(() -> pay(bank, users)).start();
    }
    Thread.sleep(1000 * Long.parseLong(arguments[4]));
    long start = System.nanoTime();
    long cpuBefore = cpuNanos();
    PAID.set(0);
    Thread.sleep(1000 * Long.parseLong(arguments[5]));
    double count = (double) PAID.get();
    System.out.println(count * 1e9 / (System.nanoTime() - start) + " " + (cpuNanos() - cpuBefore) / 1000 / count);
    System.exit(0);
  }

  private static long cpuNanos() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
  }

  private static void pay(Bank bank, String[] users) {
    ThreadLocalRandom random = ThreadLocalRandom.current();
    while (true) {
      int payer = random.nextInt(users.length);
      int payee = (payer + 4 + 2 * random.nextInt(1000)) % users.length;
      String id = HexFormat.of().toHexDigits(random.nextLong()) + HexFormat.of().toHexDigits(random.nextLong());
      bank.transfer(id, Transfer.of(users[payer], users[payee], AMOUNT));
      PAID.incrementAndGet();
    }
  }
}
