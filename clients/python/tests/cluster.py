"""A real bank for a test: `bankctl dev up` in a folder of its own.

The programs are looked for in RAFTBANK_BIN, else in target/release. Without them these tests are skipped.
"""
import json
import os
import pathlib
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests"))
from launcher import TIMEOUT_S, DevCluster, Process, succeeded, wait_for
from raftbank.testing import Ledger

PROGRAMS = pathlib.Path(os.environ.get("RAFTBANK_BIN", ROOT / "target/release")).resolve()
NEEDED = ("bankctl", "raftbankd", "raftbank-relayd", "raftbank-httpd")
MISSING = [name for name in NEEDED if not (PROGRAMS / name).exists()]

WHY = f"{', '.join(MISSING)} not in {PROGRAMS}: `cargo build --release` makes them, or RAFTBANK_BIN says where they are"
if MISSING:
    print(f"without a real bank: {WHY}", file=sys.stderr)
needs_programs = unittest.skipIf(MISSING, WHY)


class Cluster(Ledger):
    """Three nodes, two relays and a gateway, until it is closed."""

    def __init__(self, *flags):
        super().__init__(*(flags if "-n" in flags else ("-n", "3", "--relays", "2", *flags)), programs=PROGRAMS)
        self._tools = DevCluster(PROGRAMS, self.dir)
        self.bankctl, self.httpd = self._tools.bankctl, self._tools.httpd

    @property
    def file(self):
        return self._tools.description()

    def kill_leader(self):
        """Kills the leader, and returns its name."""
        leader = wait_for("a leader", lambda: json.loads(self.bankctl("-o", "json", "status"))["leader"])
        self.bankctl("dev", "kill", leader, "--dir", self.dir)
        return leader

    def add_token(self, name, *flags):
        """Creates a token, and returns its secret."""
        return self.httpd("token", "add", name, *flags).strip()
