// Pauses between attempts, and their cancellation.

const PAUSE_MS = 50;
const PAUSE_MS_MAX = 2_000;

const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/** The pause after so many earlier failures in a row: exponential, with jitter. */
export function backoff(failures: number): number {
  return Math.min(PAUSE_MS * 2 ** failures, PAUSE_MS_MAX) * (1 - Math.random() / 2);
}

/** Resolves after `ms`, or as soon as the signal is aborted. */
export async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let forget = () => {};
  await new Promise<void>((resolve) => {
    timer = setTimeout(resolve, ms);
    forget = onAbort(signal, resolve);
  });
  clearTimeout(timer);
  forget();
}

/**
 * Runs `callback` once the signal is aborted, and returns a function that unsubscribes.
 *
 * All calls share one listener for each signal, because Node warns of a leak at the eleventh.
 */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (!signal || signal.aborted) {
    if (signal) callback();
    return () => {};
  }
  const waiting = callbacks.get(signal) ?? new Set();
  if (!callbacks.has(signal)) {
    callbacks.set(signal, waiting);
    signal.addEventListener("abort", () => waiting.forEach((each) => each()), { once: true });
  }
  waiting.add(callback);
  return () => void waiting.delete(callback);
}
