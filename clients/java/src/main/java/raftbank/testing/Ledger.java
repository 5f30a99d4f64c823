package raftbank.testing;

import com.google.gson.JsonParser;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import raftbank.Bank;
import raftbank.Call;

/** A throwaway ledger for tests. It needs a POSIX shell. */
public final class Ledger implements AutoCloseable {
  private static final Duration START_MAX = Duration.ofMinutes(2);
  /** The paths of the ledger's Unix sockets must stay below about 100 bytes. */
  private static final int TEMPORARY_BYTES_MAX = 50;
  /** Runs a ledger until its input closes, and then deletes its directory. That also happens if the JVM is killed. */
  private static final String SUPERVISOR = """
      trap '' INT HUP
      dir=$1; shift
      exec 3<&0
      "$@" </dev/null >"$dir/log" 2>&1 3<&- &
      ledger=$!
      { read -r _ <&3; [ -e "$dir/exited" ] || kill $ledger; } &
      wait $ledger
      : >"$dir/exited"
      wait
      rm -rf "$dir"
      """;

  private final String token = UUID.randomUUID().toString().replace("-", "");
  private Process supervisor;
  private Path directory;
  private String url;
  private Bank bank;

  private Ledger() {}

  /**
   * Starts a new ledger, by default of one node. The flags are those of {@code bankctl dev up}, such as
   * {@code "--asset", "EUR"}.
   *
   * <p>It runs the container image {@code RAFTBANK_IMAGE} if that is set, with {@code RAFTBANK_ENGINE}, docker or
   * podman. Otherwise it runs {@code bankctl} from the directory {@code RAFTBANK_BIN}, or from {@code PATH}.
   */
  public static Ledger start(String... flags) {
    List<String> all = new ArrayList<>(List.of(flags));
    if (has(all, "--(dir|listen|token|no-http).*")) {
      throw new IllegalArgumentException("the flags --dir, --listen, --token and --no-http are not for a test");
    }
    if (!has(all, "(-n|--nodes).*")) {
      all.addAll(0, List.of("--nodes", "1"));
    }
    if (!has(all, "--relays.*")) {
      all.addAll(0, List.of("--relays", "1"));
    }
    Ledger ledger = new Ledger();
    try {
      ledger.launch(all);
      return ledger;
    } catch (IOException | InterruptedException | RuntimeException cause) {
      ledger.close();
      if (cause instanceof InterruptedException) {
        Thread.currentThread().interrupt();
      }
      throw new IllegalStateException("the ledger did not start: " + cause.getMessage(), cause);
    }
  }

  /** A client with every right. */
  public Bank bank() {
    return bank;
  }

  public String url() {
    return url;
  }

  public String token() {
    return token;
  }

  /** The directory of {@code bankctl dev up}, or null if the ledger runs in a container. */
  public Path directory() {
    return directory;
  }

  /** Closes the client, stops the ledger and deletes its data. The end of the JVM does so too. */
  @Override
  public void close() {
    if (bank != null) {
      bank.close();
    }
    if (supervisor != null) {
      try {
        supervisor.getOutputStream().close();
      } catch (IOException cause) {
        throw new UncheckedIOException(cause);
      }
      supervisor.onExit().join();
    }
  }

  private void launch(List<String> flags) throws IOException, InterruptedException {
    String image = variable("RAFTBANK_IMAGE").orElse(null);
    String program = image == null ? bankctl() : engine();
    String temporary = System.getProperty("java.io.tmpdir");
    Path dir = Files.createTempDirectory(Path.of(temporary.length() > TEMPORARY_BYTES_MAX ? "/tmp" : temporary),
        "raftbank-");
    String name = "raftbank-" + UUID.randomUUID();
    List<String> command = new ArrayList<>(List.of("sh", "-c", SUPERVISOR, "sh", dir.toString(), program));
    if (image == null) {
      directory = dir.resolve("bank");
      command.addAll(List.of("dev", "up", "--dir", directory.toString()));
    } else {
      command.addAll(
          List.of("run", "--rm", "--name", name, "--publish", "127.0.0.1::8645", "--env", "BANKCTL_DEV_TOKEN", image));
    }
    command.addAll(flags);
    // A test runner may kill the test's whole process group. macOS has no setsid.
    find("setsid", Optional.empty()).ifPresent(setsid -> command.add(0, setsid));
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().put("BANKCTL_DEV_TOKEN", token);
    supervisor = builder.start();
    awaitReady(dir);
    url = image == null ? urlOfCluster() : urlOfContainer(program, name);
    bank = Bank.builder(url).token(token).build();
    // An engine can publish the port a moment after the gateway listens.
    bank.call(Call.get("/v1/status"), String.class);
  }

  private static void awaitReady(Path dir) throws IOException, InterruptedException {
    long deadline = System.nanoTime() + START_MAX.toNanos();
    while (true) {
      boolean hasExited = Files.exists(dir.resolve("exited"));
      Path file = dir.resolve("log");
      String log = Files.exists(file) ? new String(Files.readAllBytes(file), StandardCharsets.UTF_8) : "";
      if (hasExited || deadline - System.nanoTime() < 0) {
        throw new IOException((hasExited ? "it exited:\n" : "it was not ready in time:\n") + log);
      }
      if (log.lines().anyMatch("ready"::equals)) {
        return;
      }
      Thread.sleep(20);
    }
  }

  private String urlOfCluster() throws IOException {
    String cluster = Files.readString(directory.resolve("cluster.json"));
    return JsonParser.parseString(cluster).getAsJsonObject().getAsJsonObject("http").get("url").getAsString();
  }

  private static String urlOfContainer(String engine, String name) throws IOException {
    Process port = new ProcessBuilder(engine, "port", name, "8645/tcp").start();
    String addresses = new String(port.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    return "http://" + addresses.lines().findFirst().orElseThrow(() -> new IOException("it has no published port"));
  }

  private static String bankctl() throws IOException {
    Optional<String> programs = variable("RAFTBANK_BIN");
    return find("bankctl", programs).orElseThrow(() -> new IOException("cannot find bankctl in "
        + programs.orElse("PATH") + ": set RAFTBANK_BIN to the directory of raftbank's programs, or RAFTBANK_IMAGE to "
        + "its container image"));
  }

  private static String engine() throws IOException {
    return variable("RAFTBANK_ENGINE").or(() -> find("docker", Optional.empty()))
        .or(() -> find("podman", Optional.empty()))
        .orElseThrow(() -> new IOException("neither docker nor podman is in PATH: set RAFTBANK_ENGINE"));
  }

  private static Optional<String> find(String program, Optional<String> dirs) {
    String path = dirs.orElse(Objects.requireNonNullElse(System.getenv("PATH"), ""));
    return Arrays.stream(path.split(File.pathSeparator)).map(dir -> Path.of(dir, program).toAbsolutePath())
        .filter(Files::isExecutable).map(Path::toString).findFirst();
  }

  private static Optional<String> variable(String name) {
    return Optional.ofNullable(System.getenv(name)).filter(value -> !value.isEmpty());
  }

  private static boolean has(List<String> flags, String pattern) {
    return flags.stream().anyMatch(flag -> flag.matches(pattern));
  }
}
