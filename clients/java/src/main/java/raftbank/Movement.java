package raftbank;

import java.math.BigDecimal;

/**
 * Money that went from one account to another.
 *
 * @param asset null in a ledger without assets
 * @param step set in a list of effects or of refundable steps
 * @param refunded set in a list of refundable steps
 */
public record Movement(
    String from, String to, BigDecimal amount, String asset, String memo, boolean forced, Integer step,
    BigDecimal refunded) {}
