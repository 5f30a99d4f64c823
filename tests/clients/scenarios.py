"""One set of faults for all clients, against a real cluster. `run` starts it where the packages are installed."""

import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from answers import Answers
from checkout import Checkout
from connections import Connections, IdleConnections
from failover import Failover
from harness import HERE, Harness, shared_cluster, wait_for
from refound import Refound
from silence import Silence


class TypeScript(Answers, Failover, Refound, Checkout, Connections, unittest.TestCase):
    # The copy beside the installed package.
    command = ["node", "driver.mjs"]


class Workerd(Answers, Failover, Refound, unittest.TestCase):
    command = ["node", "workerd.mjs", "fetch"]


class WorkerdImitatingNode(Harness, unittest.TestCase):
    command = ["node", "workerd.mjs", "node"]

    test_lost_reply = Answers.test_lost_reply_pays_once
    test_no_response = Silence.test_request_without_a_response_is_unknown


class Bank(Answers, Failover, Refound, Checkout, Connections, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "Bank"]


class AsyncBank(Answers, Failover, Refound, Connections, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "AsyncBank"]


class Go(Answers, Failover, Refound, Checkout, Connections, unittest.TestCase):
    command = ["go/driver"]
    is_typed = True


class Java(Answers, Failover, Refound, Checkout, Connections, unittest.TestCase):
    command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "--add-opens=java.base/java.net=ALL-UNNAMED",
               "-cp", "java/classes:java/lib/*", "Driver"]
    is_typed = True

    # java.net.http connects to the first address of a name only, and offers no hook into connecting.
    test_address_that_drops_packets_is_passed_over = None
    test_address_that_accepts_and_hangs_is_passed_over = None
    test_distant_address_is_not_given_up_for_an_unreachable_one = None
    test_nothing_is_sent_after_a_slow_handshake = None

    def test_failing_handlers_leak_no_streams(self) -> None:
        forwarder = self.forwarder(self.cluster.url)
        self.connect(forwarder.url)
        self.call("fail_in_handlers", 40)
        wait_for("all but a few streams to close", lambda: len(forwarder.open) <= 5, 20)
        wait_for("the rest to close", lambda: self.call("collect_garbage") or not forwarder.open, 20)

    def test_interrupts_leak_no_threads(self) -> None:
        self.through_proxy(self.cluster.url).writes_to_swallow = sys.maxsize
        for _ in range(20):
            self.call("statement", self.payee)
            self.call("pay_impatiently", self.key("a"), self.payee, 0.03)
        self.assertLess(self.call("count_http_clients"), 6)


class Gateway(IdleConnections, unittest.TestCase):
    command = ["true"]


class ConcurrentSuite(unittest.TestSuite):
    def run(self, result: unittest.TestResult, debug: bool = False) -> unittest.TestResult:
        shared_cluster()
        with ThreadPoolExecutor(12) as threads:
            list(threads.map(lambda test: test.run(result), self))
        return result


def load_tests(loader: unittest.TestLoader, tests: unittest.TestSuite, _: object) -> unittest.TestSuite:
    """Adds the scenarios of `Silence`. The clients take turns, so that few JVMs start at once."""
    cases = [type(f"{client.__name__}Silence", (Silence, unittest.TestCase), {"command": client.command})
             for client in (TypeScript, Workerd, Bank, AsyncBank, Go, Java)]
    in_turns = zip(*map(loader.loadTestsFromTestCase, cases))
    return unittest.TestSuite([ConcurrentSuite(test for turn in in_turns for test in turn), tests])


if __name__ == "__main__":
    unittest.main()
