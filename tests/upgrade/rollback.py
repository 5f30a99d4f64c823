"""A rolling upgrade from 0.6.0 or later under load, a rollback, and the upgrade again. None of them needs `finalize`,
and each version searches the index segments that the other has written.

Usage: rollback.py OLD_PROGRAMS NEW_PROGRAMS
"""

import csv
import sys
import tempfile
from pathlib import Path

from checks import LEVEL, expect, passed
from cluster import GATEWAY, Cluster, succeeded
from load import Load

GENESIS = """name = "upgrade"
salt = "upgrade"
engine = "{engine}"
level = 5
time_ms = 1767225600000
accounts = [{{ name = "source", balance = 1000000 }}, {{ name = "sink" }}, {{ name = "shop" }}]
"""
FLUSH_REQUESTS = 128


def pay_with_metadata(cluster: Cluster, stage: str) -> set[str]:
    """Makes enough payments to flush the index, and one that stays in the memtable. Returns their ids."""
    ids = [f"{stage}-{number}" for number in range(FLUSH_REQUESTS)]
    (cluster.dir / "payments.csv").write_text("".join(f"source,shop,1,{request}\n" for request in ids))
    metadata = ("--meta", f"stage={stage}", "--meta", "channel=web")
    succeeded(cluster.bankctl("transfer", "--batch", "payments.csv", *metadata))
    cluster.ctl("transfer", "source", "shop", "1", "--id", stage, *metadata)
    return {*ids, stage}


def found(cluster: Cluster, node: str, pair: str) -> list[str]:
    """The ids that this node finds by index."""
    rows = csv.DictReader(succeeded(cluster.bankctl("find", "--meta", pair, "-o", "csv", at=node)).splitlines())
    return sorted(row["id"] for row in rows)


def expect_all_found(cluster: Cluster, paid: dict[str, set[str]]) -> None:
    """Every node must find each stage's payments, and those of all stages."""
    for node in cluster.nodes:
        for stage, ids in paid.items():
            expect(found(cluster, node, f"stage={stage}"), sorted(ids), f"the payments of {stage} at {node}")
        expect(found(cluster, node, "channel=web"), sorted(set().union(*paid.values())), f"all payments at {node}")


def main(old: Path, new: Path) -> None:
    """Runs it on both engines."""
    for engine in ("raft", "paxos"):
        with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
            cluster.node_settings = f"\n[storage]\nrange_bytes = 65536\nflush_requests = {FLUSH_REQUESTS}\n"
            cluster.create(GENESIS.format(engine=engine))
            cluster.configure_gateway()
            token = cluster.token("add", "shop", "--role", "pay")
            cluster.start(GATEWAY)
            load = Load(cluster, old, token, pause_s=0.1)
            paid = {"released": pay_with_metadata(cluster, "released")}
            for stage, programs in (("forward", new), ("back", old), ("again", new)):
                load.roll(programs)
                paid[stage] = pay_with_metadata(cluster, stage)
                expect_all_found(cluster, paid)
                upgrade = cluster.ctl("upgrade", programs=programs)
                expect((upgrade["level"], upgrade["supported"]), (LEVEL, LEVEL), f"the levels after {stage}")
            transfers = load.finish()
            for node in cluster.nodes:
                log = (cluster.dir / f"{node}.log").read_text().splitlines()
                expect([line for line in log if "rebuilt" in line or "two ledgers" in line], [], f"the log of {node}")
            expect(len({cluster.ctl("verify", at=node)["head"] for node in cluster.nodes}), 1, "different heads")
            passed(f"{engine}: forward, back and forward without a rebuild, and none of {transfers} transfers failed")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
