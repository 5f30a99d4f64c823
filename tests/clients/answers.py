"""Scenarios for every client in every runtime: what it reports is true."""

from __future__ import annotations

import json
import os
import signal
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import unquote

from harness import Harness


class Answers(Harness):
    def test_lost_reply_pays_once(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        proxy.replies_to_lose = 1
        self.assertIs(self.pay("a"), False)
        self.assertIs(self.pay("a"), True)
        proxy.replies_to_lose = 1
        self.assertEqual(self.call("pay_many", [self.key("b"), self.key("c")], self.payee), [False, False])
        self.assertEqual(proxy.replies_to_lose, 0)
        self.assert_received(3)

    def test_lost_refusal_is_still_a_refusal(self) -> None:
        self.through_proxy(self.cluster.url).replies_to_lose = 1
        self.assertEqual(self.pay("a", "999999"), {"error": "Refused", "id": self.key("a")})
        self.assertEqual(self.pay("a"), {"error": "IdReused", "id": self.key("a")})
        self.assert_received(0)

    def test_interim_responses_are_skipped(self) -> None:
        proxy = self.through_proxy(self.cluster.url, timeout_s=20)
        proxy.interim = [103, 102, 100]
        self.assertIs(self.pay("a"), False)
        self.assertEqual(proxy.writes, 1)
        self.assertEqual(self.call("statement", self.payee), "1")
        self.call("subscribe", self.payee, self.height)
        self.assertEqual(self.call("next_event"), self.key("a"))

    def test_poll_of_a_quiet_account_advances_its_cursor(self) -> None:
        self.connect(self.cluster.url)
        self.pay("a")
        ids, first = self.call("poll", self.payee, None)
        self.assertEqual(ids[-1], self.key("a"))
        height = self.bankctl("open", self.key("other"))["height"]
        ids, second = self.call("poll", self.payee, first)
        self.assertEqual(ids, [])
        self.assertGreaterEqual(int(second.partition("-")[0]), height)
        self.pay("b")
        self.assertEqual(self.call("poll", self.payee, second)[0], [self.key("b")])

    def test_sweep_and_height(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        height = self.bankctl("transfer", "payer", self.payee, "5")["height"]
        self.assertIsNone(self.call("sweep", self.key("a"), self.payee, "payer"))
        self.assert_received(0)
        self.assertEqual(self.call("balance_at", self.payee, height), "5")
        self.assertEqual(unquote(proxy.paths[-1]).partition("?")[2], f"at=block:{height}")

    def test_empty_filter_is_an_error(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        self.assertIn(self.call("holds_of", ""), [None, {"error": "WrongUsage", "id": None}])
        self.assertEqual(proxy.paths, [])
        self.assertEqual(self.call("holds_of", self.payee), 0)

    def test_event_of_100_kb(self) -> None:
        leg = {"from": "payer", "to": self.payee, "amount": "1", "memo": '"' * 160 + "€" * 32}
        self.ask_gateway("/v1/transfers/linked", json.dumps({"transfers": [leg] * 128}))
        stream = self.ask_gateway(f"/v1/events?from={self.height}&follow=false")
        self.assertGreater(max(map(len, stream.splitlines())), 100_000)
        self.connect(self.cluster.url)
        self.pay("b")
        self.call("subscribe", self.payee, self.height)
        self.assertEqual([self.call("next_event") for _ in "ab"], [self.key("a"), self.key("b")])

    def test_killed_gateway(self) -> None:
        gateway, url = self.start_gateway()
        self.connect(url, self.cluster.url)
        self.pay_and_follow_while_killing(gateway.pid, gateway.kill)

    def test_killed_leader(self) -> None:
        self.connect(self.cluster.url)
        self.pay_and_follow_while_killing(*self.leader())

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
        proxy = self.through_proxy(self.cluster.url)
        ids = [self.key(name) for name in "abc"]
        self.call("pay_many", ids, self.payee)
        proxy.cut_at = ids[1]
        self.call("subscribe", self.payee, self.height)
        self.assertEqual([self.call("next_event") for _ in ids], ids)
        self.assertIsNone(proxy.cut_at)

    def test_cut_off_export_is_fetched_again(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        self.pay("a")
        whole = self.call("export")
        proxy.cut_at = self.key("a")
        self.assertEqual(self.call("export"), whole)
        self.assertIsNone(proxy.cut_at)

    def test_close_ends_an_idle_stream(self) -> None:
        self.connect(self.cluster.url)
        self.follow_one_payment()
        self.call("close_soon")
        self.assertIsNone(self.call("next_event"))

    def test_replayed_refusal_says_so(self) -> None:
        self.through_proxy(self.cluster.url).replies_to_lose = 1
        for duplicate in (False, True):
            flag, message = self.call("overdraw", self.key("a"), self.payee)
            self.assertEqual((flag, "earlier attempt" in message), (duplicate, duplicate))

    def test_token_from_a_file_is_trimmed(self) -> None:
        self.call("connect", [self.cluster.url], f"{self.cluster.token}\r\n", 60)
        self.assertIs(self.pay("a"), False)

    def test_bad_rows_keep_no_other_from_being_paid(self) -> None:
        self.connect(self.cluster.url)
        rows = self.rows(1_500)
        self.pay("7", "2")
        # The gateway rejects the first in its row, and the other two with the whole request.
        rows[5]["amount"] = "0"
        rows[900]["memo"] = self.bad_memo()
        rows[1_200]["to"] = "no name" if self.is_typed else 17
        failure = self.call("fail_batch", rows)
        self.assertEqual((failure["error"], failure["id"]), ("WrongUsage", self.key("5")))
        errors = {5: "WrongUsage", 7: "IdReused", 900: "WrongUsage", 1_200: "WrongUsage"}
        self.assertEqual(failure["results"], [[row["id"], errors.get(at, "Committed")] for at, row in enumerate(rows)])
        self.assertIn("1496 of the 1500", failure["message"])
        self.assert_received(1_496 + 2)

    def test_error_of_a_batch_names_the_row_at_fault_or_none(self) -> None:
        self.connect(self.cluster.url)
        rows = self.rows(3)
        rows[2] |= {"id": self.key("2 ")} if self.is_typed else {"amount": 0.1}
        failure = self.call("fail_batch", rows)
        self.assertEqual((failure["error"], failure["results"]), ("WrongUsage" if self.is_typed else "TypeError", None))
        self.assertIn(self.key("2"), failure["message"])
        self.assert_received(0)
        rows[2] = self.rows(3)[2] | {"memo": self.bad_memo()}
        self.assertEqual(self.call("fail_batch", rows)["id"], self.key("2"))
        self.call("connect", [self.cluster.url], "revoked", 60)
        failure = self.call("fail_batch", self.rows(1_001))
        self.assertEqual((failure["error"], failure["id"]), ("WrongUsage", None))
        self.assertEqual([kind for _, kind in failure["results"]], ["WrongUsage"] * 1_000 + ["NotExecuted"])

    def test_batch_above_the_rate_limit_is_paid_at_that_rate(self) -> None:
        proxy = self.through_proxy(self.start_gateway("token_requests_per_second = 100")[1], timeout_s=20)
        start = time.monotonic()
        self.assertEqual(self.call("pay_many", [row["id"] for row in self.rows(301)], self.payee), [False] * 301)
        self.assertGreater(time.monotonic() - start, 1)
        self.assert_received(301)
        # The token was never at its limit, where its other calls would have been turned away.
        self.assertNotIn(429, proxy.statuses)

    def test_callers_timeout_leaves_a_silent_gateway(self) -> None:
        self.expect_own_cluster()
        silent = self.forwarder(None)
        self.connect(silent.url, self.cluster.url)
        self.call("pay_impatiently", self.key("a"), self.payee, 0.3)
        self.assertIs(self.pay("a"), False)
        # A deadline of the caller's own can leave time for a probe.
        self.assertLessEqual(len(silent.used), 2)
        self.assertEqual(silent.requests, 0)

    def test_callers_timeout_on_a_stream_leaves_a_silent_gateway(self) -> None:
        self.connect(self.cluster.url)
        self.pay("a")
        silent = self.forwarder(None)
        self.connect(silent.url, self.cluster.url)
        self.call("listen_impatiently", 0.3)
        self.call("subscribe", self.payee, self.height)
        self.assertEqual(self.call("next_event"), self.key("a"))
        self.assertLessEqual(len(silent.used), 1)

    def ask_gateway(self, target: str, body: str | None = None) -> bytes:
        headers = {"Authorization": f"Bearer {self.cluster.token}", "Idempotency-Key": self.key("a")}
        with closing(HTTPConnection(self.cluster.url.removeprefix("http://"), timeout=60)) as gateway:
            gateway.request("POST" if body else "GET", target, body, headers)
            response = gateway.getresponse()
            self.assertIn(response.status, (200, 201))
            return response.read()

    def bad_memo(self) -> str:
        return "long" * 100 if self.is_typed else "thanks \ud83c"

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
