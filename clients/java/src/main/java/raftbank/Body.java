package raftbank;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * A response as it arrives, for which a thread waits as long as its {@link Patience} lasts. The timeout of an
 * {@code HttpRequest} cannot be extended, and ends with the headers.
 */
final class Body implements HttpResponse.BodySubscriber<Body>, AutoCloseable {
  /** How many chunks may wait for a slow reader. */
  private static final int CHUNKS_AHEAD = 4;

  /** Data, the end if it is empty, or a failure. */
  private record Chunk(List<ByteBuffer> data, Throwable failure) {}

  private final BlockingQueue<Chunk> chunks = new LinkedBlockingQueue<>();
  /** When the last bytes arrived, or this body was made. */
  volatile long activeAt = System.nanoTime();
  /** Null until the headers have arrived. */
  volatile HttpResponse.ResponseInfo head;
  private volatile CompletableFuture<?> exchange;
  private volatile Flow.Subscription subscription;
  private volatile boolean isComplete;
  private volatile boolean isClosed;

  /** Sends the request, and waits for the response's headers. */
  void open(HttpClient client, HttpRequest request, Patience patience) throws IOException, InterruptedException {
    exchange = client.sendAsync(request, this::onHead);
    if (isClosed) {
      exchange.cancel(true);
    }
    while (head == null) {
      try {
        exchange.get(exchange.isDone() ? 0 : patience.nanos(this), TimeUnit.NANOSECONDS);
      } catch (TimeoutException expired) {
        // The patience decides whether to go on.
      } catch (ExecutionException failed) {
        throw failed.getCause() instanceof IOException cause ? cause : new IOException(failed.getCause());
      }
    }
  }

  private Body onHead(HttpResponse.ResponseInfo arrived) {
    activeAt = System.nanoTime();
    head = arrived;
    // HttpClient would complete it through the common pool, which on two cores starts a thread for each task.
    if (exchange != null) {
      exchange.complete(null);
    }
    return this;
  }

  /** Appends the next chunk. Returns false at the end. */
  boolean readInto(ByteArrayOutputStream bytes, Patience patience) throws IOException, InterruptedException {
    Chunk chunk = chunks.poll();
    while (chunk == null) {
      chunk = chunks.poll(patience.nanos(this), TimeUnit.NANOSECONDS);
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
      if (exchange != null) {
        exchange.cancel(true);
      }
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
    activeAt = System.nanoTime();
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
    activeAt = System.nanoTime();
    isComplete = true;
    chunks.add(new Chunk(List.of(), null));
  }
}
