package raftbank;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonDeserializer;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.gson.JsonSerializer;
import com.google.gson.ToNumberPolicy;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The mapping between the API's JSON and records. Unknown fields are ignored. */
final class Json {
  static final Gson GSON = new GsonBuilder()
      .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
      .setObjectToNumberStrategy(ToNumberPolicy.BIG_DECIMAL)
      .disableHtmlEscaping()
      .registerTypeAdapter(BigDecimal.class, writer(Fields::plain))
      .registerTypeAdapter(LocalDate.class, writer(LocalDate::toString))
      .registerTypeAdapter(LocalDate.class, reader(LocalDate::parse))
      .registerTypeAdapter(Instant.class, reader(millis -> Instant.ofEpochMilli(Long.parseLong(millis))))
      .registerTypeAdapter(Overdraft.class,
          reader(text -> text.equals("unlimited") ? Overdraft.UNLIMITED : Overdraft.of(new BigDecimal(text))))
      .create();

  private Json() {}

  /** For a read. Gson wraps few of the exceptions that adapters and constructors throw. */
  static <T> T decode(JsonElement json, Class<T> type) {
    try {
      T value = GSON.fromJson(json, type);
      if (value instanceof Result result) {
        RawJson.remember(result, json);
      }
      return value;
    } catch (RuntimeException cause) {
      throw new WrongUsageException(Problem.of("malformed", "unexpected response: " + cause.getMessage(), cause));
    }
  }

  /** Null unless the field is a string, a number or a boolean. */
  static String text(JsonObject object, String name) {
    return object.get(name) instanceof JsonPrimitive value ? value.getAsString() : null;
  }

  static Integer integer(JsonObject object, String name) {
    return object.get(name) instanceof JsonPrimitive value && value.isNumber() ? value.getAsInt() : null;
  }

  static <T> List<T> orEmpty(List<T> list) {
    return list == null ? List.of() : List.copyOf(list);
  }

  static <K, V> Map<K, V> orEmpty(Map<K, V> map) {
    return map == null ? Map.of() : Collections.unmodifiableMap(map);
  }

  private static <T> JsonDeserializer<T> reader(Function<String, T> parse) {
    return (json, type, context) -> parse.apply(json.getAsString());
  }

  private static <T> JsonSerializer<T> writer(Function<T, String> format) {
    return (value, type, context) -> new JsonPrimitive(format.apply(value));
  }
}
