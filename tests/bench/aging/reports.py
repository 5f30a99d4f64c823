"""Measures long reports on one account: time, and the peak memory of the client, the gateway and the node."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Callable

from bank import spread

from .cluster import Cluster, memory
from .queries import PAYMENTS_PER_S, REPORTS, SUBJECT
from .results import Json

STATEMENT = f"/v1/accounts/{SUBJECT}/statement"
# A range of value dates, which is sorted by date instead of by block.
SINCE = "2020-01-01"
JOURNALS = ("hledger", "beancount", "csv")
GROUPS = ("account", "day", "month", "counterpart")
CHUNK_BYTES = 1 << 16
# Half of the concurrent readers pause this long after each chunk, until the others have finished.
SLOW_PAUSE_S = 0.5


def long_reports(cluster: Cluster, rows: int) -> dict[str, Callable[[], Json]]:
    """Every report that grows with the account, in every format."""
    commands = [
        f"-o {output} {words}"
        for words in (f"statement {SUBJECT}", f"history {SUBJECT}", f"find --account {SUBJECT}")
        for output in ("table", "json", "jsonl", "csv")
    ]
    commands += [f"-o json statement {SUBJECT} --from {SINCE}", f"-o json history {SUBJECT} --limit {rows}"]
    commands += [f"-o table export --format {name}" for name in JOURNALS]
    commands += [f"-o json turnover {SUBJECT} --group {group}" for group in GROUPS]
    paths = [STATEMENT, f"{STATEMENT}?from={SINCE}", f"/statement.csv?name={SUBJECT}&from={SINCE}"]
    paths += [f"/v1/export?format={name}" for name in JOURNALS]
    by_cli = {f"bankctl {line}": partial(run, cluster, line) for line in commands}
    return by_cli | {f"GET {path}": partial(download, cluster, path) for path in paths}


def pages(cluster: Cluster, runs: int) -> dict[str, Callable[[], Json]]:
    """The requests whose time must not depend on the size of the account."""
    late = f"{STATEMENT}?from=block:{cluster.height() * 9 // 10}&limit=1000"
    paths = [f"/account?name={SUBJECT}", f"/account?name={SUBJECT}&from={SINCE}"]
    for first in (f"{STATEMENT}?limit=1000", f"{STATEMENT}?from={SINCE}&limit=1000", late):
        with cluster.get(first) as response:
            cursor = json.load(response)["next"]
        paths += [first, *([f"{first}&after={cursor}"] if cursor else [])]

    def repeat(path: str) -> Json:
        return spread([download(cluster, path)["seconds"] for _ in range(runs)])

    return {f"GET {path}": partial(repeat, path) for path in paths}


def run(cluster: Cluster, line: str) -> Json:
    _, output, *words = line.split()
    with peaks(cluster) as figures:
        figures |= cluster.stream(*words, output=output)
    return figures


def download(cluster: Cluster, path: str) -> Json:
    with peaks(cluster) as figures:
        begun = time.monotonic()
        figures["bytes"] = read(cluster, path)
        figures["seconds"] = time.monotonic() - begun
    return figures


def read(cluster: Cluster, path: str, slow_until: threading.Event | None = None) -> int:
    """Returns the size of the response. A truncated one raises."""
    size = 0
    with cluster.get(path, {"Cookie": f"raftbank={cluster.description()['http']['token']}"}) as response:
        while chunk := response.read(CHUNK_BYTES):
            size += len(chunk)
            if slow_until and slow_until.wait(SLOW_PAUSE_S):
                break
    return size


def concurrent(cluster: Cluster, accounts: int) -> Json:
    """Several statements at once while payments go on."""
    finished = threading.Event()
    with peaks(cluster) as figures, cluster.payments(accounts, PAYMENTS_PER_S) as payments:
        begun = time.monotonic()
        with ThreadPoolExecutor(REPORTS) as pool:
            slow = [pool.submit(read, cluster, STATEMENT, finished) for _ in range(REPORTS // 2)]
            fast = [pool.submit(read, cluster, STATEMENT) for _ in range(REPORTS - len(slow))]
            try:
                figures["bytes"] = sum(reader.result() for reader in fast)
            finally:
                finished.set()
            figures["slow_bytes"] = sum(reader.result() for reader in slow)
        figures["seconds"] = time.monotonic() - begun
    return figures | {"reports": REPORTS, "payments": payments}


@contextmanager
def peaks(cluster: Cluster) -> Iterator[Json]:
    """Adds the gateway's peak memory and the node's growth to the result at the end."""
    gateway = cluster.description()["http"]["pid"]
    Path(f"/proc/{gateway}/clear_refs").write_text("5")
    cluster.reset_peak()
    before = cluster.resident()
    figures: Json = {}
    yield figures
    figures.update(gateway_peak_bytes=memory(gateway, "VmHWM"), node_growth_bytes=max(0, cluster.peak() - before))
