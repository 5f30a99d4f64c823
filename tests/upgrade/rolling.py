"""A rolling upgrade of nodes, relays and gateway under load, with rollbacks, up to `bankctl upgrade finalize`.

Usage: rolling.py OLD_PROGRAMS NEW_PROGRAMS ENGINE
"""

import itertools
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

from checks import LEVEL, expect, expect_error, passed
from client_checks import NEEDS_NEWER_THAN_0_2_0, run_example, use_bankctl, use_gateway
from cluster import GATEWAY, Cluster, Failure, Process, succeeded, wait_for
from load import Listener, Load, chain_ids
from raftbank import Bank
from storage import Payment, data_format, expect_refused, set_aside, wait_for_sealed_files, with_small_limits

GENESIS = """name = "upgrade"
salt = "upgrade"
engine = "{engine}"
time_ms = 1767225600000
accounts = [
  {{ name = "source", balance = 1000000 }},
  {{ name = "sink" }},
  {{ name = "shop" }},
  {{ name = "alice", balance = 100 }},
  {{ name = "bob" }},
]
"""
LEARNER = "n4"
# Stays on the release to the end, as a gateway that the operator forgot would.
OLD_GATEWAY = "http-old"
NEW_GATEWAY = "http-new"


class Upgrade:
    """Three voters, a learner, two relays and two gateways, all on the release at first."""

    def __init__(self, cluster: Cluster, old: Path, new: Path, engine: str) -> None:
        self.cluster, self.old, self.new = cluster, old, new
        cluster.create(GENESIS.format(engine=engine))
        cluster.add_member(LEARNER, "--learner")
        for gateway in (GATEWAY, OLD_GATEWAY, NEW_GATEWAY):
            cluster.configure_gateway(gateway)
        self.token = cluster.token("add", "app", "--role", "read,pay,cash,audit")
        cluster.start(GATEWAY)
        cluster.start(OLD_GATEWAY)
        self.listener = Listener(cluster, OLD_GATEWAY, self.token)
        self.load = Load(cluster, old, self.token)
        self.load.progress()
        self.payment = Payment(cluster, old)
        first, self.event_after_cursor = self.events(OLD_GATEWAY, None, 2)
        self.cursor = first.cursor
        # From here on the operator uses the new bankctl.
        cluster.programs = new

    def new_clients_use_old_nodes(self) -> None:
        """Operators may upgrade their tools first."""
        use_bankctl(self.cluster, self.new, "new-ctl", NEEDS_NEWER_THAN_0_2_0)
        self.cluster.start(NEW_GATEWAY)
        use_gateway(self.cluster, NEW_GATEWAY, self.token, "new-http", NEEDS_NEWER_THAN_0_2_0)
        connection = self.cluster.connect(NEW_GATEWAY)
        connection.request("GET", "/metrics")
        metrics = connection.getresponse().read().decode()
        connection.close()
        expect('raftbank_node_height{node="n1"}' in metrics, True, f"the height of a released node in {metrics}")
        expect("raftbank_node_scrub" in metrics, False, "scrub metrics of released nodes")
        self.cluster.stop(NEW_GATEWAY)
        expect(self.cluster.ctl("status", at="n1")["storage"], None, "the storage of a released node")
        passed("the new bankctl and gateway work against released nodes, and reports ask for an upgrade")
        expect_error(self.cluster.bankctl("-o", "json", "upgrade", at="n1"), 2, "unsupported")
        passed("`bankctl upgrade` is unsupported on a released node")

    def roll(self) -> None:
        """Each version leads a mixed cluster, and each kind of process goes back once."""
        self.replace("n1", self.new)
        self.lead("n1")
        self.expect_blocked_by("n2", "n3", LEARNER)
        self.roll_back("n1")
        self.replace("n1", self.new)
        self.replace("relay", self.new)
        self.replace("n2", self.new)
        self.lead("n3")
        self.expect_blocked_by("n3", LEARNER)
        self.replace("relay2", self.new)
        self.replace("n3", self.new)
        self.expect_blocked_by(LEARNER)
        self.replace(LEARNER, self.new)
        self.replace(GATEWAY, self.new)
        self.wait_for_levels()

        # The others have now seen n2 support the new level, and must not rely on that.
        # Whichever of them leads, the released n2 has to catch up from sealed ranges.
        for node in ("n1", "n3"):
            wait_for_sealed_files(self.cluster, node)
        self.roll_back("n2")
        self.expect_blocked_by("n2")
        self.replace("n2", self.new)
        for name in ("relay", GATEWAY):
            self.replace(name, self.old)
            self.replace(name, self.new)

    def history_is_kept(self) -> None:
        """Blocks, ids, receipts and event cursors from before the conversion."""
        for node in self.cluster.nodes:
            expect(data_format(self.cluster.dir / f"{node}.data"), 9, f"the data format of {node}")
            self.payment.expect_kept(node, self.new)
        for gateway in (GATEWAY, OLD_GATEWAY):
            (event,) = self.events(gateway, self.cursor, 1)
            expect(event.id, self.event_after_cursor.id, f"the event after a released cursor on {gateway}")
        newest = self.cluster.ctl("history", "new-ctl-account", "--limit", "2", at="n1")["postings"]
        expect(newest, self.cluster.ctl("history", "new-ctl-account", at="n1")["postings"][-2:], "the newest postings")
        passed("blocks, ids, receipts and cursors from before the conversion are valid")

    def old_clients_use_new_nodes(self) -> None:
        """Until finalize, nothing changes for them."""
        use_bankctl(self.cluster, self.old, "old-ctl")
        use_gateway(self.cluster, OLD_GATEWAY, self.token, "old-http")
        use_gateway(self.cluster, GATEWAY, self.token, "old-python")
        self.listener.expect_whole_chain()
        exported = chain_ids(self.cluster, self.old)
        expect(exported, chain_ids(self.cluster)[: len(exported)], "the export of the released bankctl")
        passed("the released bankctl, gateway and Python client work before finalize, and no event is missing")
        run_example(self.cluster, self.old)

    def python_client_outlives_finalize(self) -> None:
        """The released programs cannot decode blinded blocks, but an HTTP client never sees one."""
        use_gateway(self.cluster, GATEWAY, self.token, "finalized-python")
        self.listener = Listener(self.cluster, GATEWAY, self.token)
        passed("the released Python client works after finalize")

    def silent_member_blocks_finalize(self) -> None:
        """A member that is down may come back with the release."""
        self.lead("n3")
        self.cluster.stop(LEARNER)
        wait_for("the learner to be unreachable", lambda: not self.members()[LEARNER]["reachable"])
        # While the leader waits for the silent member, a follower resends the request. The refusal must stay definite.
        for node in ("n3", "n1"):
            self.expect_finalize_refused(node)
        self.cluster.start_nodes([LEARNER])
        self.wait_for_levels()
        passed("a silent learner blocks finalize")

    def finalize(self) -> None:
        """The released `watch` is connected to the learner only: clients of every member must be named."""
        watch = [str(self.old / "bankctl"), *self.cluster.ctl_flags(LEARNER), "watch"]
        self.cluster.processes["watch"] = Process(watch, self.cluster.dir / "watch.log", self.cluster.dir)
        wait_for("`watch` to be listed", lambda: "bankctl" in json.dumps(self.members()[LEARNER]["old_clients"]))
        error = expect_error(self.cluster.bankctl("-o", "json", "upgrade", "finalize", at="n1"), 3, "old_clients")
        for name in ("raftbank-httpd", "bankctl", LEARNER):
            expect(name in error["message"], True, f"{name} is named in {error['message']!r}")
        expect(self.cluster.ctl("upgrade")["level"], 1, "the level after a refusal")
        passed("finalize names the released clients that are connected")

        self.cluster.ctl("upgrade", "finalize", "--force", at="n1")
        for node in self.cluster.nodes:
            self.wait_until_finalized(node)
        self.cluster.ctl("upgrade", "finalize", at="n2")
        expect(self.cluster.processes["watch"].poll(), None, "the exit code of the released `watch`")
        self.cluster.kill("watch")
        self.load.progress()
        passed("finalize --force raises the level, and a second finalize is harmless")

    def old_node_is_locked_out(self) -> None:
        """Exit code 6 would tell the operator that the data is corrupt, and leave a marker in the directory."""
        for node, stop in (("n2", self.cluster.stop), ("n3", self.cluster.kill), (LEARNER, self.cluster.stop)):
            stop(node)
            refusal = self.cluster.run("raftbankd", "--config", f"{node}.toml", programs=self.old)
            expect(refusal.returncode, 2, f"the released raftbankd on the data of {node}: {refusal.stderr}")
            self.cluster.start_nodes([node])
            self.load.progress()
        passed("the released raftbankd exits with 2 on finalized data, which the new one still opens")

        join = ("--config", "n5.toml", "--init", "--join", self.cluster.invite("n5"))
        refusal = self.cluster.run("raftbankd", *join, programs=self.old)
        expect(refusal.returncode, 2, f"the released raftbankd with a new join file: {refusal.stderr}")
        self.cluster.output("raftbankd", *join)
        self.cluster.start_nodes(["n5"])
        self.wait_until_finalized("n5")
        self.load.progress()
        passed("the released raftbankd cannot join, and the new one can")

    def audit(self) -> None:
        """Stops the load and checks the books."""
        transfers = self.load.finish()
        self.listener.expect_whole_chain()
        heads = {self.cluster.ctl("verify", at=node)["head"] for node in self.cluster.nodes}
        expect(len(heads), 1, "the number of different heads")
        passed(f"{transfers} transfers: none failed, each is in the chain once, and every node verifies")

    def replace(self, name: str, programs: Path) -> None:
        """Restarts one process with another build, as a package upgrade does."""
        self.load.restart(name, programs)
        passed(f"{name} is {'upgraded' if programs == self.new else 'rolled back'}")

    def roll_back(self, node: str) -> None:
        """The release cannot open a converted directory, so the node is added again and copies the log."""
        cluster = self.cluster
        others = [other for other in cluster.nodes if other not in (node, LEARNER)]

        def member(at: str) -> Any:
            return next(member for member in cluster.ctl("member", at=at)["members"] if member["id"] == node)

        cluster.stop(node)
        expect_refused(cluster, node, self.old)
        set_aside(cluster, node)
        wait_for(f"{node} to be unreachable", lambda: not any(member(other)["reachable"] for other in others))
        self.load.progress()
        config = ("--config", f"{node}.toml")
        key = cluster.output("raftbankd", *config, "--key", programs=self.old).strip()
        (cluster.dir / f"{node}.join").write_text(cluster.ctl("member", "add", node, key, at=others[0])["join"])
        cluster.output("raftbankd", *config, "--init", "--join", f"{node}.join", programs=self.old)
        cluster.start_nodes([node], self.old)
        wait_for(f"{node} to vote again", lambda: not any(member(at)["joining"] for at in (node, *others)))
        self.load.progress()
        expect(data_format(cluster.dir / f"{node}.data"), 7, f"the data format of {node}")
        self.payment.expect_kept(node, self.old)
        cluster.ctl("verify", at=node)
        passed(f"the release refuses the converted {node}, which is rolled back by adding it again")

    def events(self, gateway: str, after: str | None, count: int) -> list[Any]:
        """The events after a cursor, or the first ones from the height of `self.payment`."""
        with Bank(f"http://{self.cluster.addresses[gateway]}", self.token) as bank:
            start = 0 if after else self.payment.height
            return list(itertools.islice(bank.events(after, from_=start), count))

    def lead(self, node: str) -> None:
        """Leadership transfer fails while the target lags, which under load it may."""
        wait_for(f"{node} to lead", lambda: self.cluster.bankctl("lead", node, at="n1").returncode == 0)
        self.load.progress()
        passed(f"{node} leads")

    def members(self) -> dict[str, Any]:
        """What `bankctl upgrade` says about each member."""
        return {member["id"]: member for member in self.cluster.ctl("upgrade", at="n1")["members"]}

    def wait_for_levels(self, *released: str) -> None:
        """Waits until `bankctl upgrade` shows level 1 for exactly these members."""
        expected = {node: (True, 1 if node in released else LEVEL) for node in self.cluster.nodes}

        def seen() -> dict[str, tuple[bool, int]]:
            return {node: (member["reachable"], member["supported"]) for node, member in self.members().items()}

        try:
            wait_for("the members' levels", lambda: seen() == expected)
        except Failure as failure:
            raise Failure(f"expected (reachable, supported) {expected}, got {seen()}") from failure
        report = self.cluster.ctl("upgrade", at="n1")
        expect((report["level"], report["supported"]), (1, 1 if released else LEVEL), "(level, supported)")
        for member in report["members"]:
            programs = self.old if member["id"] in released else self.new
            version = self.cluster.output("raftbankd", "--version", programs=programs).split()[1]
            expect(member["software"], f"raftbankd/{version}", f"the software of {member['id']}")
            expect(member["role"], "learner" if member["id"] == LEARNER else "voter", f"the role of {member['id']}")

    def expect_blocked_by(self, *released: str) -> None:
        """Finalize is tried first, before the members have had time to learn each other's versions."""
        self.expect_finalize_refused()
        self.wait_for_levels(*released)
        self.expect_finalize_refused()
        passed(f"finalize is refused because of {', '.join(released)}")

    def expect_finalize_refused(self, at: str = "n1") -> None:
        """`--force` overrides old clients, never old members."""
        for flags in ([], ["--force"]):
            result = self.cluster.bankctl("-o", "json", "upgrade", "finalize", *flags, at=at)
            expect_error(result, 3, "upgrade_required")

    def wait_until_finalized(self, node: str) -> None:
        """Waits until the node has applied the block that raises the level."""

        def has_level() -> bool:
            result = self.cluster.bankctl("upgrade", "-o", "json", at=node)
            # It times out while a new member's index catches up, which takes hundreds of flushes with the small limits.
            if json.loads(result.stdout).get("error", {}).get("code") == "timeout":
                return False
            return json.loads(succeeded(result))["level"] == LEVEL

        wait_for(f"level {LEVEL} on {node}", has_level)


def main(old: Path, new: Path, engine: str) -> None:
    """The steps, in the order in which an operator meets them."""
    with (
        tempfile.TemporaryDirectory(prefix="rb") as directory,
        Cluster(Path(directory), old, relays=("relay", "relay2")) as cluster,
    ):
        upgrade = Upgrade(cluster, old, with_small_limits(new, cluster.dir / "new"), engine)
        upgrade.new_clients_use_old_nodes()
        upgrade.roll()
        upgrade.history_is_kept()
        upgrade.old_clients_use_new_nodes()
        upgrade.silent_member_blocks_finalize()
        upgrade.finalize()
        upgrade.python_client_outlives_finalize()
        upgrade.old_node_is_locked_out()
        upgrade.audit()


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3])
