// Lets scenarios.py use the TypeScript client in Cloudflare's runtime. esbuild and workerd must be in PATH.
//
// Usage: node workerd.mjs fetch|node    (`node` bundles the build for Node, as for `nodejs_compat`)
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import process from "node:process";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";

const build = process.argv[2];
// Several drivers run at once.
const files = mkdtempSync("workerd-");
const platform = { fetch: "browser", node: "node" }[build];
const flags = ["--bundle", "--format=esm", `--platform=${platform}`, `--outfile=${files}/main.js`, "--log-level=warning"];
execFileSync("esbuild", ["worker.mjs", ...flags], { stdio: ["ignore", 2, 2] });

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const server = createServer(async (request, response) => {
  const result = await text(request);
  if (result) console.log(result);
  response.setHeader("Connection", "close").end((await lines.next()).value);
});
await once(server.listen(0, "127.0.0.1"), "listening");

writeFileSync(`${files}/config.capnp`, `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (services = [
  (name = "internet", network = (allow = ["local"])),
  (name = "main", worker = (
    modules = [(name = "main", esModule = embed "main.js")],
    compatibilityDate = "2025-10-01",
    compatibilityFlags = [${build === "node" ? '"nodejs_compat"' : ""}],
    bindings = [(name = "DRIVER", text = "http://127.0.0.1:${server.address().port}")],
  )),
]);
`);
const workerd = spawn("workerd", ["test", `${files}/config.capnp`], { stdio: ["ignore", 2, "pipe"] });
// It logs every lost connection.
const [log, [code]] = await Promise.all([text(workerd.stderr), once(workerd, "exit")]);
if (code !== 0) console.error(log);
process.exit(code ?? 1);
