"""What a ledger's time zone costs payments over HTTP."""

from __future__ import annotations

import random
import shutil
from collections.abc import Iterator
from pathlib import Path

from applications import ASSETS, LOADS, Figures, Gateway, open_accounts
from bank import DevCluster
from peers import Missing

FLAGS = {"zone": ["--time-zone=America/Los_Angeles"], "no-zone": []}


def time_zone(tools: Path, folder: Path, seconds: int) -> Iterator[tuple[str, Figures]]:
    """Measures a ledger with a zone and one without, in random order."""
    if not shutil.which("wrk"):
        raise Missing("wrk is not installed")
    assets = [f"--asset={asset}" for asset in ASSETS]
    for name in random.sample(list(FLAGS), len(FLAGS)):
        with DevCluster(tools, folder / name, "--no-restart", *assets, *FLAGS[name]) as bank:
            gateway = Gateway(bank.url, bank.token, folder)
            open_accounts(gateway)
            yield name, gateway.measure(LOADS["plain"], ["unused"] * 2, seconds)
