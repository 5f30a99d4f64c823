"""hledger, as an independent check of a ledger's books."""
import csv
import shutil
import subprocess
import unittest
from decimal import Decimal
from pathlib import Path


def balances(journal: Path) -> dict[str, Decimal]:
    """The accounts of a journal in EUR whose balance is not zero. Skips the test if hledger is missing."""
    if not shutil.which("hledger"):
        raise unittest.SkipTest("hledger is not installed")
    report = subprocess.check_output(["hledger", "--strict", "-f", journal, "balance", "-N", "-O", "csv"],
                                     text=True, timeout=60)
    return {row["account"]: Decimal(row["balance"].removesuffix(" EUR")) for row in csv.DictReader(report.splitlines())}
