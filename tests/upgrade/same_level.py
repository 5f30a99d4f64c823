"""A rolling upgrade from 0.5.0 under load, a rollback of every process on its own data, and the upgrade again.

Usage: same_level.py OLD_PROGRAMS NEW_PROGRAMS
"""

import sys
import tempfile
from pathlib import Path

from checks import expect, passed
from cluster import GATEWAY, Cluster, wait_for
from load import Load

GENESIS = """name = "upgrade"
salt = "upgrade"
engine = "{engine}"
level = 4
time_ms = 1767225600000
accounts = [{{ name = "source", balance = 1000000 }}, {{ name = "sink" }}]
"""


def roll(cluster: Cluster, load: Load, programs: Path, order: list[str]) -> None:
    """Restarts each process with this build. While the nodes are mixed, both versions lead."""
    for name in order:
        load.restart(name, programs)
        for leader in ("n1", "n3") if name == "n2" else ():
            # Leadership transfer fails while the target lags, which under load it may.
            wait_for(f"{leader} to lead", lambda leader=leader: cluster.bankctl("lead", leader).returncode == 0)
            load.progress()


def main(old: Path, new: Path) -> None:
    """The order makes each version's relay serve the other's nodes."""
    for engine in ("raft", "paxos"):
        with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
            cluster.create(GENESIS.format(engine=engine))
            cluster.configure_gateway()
            token = cluster.token("add", "shop", "--role", "pay")
            cluster.start(GATEWAY)
            load = Load(cluster, old, token, pause_s=0.1)
            for programs in (new, old, new):
                roll(cluster, load, programs, [*cluster.nodes, "relay", GATEWAY])
            transfers = load.finish()
            expect(len({cluster.ctl("verify", at=node)["head"] for node in cluster.nodes}), 1, "different heads")
            passed(f"{engine}: forward, back and forward again, and none of {transfers} transfers failed")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
