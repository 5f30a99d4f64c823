package raftbank;

import com.google.gson.JsonElement;
import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Remembers the JSON of each result for as long as the result exists. As a component of the records, the JSON would
 * change their constructors, their equality, and what applications serialize and log.
 */
final class RawJson {
  private static final Map<Key, String> TEXTS = new ConcurrentHashMap<>();
  private static final ReferenceQueue<Result> COLLECTED = new ReferenceQueue<>();

  private RawJson() {}

  static void remember(Result result, JsonElement json) {
    while (COLLECTED.poll() instanceof Key gone) {
      TEXTS.remove(gone);
    }
    TEXTS.put(new Key(result, COLLECTED), json.toString());
  }

  static String of(Result result) {
    try {
      return TEXTS.get(new Key(result, null));
    } finally {
      Reference.reachabilityFence(result);
    }
  }

  /** Compares by identity, because equal records can come from different JSON. */
  private static final class Key extends WeakReference<Result> {
    private final int hash;

    Key(Result result, ReferenceQueue<Result> queue) {
      super(result, queue);
      hash = System.identityHashCode(result);
    }

    @Override
    public int hashCode() {
      return hash;
    }

    @Override
    public boolean equals(Object other) {
      Result result = get();
      return this == other || (result != null && other instanceof Key key && key.refersTo(result));
    }
  }
}
