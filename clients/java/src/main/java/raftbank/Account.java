package raftbank;

import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;

/**
 * An account with its balance.
 *
 * @param overdraft null if it has none
 */
public record Account(
    @SerializedName("account") String name, String asset, BigDecimal balance, Overdraft overdraft, boolean frozen,
    boolean closed) implements Result {}
