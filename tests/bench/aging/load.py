"""Grows a ledger with `bankctl bench` in batches."""

from __future__ import annotations

import argparse
import json
import math
import shutil

from bank import say

from .cluster import Cluster
from .results import Json

CLIENTS = 4
ROUND_S_MAX = 15
# A generous estimate, used only to stop before the disk is full.
DISK_BYTES_PER_TRANSFER = 600
# Each thread of `bankctl bench` numbers its transfers from a multiple of this.
THREAD_IDS = 10**10
# The shortest round, with its warm-up.
ROUND_S_MIN = 2


class Loader:
    """Remembers its rounds in the cluster's directory, so that a later run can continue."""

    def __init__(self, cluster: Cluster, options: argparse.Namespace, skew: str = "uniform") -> None:
        self.cluster, self.options, self.skew = cluster, options, skew
        self.file = cluster.dir / "rounds.json"
        self.rounds: list[Json] = json.loads(self.file.read_text()) if self.file.exists() else []

    @property
    def transfers(self) -> int:
        return self.rounds[-1]["transfers"] if self.rounds else 0

    @property
    def heights(self) -> list[int]:
        """The blocks of all rounds, without those that other measurements wrote in between."""
        return [height for one in self.rounds for height in range(one["first_height"], one["last_height"] + 1)]

    def grow(self, size: int, paced: bool = False) -> bool:
        """Loads at least `size` transfers in all. Returns False if the disk is too short for that.

        At full speed, one round can exceed a small size many times. A paced load stays near the size, but its rate
        says nothing about the node.
        """
        pace = ["--rate", math.ceil(size / self.options.batch / ROUND_S_MIN)] if paced else []
        while self.transfers < size:
            seconds = 1
            if self.rounds:
                rate = self.rounds[-1]["rate"]
                # The warm-up second loads too. Rounds grow with the ledger, so that the plot has evenly spaced points.
                wanted = min(size - self.transfers, self.transfers / 2)
                seconds = max(1, min(ROUND_S_MAX, math.ceil(wanted / rate) - 1))
                free = shutil.disk_usage(self.cluster.dir).free
                if free - rate * (seconds + 1) * DISK_BYTES_PER_TRANSFER < self.options.reserve_gb * 1e9:
                    say(f"the disk is short ({free / 1e9:.1f} GB free): stopping at {self.transfers:,} of {size:,}")
                    return False
            self.round(seconds, *pace)
        return True

    def round(self, seconds: int, *flags: object) -> float:
        """Returns transfers per second."""
        load = ["--mode", "batch", "--batch", self.options.batch, "--clients", CLIENTS, "--skew", self.skew]
        words = ["bench", "--yes", *load, *flags, "--accounts", self.options.accounts, "--seconds", seconds]
        before = self.cluster.height()
        report = self.cluster.ctl(*words, timeout_s=seconds + 60)
        if not report["throughput"]:
            raise RuntimeError(f"no batch completed: {report}")
        resident, height = self.cluster.resident(), self.cluster.height()
        figures = {"transfers": self.transfers + self.count(report, height), "resident_bytes": resident}
        figures |= {"first_height": before + 1, "last_height": height}
        figures |= {"rate": report["throughput"], "seconds": report["seconds"], "max_us": report["max_us"]}
        self.rounds.append(figures)
        self.file.write_text(json.dumps(self.rounds))
        say(
            f"  {self.transfers:>13,} transfers  {report['throughput']:>9,.0f}/s  {resident / 2**20:>5,.0f} MiB  "
            f"slowest batch {report['max_us'] / 1000:,.0f} ms"
        )
        return report["throughput"]

    def count(self, report: Json, height: int) -> int:
        """The transfers of a round. The report omits those of the warm-up, but the last ids tell."""
        prefix, last = f"bench-{report['run']}-", {}
        blocks = 0
        # A thread's batches can overtake each other, but only those that are in flight together.
        while len(last) < report["threads"] or blocks < CLIENTS:
            requests = self.cluster.ctl("block", height - blocks)["requests"]
            numbers = [int(request["id"][len(prefix) :]) for request in requests if request["id"].startswith(prefix)]
            if not numbers:
                break
            for thread, sequence in (divmod(number, THREAD_IDS) for number in numbers):
                last[thread] = max(sequence, last.get(thread, 0))
            blocks += 1
        return sum(last.values())

    def recent(self) -> Json:
        """Throughput and memory over the rounds that wrote the newer half of the ledger, which include merges."""
        rounds = [one for one in self.rounds if one["transfers"] > self.transfers / 2]
        seconds = sum(one["seconds"] for one in rounds)
        return {
            "rate": sum(one["rate"] * one["seconds"] for one in rounds) / seconds,
            # Memory follows the cycle of flushes, so one sample says little.
            "resident_bytes": round(sum(one["resident_bytes"] for one in rounds) / len(rounds)),
            "resident_at_transfers": round(sum(one["transfers"] for one in rounds) / len(rounds)),
            "slowest_batch_us": max(one["max_us"] for one in rounds),
        }
