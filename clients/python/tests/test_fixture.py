"""The throwaway ledger: how it fails, and that it leaves nothing behind."""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from cluster import PROGRAMS, ROOT, TIMEOUT_S, needs_programs, wait_for
from raftbank.testing import Ledger

# Stands in for docker, and runs the image's entrypoint on this machine.
ENGINE = """#!/bin/sh
cd "$(dirname "$0")"
case $1 in
run) while [ "$1" != image ]; do shift; done; shift; echo $$ >pid; exec "$RAFTBANK_BIN/bankctl" dev up "$@" ;;
port) sed -n 's|.*"http://\\([0-9.:]*\\)".*|\\1|p' raftbank-dev/cluster.json ;;
stop) kill "$(cat pid)" && rm pid ;;
esac
"""


@needs_programs
class Fixture(unittest.TestCase):
    def test_errors_name_their_cause(self) -> None:
        self.assertRaisesRegex(FileNotFoundError, "RAFTBANK_BIN", Ledger, programs=ROOT / "docs")
        self.assertRaisesRegex(RuntimeError, "--typo", Ledger, "--typo", programs=PROGRAMS)
        self.assertRaisesRegex(ValueError, "--dir", Ledger, "--dir=kept", programs=PROGRAMS)

    def test_a_killed_test_run_leaves_nothing(self) -> None:
        code = ("import os, sys, raftbank.testing\n"
                "print(raftbank.testing.Ledger(programs=sys.argv[1]).dir, flush=True); os.kill(os.getpid(), 9)")
        result = subprocess.run([sys.executable, "-c", code, PROGRAMS], cwd=ROOT / "clients/python", text=True,
                                capture_output=True, timeout=TIMEOUT_S)
        self.assertEqual(result.returncode, -9, result.stderr)
        wait_for("the ledger to be deleted", lambda: not Path(result.stdout.strip()).parent.exists())

    def test_in_a_container(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            engine = Path(folder, "engine")
            engine.write_text(ENGINE)
            engine.chmod(0o755)
            variables = {"RAFTBANK_IMAGE": "image", "RAFTBANK_ENGINE": str(engine), "RAFTBANK_BIN": str(PROGRAMS)}
            with mock.patch.dict(os.environ, variables), Ledger("--accounts", "ada:0,shop:0") as ledger:
                self.assertEqual(ledger.bank.transfer("ada", "shop", 5, force=True).balances["ada"], -5)
            self.assertFalse(Path(folder, "pid").exists())
