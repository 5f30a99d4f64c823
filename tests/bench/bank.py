"""What the measuring tools share: the programs, and a bank of three nodes that runs them."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests"))
from launcher import DevCluster

PATIENCE = 60
ACCOUNTS = 10_000
# A start fills the first segment of sled's file with zeros, so a new cluster commits faster than an old one.
FIRST_SEGMENT_BYTES = 16 << 20
# Whoever is told to end ends its processes first, and removes its folders.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))


def programs(given, profile="release"):
    """The directory of the programs: the given one, or they are built with this Cargo profile."""
    if given:
        return Path(given).resolve()
    # By themselves: built with others they could get other features of what they use.
    for more in ([], ["-p", "raftbank-tests", "--bin", "raftbank-tests"]):
        subprocess.run(["nice", "cargo", "build", "--profile", profile, "--locked", *more], cwd=ROOT, check=True)
    return Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / profile


def say(text):
    print(text, file=sys.stderr, flush=True)


def spread(values):
    """The middle, the least and the most."""
    values = sorted(values)
    middle = (values[(len(values) - 1) // 2] + values[len(values) // 2]) / 2
    return {"median": middle, "min": values[0], "max": values[-1]}


def latencies(times, rate):
    """Of sorted times in microseconds."""
    if not times:
        raise RuntimeError("nothing was done in the time that was measured")
    return {"rate": rate, "p50_us": times[len(times) // 2], "p99_us": times[len(times) * 99 // 100]}


def load(found):
    return {"rate": found["throughput"], "p50_us": found["p50_us"], "p99_us": found["p99_us"]}


def processor_time(pid):
    """Seconds of processor time that a process has used: `utime` and `stime` of proc(5)."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def figure(path, name):
    """A number of a file in /proc that has a name on each line."""
    line = next(line for line in Path(path).read_text().splitlines() if line.startswith(name + ":"))
    return int(line.split()[1])


def memory_mib(cluster):
    """The mean resident memory of its nodes."""
    sizes = [figure(f"/proc/{node['pid']}/status", "VmRSS") for node in cluster.description()["nodes"]]
    return sum(sizes) / len(sizes) / 1024


class Bank(DevCluster):
    """`bankctl dev up` on a folder, for a `with` statement."""

    def __init__(self, programs, folder, flags=("--no-http",)):
        self.folder = Path(folder)
        super().__init__(programs, self.folder, "--no-restart", *flags)

    def wait_until_ready(self, timeout_s=PATIENCE):
        """Until it has answered a question that takes a leader."""
        serves = lambda: "height" in self.ctl("--timeout", "1s", "balance", "world")
        self.process.wait_for("the first read", serves, timeout_s, interval_s=0.01)

    def nodes(self):
        return self.description()["nodes"]

    def pids(self):
        return [node["pid"] for node in self.nodes()]

    def leader(self):
        """The node that leads, and the others."""
        while True:
            leader = self.ctl("status").get("leader")
            if leader:
                nodes = self.nodes()
                return next(node for node in nodes if node["id"] == leader), [n for n in nodes if n["id"] != leader]
            time.sleep(0.01)

    def command(self, *words, nodes=None):
        sockets = [node["socket"] for node in nodes or []] or [self.folder / "n1.sock"]
        return [self.programs / "bankctl", *(f"--socket={path}" for path in sockets), "-o", "json", *words]

    def ctl(self, *words, nodes=None):
        """What a command prints; nothing if it prints no JSON."""
        output = subprocess.run(self.command(*words, nodes=nodes), capture_output=True, check=False).stdout
        return json.loads(output) if output.startswith(b"{") else {}

    def settle(self):
        """Waits until every node answers."""
        for node in self.nodes():
            while "height" not in self.ctl("balance", "world", nodes=[node]):
                time.sleep(0.01)

    def outgrow_first_segment(self):
        logs = [Path(node["data_dir"], "sled/db") for node in self.nodes()]
        while min(log.stat().st_size for log in logs) <= FIRST_SEGMENT_BYTES:
            self.bench("--accounts", str(ACCOUNTS), "--seconds", "1", "--clients", "256")

    def delay_links(self, delay_ms):
        """Makes the relays delay every message between nodes."""
        subprocess.run(self.command("link", "delay", f"{delay_ms}ms"), capture_output=True, check=True)

    def bench(self, *words, nodes=None):
        """`bankctl bench` at the leader, where the peers' clients are too, or at these nodes."""
        self.settle()
        found = self.ctl("--timeout", "30s", "bench", *words, nodes=nodes or [self.leader()[0]])
        if "throughput" not in found or found["errors"] or found["refused"]:
            raise RuntimeError(f"bankctl bench {' '.join(words)}: {found}")
        return found

    def http(self, tools, *words):
        """Load through the gateway, between the accounts that `bench` has opened."""
        gateway = self.description()["http"]
        command = [tools / "raftbank-tests", "http", gateway["url"].removeprefix("http://"), gateway["token"], *words]
        return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
