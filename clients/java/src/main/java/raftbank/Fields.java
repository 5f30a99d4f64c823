package raftbank;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.regex.Pattern;

/** The JSON object of a write or of one of its parts. Values that are null are left out. */
final class Fields {
  /** The gateway closes the connection on a longer body, which would look like an unknown outcome. */
  static final int BODY_BYTES_MAX = 256 << 10;
  private static final Pattern ID = Pattern.compile("[A-Za-z0-9._:-]{1,64}");
  /** More than any amount has. 1E+999999999 would otherwise fill the heap. */
  private static final int SCALE_MAX = 1_000;

  final JsonObject json;

  Fields() {
    this(new JsonObject());
  }

  Fields(JsonObject json) {
    this.json = json;
  }

  /** A step as a transaction has it. */
  static Fields of(Step step) {
    if (step instanceof Transfer s) {
      return op("transfer", s.asset(), s.memo()).text("from", s.from()).text("to", s.to()).amount(s.amount())
          .flag("force", s.force());
    } else if (step instanceof Hold s) {
      return op("hold", s.asset(), s.memo()).text("id", require("the id of a hold", s.id()))
          .value("from", s.sources().size() == 1 ? s.from() : s.sources())
          .text("to", s.to()).amount(s.amount()).expiresIn(s.expiresIn()).flag("four_eyes", s.fourEyes());
    } else if (step instanceof Capture s) {
      return op("post", s.asset(), s.memo()).text("hold", s.hold()).amount(s.amount())
          .value("final", s.keepOpen() ? false : null);
    } else if (step instanceof CaptureAll s) {
      return op("post", s.asset(), s.memo()).text("hold", s.hold());
    } else if (step instanceof Adjust s) {
      return op("adjust", s.asset(), null).text("hold", s.hold()).amount(s.amount()).expiresIn(s.expiresIn());
    } else if (step instanceof VoidHold s) {
      return op("void", null, null).text("hold", s.hold());
    } else if (step instanceof Refund s) {
      return of(new RefundAll(s.payment(), s.step(), s.asset(), s.memo(), s.force())).amount(s.amount());
    } else if (step instanceof RefundAll s) {
      return op("reverse", s.asset(), s.memo()).text("request", s.payment()).value("step", s.step())
          .flag("force", s.force());
    } else if (step instanceof Draw s) {
      return op("draw", s.asset(), s.memo()).value("from", s.from()).text("to", s.to()).amount(s.amount());
    } else if (step instanceof Sweep s) {
      return op("sweep", s.asset(), s.memo()).value("from", s.from()).text("to", s.to());
    }
    Open open = (Open) require("a step", step);
    return op("open", open.asset(), null).text("account", open.account()).overdraft(open.overdraft());
  }

  /** A step as its own route takes it. */
  static Fields alone(Step step) {
    Fields body = of(step);
    body.json.remove("op");
    return body;
  }

  static <T> T require(String name, T value) {
    if (value == null || "".equals(value)) {
      throw new IllegalArgumentException(name + " is " + (value == null ? "null" : "empty") + "; nothing was sent");
    }
    return value;
  }

  static void requireAmount(BigDecimal amount) {
    if (amount == null) {
      throw new IllegalArgumentException("the amount is null; only CaptureAll, RefundAll and Sweep move everything");
    }
  }

  static String plain(BigDecimal amount) {
    if (amount.scale() > SCALE_MAX || amount.scale() < -SCALE_MAX) {
      throw new IllegalArgumentException("the amount has too many digits; nothing was sent");
    }
    return amount.toPlainString();
  }

  Fields text(String name, String value) {
    if (value != null) {
      json.addProperty(name, wellFormed(name, value));
    }
    return this;
  }

  Fields value(String name, Object value) {
    if (value != null) {
      json.add(name, Json.GSON.toJsonTree(value));
    }
    return this;
  }

  Fields amount(BigDecimal amount) {
    return text("amount", amount == null ? null : plain(amount));
  }

  Fields overdraft(Overdraft overdraft) {
    return text("overdraft", overdraft == null ? null : overdraft.limit().map(Fields::plain).orElse("unlimited"));
  }

  Fields metadata(Map<String, String> pairs) {
    Fields object = json.has("metadata") ? new Fields(json.getAsJsonObject("metadata")) : new Fields();
    pairs.forEach((key, value) -> object.text(wellFormed("a metadata key", key), value));
    if (!pairs.isEmpty()) {
      json.add("metadata", object.json);
    }
    return this;
  }

  Fields list(String name, Iterable<Fields> parts) {
    JsonArray list = new JsonArray();
    parts.forEach(part -> list.add(part.json));
    json.add(name, list);
    return this;
  }

  /** Removes a field that belongs in the path. */
  String take(String name) {
    JsonElement value = json.remove(name);
    return Query.segment(name, value.getAsString());
  }

  /** Runs once for each write, so that every attempt is the same request. */
  byte[] encode(String id) {
    // HTTP strips blanks and the gateway strips quotes: it would pay under another id than the caller keeps.
    if (!ID.matcher(require("the id", id)).matches()) {
      String message = "invalid id \"%.80s\": use 1 to 64 characters from a-z A-Z 0-9 . _ : -".formatted(id);
      throw new WrongUsageException(Problem.of("bad_id", message, null).withId(id));
    }
    byte[] bytes = json.toString().getBytes(StandardCharsets.UTF_8);
    if (bytes.length > BODY_BYTES_MAX) {
      String message = "the request exceeds " + (BODY_BYTES_MAX >> 10) + " KiB";
      throw new WrongUsageException(Problem.of("bad_body", message, null).withId(id));
    }
    return bytes;
  }

  private static Fields op(String op, String asset, String memo) {
    return new Fields().text("op", op).text("asset", asset).text("memo", memo);
  }

  private Fields flag(String name, boolean isSet) {
    return value(name, isSet ? true : null);
  }

  private Fields expiresIn(Duration duration) {
    if (duration != null && duration.toSeconds() < 1) {
      throw new IllegalArgumentException("expiresIn is " + duration + ", but must be at least a second");
    }
    return value("expires_in_s", duration == null ? null : duration.plusMillis(500).toSeconds());
  }

  /** Encoding would silently turn half of an emoji, as {@code substring} leaves it, into a question mark. */
  private static String wellFormed(String name, String text) {
    for (int at = 0; at < text.length(); at += Character.charCount(text.codePointAt(at))) {
      if (Character.getType(text.codePointAt(at)) == Character.SURROGATE) {
        throw new IllegalArgumentException(name + " has half of a surrogate pair; nothing was sent");
      }
    }
    return text;
  }
}
