"""The throwaway ledger: how it fails, and that it leaves nothing behind."""
import subprocess
import sys
import unittest
from pathlib import Path

from cluster import PROGRAMS, ROOT, TIMEOUT_S, needs_programs, wait_for
from raftbank.testing import Ledger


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
