"""A rolling upgrade from 0.3.0 under load, which ends with the blinding of accounts and of open and finished holds.

Usage: blinding.py OLD_PROGRAMS NEW_PROGRAMS
"""

import json
import sys
import tempfile
from pathlib import Path

from checks import FORMAT, expect, expect_error, expect_newer, passed
from client_checks import NEEDS_NEWER_THAN_0_3_0, use_bankctl, use_gateway
from cluster import GATEWAY, Cluster, succeeded, wait_for
from load import Load
from storage import Payment, data_format, with_small_limits

# The backfill takes several blocks for these.
CUSTOMERS = "".join(f'  {{ name = "customer:{number}" }},\n' for number in range(3_000))
GENESIS = """name = "upgrade"
salt = "upgrade"
engine = "paxos"
level = 2
time_ms = 1767225600000
accounts = [
  {{ name = "source", balance = 1000000 }},
  {{ name = "sink" }},
  {{ name = "shop" }},
{customers}]
"""


def blinding(cluster: Cluster, at: str) -> str:
    """The level of the finding about blinded proofs."""
    findings = cluster.run("bankctl", *cluster.ctl_flags(at), "-o", "json", "doctor").stdout
    return next(str(row["level"]) for row in json.loads(findings)["findings"] if row["check"] == "proofs.blinded")


def holds_keep_their_outcomes(cluster: Cluster) -> None:
    """The finished holds have lost their leaves, and the open one was blinded."""
    for verb, hold, code in (("void", "posted", "already_posted"), ("post", "voided", "already_voided")):
        expect_error(cluster.bankctl("-o", "json", verb, hold), 3, code)
    cluster.ctl("post", "open")
    cluster.ctl("refund", "posted", "6")
    expect_error(cluster.bankctl("-o", "json", "refund", "posted", "1"), 3, "exceeds_original")
    passed("late posts, voids and refunds have the outcomes that they had before")


def release_says_newer(cluster: Cluster, old: Path) -> None:
    """What stops for 0.3.0 must never look like a forgery or like corruption."""
    for name, command in (("keys.txt", "keys"), ("chain.jsonl", "export"), ("receipt.txt", "receipt python-a-0")):
        (cluster.dir / name).write_text(succeeded(cluster.bankctl(*command.split())))
    cluster.ctl("verify-receipt", "receipt.txt", "--keys", "keys.txt", programs=old)
    cluster.ctl("transfer", "source", "shop", "1", "--id", "blinded", programs=old)
    for name, command in (("receipt.txt", "receipt blinded"), ("proof.txt", "balance customer:7 --proof")):
        (cluster.dir / name).write_text(succeeded(cluster.bankctl(*command.split())))
        cluster.ctl("verify-receipt", name, "--keys", "keys.txt")
    for command in ("status", "accounts", "balance shop", "history shop", "statement shop", "checkpoint", "verify"):
        succeeded(cluster.bankctl(*command.split(), programs=old))
    for command in (
        "verify-receipt receipt.txt --keys keys.txt",
        "verify-receipt proof.txt --keys keys.txt",
        "verify --export chain.jsonl",
        "show blinded",
        "refund blinded",
        "receipt blinded",
        "balance shop --proof",
        "blocks",
        "export",
        "backup new-backup",
    ):
        expect_newer(cluster.bankctl(*command.split(), programs=old))
    passed('the released bankctl pays and reads reports, and says "newer version" where it needs a blinded block')

    cluster.stop("n2")
    expect(data_format(cluster.dir / "n2.data"), FORMAT, "the data format after finalize")
    expect_newer(cluster.run("raftbankd", "--config", "n2.toml", programs=old))
    cluster.start_nodes(["n2"])
    passed("the released raftbankd refuses the data directory, which the new one still opens")


def main(old: Path, new: Path) -> None:
    """The steps, in the order in which an operator meets them."""
    with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
        # Both builds evict, so that the backfill meets holds that are no longer in memory.
        old, new = with_small_limits(old, cluster.dir / "old"), with_small_limits(new, cluster.dir / "new")
        cluster.programs = old
        cluster.create(GENESIS.format(customers=CUSTOMERS))
        cluster.configure_gateway()
        token = cluster.token("add", "app", "--role", "read,pay,cash,audit")
        cluster.start(GATEWAY)
        for hold in ("open", "posted", "voided"):
            cluster.ctl("transfer", "source", "shop", "10", "--pending", "1d", "--id", hold)
        for command in ("post posted", "void voided", "refund posted 4"):
            cluster.ctl(*command.split())
        load, payment = Load(cluster, old, token), Payment(cluster, old)

        cluster.programs = new
        use_bankctl(cluster, new, "early-ctl", NEEDS_NEWER_THAN_0_3_0)
        passed("the new bankctl works against released nodes, and reports ask for an upgrade")
        for name, programs in (("n1", new), ("n1", old), ("n1", new), ("relay", new), ("n2", new)):
            load.restart(name, programs)
        expect_error(cluster.bankctl("-o", "json", "upgrade", "finalize", "--force", at="n1"), 3, "upgrade_required")
        load.restart("n3", new)
        use_bankctl(cluster, old, "old-ctl")
        use_gateway(cluster, GATEWAY, token, "old-http")
        load.restart(GATEWAY, new)
        expect(blinding(cluster, "n1"), "warning", "the finding at level 2")
        passed("every process is upgraded, a node went back in place, and the released clients work until finalize")

        wait_for("finalize", lambda: cluster.bankctl("upgrade", "finalize", "--force", at="n1").returncode == 0)
        for node in cluster.nodes:
            wait_for(f"the backfill on {node}", lambda node=node: blinding(cluster, node) == "ok")
            payment.expect_kept(node, new)
        load.progress()
        passed("the backfill ends, and receipts of earlier heights are still issued and accepted by the release")
        holds_keep_their_outcomes(cluster)
        use_bankctl(cluster, new, "new-ctl")
        use_gateway(cluster, GATEWAY, token, "new-http")
        release_says_newer(cluster, old)

        transfers = load.finish()
        expect(len({cluster.ctl("verify", at=node)["head"] for node in cluster.nodes}), 1, "different heads")
        passed(f"{transfers} transfers: none failed, each is in the chain once, and every node verifies")


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
