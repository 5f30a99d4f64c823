// As verdicts.py, for the JavaScript verifier.
import { readFileSync } from "node:fs";
import process from "node:process";

import { factsOf } from "../../../../verifier/js/facts.mjs";
import { keysOf } from "../../../../verifier/js/keys.mjs";
import { checkProof } from "../../../../verifier/js/proof.mjs";
import { textOfFile } from "../../../../verifier/js/text.mjs";
import { Invalid, Usage, verify } from "../../../../verifier/js/verify.mjs";

async function verdict(call) {
  const files = call.filter((_, position) => position % 2 === 1).map(path => readFileSync(path));
  try {
    const fields = await verify(...files);
    const [text, keys, request] = files.map(file => textOfFile(file));
    const facts = factsOf(await checkProof(text, await keysOf(keys), request));
    return { exit: 0, fields, facts: facts.map(([label, fact]) => `${label.padEnd(10)} ${fact}`) };
  } catch (error) {
    if (!(error instanceof Invalid || error instanceof Usage)) throw error;
    return { exit: error instanceof Usage ? 2 : 6 };
  }
}

const calls = JSON.parse(readFileSync(process.argv[2], "utf8"));
console.log(JSON.stringify(await Promise.all(calls.map(call => verdict(call)))));
