/// <reference lib="esnext.disposable" preserve="true" />
// A throwaway ledger for tests.
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { promisify } from "node:util";

import { Bank } from "./bank.js";
import type { Job } from "./supervisor.js";

const START_MS = 120_000;
const LOG_CHARS_MAX = 16_384;
/** The paths of the ledger's Unix sockets must stay below about 100 bytes. */
const TEMPORARY_BYTES_MAX = 50;

export interface Ledger extends AsyncDisposable {
  bank: Bank;
  url: string;
  /** It has every right. */
  token: string;
  /** The directory of `bankctl dev up`, unless the ledger runs in a container. */
  dir: string | undefined;
  /** Closes `bank`, stops the ledger and deletes its data. The end of the process does so too. */
  stop(this: void): Promise<void>;
}

/**
 * Starts a new ledger, by default of one node. `flags` are those of `bankctl dev up`, such as `"--asset", "EUR"`.
 *
 * It runs the container image RAFTBANK_IMAGE if that is set, with RAFTBANK_ENGINE, docker or podman. Otherwise it runs
 * `bankctl` from the directory RAFTBANK_BIN, or from PATH.
 */
export async function startLedger(...flags: string[]): Promise<Ledger> {
  const has = (pattern: RegExp) => flags.some((flag) => pattern.test(flag));
  if (flags.some((flag) => typeof flag !== "string") || has(/^--(dir|listen|token|no-http)\b/)) {
    throw new TypeError('expected flags of `bankctl dev up` such as "--asset", "EUR", other than --dir, --listen, '
      + "--token and --no-http");
  }
  if (!has(/^(-n|--nodes)/)) flags.unshift("--nodes", "1");
  if (!has(/^--relays/)) flags.unshift("--relays", "1");
  const token = randomBytes(16).toString("hex");
  const image = process.env.RAFTBANK_IMAGE;
  const { job, findUrl } = image ? inContainer(image, flags) : onThisMachine(flags);
  const { ready, end } = supervise(job, token);
  try {
    await ready;
    const url = await findUrl();
    const bank = new Bank({ url, token });
    // An engine can publish the port a moment after the gateway listens.
    await bank.status();
    const stop = () => {
      bank.close();
      return end();
    };
    return { bank, url, token, dir: job.dir, stop, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await end();
    throw error;
  }
}

interface Launch {
  job: Job;
  findUrl(this: void): Promise<string>;
}

function onThisMachine(flags: string[]): Launch {
  const programs = process.env.RAFTBANK_BIN;
  const program = find("bankctl", programs ? [programs] : undefined);
  if (!program) {
    throw new Error(`cannot find bankctl in ${programs || "PATH"}: set RAFTBANK_BIN to the directory of raftbank's `
      + "programs, or RAFTBANK_IMAGE to its container image");
  }
  const dir = mkdtempSync(join(Buffer.byteLength(tmpdir()) > TEMPORARY_BYTES_MAX ? "/tmp" : tmpdir(), "raftbank-"));
  return {
    job: { program, args: ["dev", "up", "--dir", dir, ...flags], dir },
    findUrl: async () => JSON.parse(readFileSync(join(dir, "cluster.json"), "utf8")).http.url,
  };
}

function inContainer(image: string, flags: string[]): Launch {
  const program = process.env.RAFTBANK_ENGINE || find("docker") || find("podman");
  if (!program) throw new Error("RAFTBANK_IMAGE is set, but neither docker nor podman is in PATH: set RAFTBANK_ENGINE");
  const name = `raftbank-${randomBytes(8).toString("hex")}`;
  const run = ["run", "--rm", "--name", name, "--publish", "127.0.0.1::8645", "--env", "BANKCTL_DEV_TOKEN"];
  return {
    job: { program, args: [...run, image, ...flags], stopArgs: ["stop", name] },
    async findUrl() {
      const { stdout } = await promisify(execFile)(program, ["port", name, "8645/tcp"], { timeout: START_MS });
      return `http://${stdout.trim().split(/\s/)[0]}`;
    },
  };
}

function find(program: string, dirs = (process.env.PATH ?? "").split(delimiter).filter(Boolean)): string | undefined {
  const file = process.platform === "win32" ? `${program}.exe` : program;
  return dirs.map((dir) => resolve(dir, file)).find((path) => existsSync(path));
}

function supervise(job: Job, token: string): { ready: Promise<void>; end: () => Promise<void> } {
  // Detached, so that Ctrl-C leaves it time to clean up. The test runner's loaders and debugger are not for it.
  const child = spawn(process.execPath, [join(__dirname, "supervisor.js"), JSON.stringify(job)], {
    detached: true,
    windowsHide: true,
    stdio: ["pipe", "pipe", "inherit"],
    env: { ...process.env, NODE_OPTIONS: "", BANKCTL_DEV_TOKEN: token },
  });
  const handles = [child, child.stdout as Socket];
  const closed = new Promise<void>((done) => child.once("close", () => done()));
  let log = "";
  let timer: NodeJS.Timeout;
  const ready = new Promise<void>((done, reject) => {
    const fail = (why: string) => reject(new Error(`the ledger did not start: ${job.program} ${why}\n${log}`));
    timer = setTimeout(fail, START_MS, `was not ready within ${START_MS / 1000} s`);
    child.once("error", reject).once("close", (code, signal) => fail(`exited with ${code ?? signal}`));
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      if (/^ready$/m.test(log + text)) done();
      log = (log + text).slice(-LOG_CHARS_MAX);
    });
  }).finally(() => {
    clearTimeout(timer);
    for (const handle of handles) handle.unref();
  });
  const end = () => {
    for (const handle of handles) handle.ref();
    child.stdin.destroy();
    return closed;
  };
  return { ready, end };
}
