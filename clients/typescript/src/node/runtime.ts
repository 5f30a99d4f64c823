// The runtime of Node, Bun and Deno.
//
// It uses no global of the web platform, because Jest's jsdom hides several.
import { randomBytes } from "node:crypto";
import { debuglog, TextDecoder } from "node:util";

import type { Runtime } from "../transport.js";
import { NodeTransport } from "./transport.js";

const debug = debuglog("raftbank");

export const runtime: Runtime = {
  transport: (url, tls) => new NodeTransport(url, tls),
  decoder: () => new TextDecoder("utf-8", { ignoreBOM: true }),
  randomId: () => randomBytes(16).toString("hex"),
  debug: (message) => debug("%s", message),
};
