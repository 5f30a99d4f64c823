package raftbank;

import java.math.BigDecimal;
import java.util.List;
import java.util.Map;

/**
 * The result of a write.
 *
 * @param duplicate an earlier call executed the request. It is false if an attempt of this call went unanswered, so it
 *     does not prove that a payment is new: do not ship an order because of it
 * @param balances the current ones of the accounts involved that the token may read. A batch has none
 * @param effects the amounts that the ledger decided, such as what each source of a draw gave
 * @param warnings what is allowed but probably a mistake
 * @param totals those that an attestation recorded, of the state at the height {@code asOf}
 */
public record Committed(
    String id, long height, int index, boolean duplicate, boolean dryRun, Map<String, BigDecimal> balances,
    List<Movement> effects, List<String> warnings, List<Total> totals, long asOf) implements Result {
  public Committed {
    balances = Json.orEmpty(balances);
    effects = Json.orEmpty(effects);
    warnings = Json.orEmpty(warnings);
    totals = Json.orEmpty(totals);
  }

  /** The balances of some accounts in one asset. */
  public record Total(String asset, long accounts, BigDecimal positive, BigDecimal negative) {}
}
