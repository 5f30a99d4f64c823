package raftbank;

import java.io.Serializable;

/** What a {@link BankException} says. */
record Problem(String code, String message, String id, String account, Integer step, boolean duplicate, Throwable cause)
    implements Serializable {
  static Problem of(String code, String message, Throwable cause) {
    return new Problem(code, message, null, null, null, false, cause);
  }

  Problem withId(String id) {
    return new Problem(code, message, id, account, step, duplicate, cause);
  }

  Problem withMessage(String message) {
    return new Problem(code, message, id, account, step, duplicate, cause);
  }
}
