package raftbank;

/**
 * Pays back all of a payment that has not been refunded yet.
 *
 * @param step one step, from 0. Without it, all of them are refunded, including any fees
 */
public record RefundAll(String payment, Integer step, String asset, String memo, boolean force) implements Step {
  public RefundAll {
    Fields.require("payment", payment);
  }

  public static RefundAll of(String payment) {
    return new RefundAll(payment, null, null, null, false);
  }

  public RefundAll withStep(int step) {
    return new RefundAll(payment, step, asset, memo, force);
  }

  public RefundAll withAsset(String asset) {
    return new RefundAll(payment, step, asset, memo, force);
  }

  public RefundAll withMemo(String memo) {
    return new RefundAll(payment, step, asset, memo, force);
  }

  public RefundAll withForce() {
    return new RefundAll(payment, step, asset, memo, true);
  }
}
