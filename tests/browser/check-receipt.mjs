// Runs the web UI's receipt verifier outside a browser: node check-receipt.mjs RECEIPT KEYS [REQUEST]
// Exit codes as in verify.py: 0 proven, 6 not valid, 2 written by a newer version.
import { readFileSync } from "node:fs";
import process from "node:process";
import { runInThisContext } from "node:vm";

const asset = name => readFileSync(new URL(`../../gateway/src/ui/assets/${name}`, import.meta.url), "utf8");
const { receipt, factsOf, Invalid, Newer } = runInThisContext(
  `${["receipt.js", "request.js", "facts.js"].map(asset).join("\n")}\n({ receipt, factsOf, Invalid, Newer })`,
);

const [text, keys, apart = ""] = process.argv.slice(2).map(path => readFileSync(path, "utf8"));
try {
  const proven = await receipt(text, keys, apart);
  console.log(`${JSON.stringify(proven.request)}\n`);
  for (const [label, fact] of factsOf(proven)) console.log(`${label.padEnd(10)} ${fact}`);
} catch (error) {
  if (!(error instanceof Invalid || error instanceof Newer)) throw error;
  console.error(error instanceof Newer ? error.message : `not valid: ${error.message}`);
  process.exitCode = error instanceof Newer ? 2 : 6;
}
