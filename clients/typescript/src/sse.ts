// Server-sent events from one connection. It reads only while the consumer waits, so a slow one fills no buffer.
import { runtime } from "./runtime.js";
import type { Incoming } from "./transport.js";
import { onAbort } from "./waiting.js";

const EVENT_CHARS_MAX = 16 << 20;

/** An empty line ends an event; one that is cut off is dropped. Throws after `silenceMs` without any data. */
export async function* serverSentEvents(
  response: Incoming, silenceMs: number, signal: AbortSignal,
): AsyncGenerator<{ name: string; id: string; data: string }, void> {
  let [name, id, data, rest] = ["message", "", "", ""];
  for await (const chunk of chunks(response, silenceMs, signal)) {
    const lines = chunk.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    for (const line of lines.map((each) => (each.endsWith("\r") ? each.slice(0, -1) : each))) {
      const [, field, value = ""] = /^(id|event|data): ?(.*)$/s.exec(line) ?? [];
      if (field === "id") id = value;
      else if (field === "event") name = value;
      else if (field === "data") data += value;
      else if (line === "") {
        if (data) yield { name, id, data };
        [name, data] = ["message", ""];
      }
    }
    if (rest.length + data.length > EVENT_CHARS_MAX) throw new Error("an event is too long");
  }
}

async function* chunks(response: Incoming, silenceMs: number, signal: AbortSignal): AsyncGenerator<string> {
  const decoder = runtime.decoder();
  let isSilent = false;
  const watch = () => setTimeout(() => {
    isSilent = true;
    response.close();
  }, silenceMs);
  let timer = watch();
  const forget = onAbort(signal, () => response.close());
  try {
    for await (const chunk of response.body) {
      clearTimeout(timer);
      yield decoder.decode(chunk, { stream: true });
      timer = watch();
    }
  } catch (cause) {
    throw isSilent ? new Error(`no data for ${silenceMs} ms`, { cause }) : cause;
  } finally {
    clearTimeout(timer);
    forget();
    response.close();
  }
}
