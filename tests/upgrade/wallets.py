"""A rolling upgrade from 0.4.0 under load. Both versions' gateways and bankctl pay at both versions' nodes.

Every request is retried through the other version at each later stage, and must be a duplicate with the same amounts.

Usage: wallets.py OLD_PROGRAMS NEW_PROGRAMS
"""

import itertools
import sys
import tempfile
from pathlib import Path

from checks import LEVEL, expect, expect_error, passed
from cluster import GATEWAY, Cluster, wait_for
from level_4 import Comparison
from load import Listener, Load
from storage import data_format, with_small_limits
from wallet_clients import Bankctl, Client, Gateway
from wallet_payments import Json, Payment, Wallet

GENESIS = """name = "upgrade"
salt = "upgrade"
level = {level}
time_ms = 1767225600000
accounts = [{{ name = "source", balance = 1000000 }}, {{ name = "sink" }}, {{ name = "shop" }}]
"""
# The nodes to restart, whether with this build, and the leader afterwards. Clients use n1 and n2.
STAGES = [(["n1"], True, "n2"), (["n1"], False, "n1"), (["n1", "n3"], True, "n1")]


def check(client: Client, payment: Payment, answer: Json) -> None:
    """Compares an answer with the payment's outcome and amounts."""
    what = f"{payment.id} through {client}: {answer}"
    expect(answer.get("code", answer.get("outcome")), payment.outcome, what)
    if payment.blamed:
        expect(answer.get("account"), payment.blamed, what)
    # The release reports effects only for what it sends as a transaction.
    if payment.effects is not None and (client.is_new or "effects" in answer):
        expect(answer.get("effects"), payment.effects, what)


class Upgrade:
    """A cluster, its clients, and all that they have written."""

    def __init__(self, cluster: Cluster, builds: dict[bool, Path], token: str) -> None:
        self.cluster, self.builds = cluster, builds
        self.wallets = (Wallet(f"w{number}") for number in itertools.count())
        # n1 is upgraded first and n2 last, so the first two mostly meet a node of the other version.
        places = [(is_new, builds[is_new], node) for is_new, node in ((False, "n1"), (True, "n2"), (True, "n1"))]
        self.gateways: list[Client] = [Gateway(cluster, *place, token) for place in places]
        self.clients = self.gateways + [Bankctl(cluster, *place) for place in places[:2]]
        self.written: list[tuple[Client, Payment, Json]] = []
        self.listener = Listener(cluster, GATEWAY, token)
        self.load = Load(cluster, builds[False], token, pause_s=0.2)

    def pay(self, client: Client, wallet: Wallet) -> None:
        """Sends each of a new wallet's payments as a dry run and as a write, and reads them back."""
        (self.cluster.dir / "steps.json").write_text(wallet.opening())
        self.cluster.ctl("transaction", "steps.json")
        for payment in wallet.payments():
            check(client, payment, client.write(payment, is_dry_run=True))
            answer = client.write(payment)
            check(client, payment, answer)
            expect(answer.get("duplicate", False), False, f"{payment.id} is new")
            shown = client.show(payment.id)
            expect((shown["outcome"], shown["height"]), (payment.outcome, answer["height"]), f"{client}: {shown}")
            self.written.append((client, payment, answer))
        rows = [(row["id"], int(row["change"])) for row in client.history(wallet.shop) if row["outcome"] == "committed"]
        expect([row for row in rows if row[1]], wallet.shop_history(), f"{wallet.shop} through {client}")

    def retry(self, stage: int, first_recent: int) -> None:
        """Repeats every request through the other version. Older ones go only through gateways, which are faster."""
        for number, (first, payment, original) in enumerate(self.written):
            clients = self.clients if number >= first_recent else self.gateways
            others = [client for client in clients if client.is_new != first.is_new]
            client = others[(number + stage) % len(others)]
            answer = client.write(payment)
            check(client, payment, answer)
            found = [answer.get(field) for field in ("duplicate", "height", "index")]
            expect(found, [True, original["height"], original["index"]], f"the retry of {payment.id} through {client}")

    def pay_and_retry(self, stage: int, what: str) -> None:
        """Every client pays, and all requests so far are repeated."""
        first_recent = len(self.written)
        for client in self.clients:
            self.pay(client, next(self.wallets))
        self.retry(stage, first_recent)
        passed(f"{what}: {len(self.written)} retries")

    def roll(self) -> None:
        """Each version leads a mixed cluster, and n1 goes back once, on its own data."""
        cluster = self.cluster
        for client in self.clients:
            if not client.is_new:
                self.pay(client, next(self.wallets))
        for stage, (nodes, is_new, leader) in enumerate(STAGES):
            for node in nodes:
                self.load.restart(node, self.builds[is_new])
            # Leadership transfer fails while the target lags, which under load it may.
            wait_for(f"{leader} to lead", lambda leader=leader: cluster.bankctl("lead", leader).returncode == 0)
            self.pay_and_retry(stage, f"{', '.join(nodes)} on {'this build' if is_new else '0.4.0'}, {leader} leads")
        expect_error(cluster.bankctl("-o", "json", "upgrade", "finalize", "--force", at="n1"), 3, "upgrade_required")
        self.load.restart("n2", self.builds[True])
        expect({data_format(cluster.dir / f"{node}.data") for node in cluster.nodes}, {10}, "the formats at level 3")

    def finalize(self) -> None:
        """The relay and two gateways stay on 0.4.0."""
        cluster = self.cluster
        wait_for("the members' levels", lambda: cluster.ctl("upgrade", at="n1")["supported"] == LEVEL)
        expect_error(cluster.bankctl("-o", "json", "upgrade", "finalize", at="n1"), 3, "old_clients")
        expect(cluster.ctl("upgrade", "finalize", "--force", at="n1")["level"], LEVEL, "the level")
        self.pay_and_retry(len(STAGES), "finalized")

    def audit(self) -> None:
        """Stops the load and checks the books."""
        self.load.progress()
        transfers = self.load.finish()
        self.listener.expect_whole_chain()
        expect(len({self.cluster.ctl("verify", at=node)["head"] for node in self.cluster.nodes}), 1, "different heads")
        passed(f"{transfers} transfers: none failed, 0.4.0 streamed every event, and every node verifies")


def upgraded_cluster(cluster: Cluster, old: Path, new: Path) -> None:
    """Both builds evict, so that retries and refunds also meet requests that are no longer in memory."""
    builds = {False: with_small_limits(old, cluster.dir / "old"), True: with_small_limits(new, cluster.dir / "new")}
    cluster.programs = builds[False]
    cluster.create(GENESIS.format(level=3))
    comparison = Comparison(cluster, old, new)
    comparison.pay("released")
    upgrade = Upgrade(cluster, builds, comparison.token)
    cluster.programs = builds[True]
    upgrade.roll()
    comparison.nothing_has_changed()
    upgrade.finalize()
    upgrade.audit()
    comparison.receipts_are_as_released("released")
    comparison.at_level_4()


def new_cluster(cluster: Cluster, old: Path, new: Path) -> None:
    """Here even block 0 names a level that 0.4.0 does not know."""
    cluster.create(GENESIS.format(level=LEVEL), nodes=["n1"])
    cluster.stop("relay")
    cluster.start("relay", old)
    cluster.wait_until_serving("n1")
    passed(f"a new cluster starts at level {LEVEL}")
    Comparison(cluster, old, new).at_level_4()


def main(old: Path, new: Path) -> None:
    """Each test has a cluster of its own."""
    for test in (upgraded_cluster, new_cluster):
        with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), new) as cluster:
            test(cluster, old, new)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
