package raftbank;

import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;

/**
 * A request, a step of a committed transaction, or an expired hold. Refused requests are events too. The fields that it
 * shares with {@link Request} mean the same.
 *
 * @param cursor unique to the event. Store it to resume the stream, and use it to deduplicate
 * @param id for a step, such as {@code capture-30/1}. See {@link #requestId}
 * @param movements the money that it moved. Go by these to follow balances, whatever the verb
 * @param hold the hold that it placed or ended
 * @param transaction the request of which it is a step
 * @param last false if more events of its request follow in this stream
 * @param holdMetadata that of the hold that it captures, adjusts, voids or expires
 */
public record Event(
    String cursor, String id, String by, String verb, String outcome, long height,
    @SerializedName("time_ms") Instant time, LocalDate date, String asset, String memo, Map<String, String> metadata,
    @SerializedName("pending") String holdId, @SerializedName("reverses") String refundOf, String from, String to,
    String account, BigDecimal amount, List<Movement> movements, HoldState hold, String transaction, Integer step,
    boolean last, Map<String, String> holdMetadata) implements Result {
  public Event {
    metadata = Json.orEmpty(metadata);
    movements = Json.orEmpty(movements);
    holdMetadata = Json.orEmpty(holdMetadata);
  }

  /** False if the ledger refused the request. */
  public boolean isCommitted() {
    return "committed".equals(outcome);
  }

  /** The id to pass to {@link Bank#request}, {@link Bank#receipt} or a {@link Refund}. */
  public String requestId() {
    return transaction == null ? id : transaction;
  }
}
