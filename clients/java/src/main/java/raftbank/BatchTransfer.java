package raftbank;

import java.time.LocalDate;
import java.util.Map;

/** A transfer with its own id, as a row of {@link Bank#transfers}. It cannot be forced. */
public record BatchTransfer(String id, Transfer transfer, LocalDate date, Map<String, String> metadata) {
  public BatchTransfer {
    Fields.require("id", id);
    Fields.require("transfer", transfer);
    metadata = Map.copyOf(metadata);
  }

  public static BatchTransfer of(String id, Transfer transfer) {
    return new BatchTransfer(id, transfer, null, Map.of());
  }

  public BatchTransfer withDate(LocalDate date) {
    return new BatchTransfer(id, transfer, date, metadata);
  }

  public BatchTransfer withMetadata(Map<String, String> metadata) {
    return new BatchTransfer(id, transfer, date, metadata);
  }
}
