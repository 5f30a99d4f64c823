"""One set of faults for all three clients, against a real cluster. `run` starts it where the packages are installed."""

from __future__ import annotations

import itertools
import json
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from proxy import Proxy

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from launcher import TIMEOUT_S, DevCluster, Process, wait_for  # noqa: E402

PROGRAMS = Path(os.environ["RAFTBANK_BIN"])
numbers = itertools.count()
cluster: DevCluster


def setUpModule() -> None:
    global cluster
    directory = tempfile.TemporaryDirectory(prefix="raftbank-")
    unittest.addModuleCleanup(directory.cleanup)
    cluster = DevCluster(PROGRAMS, Path(directory.name, "bank"), "--accounts", "payer:100000")
    cluster.start()
    unittest.addModuleCleanup(cluster.stop)


def bankctl(*arguments: str) -> Any:
    return json.loads(cluster.bankctl("-o", "json", *arguments))


class Scenarios:
    """Each pays into an account of its own, whose balance `bankctl` then reads. A payment returns `duplicate`."""

    command: list[str | Path]

    def test_lost_reply_pays_once(self) -> None:
        proxy = self.through_proxy(cluster.url)
        proxy.replies_to_lose = 1
        self.assertIs(self.pay("a"), False)
        self.assertIs(self.pay("a"), True)
        proxy.replies_to_lose = 1
        self.assertEqual(self.call("pay_many", [self.key("b"), self.key("c")], self.payee), [False, False])
        self.assertEqual(proxy.replies_to_lose, 0)
        self.assert_received(3)

    def test_lost_refusal_is_still_a_refusal(self) -> None:
        self.through_proxy(cluster.url).replies_to_lose = 1
        self.assertEqual(self.pay("a", "999999"), {"error": "Refused", "id": self.key("a")})
        self.assertEqual(self.pay("a"), {"error": "IdReused", "id": self.key("a")})
        self.assert_received(0)

    def test_only_lost_replies_are_unknown_until_a_retry(self) -> None:
        proxy = self.through_proxy(cluster.url, timeout_s=0.3)
        proxy.replies_to_lose = sys.maxsize
        # On a busy machine, the timeout can expire before anything is sent.
        wait_for("an unknown outcome", lambda: self.pay("a") == {"error": "Unknown", "id": self.key("a")})
        self.connect(cluster.url)
        self.assertIsInstance(self.pay("a"), bool)
        self.assert_received(1)

    def test_killed_gateway(self) -> None:
        gateway, url = self.start_gateway()
        self.connect(url, cluster.url)
        self.pay_and_follow_while_killing(gateway.pid, gateway.kill)

    def test_killed_leader(self) -> None:
        self.connect(cluster.url)
        leader = wait_for("a leader", lambda: bankctl("status")["leader"])
        pid = next(node["pid"] for node in cluster.description()["nodes"] if node["id"] == leader)
        self.addCleanup(cluster.bankctl, "dev", "start", leader, "--dir", cluster.dir)
        self.pay_and_follow_while_killing(pid, lambda: cluster.bankctl("dev", "kill", leader, "--dir", cluster.dir))

    def test_rate_limit_is_waited_out(self) -> None:
        proxy = self.through_proxy(self.start_gateway("token_requests_per_second = 1")[1])
        paid = 0
        while 429 not in proxy.statuses and paid < 100:
            self.assertIs(self.pay(str(paid)), False)
            paid += 1
        # A client that ignored Retry-After would get about five.
        self.assertIn(proxy.statuses.count(429), (1, 2))
        self.assert_received(paid)

    def test_cut_off_stream_resumes_without_gap_or_repeat(self) -> None:
        proxy = self.through_proxy(cluster.url)
        ids = [self.key(name) for name in "abc"]
        self.call("pay_many", ids, self.payee)
        proxy.cut_at = ids[1]
        self.call("subscribe", self.payee, self.height)
        self.assertEqual([self.call("next_event") for _ in ids], ids)
        self.assertIsNone(proxy.cut_at)

    def test_cut_off_export_is_fetched_again(self) -> None:
        proxy = self.through_proxy(cluster.url)
        self.pay("a")
        whole = self.call("export")
        proxy.cut_at = self.key("a")
        self.assertEqual(self.call("export"), whole)
        self.assertIsNone(proxy.cut_at)

    def test_close_ends_an_idle_stream(self) -> None:
        self.connect(cluster.url)
        self.follow_one_payment()
        self.call("close_soon")
        self.assertIsNone(self.call("next_event"))

    @classmethod
    def setUpClass(cls) -> None:
        cls.driver = subprocess.Popen(cls.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        cls.addClassCleanup(cls.driver.kill)

    @classmethod
    def tearDownClass(cls) -> None:
        cls.driver.communicate(timeout=TIMEOUT_S)
        assert cls.driver.returncode == 0

    def setUp(self) -> None:
        self.payee = f"shop{next(numbers)}"
        self.height = bankctl("open", self.payee)["height"] + 1

    def pay_and_follow_while_killing(self, pid: int, kill: Callable[[], object]) -> None:
        self.follow_one_payment()
        # Paused first, so that it dies with the payment in flight.
        os.kill(pid, signal.SIGSTOP)
        try:
            self.send("pay", self.key("b"), self.payee, "1")
            time.sleep(0.05)
        finally:
            kill()
        self.assertIs(self.receive(), False)
        self.assertIs(self.pay("c"), False)
        self.assertEqual([self.call("next_event") for _ in "bc"], [self.key("b"), self.key("c")])
        self.assert_received(3)

    def follow_one_payment(self) -> None:
        self.assertIs(self.pay("a"), False)
        self.call("subscribe", self.payee, self.height)
        self.assertEqual(self.call("next_event"), self.key("a"))

    def start_gateway(self, setting: str = "") -> tuple[Process, str]:
        config = cluster.dir / f"{self.payee}.toml"
        original = (cluster.dir / "http.toml").read_text()
        config.write_text(re.sub(r"(?m)^listen = .*", f'listen = "127.0.0.1:0"\n{setting}', original))
        gateway = Process([PROGRAMS / "raftbank-httpd", "--config", config], config.with_suffix(".log"))
        self.addCleanup(gateway.kill)
        address = gateway.wait_for("its port", lambda: re.search(r"(127\.0\.0\.1:[1-9]\d*)\D", gateway.output()))
        return gateway, f"http://{address[1]}"

    def through_proxy(self, url: str, timeout_s: float = 60) -> Proxy:
        proxy = Proxy(url)
        self.addCleanup(proxy.close)
        self.connect(proxy.url, timeout_s=timeout_s)
        return proxy

    def connect(self, *urls: str, timeout_s: float = 60) -> None:
        self.call("connect", urls, cluster.token, timeout_s)

    def key(self, name: str) -> str:
        return f"{self.payee}-{name}"

    def pay(self, name: str, amount: str = "1") -> Any:
        return self.call("pay", self.key(name), self.payee, amount)

    def assert_received(self, amount: int) -> None:
        self.assertEqual(bankctl("balance", self.payee)["balance"], str(amount))

    def call(self, *command: object) -> Any:
        self.send(*command)
        return self.receive()

    def send(self, *command: object) -> None:
        print(json.dumps(command), file=self.driver.stdin, flush=True)

    def receive(self) -> Any:
        if not select.select([self.driver.stdout], [], [], TIMEOUT_S)[0]:
            self.driver.kill()
            self.fail("the client hangs")
        return json.loads(self.driver.stdout.readline())


class TypeScript(Scenarios, unittest.TestCase):
    # The copy beside the installed package.
    command = ["node", "driver.mjs"]


class Bank(Scenarios, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "Bank"]


class AsyncBank(Scenarios, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "AsyncBank"]


if __name__ == "__main__":
    unittest.main()
