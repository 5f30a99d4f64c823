#!/usr/bin/env python3
"""Runs the arm64 programs under qemu-user: the demo, the test vectors, and a cluster of both architectures."""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from launcher import DevCluster, succeeded, wait_for

VECTORS = Path(__file__).resolve().parents[1] / "vectors"
PROGRAMS = ["bankctl", "raftbankd", "raftbank-httpd", "raftbank-relayd"]
QEMU = "qemu-aarch64 -L /usr/aarch64-linux-gnu"
VERIFY = {"export": ["verify", "--export"], "consistency": ["verify-consistency"]}
DEMO_S = 600


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def emulated(arm, directory):
    """Scripts that run the programs without binfmt_misc. bankctl looks for the daemons beside itself."""
    for name in PROGRAMS[1:]:
        write_script(directory / "beside" / name, f'exec {QEMU} {arm / name} "$@"')
    shutil.copy(arm / "bankctl", directory / "beside")
    write_script(directory / "bankctl", f'exec {QEMU} {directory}/beside/bankctl "$@"')
    return directory


def check_demo(bankctl):
    for engine in ("raft", "paxos"):
        succeeded(subprocess.run([bankctl, "demo", "--engine", engine], stdin=subprocess.DEVNULL, capture_output=True,
                                 text=True, timeout=DEMO_S, check=False))


def check_vectors(bankctl):
    cases = json.loads((VECTORS / "manifest.json").read_text())
    assert len(cases) > 80
    for case in cases:
        verb, *rest = case["args"]
        command = [bankctl, "--socket", "nobody.sock", *VERIFY.get(verb, ["verify-receipt"]), *rest]
        result = subprocess.run(command, cwd=VECTORS, capture_output=True, timeout=DEMO_S, check=False)
        assert result.returncode == case["exit"], (case, result)


def mixed(x86, arm, directory, on_arm):
    """x86-64 programs, except for these nodes."""
    shutil.copytree(x86, directory)
    patterns = "|".join(f"*/{node}.toml*" for node in on_arm)
    write_script(directory / "raftbankd",
                 f'case "$*" in {patterns}) exec {QEMU} {arm}/raftbankd "$@" ;; esac\nexec {x86}/raftbankd "$@"')
    return directory


def emulated_nodes(cluster):
    nodes = cluster.description()["nodes"]
    return [node["id"] for node in nodes if "qemu" in Path(f"/proc/{node['pid']}/exe").resolve().name]


def pay_under_each_leader(cluster, name):
    for node in ("n1", "n2", "n3"):
        cluster.bankctl("lead", node)
        key = f"{name}-{node}"
        cluster.bankctl("hold", "ada", "shop", "10", "--id", f"hold-{key}", "--memo", "Grüße 円")
        cluster.bankctl("capture", f"hold-{key}", "--id", f"capture-{key}")
        cluster.bankctl("refund", f"capture-{key}", "--amount", "4", "--id", f"refund-{key}")
        # Large blocks, whose hashes x86-64 computes with vector code.
        cluster.bankctl("bench", "--yes", "--seconds", "1", "--accounts", "100")


def check_agreement(cluster, balance):
    def answers(node):
        reads = [["verify"], ["export"], ["history", "shop"], ["show", "capture-first-n1"], ["balance", "shop"]]
        return [cluster.bankctl("--node", node, *read) for read in reads][1:]

    cluster.bankctl("--node", "n1", "balance", "shop")
    first = answers("n1")
    assert balance in first[-1], first[-1]
    for node in ("n2", "n3"):
        wait_for(f"{node} to agree with n1", lambda node=node: answers(node) == first)


def check_mixed_cluster(x86, arm, work):
    """Each node's data directory is written by one architecture, and then continued by the other."""
    flags = ["--slow", "--asset", "EUR", "--accounts", "ada:100,shop:0"]
    for name, on_arm, balance in [("first", ["n1"], "18.00"), ("second", ["n2", "n3"], "36.00")]:
        with DevCluster(mixed(x86, arm, work / name, on_arm), work / "bank", *flags) as cluster:
            assert emulated_nodes(cluster) == on_arm, emulated_nodes(cluster)
            pay_under_each_leader(cluster, name)
            check_agreement(cluster, balance)
        assert "exited" not in cluster.process.output(), cluster.process.output()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("x86", type=Path, help="the directory of the x86-64 programs")
    parser.add_argument("arm", type=Path, help="that of the arm64 programs")
    options = parser.parse_args()
    if not shutil.which("qemu-aarch64") or not Path("/usr/aarch64-linux-gnu/lib/libgcc_s.so.1").exists():
        print("skipped: needs qemu-user, libc6-arm64-cross and libgcc-s1-arm64-cross")
        return 77
    x86, arm = options.x86.resolve(), options.arm.resolve()
    with tempfile.TemporaryDirectory(prefix="raftbank-arm64-") as folder:
        work = Path(folder)
        bankctl = emulated(arm, work / "emulated") / "bankctl"
        check_demo(bankctl)
        print("ok: the demo, on both engines", flush=True)
        check_vectors(bankctl)
        print("ok: the vectors", flush=True)
        check_mixed_cluster(x86, arm, work)
        print("ok: a cluster of both architectures, and data directories that move between them", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
