"""`bankctl dev up` across versions, and a finalize that needs no `--force`.

Usage: dev.py OLD_PROGRAMS NEW_PROGRAMS
"""

import json
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from checks import LEVEL, expect, passed
from cluster import Cluster, DevCluster, succeeded, wait_for
from raftbank import Bank


@contextmanager
def dev_up(programs: Path, directory: Path, *flags: str) -> Iterator[Cluster]:
    """A running development cluster. The `Cluster` only sends requests: `dev up` owns the processes."""
    with DevCluster(programs, directory, *flags):
        cluster = Cluster(directory, programs)
        cluster.nodes = ["n1", "n2", "n3"]
        yield cluster


def fields(value: Any, path: str = "") -> set[str]:
    """The path and type of everything in a JSON value."""
    children = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else []
    return {f"{path}: {type(value).__name__}"}.union(*(fields(child, f"{path}/{key}") for key, child in children))


def finalize(cluster: Cluster) -> None:
    """With only new programs connected, the gateway among them, nothing stands in the way."""
    wait_for("every member to support the new level", lambda: cluster.ctl("upgrade")["supported"] == LEVEL)
    expect(cluster.ctl("upgrade")["level"], 1, "the level before finalize")
    cluster.ctl("upgrade", "finalize")
    wait_for("the new level", lambda: cluster.ctl("upgrade")["level"] == LEVEL)


def released_directory(old: Path, new: Path, directory: Path) -> None:
    """Scripts read `cluster.json`, and keep the token that is in it."""
    with dev_up(old, directory, "--accounts", "alice:100,bob:0") as cluster:
        cluster.ctl("transfer", "alice", "bob", "30", "--id", "first")
        before = json.loads((directory / "cluster.json").read_text())
    with dev_up(new, directory) as cluster:
        after = json.loads((directory / "cluster.json").read_text())
        expect(fields(before) - fields(after), set(), "fields that cluster.json has lost")
        with Bank(after["http"]["url"], before["http"]["token"]) as bank:
            expect(bank.transfer("alice", "bob", 30, id="first").duplicate, True, "the repeated transfer")
            finalize(cluster)
            bank.transfer("alice", "bob", 1)
    with dev_up(new, directory) as cluster:
        expect(cluster.ctl("balance", "bob")["balance"], "31", "the balance of bob")
        expect(cluster.ctl("upgrade")["level"], LEVEL, "the level after a restart")
    passed("a released dev cluster carries on at level 1, and finalizes without --force")


def level_1_directory(old: Path, new: Path, directory: Path) -> None:
    """The release is the judge of what level 1 is. It cannot open the new data format, so it gets an export."""
    with dev_up(new, directory, "--level", "1", "--accounts", "alice:100,bob:0") as cluster:
        expect(cluster.ctl("upgrade")["level"], 1, "the level of `dev up --level 1`")
        cluster.ctl("transfer", "alice", "bob", "30")
        export = directory.with_suffix(".jsonl")
        export.write_text(succeeded(cluster.bankctl("export", at="n1")))
        verified = cluster.ctl("verify", "--export", str(export), programs=old)
        expect(verified["head"], cluster.ctl("status", at="n1")["head"], "the head that the release computes")
    with dev_up(new, directory) as cluster:
        finalize(cluster)
    passed("the release verifies the chain of a cluster that `dev up --level 1` made")


if __name__ == "__main__":
    for test in (released_directory, level_1_directory):
        with tempfile.TemporaryDirectory(prefix="rb") as temporary:
            test(Path(sys.argv[1]), Path(sys.argv[2]), Path(temporary, "dev"))
