// The process between a test and its ledger. When its standard input closes, it stops the ledger and deletes its data.
// That also happens if the test is killed, as test runners do with their workers.
import { spawn, spawnSync } from "node:child_process";
import { rmSync } from "node:fs";

export interface Job {
  program: string;
  args: string[];
  /** Arguments with which `program` stops the ledger, where a signal may not reach it. */
  stopArgs?: string[];
  dir?: string;
}

const STOP_MS = 30_000;

const { program, args, stopArgs, dir } = JSON.parse(process.argv[2] ?? "") as Job;
const ledger = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], windowsHide: true });
for (const output of [ledger.stdout, ledger.stderr]) output.on("data", (chunk) => process.stdout.write(chunk));
ledger.on("error", (error) => console.log(error.message));
ledger.on("close", (code) => {
  if (dir) rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  process.exitCode = code ?? 1;
  process.stdin.destroy();
});
process.stdin.on("end", stop).resume();
process.stdout.on("error", stop);
process.on("SIGTERM", stop);

function stop(): void {
  if (ledger.killed) return;
  if (stopArgs) spawnSync(program, stopArgs, { timeout: STOP_MS, windowsHide: true });
  ledger.kill();
  // This process leads a group, which includes the nodes.
  setTimeout(() => process.kill(-process.pid, "SIGKILL"), STOP_MS).unref();
}
