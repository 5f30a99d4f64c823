package raftbank;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * The body of a response, read with a timeout. That of an {@code HttpRequest} ends with the headers, so a body that
 * stalls would block forever.
 */
final class Body implements HttpResponse.BodySubscriber<Body>, AutoCloseable {
  /** How many chunks may wait for a slow reader. */
  private static final int CHUNKS_AHEAD = 4;

  /** Data, the end if it is empty, or a failure. */
  private record Chunk(List<ByteBuffer> data, Throwable failure) {}

  private final BlockingQueue<Chunk> chunks = new LinkedBlockingQueue<>();
  private volatile Flow.Subscription subscription;
  private volatile boolean isComplete;
  private volatile boolean isClosed;

  /** Appends the next chunk. Returns false at the end. */
  boolean readInto(ByteArrayOutputStream bytes, long timeoutNanos) throws IOException, InterruptedException {
    Chunk chunk = chunks.poll(timeoutNanos, TimeUnit.NANOSECONDS);
    if (chunk == null) {
      throw new HttpTimeoutException("the response has stalled");
    }
    if (chunk.failure() != null) {
      throw new IOException(chunk.failure());
    }
    for (ByteBuffer buffer : chunk.data()) {
      byte[] data = new byte[buffer.remaining()];
      buffer.get(data);
      bytes.writeBytes(data);
    }
    if (!isComplete) {
      subscription.request(1);
    }
    return !chunk.data().isEmpty();
  }

  /** Closes the connection unless the body has arrived, and wakes the reader. Any thread may call it. */
  @Override
  public void close() {
    isClosed = true;
    if (!isComplete) {
      onError(new IOException("closed"));
      if (subscription != null) {
        subscription.cancel();
      }
    }
  }

  @Override
  public CompletionStage<Body> getBody() {
    return CompletableFuture.completedFuture(this);
  }

  @Override
  public void onSubscribe(Flow.Subscription subscription) {
    this.subscription = subscription;
    if (isClosed) {
      subscription.cancel();
    } else {
      subscription.request(CHUNKS_AHEAD);
    }
  }

  @Override
  public void onNext(List<ByteBuffer> data) {
    if (data.isEmpty()) {
      subscription.request(1);
    } else {
      chunks.add(new Chunk(data, null));
    }
  }

  @Override
  public void onError(Throwable failure) {
    chunks.add(new Chunk(List.of(), failure));
  }

  @Override
  public void onComplete() {
    isComplete = true;
    chunks.add(new Chunk(List.of(), null));
  }
}
