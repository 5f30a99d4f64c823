package raftbank;

import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.Set;

/**
 * The connections of the event streams that no thread is reading at the moment.
 *
 * <p>A for-each loop does not close its stream when the handler throws. A program that restarts such a loop would use up
 * its token's requests long before the garbage collector runs. A stream that is still in use simply reconnects.
 */
final class IdleStreams {
  private static final int KEPT = 4;
  private static final Set<Body> BODIES = new LinkedHashSet<>();

  private IdleStreams() {}

  static synchronized void add(Body body) {
    BODIES.add(body);
  }

  static synchronized void remove(Body body) {
    BODIES.remove(body);
  }

  /** Closes all but the most recently read ones. */
  static synchronized void trim() {
    for (Iterator<Body> oldest = BODIES.iterator(); BODIES.size() > KEPT; oldest.remove()) {
      oldest.next().close();
    }
  }
}
