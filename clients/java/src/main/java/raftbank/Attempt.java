package raftbank;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.nio.ByteBuffer;
import java.util.concurrent.Flow;

/** One request to one gateway, which knows whether a write may have left. */
final class Attempt {
  final Link link;
  final Link.Request request;
  final Patience patience;
  final long startedAt = System.nanoTime();
  long deadline;
  /** Null while it waits for its turn in the pool. */
  volatile HttpClient client;
  boolean needsTurn = true;
  /** A write may have left. After {@link #shut}, a write that has not left never will. */
  volatile boolean isSent;
  private boolean isShut;

  Attempt(Link link, Link.Request request, long deadline, Patience patience) {
    this.link = link;
    this.request = request;
    this.deadline = deadline;
    this.patience = patience;
  }

  /** Takes a new connection, and does not queue behind the earlier attempt. The limit keeps repeats from piling up. */
  void replace(Attempt earlier, long nanosMax) {
    deadline = startedAt + Math.min(deadline - startedAt, nanosMax);
    needsTurn = earlier.client == null;
    link.pool.drop(earlier.client);
  }

  /** Returns whether the body was released before. */
  synchronized boolean shut() {
    isShut = true;
    return isSent;
  }

  /**
   * Releases the body only before the deadline. {@code HttpClient} asks for it once the headers are on their way, and
   * without it a gateway executes nothing.
   */
  HttpRequest.BodyPublisher gatedBody() {
    HttpRequest.BodyPublisher body = HttpRequest.BodyPublishers.ofByteArray(request.body());
    return new HttpRequest.BodyPublisher() {
      @Override
      public long contentLength() {
        return body.contentLength();
      }

      /** A body that is shorter than announced fails its request. */
      @Override
      public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
        (release() ? body : HttpRequest.BodyPublishers.noBody()).subscribe(subscriber);
      }
    };
  }

  /** Only once, because a system property can make {@code HttpClient} repeat a POST by itself. */
  private synchronized boolean release() {
    boolean isOpen = !isShut && deadline - System.nanoTime() > 0;
    isShut = true;
    if (isOpen) {
      isSent = true;
    }
    return isOpen;
  }
}
