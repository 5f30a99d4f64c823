"""Times queries about a ledger's past. The times of `bankctl` commands include starting the program."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Callable

from bank import spread

from .cluster import Cluster
from .results import Json

# The hot account, if the ledger has one.
SUBJECT = "bench:0000000"
ORDINARY = "bench:0000001"
# Has no postings.
IDLE = "idle"
ROWS = 1_000
REPORTS = 8
PAYMENTS_PER_S = 200
# A query this slow is not repeated.
SLOW_S = 10

# The seconds that a query took, and the rows that it returned.
Timing = tuple[float, int]


@dataclass
class Probe:
    """A place in the chain. Each run has its own, so that none finds the previous run's data cached by the node."""

    height: int
    date: str
    transfer: Json
    # How many the block has.
    transfers: int

    @property
    def block(self) -> str:
        return f"block:{self.height}"

    @property
    def span_from(self) -> int:
        """The first of the blocks up to this one that hold about ROWS transfers."""
        return max(1, self.height + 1 - max(1, ROWS // self.transfers))

    @staticmethod
    def at(cluster: Cluster, height: int) -> Probe:
        while True:
            block = cluster.ctl("block", height)
            transfers = [request for request in block["requests"] if request["verb"] == "transfer"]
            if transfers:
                break
            height += 1
        date = datetime.fromtimestamp(block["time_ms"] / 1000, timezone.utc).date().isoformat()
        return Probe(height, date, transfers[len(transfers) // 2], len(transfers))


def probes(cluster: Cluster, heights: Sequence[int], runs: int) -> list[Probe]:
    """Evenly spaced among these blocks."""
    cluster.ctl("open", IDLE, "--id", "open-idle")
    cluster.wait_for_gateway()
    return [Probe.at(cluster, heights[len(heights) * (run + 1) // (runs + 1)]) for run in range(runs)]


def timed(cluster: Cluster, *words: object, rows: str | None = None) -> Timing:
    begun = time.monotonic()
    output = cluster.output(*words)
    return time.monotonic() - begun, len(json.loads(output)[rows]) if rows else 1


def statement_words(cluster: Cluster, probe: Probe) -> list[object]:
    """The statement with the last ROWS postings up to the probe, rounded up to whole blocks."""
    postings = cluster.ctl("history", SUBJECT, "--to", probe.block, "--limit", ROWS)["postings"]
    first = min(posting["height"] for posting in postings)
    return ["statement", SUBJECT, "--from", f"block:{first}", "--to", probe.block]


def retry(cluster: Cluster, probe: Probe) -> Timing:
    old, begun = probe.transfer, time.monotonic()
    reply = cluster.ctl("transfer", old["from"], old["to"], old["amount"], "--id", old["id"])
    if not reply["duplicate"] or reply["height"] != probe.height:
        raise RuntimeError(f"a retry of a transfer in block {probe.height} was executed again: {reply}")
    return time.monotonic() - begun, 1


def events(cluster: Cluster, probe: Probe) -> Timing:
    """Resumes a stream at the probe's first event, and reads ROWS events or all that there are."""
    later_blocks = cluster.height() - probe.height
    # A tiny ledger has fewer, and the stream would wait for more.
    wanted = min(ROWS, later_blocks + probe.transfers - 1)
    with cluster.get(f"/v1/events?from={probe.height}") as stream:
        cursors = (line[3:].strip().decode() for line in stream if line.startswith(b"id:"))
        next(cursors)  # the greeting's
        cursor = next(cursors)
    # The gateway is still reading ahead for the stream that was just closed.
    time.sleep(0.3)
    begun, rows = time.monotonic(), 0
    with cluster.get("/v1/events", {"Last-Event-ID": cursor}) as stream:
        for line in stream:
            rows += line.startswith(b'data: {"id"')
            if rows >= wanted:
                return time.monotonic() - begun, rows
    raise RuntimeError(f"the event stream ended after {rows} events")


QUERIES: dict[str, Callable[[Cluster, Probe], Timing]] = {
    "balance": lambda cluster, _: timed(cluster, "balance", SUBJECT),
    "history": lambda cluster, _: timed(cluster, "history", SUBJECT, "--limit", 20, rows="postings"),
    "show": lambda cluster, probe: timed(cluster, "show", probe.transfer["id"]),
    "receipt": lambda cluster, probe: timed(cluster, "receipt", probe.transfer["id"]),
    "balance_at_height": lambda cluster, probe: timed(cluster, "balance", SUBJECT, "--at", probe.block),
    "balance_at_date": lambda cluster, probe: timed(cluster, "balance", SUBJECT, "--at", probe.date),
    "retry": retry,
    "empty_statement": lambda cluster, _: timed(cluster, "statement", IDLE, "--from", 0, rows="postings"),
    "statement": lambda cluster, probe: timed(cluster, *statement_words(cluster, probe), rows="postings"),
    "trial_balance": lambda cluster, probe: timed(cluster, "accounts", "--at", probe.block, rows="accounts"),
    "find_account": lambda cluster, _: timed(cluster, "find", "--account", ORDINARY, rows="payments"),
    "find_span": lambda cluster, probe: timed(
        cluster, "find", "--from", f"block:{probe.span_from}", "--to", probe.block, rows="payments"
    ),
    "events": events,
    "proof": lambda cluster, probe: timed(cluster, "balance", SUBJECT, "--at", probe.block, "--proof"),
}


def measure(cluster: Cluster, name: str, places: list[Probe]) -> Json:
    """The spread of a query's times in seconds, and the rows of the median run."""
    timings = []
    for probe in places:
        timings.append(QUERIES[name](cluster, probe))
        if timings[-1][0] > SLOW_S:
            break
    times = {name: round(value, 4) for name, value in spread([seconds for seconds, _ in timings]).items()}
    return times | {"rows": sorted(timings)[len(timings) // 2][1]}


def beside_reports(cluster: Cluster, places: list[Probe], accounts: int, seconds: int) -> Json:
    """Payment latency alone, and while REPORTS clients request statements and trial balances back to back."""
    reports = [statement_words(cluster, probe) for probe in places]
    reports += [["accounts", "--at", probe.block] for probe in places]
    stop = threading.Event()

    def report(number: int) -> int:
        done = 0
        while not stop.is_set():
            cluster.output(*reports[(number + done) % len(reports)])
            done += 1
        return done

    with cluster.payments(accounts, PAYMENTS_PER_S) as alone:
        time.sleep(seconds / 2)
    with ThreadPoolExecutor(REPORTS) as pool:
        try:
            with cluster.payments(accounts, PAYMENTS_PER_S) as beside:
                running = [pool.submit(report, number) for number in range(REPORTS)]
                time.sleep(seconds)
        finally:
            stop.set()
    return {"alone": alone, "beside": beside, "reports": sum(one.result() for one in running)}
