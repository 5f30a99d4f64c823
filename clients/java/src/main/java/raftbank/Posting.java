package raftbank;

import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.util.Map;

/**
 * A line of an account's history. The fields that it shares with {@link Request} mean the same.
 *
 * @param change negative if the account paid
 * @param balance the one after it
 * @param step its position in a transaction or in linked transfers
 */
public record Posting(
    String id, String by, String verb, String outcome, long height, @SerializedName("time_ms") Instant time,
    LocalDate date, String asset, String memo, Map<String, String> metadata, @SerializedName("pending") String holdId,
    @SerializedName("reverses") String refundOf, BigDecimal change, BigDecimal balance, String counterpart,
    @SerializedName("leg") Integer step) implements Result {
  public Posting {
    metadata = Json.orEmpty(metadata);
  }

  /** False if the ledger refused the request. */
  public boolean isCommitted() {
    return "committed".equals(outcome);
  }
}
