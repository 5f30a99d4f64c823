"""What a scenario has at hand: a real cluster, an account of its own, and a process with the client under test."""

from __future__ import annotations

import functools
import itertools
import json
import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from network import Forwarder
from proxy import Proxy

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from launcher import TIMEOUT_S, DevCluster, Process, wait_for  # noqa: E402

__all__ = ["HERE", "PROGRAMS", "DevCluster", "Harness", "Process", "wait_for"]

PROGRAMS = Path(os.environ["RAFTBANK_BIN"])
numbers = itertools.count()


@functools.cache
def shared_cluster() -> DevCluster:
    directory = tempfile.TemporaryDirectory(prefix="raftbank-")
    unittest.addModuleCleanup(directory.cleanup)
    cluster = DevCluster(PROGRAMS, Path(directory.name, "bank"), "--accounts", "payer:100000")
    cluster.start()
    unittest.addModuleCleanup(cluster.stop)
    return cluster


class Harness:
    """Each scenario pays into its own account, whose balance `bankctl` then reads. A payment returns `duplicate`."""

    command: list[str | Path]
    # Its language cannot express a float as an amount or a number as a name, and it sends no malformed text.
    is_typed = False

    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.driver = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                       start_new_session=True)
        self.addCleanup(self.end_driver)
        self.payee = f"shop{next(numbers)}"
        self.height = self.bankctl("open", self.payee)["height"] + 1

    def tearDown(self) -> None:
        self.driver.communicate(timeout=TIMEOUT_S)
        self.assertEqual(self.driver.returncode, 0)

    def end_driver(self) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self.driver.pid, signal.SIGKILL)

    def start_gateway(self, setting: str = "") -> tuple[Process, str]:
        config = self.cluster.dir / f"gateway{next(numbers)}.toml"
        original = (self.cluster.dir / "http.toml").read_text()
        config.write_text(re.sub(r"(?m)^listen = .*", f'listen = "127.0.0.1:0"\n{setting}', original))
        gateway = Process([PROGRAMS / "raftbank-httpd", "--config", config], config.with_suffix(".log"))
        self.addCleanup(gateway.kill)
        address = gateway.wait_for("its port", lambda: re.search(r"(127\.0\.0\.1:[1-9]\d*)\D", gateway.output()))
        return gateway, f"http://{address[1]}"

    def leader(self) -> tuple[int, Callable[[], object]]:
        """The leader's process id, and a function that kills it. It returns after the scenario."""
        name = wait_for("a leader", lambda: self.bankctl("status")["leader"])
        pid = next(node["pid"] for node in self.cluster.description()["nodes"] if node["id"] == name)
        node = name, "--dir", self.cluster.dir
        self.addCleanup(self.cluster.bankctl, "dev", "start", *node)
        return pid, lambda: self.cluster.bankctl("dev", "kill", *node)

    def forwarder(self, *arguments: Any) -> Forwarder:
        forwarder = Forwarder(*arguments)
        self.addCleanup(forwarder.close)
        return forwarder

    def proxy(self, url: str | None = None) -> Proxy:
        proxy = Proxy(url or self.cluster.url)
        self.addCleanup(proxy.close)
        return proxy

    def through_proxy(self, url: str, timeout_s: float = 60) -> Proxy:
        proxy = self.proxy(url)
        self.connect(proxy.url, timeout_s=timeout_s)
        return proxy

    def connect(self, *urls: str, timeout_s: float = 60) -> None:
        self.call("connect", urls, self.cluster.token, timeout_s)

    def expect_own_cluster(self) -> None:
        """The next client names its cluster, so its first write does not ask the other gateways for theirs."""
        self.call("expect_cluster", self.bankctl("status")["cluster"])

    def bankctl(self, *arguments: str) -> Any:
        return json.loads(self.cluster.bankctl("-o", "json", *arguments))

    def key(self, name: str) -> str:
        return f"{self.payee}-{name}"

    def pay(self, name: str, amount: str = "1") -> Any:
        return self.call("pay", self.key(name), self.payee, amount)

    def rows(self, count: int) -> list[dict[str, Any]]:
        return [{"id": self.key(str(at)), "to": self.payee, "amount": "1"} for at in range(count)]

    def assert_received(self, amount: int) -> None:
        self.assertEqual(self.bankctl("balance", self.payee)["balance"], str(amount))

    def call(self, *command: object) -> Any:
        self.send(*command)
        return self.receive()

    def send(self, *command: object) -> None:
        print(json.dumps(command), file=self.driver.stdin, flush=True)

    def has_replied(self, within_s: float = 0) -> bool:
        return bool(select.select([self.driver.stdout], [], [], within_s)[0])

    def receive(self) -> Any:
        if not self.has_replied(TIMEOUT_S):
            self.end_driver()
            self.fail("the client hangs")
        return json.loads(self.driver.stdout.readline())
