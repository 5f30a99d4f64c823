"""A rolling upgrade from 0.4.0, in which both versions' gateways and bankctl pay at both versions' nodes.

Every request is retried through the other version at each later stage, and must be a duplicate with the same amounts.

Usage: wallets.py OLD_PROGRAMS NEW_PROGRAMS
"""

import itertools
import sys
import tempfile
from pathlib import Path

from checks import expect, passed
from cluster import Cluster
from storage import with_small_limits
from wallet_clients import Bankctl, Client, Gateway
from wallet_payments import Json, Payment, Wallet

GENESIS = 'name = "upgrade"\nsalt = "upgrade"\nlevel = 3\ntime_ms = 1767225600000\n'
# The node to restart, whether with this build, and the leader afterwards. Clients use n1 and n2.
STAGES = [("n1", True, "n2"), ("n1", False, "n1"), ("n1", True, "n1"), ("n3", True, "n3"), ("n2", True, "n2")]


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

    def __init__(self, cluster: Cluster, builds: dict[bool, Path]) -> None:
        self.cluster, self.builds = cluster, builds
        cluster.configure_gateway()
        token = cluster.token("add", "app", "--role", "read,pay,cash,audit")
        places = [(is_new, programs, node) for is_new, programs in builds.items() for node in ("n1", "n2")]
        self.gateways: list[Client] = [Gateway(cluster, *place, token) for place in places]
        self.clients = self.gateways + [Bankctl(cluster, *place) for place in places]
        self.written: list[tuple[Client, Payment, Json]] = []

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

    def run(self) -> None:
        """Pays and retries before the upgrade and after each restart."""
        cluster, wallets = self.cluster, (Wallet(f"w{number}") for number in itertools.count())
        for client in self.clients:
            if not client.is_new:
                self.pay(client, next(wallets))
        for stage, (node, is_new, leader) in enumerate(STAGES):
            cluster.stop(node)
            cluster.start_nodes([node], self.builds[is_new])
            cluster.ctl("lead", leader)
            first_recent = len(self.written)
            for client in self.clients:
                self.pay(client, next(wallets))
            self.retry(stage, first_recent)
            passed(f"{node} runs {'this build' if is_new else '0.4.0'}, {leader} leads: {len(self.written)} retries")
        cluster.converge()
        expect(len({cluster.ctl("verify", at=node)["head"] for node in cluster.nodes}), 1, "different heads")
        passed("every node verifies")


def main(old: Path, new: Path) -> None:
    """Both builds evict, so that retries and refunds also meet requests that are no longer in memory."""
    with tempfile.TemporaryDirectory(prefix="rb") as directory, Cluster(Path(directory), old) as cluster:
        old, new = with_small_limits(old, cluster.dir / "old"), with_small_limits(new, cluster.dir / "new")
        cluster.programs = old
        cluster.create(GENESIS)
        Upgrade(cluster, {False: old, True: new}).run()


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
