package raftbank;

import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;

/**
 * A request in the chain. Its verb determines which fields are set, and the others are null or empty.
 *
 * @param by the token or the user that sent it
 * @param verb see {@link Verbs}
 * @param outcome {@code committed}, or the code of a refusal
 * @param date the value date
 * @param holdId the hold that it captures, adjusts or voids
 * @param refundOf the payment that it refunds
 * @param amount null where the request said "everything"
 * @param steps those of a transaction
 * @param transfers those of linked transfers
 * @param movements the money that it moved, in the results of a search
 * @param payment its state and amounts, from {@link Bank#request}
 * @param hold the hold that it created or changed, from {@link Bank#request}
 * @param refundable the steps that can be refunded one by one, from {@link Bank#request}
 * @param refunds its refunds, from {@link Bank#request}
 * @param stale from {@link Bank#request}: no gateway could confirm this answer with a quorum, so later changes such as
 *     a refund may be missing
 */
public record Request(
    String id, String by, String verb, String outcome, long height, @SerializedName("time_ms") Instant time,
    LocalDate date, String asset, String memo, Map<String, String> metadata, @SerializedName("pending") String holdId,
    @SerializedName("reverses") String refundOf, String from, String to, String account, BigDecimal amount,
    List<RecordedStep> steps, List<Movement> transfers, List<Movement> effects, List<Movement> movements,
    Payment payment, HoldState hold, List<Movement> refundable,
    @SerializedName("reversals") List<RecordedRefund> refunds, boolean stale) implements Result {
  public Request {
    metadata = Json.orEmpty(metadata);
    steps = Json.orEmpty(steps);
    transfers = Json.orEmpty(transfers);
    effects = Json.orEmpty(effects);
    movements = Json.orEmpty(movements);
    refundable = Json.orEmpty(refundable);
    refunds = Json.orEmpty(refunds);
  }

  /** False if the ledger refused the request. */
  public boolean isCommitted() {
    return "committed".equals(outcome);
  }

  /**
   * A step of a transaction. Its {@code op} determines which fields are set.
   *
   * @param op transfer, hold, post (a capture), adjust, void, reverse (a refund), draw, open, or a newer one
   * @param id that of the hold that it creates
   * @param holdId the hold that it changes
   */
  public record RecordedStep(
      String op, String id, @SerializedName("hold") String holdId, String from, List<String> sources, String to,
      String account, BigDecimal amount, String asset, String memo, @SerializedName("request") String refundOf,
      Integer step) {
    public RecordedStep {
      sources = Json.orEmpty(sources);
    }
  }

  /**
   * One refund of a payment.
   *
   * @param amount null if the refund has several assets
   */
  public record RecordedRefund(String id, @SerializedName("returned_amount") BigDecimal amount) {}

  /**
   * A payment as the web UI shows it.
   *
   * @param state such as completed, pending, captured, partly_refunded or refunded
   */
  public record Payment(String state, List<PaymentAmount> amounts) {
    public Payment {
      amounts = Json.orEmpty(amounts);
    }
  }

  /**
   * A payment's figures in one asset.
   *
   * @param amount what the payment is for, whether or not that has moved
   * @param unpaid how much of the amount is still on hold, or never moved; null if all has moved
   * @param refunded what went back to the accounts that funded the payment; for who got what, read
   *     {@code payment.refunded_to} in the request's JSON
   */
  public record PaymentAmount(String asset, BigDecimal amount, BigDecimal unpaid, BigDecimal refunded) {}
}
