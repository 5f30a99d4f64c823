// Runs the JavaScript verifier outside a browser: node check-receipt.mjs PROOF KEYS [REQUEST]
// Exit codes as in verify.py: 0 proven, 6 not valid, 2 no verdict.
import { readFileSync } from "node:fs";
import process from "node:process";

import { Invalid, Usage } from "../../verifier/js/errors.mjs";
import { factsOf } from "../../verifier/js/facts.mjs";
import { keysOf } from "../../verifier/js/keys.mjs";
import { checkProof } from "../../verifier/js/proof.mjs";
import { summaryOf } from "../../verifier/js/summary.mjs";
import { textOfFile } from "../../verifier/js/text.mjs";

try {
  const [text, keys, request] = process.argv.slice(2).map(path => textOfFile(readFileSync(path)));
  const proven = await checkProof(text, await keysOf(keys), request);
  console.log(`${summaryOf(proven)}\n${JSON.stringify(proven.request ?? proven.account)}\n`);
  for (const [label, fact] of factsOf(proven)) console.log(`${label.padEnd(10)} ${fact}`);
} catch (error) {
  if (!(error instanceof Invalid || error instanceof Usage)) throw error;
  console.error(error instanceof Usage ? error.message : `not valid: ${error.message}`);
  process.exitCode = error instanceof Usage ? 2 : 6;
}
