"""A cluster of one has no peer to copy from, so it goes back to the release by export and import.

Usage: single.py OLD_PROGRAMS NEW_PROGRAMS
"""

import sys
import tempfile
from pathlib import Path

from checks import expect, passed
from cluster import Cluster, succeeded
from storage import Payment, data_format, expect_refused, set_aside, wait_for_sealed_files, with_small_limits

GENESIS = """name = "single"
salt = "single"
time_ms = 1767225600000
accounts = [{ name = "source", balance = 1000000 }, { name = "sink" }, { name = "shop" }]
"""
# Enough for the small limits to seal a range and flush the index.
TRANSFERS = 300
MEMO = "m" * 100


def upgrade(cluster: Cluster, new: Path, payment: Payment) -> None:
    """Restarts the node with the new programs, which convert its directory."""
    cluster.stop("n1")
    expect(data_format(cluster.dir / "n1.data"), 7, "the release's data format")
    cluster.programs = new
    cluster.start_nodes(["n1"])
    payment.expect_kept("n1", new)


def roll_back(cluster: Cluster, old: Path) -> None:
    """No client may write between the export and the stop."""
    for name, verb in (("head.txt", "checkpoint"), ("chain.jsonl", "export"), ("keys.txt", "keys")):
        (cluster.dir / name).write_text(succeeded(cluster.bankctl(verb)))
    head = cluster.ctl("status")["head"]
    cluster.stop("n1")
    expect_refused(cluster, "n1", old)
    set_aside(cluster, "n1")
    cluster.programs = old
    cluster.ctl("verify", "--export", "chain.jsonl", "--checkpoint", "head.txt", "--keys", "keys.txt")
    cluster.output("bankctl", "import", "chain.jsonl", "--config", "n1.toml")
    cluster.start_nodes(["n1"])
    expect(cluster.ctl("verify")["head"], head, "the head after the import")


def main(old: Path, new: Path) -> None:
    """Forward, back, and forward again."""
    with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
        new = with_small_limits(new, cluster.dir / "new")
        cluster.create(GENESIS, ["n1"])
        payment = Payment(cluster, old)
        upgrade(cluster, new, payment)
        for _ in range(TRANSFERS):
            cluster.ctl("transfer", "source", "sink", "1", "--memo", MEMO)
        wait_for_sealed_files(cluster, "n1")
        passed("a single node converts its directory and carries on")

        roll_back(cluster, old)
        payment.expect_kept("n1", old)
        cluster.ctl("transfer", "source", "sink", "1")
        passed("the release imports the new export, with the same head, and carries on")

        upgrade(cluster, new, payment)
        expect(cluster.ctl("balance", "sink")["balance"], str(TRANSFERS + 1), "the balance of sink")
        cluster.ctl("verify")
        passed("the imported directory converts too")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
