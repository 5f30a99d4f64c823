package raftbank;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import raftbank.Operation.Kind;

/** One call of {@link Bank#transfers}. It travels in parts, and a bad row does not keep the others from being paid. */
final class Batch {
  static final String PATH = "transfers/batch";
  /** The most transfers in one request. */
  private static final int ROWS_MAX = 1_000;
  /** A batch above a token's rate limit takes this share of it, so that the token's other calls do not starve. */
  private static final int RATE_PERCENT = 90;

  private final Client client;
  private final List<Operation> rows = new ArrayList<>();
  private int rowsPerSecond;
  /** The size to which the last part must be split, or 0. */
  private int smaller;
  /** A row of a part that was rejected as a whole, for no row's fault. */
  private Operation bystander;

  /** Checks the rows, and sends nothing. */
  Batch(Client client, List<BatchTransfer> transfers) {
    this.client = client;
    for (BatchTransfer each : transfers) {
      String name = "transfer %d (%.80s): ".formatted(rows.size(), each.id());
      try {
        if (each.transfer().force()) {
          throw new IllegalArgumentException("a transfer of a batch cannot be forced; nothing was sent");
        }
        Fields row = Fields.alone(each.transfer()).text("id", each.id()).value("date", each.date());
        byte[] encoded = row.metadata(each.metadata()).encode(each.id());
        rows.add(new Operation(each.id(), client.isDryRun(), encoded));
      } catch (IllegalArgumentException mistake) {
        throw new IllegalArgumentException(name + mistake.getMessage(), mistake);
      } catch (WrongUsageException mistake) {
        Problem problem = mistake.problem();
        throw new WrongUsageException(problem.withMessage(name + problem.message() + "; nothing was sent"));
      }
    }
  }

  /** Each part has the whole timeout, so that a rate limit can slow a long batch down. */
  List<Outcome> send() {
    // One part of a dry run would not see what the parts before it did.
    List<List<Operation>> parts =
        client.isDryRun() && !rows.isEmpty() ? new ArrayList<>(List.of(rows)) : split(rows, ROWS_MAX);
    while (!parts.isEmpty()) {
      List<Operation> part = parts.remove(0);
      smaller = 0;
      new Retries(client, this::request, this::mustSplit).settle(part);
      if (smaller > 0) {
        parts.addAll(0, split(Client.unsettled(part), smaller));
        continue;
      }
      bystander = part.stream().filter(row -> row.isSettled && row.problem != null && !row.hasOwnResult).findFirst()
          .orElse(null);
      if (bystander != null || !Client.unsettled(part).isEmpty()) {
        break;
      }
      if (!parts.isEmpty() && rowsPerSecond > 0) {
        Client.sleep(TimeUnit.SECONDS.toNanos(part.size()) / rowsPerSecond);
      }
    }
    parts.forEach(part -> part.forEach(row -> row.abandoned("not_sent", "an earlier part of the batch failed")));
    List<Outcome> outcomes = rows.stream().map(Batch::outcome).toList();
    Optional<Operation> failed = rows.stream().filter(row -> row.kind != null && row.kind != Kind.REFUSED).findFirst();
    if (failed.isPresent()) {
      throw error(failed.get()).withOutcomes(outcomes);
    }
    return outcomes;
  }

  private Link.Request request(List<Operation> open) {
    ByteArrayOutputStream body = new ByteArrayOutputStream();
    for (Operation each : open) {
      body.writeBytes((body.size() == 0 ? "{\"transfers\":[" : ",").getBytes(StandardCharsets.UTF_8));
      body.writeBytes(each.row);
    }
    body.writeBytes("]}".getBytes(StandardCharsets.UTF_8));
    return client.post(null, PATH, Query.NONE, body.toByteArray());
  }

  private boolean mustSplit(List<Operation> sent, Response response) {
    boolean isTooLarge = response.status() == 413;
    sent.get(0).hasOwnResult |= isTooLarge && sent.size() == 1;
    if (!isTooLarge || sent.size() == 1 || client.isDryRun()) {
      return false;
    }
    smaller = (sent.size() + 1) / 2;
    int limit = Objects.requireNonNullElse(Json.integer(response.body(), "transfers_max"), 0);
    if (limit > 0 && limit < sent.size()) {
      rowsPerSecond = Math.max(limit * RATE_PERCENT / 100, 1);
      smaller = rowsPerSecond;
    }
    return true;
  }

  private static List<List<Operation>> split(List<Operation> rows, int countMax) {
    List<List<Operation>> parts = new ArrayList<>();
    int size = 0;
    for (Operation each : rows) {
      if (parts.isEmpty() || parts.get(parts.size() - 1).size() == countMax || size >= Fields.BODY_BYTES_MAX) {
        parts.add(new ArrayList<>());
        size = 0;
      }
      parts.get(parts.size() - 1).add(each);
      size += each.row.length;
    }
    return parts;
  }

  private static Outcome outcome(Operation row) {
    try {
      return new Outcome(row.id, row.result(body -> Json.decode(body, Committed.class)), null);
    } catch (BankException error) {
      return new Outcome(row.id, null, error);
    }
  }

  /** Describes the most urgent failure. A bad row is named only once every good one is decided. */
  private BankException error(Operation firstFailed) {
    Operation blamed = first(Kind.UNKNOWN).or(() -> Optional.ofNullable(bystander)).or(() -> first(Kind.NOT_EXECUTED))
        .orElse(firstFailed);
    long inDoubt = rows.stream().filter(row -> row.kind == Kind.UNKNOWN).count();
    long paid = rows.stream().filter(row -> row.kind == null).count();
    boolean namesRow = inDoubt > 0 || !blamed.equals(bystander);
    String message = (namesRow ? "transfer " + rows.indexOf(blamed) + " (" + blamed.id + "): " : "")
        + blamed.problem.message()
        + (client.isDryRun() ? "" : "; in the whole batch, " + paid + " of the " + rows.size() + " are committed")
        + (inDoubt > 0 ? " and " + inDoubt + " more may be" : "");
    return blamed.kind.of(blamed.problem.withMessage(message).withId(namesRow ? blamed.id : null));
  }

  private Optional<Operation> first(Kind kind) {
    return rows.stream().filter(row -> row.kind == kind).findFirst();
  }
}
