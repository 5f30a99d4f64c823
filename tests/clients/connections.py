"""Scenarios for the clients that manage their own sockets: a fault of the network costs at most one attempt."""

from __future__ import annotations

import resource
import socket
from contextlib import ExitStack, closing
from http.client import HTTPConnection

from harness import Harness, wait_for
from network import BlackHole, Forwarder

POOL = 8


class Connections(Harness):
    def test_address_that_drops_packets_is_passed_over(self) -> None:
        live = self.behind_name("127.0.0.2", "127.0.0.1")
        self.addCleanup(BlackHole(("127.0.0.2", live.port)).close)
        self.assertIs(self.pay("a"), False)
        self.assert_received(1)

    def test_address_that_accepts_and_hangs_is_passed_over(self) -> None:
        live = self.behind_name("127.0.0.2", "127.0.0.1")
        hung = self.forwarder(None, ("127.0.0.2", live.port))
        self.call("pay_impatiently", self.key("a"), self.payee, 0.3)
        self.assertIsInstance(self.pay("a"), bool)
        self.assertLessEqual(len(hung.used), 1)

    def test_distant_address_is_not_given_up_for_an_unreachable_one(self) -> None:
        self.behind_name("127.0.0.1", "127.0.0.2")
        self.call("delay_connecting", "127.0.0.1", 0.4)
        self.assertIs(self.pay("a"), False)

    def test_nothing_is_sent_after_a_slow_lookup(self) -> None:
        self.assert_sends_nothing(self.behind_name("127.0.0.1", lookup_s=0.6, timeout_s=0.3))

    def test_nothing_is_sent_after_a_slow_handshake(self) -> None:
        live = self.forwarder(self.cluster.url)
        self.call("delay_connecting", "127.0.0.1", 0.6)
        self.connect(live.url, timeout_s=0.3)
        self.assert_sends_nothing(live)

    def test_pool_of_reset_connections_costs_one_attempt(self) -> None:
        forwarder = self.dead_pool(resets=True)
        self.assertIs(self.pay("a"), False)
        self.assertEqual(len(forwarder.dead_ends), 1)

    def test_pool_of_silent_connections_costs_one_attempt(self) -> None:
        forwarder = self.dead_pool(resets=False)
        for _ in range(3):
            self.call("pay_impatiently", self.key("a"), self.payee, 0.3)
        self.assertLessEqual(len(forwarder.dead_ends), 1)
        self.assertIsInstance(self.pay("a"), bool)

    def test_repeat_after_a_freeze_is_a_duplicate(self) -> None:
        forwarder = self.paid_through_forwarder()
        frozen = self.cluster.dir / self.payee
        self.send("pay_after_freezing", str(frozen), self.key("a"), self.payee, "1")
        wait_for("the client to freeze", frozen.exists)
        forwarder.hang_up()
        frozen.unlink()
        self.assertIs(self.receive(), True)

    def test_repeat_after_a_suspension_is_a_duplicate(self) -> None:
        self.paid_through_forwarder().forget(resets=True)
        self.call("skip_time", 64)
        self.assertIs(self.pay("a"), True)

    def test_dropped_clients_leave_no_connections(self) -> None:
        forwarder = self.forwarder(self.cluster.url)
        self.connect(forwarder.url)
        self.call("read_with_new_clients", 100)
        # Shorter than any idle timeout.
        wait_for("the connections to close", lambda: len(forwarder.open) <= 1, 20)

    def assert_sends_nothing(self, live: Forwarder) -> None:
        self.assertEqual(self.pay("a"), {"error": "NotExecuted", "id": self.key("a")})
        # As slow as the first attempt, so that has ended by now.
        self.connect(f"http://localhost:{self.forwarder(self.cluster.url).port}")
        self.assertIs(self.pay("a"), False)
        self.assertEqual(live.used, set())

    def behind_name(self, *addresses: str, lookup_s: float = 0, timeout_s: float = 25) -> Forwarder:
        """Only 127.0.0.1 leads to the gateway."""
        live = self.forwarder(self.cluster.url)
        self.call("resolve", addresses, lookup_s)
        self.connect(f"http://localhost:{live.port}", timeout_s=timeout_s)
        return live

    def dead_pool(self, *, resets: bool) -> Forwarder:
        forwarder = self.forwarder(self.cluster.url)
        forwarder.gather = POOL
        self.connect(forwarder.url)
        self.call("read_concurrently", POOL)
        forwarder.forget(resets=resets)
        return forwarder

    def paid_through_forwarder(self) -> Forwarder:
        forwarder = self.forwarder(self.cluster.url)
        self.connect(forwarder.url)
        self.assertIs(self.pay("a"), False)
        return forwarder


class IdleConnections(Harness):
    """Clients that leak connections, as those of 0.5.0 do."""

    def test_idle_connections_lock_nobody_out(self) -> None:
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (4_096, hard))
        # Beyond the limit for an address, and beyond the gateway's file descriptors.
        for count, files_max in [(2_100, 4_096), (300, 200)]:
            gateway, url = self.start_gateway()
            resource.prlimit(gateway.pid, resource.RLIMIT_NOFILE, (files_max, hard))
            port = int(url.rpartition(":")[2])
            with ExitStack() as stack:
                for _ in range(count):
                    stack.enter_context(socket.create_connection(("127.0.0.1", port)))
                # Before the gateway's idle timeout would make room.
                other = stack.enter_context(closing(HTTPConnection("127.0.0.1", port, timeout=30)))
                other.request("GET", "/healthz")
                self.assertEqual(other.getresponse().status, 200)
            gateway.kill()
