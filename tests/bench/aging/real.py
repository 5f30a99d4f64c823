"""A ledger that grew one payment at a time: what it costs to keep, to search and to rebuild."""

# The payments are transfers, payments with a fee, draws, holds, captures and refunds, spread over a year. Each has a
# random id, a memo and two metadata pairs, and one account is in half of them.

from __future__ import annotations

import shutil
import time
from collections.abc import Callable
from functools import partial

from bank import say

from .cluster import START_TIMEOUT_S, Cluster
from .queries import SUBJECT
from .reports import GROUPS

# The newest feature level that the last release can open.
OLD_LEVEL = 5


def settle(cluster: Cluster) -> None:
    """Raises the feature level, and waits until every sealed range is compressed."""
    cluster.ctl("upgrade", "finalize", timeout_s=START_TIMEOUT_S)
    begun = time.monotonic()
    while any(cluster.dir.glob("n1/ranges/*/db")):
        cluster.check_alive(begun)
        time.sleep(0.2)
    say(f"  compressed in {time.monotonic() - begun:.1f} s")


def sizes(cluster: Cluster, payments: int) -> dict[str, float]:
    active = cluster.disk("sled")
    snapshots = sum(path.stat().st_size for path in cluster.dir.glob("n1/index/snapshot-*"))
    return {
        "bytes_each": (cluster.disk() - active) / payments,
        "index_bytes_each": cluster.disk("index") / payments,
        "snapshot_bytes_each": snapshots / payments,
        "active_bytes": active,
    }


def seconds(cluster: Cluster, *words: object) -> float:
    return cluster.stream(*words, output="table")["seconds"]


def slowest_proof(cluster: Cluster) -> float:
    """Proves a balance at the end of the longest run of blocks without a snapshot."""
    snapshots = [int(path.name.split("-")[1]) for path in cluster.dir.glob("n1/index/snapshot-*")]
    heights = sorted([0, *snapshots, cluster.height()])
    _, end = max((end - start, end) for start, end in zip(heights, heights[1:]))
    # The node keeps the state of its last proof.
    cluster.restart()
    return seconds(cluster, "balance", SUBJECT, "--proof", "--at", end - 1)


def started_bytes(cluster: Cluster) -> float:
    cluster.restart()
    return cluster.resident()


def rebuild(cluster: Cluster) -> float:
    return cluster.restart(meanwhile=partial(shutil.rmtree, cluster.dir / "n1/index"))


def join(cluster: Cluster) -> float:
    begun = time.monotonic()
    cluster.add("n2")
    return time.monotonic() - begun


# In this order: the rebuild leaves the build's own snapshots, and after `join_s` the cluster has two nodes.
MEASURES: dict[str, Callable[[Cluster], float]] = {
    "rebuild_s": rebuild,
    "start_s": Cluster.restart,
    "started_bytes": started_bytes,
    "find_s": lambda cluster: seconds(cluster, "find", "absent"),
    "export_s": lambda cluster: seconds(cluster, "export", "--format", "csv"),
    "proof_s": slowest_proof,
    "join_s": join,
}


def turnovers(cluster: Cluster) -> dict[str, float]:
    """Of all accounts, over all days."""
    return {group: seconds(cluster, "turnover", "bench:", "--group", group) for group in GROUPS}
