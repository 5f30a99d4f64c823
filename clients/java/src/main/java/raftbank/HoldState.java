package raftbank;

import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.List;
import java.util.Map;

/**
 * A hold as the ledger has it.
 *
 * @param status one of the constants
 * @param asset null in a {@link Request}, which has its own
 * @param amount what it reserves, or did when it ended
 * @param held what it reserves now: 0 once it has ended
 * @param captured the sum of its captures
 * @param notBy the author of a four-eyes hold, who may not capture it
 * @param metadata from {@link Bank#getHold}, and in the event that ends the hold
 * @param sources the parts of a hold on several accounts, of which {@code from} is the first; otherwise empty
 */
public record HoldState(
    String id, String status, String from, String to, String asset, BigDecimal amount, BigDecimal held,
    @SerializedName("posted") BigDecimal captured, @SerializedName("expires_ms") Instant expires, String notBy,
    Map<String, String> metadata, List<Source> sources) implements Result {
  public static final String OPEN = "pending";
  public static final String CAPTURED = "posted";
  public static final String VOIDED = "voided";
  public static final String EXPIRED = "expired";

  public HoldState {
    metadata = Json.orEmpty(metadata);
    sources = Json.orEmpty(sources);
  }

  /** One account's part of a hold. The amounts mean the same as the hold's. */
  public record Source(
      String account, BigDecimal amount, BigDecimal held, @SerializedName("posted") BigDecimal captured) {}
}
