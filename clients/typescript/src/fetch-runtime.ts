// The runtime of edge functions. `fetch` does not tell whether a request has left, so every failed write is unknown.
import { WrongUsage } from "./errors.js";
import type { Attempt, Incoming, Outgoing, Runtime } from "./transport.js";

export const runtime: Runtime = {
  transport(url, tls) {
    if (tls) throw new TypeError("the option tls needs Node: here, the runtime decides which certificates it trusts");
    return { send: (request, attempt) => send(url.origin, request, attempt), close() {} };
  },
  decoder: () => new TextDecoder("utf-8", { ignoreBOM: true }),
  randomId: () =>
    Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join(""),
  debug() {},
};

async function send(origin: string, { path, headers, body }: Outgoing, attempt: Attempt): Promise<Incoming> {
  // It would resolve them as directories, and ask for something else.
  if (/^[^?]*\/\.\.?([/?]|$)/.test(path)) {
    throw new WrongUsage('the names and ids "." and ".." cannot be part of a path for fetch', "bad_request");
  }
  const controller = new AbortController();
  const close = () => controller.abort();
  // Some frameworks would cache a balance, and some runtimes reject the option.
  const cache = "cache" in Request.prototype ? { cache: "no-store" as const } : {};
  const method = body === undefined ? "GET" : "POST";
  attempt.abandon = close;
  attempt.beforeSending();
  const response = await fetch(origin + path, {
    method, headers, body, redirect: "manual", signal: controller.signal, ...cache,
  });
  return { status: response.status, header: (name) => response.headers.get(name) ?? "", body: chunks(response), close };
}

/** Not every runtime's streams are iterable. */
async function* chunks({ body }: Response): AsyncGenerator<Uint8Array, void> {
  const reader = body?.getReader();
  for (let next = await reader?.read(); next && !next.done; next = await reader?.read()) yield next.value;
}
