"""What the conversion of a data directory must keep, and what it must refuse."""

import shlex
from pathlib import Path
from typing import Any

from checks import expect
from cluster import Cluster, succeeded, wait_for

# So that a short run seals ranges, flushes the index and scrubs. The release rejects these variables.
SMALL_LIMITS = {"RANGE_BYTES": 65536, "FLUSH_REQUESTS": 128, "SCRUB_INTERVAL_S": 2}


def with_small_limits(programs: Path, directory: Path) -> Path:
    """Fills `directory` with the same programs, except that its raftbankd has `SMALL_LIMITS`."""
    directory.mkdir()
    for name in ("bankctl", "raftbank-httpd", "raftbank-relayd"):
        (directory / name).symlink_to(programs / name)
    exports = "".join(f"export RAFTBANKD_STORAGE__{key}={value}\n" for key, value in SMALL_LIMITS.items())
    node = directory / "raftbankd"
    node.write_text(f'#!/bin/sh\n{exports}exec {shlex.quote(str(programs / "raftbankd"))} "$@"\n')
    node.chmod(0o755)
    return directory


def data_format(data: Path) -> int:
    """The format in a data directory's file `meta`."""
    return int.from_bytes((data / "meta").read_bytes()[8:12], "big")


def expect_refused(cluster: Cluster, node: str, old: Path) -> None:
    """The release refuses a stopped node's converted directory as too new. It must not call it corrupt."""
    data = cluster.dir / f"{node}.data"
    expect(data_format(data), 9, f"the data format of {node}")
    refusal = cluster.run("raftbankd", "--config", f"{node}.toml", programs=old)
    expect(refusal.returncode, 2, f"the released raftbankd on the data of {node}: {refusal.stderr}")
    expect((data / "corrupt").exists(), False, f"a corruption marker on {node}")


def set_aside(cluster: Cluster, node: str) -> None:
    """Moves a stopped node's data directory away."""
    (cluster.dir / f"{node}.data").rename(cluster.dir / f"{node}.converted")


def wait_for_sealed_files(cluster: Cluster, node: str) -> None:
    """Waits until the node's oldest blocks are no longer in its active range or in memory."""

    def has_sealed() -> bool:
        storage = cluster.ctl("status", at=node)["storage"]
        return bool(storage and storage["ranges"] and storage["segments"])

    wait_for(f"{node} to seal a log range and flush its index", has_sealed)


class Payment:
    """A payment made with the release, with its block and receipt."""

    ID = "before-the-upgrade"
    TRANSFER = ("transfer", "source", "shop", "7", "--id", ID)

    def __init__(self, cluster: Cluster, old: Path) -> None:
        self.cluster, self.old = cluster, old
        self.height = cluster.ctl(*self.TRANSFER, programs=old)["height"]
        (cluster.dir / "old.receipt").write_text(succeeded(cluster.bankctl("receipt", self.ID, programs=old)))
        (cluster.dir / "old.keys").write_text(succeeded(cluster.bankctl("keys", programs=old)))
        self.block = self.block_at(None)

    def block_at(self, node: str | None) -> Any:
        """The payment's block, as the released bankctl prints it."""
        return self.cluster.ctl("block", str(self.height), at=node, programs=self.old)

    def expect_kept(self, node: str, programs: Path) -> None:
        """The node has the same block, still knows the id, and issues a receipt that the release accepts."""
        cluster = self.cluster
        expect(self.block_at(node), self.block, f"the payment's block on {node}")
        again = cluster.ctl(*self.TRANSFER, at=node, programs=programs)
        expect((again["duplicate"], again["height"]), (True, self.height), f"the repeated payment on {node}")
        cluster.ctl("verify-receipt", "old.receipt", "--keys", "old.keys", programs=programs)
        for name, command in (("new.receipt", ("receipt", self.ID)), ("new.keys", ("keys",))):
            (cluster.dir / name).write_text(succeeded(cluster.bankctl(*command, at=node, programs=programs)))
        cluster.ctl("verify-receipt", "new.receipt", "--keys", "new.keys", programs=self.old)
