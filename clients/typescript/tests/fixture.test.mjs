// The throwaway ledger leaves nothing behind, and neither it nor the client keeps a process alive.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import process from "node:process";
import { test } from "node:test";

/** Returns once the supervisor has exited too, because that shares the standard error. */
function run(body, variables = {}) {
  const script = `const { startLedger } = require("raftbank/testing"); (async () => { ${body} })();`;
  const env = { ...process.env, ...variables };
  const result = spawnSync(process.execPath, ["--eval", script], { env, encoding: "utf8", timeout: 120_000 });
  assert.ifError(result.error);
  return result;
}

test("the ledger ends with its process, even with an abandoned stream or after SIGKILL", () => {
  for (const end of ["await bank.events().next()", 'process.kill(process.pid, "SIGKILL")']) {
    const { stdout, stderr } = run(`const { bank, dir } = await startLedger();
      await bank.open({ account: "ada" }); process.stdout.write(dir); ${end}`);
    assert.equal(stderr, "");
    assert.match(stdout, /raftbank-/);
    assert.ok(!existsSync(stdout));
  }
});

test("a failed start names its cause", () => {
  assert.match(run('await startLedger("--accounts", "ada")').stderr, /expected an account and an amount/);
  assert.match(run("await startLedger()", { RAFTBANK_BIN: "missing" }).stderr, /cannot find bankctl in missing/);
});
