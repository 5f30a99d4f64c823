package raftbank;

import java.math.BigDecimal;

/**
 * Pays back an amount of a payment. Refunds never total more than the payment.
 *
 * @param payment the id of the request that paid, or of a captured hold
 * @param step one step of a transaction or of linked transfers, from 0
 * @param force as in {@link Transfer}
 */
public record Refund(
    String payment, BigDecimal amount, Integer step, String asset, String memo, boolean force) implements Step {
  public Refund {
    Fields.require("payment", payment);
    Fields.requireAmount(amount);
  }

  public static Refund of(String payment, BigDecimal amount) {
    return new Refund(payment, amount, null, null, null, false);
  }

  public Refund withStep(int step) {
    return new Refund(payment, amount, step, asset, memo, force);
  }

  public Refund withAsset(String asset) {
    return new Refund(payment, amount, step, asset, memo, force);
  }

  public Refund withMemo(String memo) {
    return new Refund(payment, amount, step, asset, memo, force);
  }

  public Refund withForce() {
    return new Refund(payment, amount, step, asset, memo, true);
  }
}
