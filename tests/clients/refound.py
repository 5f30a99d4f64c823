"""Scenarios with two ledgers: the old machine of a cluster boots again after `raftbankd --refound`."""

from __future__ import annotations

import functools
import json
import shutil
import tempfile
import unittest
from pathlib import Path

from harness import PROGRAMS, DevCluster, Harness
from proxy import Proxy

# Whether a proxy strips the cluster header, and whether it blocks reads.
FRONTS = {"a": (False, False), "b": (True, False), "c": (False, True)}


@functools.cache
def old_and_new() -> tuple[DevCluster, DevCluster]:
    directory = tempfile.TemporaryDirectory(prefix="raftbank-")
    unittest.addModuleCleanup(directory.cleanup)
    flags = "-n", "1", "--accounts", "payer:1000"
    old, new = (DevCluster(PROGRAMS, Path(directory.name, name), *flags) for name in ("old", "new"))
    new.start()
    new.bankctl("open", "early")
    new.stop()
    shutil.copytree(new.dir, old.dir, ignore=shutil.ignore_patterns("*.sock"))
    new.run("raftbankd", "--config", new.dir / "n1.toml", "--refound")
    for cluster in (old, new):
        cluster.start()
        unittest.addModuleCleanup(cluster.stop)
    return old, new


class Refound(Harness):
    def test_gateways_of_two_ledgers_get_no_write(self) -> None:
        old, new = self.two_ledgers()
        for name, (is_stripped, blocks_reads) in FRONTS.items():
            for clusters in [(old, new), (new, old)]:
                fronts = [self.front(cluster, is_stripped, blocks_reads) for cluster in clusters]
                self.call("connect", [front.url for front in fronts], new.token, 60)
                self.assertEqual(self.pay(name), {"error": "NotExecuted", "id": self.key(name)})
                # The gateway that goes away may be the right one.
                fronts[1].page = 502, {}, "no upstream"
                failure = self.call("fail_batch", [{"id": self.key(name), "to": self.payee, "amount": "1"}])
                self.assertEqual(failure["error"], "NotExecuted")
                self.assertIn("bankctl status", failure["message"])
                self.assertEqual([front.writes for front in fronts], [0, 0])

    def test_read_does_not_choose_between_two_ledgers(self) -> None:
        old, new = self.two_ledgers()
        self.call("connect", [old.url, new.url], new.token, 60)
        self.assertEqual(self.call("statement", self.payee), "0")
        self.assertEqual(self.pay("a")["error"], "NotExecuted")
        self.assertEqual([self.balance(old), self.balance(new)], ["0", "0"])

    def test_second_ledger_that_appears_later_stops_the_writes(self) -> None:
        old, new = self.two_ledgers()
        for name, (is_stripped, blocks_reads) in FRONTS.items():
            fronts = [self.front(cluster, is_stripped, blocks_reads) for cluster in (new, old)]
            # The old gateway is down at first, and the client meets it when it retries.
            fronts[1].reads_to_fail.release()
            fronts[0].replies_to_lose = 2
            self.call("connect", [front.url for front in fronts], new.token, 60)
            self.assertEqual(self.pay(name), {"error": "Unknown", "id": self.key(name)})
            self.assertEqual(self.pay("never")["error"], "NotExecuted")
        self.assertEqual([self.balance(old), self.balance(new)], ["0", "3"])

    def test_url_that_comes_to_lead_to_another_ledger_gets_nothing(self) -> None:
        old, new = self.two_ledgers()
        front = self.proxy(new.url)
        self.call("connect", [front.url], new.token, 4)
        self.assertIs(self.pay("a"), False)
        front.gateway = old.url.removeprefix("http://")
        self.assertEqual(self.pay("a")["error"], "NotExecuted")
        self.assertIn(503, front.statuses)
        self.call("subscribe", self.payee, 0)
        self.assertEqual(self.call("next_event")["error"], "NotExecuted")
        self.assertEqual(self.balance(old), "0")

    def test_configured_cluster_is_used_whichever_responds_first(self) -> None:
        old, new = self.two_ledgers()
        self.call("expect_cluster", json.loads(new.bankctl("-o", "json", "status"))["cluster"].upper())
        self.call("connect", [old.url, new.url], new.token, 60)
        self.assertEqual(self.call("pay_many", [self.key("a")], self.payee), [False])
        self.call("connect", [old.url, new.url], new.token, 60)
        self.assertEqual(self.call("statement", self.payee), "1")
        self.assertEqual(self.balance(old), "0")

    def test_attempt_that_was_left_open_pays_no_second_ledger(self) -> None:
        old, new = self.two_ledgers()
        left, slow = self.proxy(new.url), self.proxy(old.url)
        # The first gateway names its cluster while the payment is on its way back from the second.
        left.status_delay_s = slow.delay_s = 1.8
        self.call("connect", [left.url, slow.url], new.token, 4)
        self.pay("a")
        self.assertLessEqual(int(self.balance(old)) + int(self.balance(new)), 1)
        self.assertFalse(left.writes and slow.writes)

    def front(self, cluster: DevCluster, is_stripped: bool, blocks_reads: bool) -> Proxy:
        front = self.proxy(cluster.url)
        front.blocks_reads = blocks_reads
        front.strips_request_header = is_stripped
        front.response_headers += [] if is_stripped else ["Raftbank-Cluster"]
        return front

    def two_ledgers(self) -> tuple[DevCluster, DevCluster]:
        old, new = old_and_new()
        self.assertEqual(old.token, new.token)
        for cluster in (old, new):
            cluster.bankctl("open", self.payee)
        return old, new

    def balance(self, cluster: DevCluster) -> str:
        return json.loads(cluster.bankctl("-o", "json", "balance", self.payee))["balance"]
