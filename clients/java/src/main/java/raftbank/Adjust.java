package raftbank;

import java.math.BigDecimal;
import java.time.Duration;

/**
 * Changes an open hold. It needs an amount, an expiry, or both.
 *
 * @param amount what it reserves from now on
 * @param expiresIn the time from now until it expires
 */
public record Adjust(String hold, BigDecimal amount, Duration expiresIn, String asset) implements Step {
  public Adjust {
    Fields.require("hold", hold);
  }

  public static Adjust of(String hold) {
    return new Adjust(hold, null, null, null);
  }

  public Adjust withAmount(BigDecimal amount) {
    Fields.require("amount", amount);
    return new Adjust(hold, amount, expiresIn, asset);
  }

  public Adjust withExpiresIn(Duration expiresIn) {
    return new Adjust(hold, amount, expiresIn, asset);
  }

  public Adjust withAsset(String asset) {
    return new Adjust(hold, amount, expiresIn, asset);
  }
}
