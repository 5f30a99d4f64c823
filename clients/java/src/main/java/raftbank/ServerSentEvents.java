package raftbank;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/** Parses one connection. It reads only while the consumer waits, so a slow one fills no buffer. */
final class ServerSentEvents {
  private static final int EVENT_BYTES_MAX = 16 << 20;

  private final Body body;
  private final long silenceNanos;
  private byte[] chunk = {};
  private int position;

  record Message(String name, String id, String data) {}

  ServerSentEvents(Body body, long silenceNanos) {
    this.body = body;
    this.silenceNanos = silenceNanos;
  }

  /** An empty line ends a message, so one that is cut off is dropped. Returns null at the end. */
  Message next() throws IOException, InterruptedException {
    String name = "";
    String id = null;
    StringBuilder data = new StringBuilder();
    for (String line = line(); line != null; line = line()) {
      String value = line.substring(line.indexOf(':') + 1).stripLeading();
      if (line.startsWith("id:")) {
        id = value;
      } else if (line.startsWith("event:")) {
        name = value;
      } else if (line.startsWith("data:")) {
        requireShort(data.append(value).length());
      } else if (line.isEmpty() && !data.isEmpty()) {
        return new Message(name, id, data.toString());
      }
    }
    return null;
  }

  /** Decodes whole lines, because a chunk can end inside a character. */
  private String line() throws IOException, InterruptedException {
    ByteArrayOutputStream line = new ByteArrayOutputStream();
    while (true) {
      int start = position;
      while (position < chunk.length && chunk[position] != '\n') {
        position++;
      }
      line.write(chunk, start, position - start);
      requireShort(line.size());
      if (position < chunk.length) {
        position++;
        return line.toString(StandardCharsets.UTF_8).stripTrailing();
      }
      ByteArrayOutputStream next = new ByteArrayOutputStream();
      long deadline = System.nanoTime() + silenceNanos;
      if (!body.readInto(next, unused -> Patience.until(deadline))) {
        return null;
      }
      chunk = next.toByteArray();
      position = 0;
    }
  }

  private static void requireShort(int size) throws IOException {
    if (size > EVENT_BYTES_MAX) {
      throw new IOException("an event is too long");
    }
  }
}
