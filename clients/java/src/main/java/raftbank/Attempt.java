package raftbank;

import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.Flow;

/** One request to one gateway. A thread of its own sends it, and the caller's thread may abandon it. */
final class Attempt {
  final Link link;
  final Link.Request request;
  final List<Operation> operations;
  final long deadline;
  private final long silenceNanos;
  volatile long activeAt = System.nanoTime();
  /** The client whose connection it uses. */
  volatile HttpClient http;
  /** A write may have left. After {@link #shut}, a write that has not left never will. */
  volatile boolean isSent;
  volatile boolean isAbandoned;
  private boolean isShut;

  Attempt(Link link, Link.Request request, List<Operation> operations, long deadline, long silenceNanos) {
    this.link = link;
    this.request = request;
    this.operations = operations;
    this.deadline = deadline;
    this.silenceNanos = silenceNanos;
  }

  /** Notes that a download is making progress, and returns how long it may now pause. */
  long extend() {
    activeAt = System.nanoTime();
    return silenceNanos;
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
