// A scripted gateway on loopback.
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

import { Bank } from "raftbank";

const CLUSTER = "c".repeat(64);
export const PAYMENT = { id: "x", from: "ada", to: "shop", amount: "1" };

/**
 * Uses each reply once, and the last one from then on. It stops when the test `t` ends.
 *
 * Requests for the status go to `probes.reply` instead, which a test may replace.
 */
export async function serve(t, ...replies) {
  const seen = [];
  const probes = { seen: [], reply: json(200, { cluster: CLUSTER }) };
  const server = createServer(async (request, response) => {
    const { method, url, headers } = request;
    const body = JSON.parse((await text(request)) || "null");
    if (url.endsWith("/v1/status")) {
      probes.seen.push({ headers });
      return probes.reply(response);
    }
    seen.push({ method, url, headers, body });
    replies[Math.min(seen.length, replies.length) - 1](response, seen.at(-1));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = () => server.close().closeAllConnections();
  t.after(stop);
  const url = `http://127.0.0.1:${server.address().port}`;
  return { url, seen, probes, stop, bank: new Bank({ url, token: "secret" }) };
}

export const raw = (status, type, body, headers = {}) => (response) =>
  response.writeHead(status, { "content-type": type, ...headers }).end(body);
export const json = (status, body, headers) => raw(status, "application/json", JSON.stringify(body), headers);
export const problem = (status, code, headers) =>
  json(status, { status, code, detail: code }, { "raftbank-cluster": CLUSTER, ...headers });
export const lost = (response) => response.destroy();

export function committed(response, { headers, body }) {
  const result = (id) => ({ id, duplicate: true, effects: [] });
  const key = headers["idempotency-key"];
  json(200, key ? result(key) : { results: body?.transfers.map(({ id }) => result(id)) })(response);
}

export async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}
