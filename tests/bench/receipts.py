"""Receipts over HTTP, one at a time: of payments that are alone in their blocks, and of those that share one."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

from applications import Figures, Gateway, new_id
from bank import PATIENCE, Bank, latencies

SHARED = 8_000
# More than the blocks whose trees a gateway keeps, so that each of them is built anew.
LONE = 300


def receipts(tools: Path, folder: Path, seconds: int, suite: Path) -> Iterator[tuple[str, Figures]]:
    """`suite` is `raftbank-tests`, which places and captures holds in batches."""
    with Bank(tools, folder / "bank", flags=("--accounts", "ada:100000,shop:0")) as bank:
        gateway = Gateway(bank.url, bank.token, folder)
        bank.bench("--seconds", "1", "--rate", "1")
        for name, count, batch in (("lone", LONE, 1), ("shared", SHARED, SHARED)):
            rows = [{"id": new_id(), "from": "ada", "to": "shop", "amount": "1"} for _ in range(count)]
            for start in range(0, count, batch):
                gateway.transfer_all(rows[start : start + batch])
            yield f"receipt-{name}", measure(gateway, [row["id"] for row in rows], seconds)

            first = bank.ctl("balance", "ada")["height"] + 1
            bank.run(str(suite), "holds", bank.leader()[0]["socket"], f"--count={count}", f"--batch={batch}",
                     "--accounts=1000")
            heights = range(first, bank.ctl("balance", "ada")["height"] + 1)
            blocks = (json.loads(gateway.send(f"/v1/blocks/{height}")) for height in heights)
            ids = [entry["id"] for block in blocks for entry in block["requests"] if entry["verb"] == "post"]
            yield f"capture-receipt-{name}", measure(gateway, ids, seconds)


def measure(gateway: Gateway, ids: list[str], seconds: int) -> Figures:
    """The first receipt is not counted: it waits for a checkpoint, and builds its block's tree."""
    gateway.send(f"/v1/requests/{ids[-1]}/receipt")
    times: list[float] = []
    with closing(HTTPConnection(gateway.url.removeprefix("http://"), timeout=PATIENCE)) as connection:
        until = time.perf_counter() + seconds
        while (begun := time.perf_counter()) < until:
            connection.request("GET", f"/v1/requests/{ids[len(times) % len(ids)]}/receipt", None, gateway.headers(None))
            response = connection.getresponse()
            text = response.read()
            if response.status != 200:
                raise RuntimeError(f"a receipt: {response.status} {text!r}")
            times.append(1e6 * (time.perf_counter() - begun))
    figures: Figures = latencies(sorted(times), 1e6 * len(times) / sum(times))
    return figures
