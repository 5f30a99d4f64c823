package raftbank;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/** Uses one gateway until it fails, then the next. Retrying elsewhere is safe because the ledger keeps the ids. */
final class Gateways {
  static final System.Logger LOG = System.getLogger("raftbank");

  private final List<Link> links;
  private final AtomicInteger current = new AtomicInteger();

  interface Attempt<T> {
    T at(Link link) throws Link.Failure;
  }

  Gateways(List<Link> links) {
    this.links = links;
  }

  int count() {
    return links.size();
  }

  /** One attempt. */
  Response send(Link.Request request, long deadline) throws Link.Failure {
    return firstTrusted(link -> {
      Response response = link.exchange(request, deadline);
      if (response.isServerError()) {
        leave(link);
      }
      return response;
    });
  }

  /** Passes over gateways with an expired or unknown certificate, unless all have one. */
  <T> T firstTrusted(Attempt<T> attempt) throws Link.Failure {
    int first = current.get();
    for (int offset = 0; ; offset++) {
      Link link = links.get((first + offset) % count());
      try {
        return attempt.at(link);
      } catch (Link.Failure failure) {
        // Also after an interrupt: with impatient callers, a gateway that hangs would otherwise get every call.
        leave(link);
        if (!failure.isUntrusted || offset == count() - 1) {
          throw failure;
        }
        if (!link.wasWarnedOf.getAndSet(true)) {
          LOG.log(Level.WARNING, "trying the next gateway: {0}", failure.getMessage());
        }
      }
    }
  }

  /** Moves on only once, so that concurrent calls that see the same failure do not skip a healthy gateway. */
  void leave(Link failed) {
    int at = links.indexOf(failed);
    current.compareAndSet(at, (at + 1) % count());
  }
}
