"""Scenarios in which a response is late. The client must tell a slow gateway from a silent one or a dead connection.

They spend their time waiting, so they run concurrently, and none may disturb the shared cluster.
"""

from __future__ import annotations

import sys
import time

from failover import LATER, problem
from harness import Harness, numbers, wait_for
from network import Forwarder
from proxy import Proxy

# The longest timeout to which all of a client's limits are proportional: a gateway is silent after 4 s, and a
# connection is dead after 9 s. Each delay below is at least a second away from the limit that it must not reach.
CALL_S = 12
# For a call that only has to send its request before it times out.
SHORT_S = 4


class Silence(Harness):
    def setUp(self) -> None:
        super().setUp()
        # The first call of a process loads its HTTP library.
        self.connect(self.cluster.url)
        self.call("read_concurrently", 1)

    def test_slow_gateway_gets_a_payment_once(self) -> None:
        proxies = self.three_proxies()
        for proxy in proxies:
            proxy.delay_s = 0.6 * CALL_S
        self.assert_pays()
        self.assertEqual(writes(proxies), 1)

    def test_dead_gateway_delays_only_the_first_payment(self) -> None:
        silent = [self.forwarder(None) for _ in range(3)]
        self.connect(self.cluster.url, *(each.url for each in silent), timeout_s=600)
        # The others get 2 s to name their cluster, all at once.
        self.assert_pays(within_s=3 * 2)
        self.assert_pays(within_s=2)
        self.assertEqual([len(each.used) for each in silent], [1, 1, 1])

    def test_slow_gateway_keeps_its_reads(self) -> None:
        slow, *others = self.three_proxies()
        slow.delay_s = 0.6 * CALL_S
        self.assertIsNone(self.call("read_concurrently", 4))
        self.assertEqual([each.paths for each in others], [[], []])

    def test_late_response_of_a_gateway_that_was_left_still_counts(self) -> None:
        left, slow = self.proxy(), self.proxy()
        self.use(left.url, slow.url)
        self.assert_pays()
        left.delay_s = left.status_delay_s = slow.delay_s = 0.75 * CALL_S
        self.assert_pays()
        self.assertEqual(slow.writes, 1)

    def test_late_response_does_not_split_the_callers_between_two_gateways(self) -> None:
        left, second = self.proxy(), self.proxy()
        left.reads_to_fail.release()
        left.delay_s = 0.25 * CALL_S
        forwarder = self.forwarder(left.url)
        forwarder.gather = 2
        self.use(forwarder.url, second.url)
        self.assertIsNone(self.call("read_concurrently", 2))
        self.assert_pays()
        self.assertEqual(left.writes, 0)

    def test_worse_gateways_do_not_cost_a_slow_first_payment(self) -> None:
        slow, wrong = self.proxy(), self.proxy()
        # The first payment takes two requests.
        slow.delay_s = slow.status_delay_s = 0.38 * CALL_S
        wrong.page = 404, {}, "no route"
        self.use(slow.url, wrong.url, self.forwarder(None).url)
        self.assert_pays()

    def test_late_failure_of_a_gateway_that_was_left_ends_no_other_attempt(self) -> None:
        left, slow = self.proxy(), self.proxy()
        left.is_cut_off = True
        left.page_for_write = 503, LATER, problem(503, "no_leader")[2]
        left.delay_s = 0.55 * CALL_S
        slow.delay_s = 0.35 * CALL_S
        self.use(left.url, slow.url)
        self.assert_pays()
        self.assertEqual(slow.writes, 1)

    def test_gateway_that_was_left_is_tried_again_after_its_failure(self) -> None:
        left = self.proxy()
        left.is_cut_off = True
        left.replies_to_lose = 1
        left.delay_s = 0.4 * CALL_S
        self.use(left.url, self.forwarder(None).url)
        self.send("pay", self.key("a"), self.payee, "1")
        wait_for("the payment or the end of the call", lambda: left.writes or self.has_replied())
        time.sleep(0.1 * CALL_S)
        left.delay_s = 0
        self.assertIs(self.receive(), False)

    def test_first_gateway_is_tried_again_while_a_second_one_hangs(self) -> None:
        first, hanging = self.proxy(), self.proxy()
        first.replies_to_lose = 1
        hanging.writes_to_swallow = sys.maxsize
        self.use(first.url, hanging.url)
        self.assert_pays(within_s=CALL_S / 2)
        self.assertEqual(hanging.writes, 1)

    def test_one_slow_call_does_not_hide_a_dead_connection(self) -> None:
        proxy = self.through_proxy(self.cluster.url, CALL_S)
        proxy.delay_s = 0.55 * CALL_S
        self.assert_pays()
        proxy.delay_s = 0
        proxy.writes_to_swallow = 1
        self.assert_pays()

    def test_response_just_before_the_timeout_counts(self) -> None:
        self.through_proxy(self.cluster.url, CALL_S).delay_s = 0.85 * CALL_S
        self.assert_pays()

    def test_gateway_whose_probes_are_slow_too_keeps_the_call(self) -> None:
        slow, fast = self.proxy(), self.proxy()
        slow.delay_s = 0.5 * CALL_S
        slow.status_delay_s = 0.12 * CALL_S
        self.use(slow.url, fast.url)
        self.assert_pays()
        self.assertEqual(fast.writes, 0)

    def test_very_short_timeouts_cause_neither_probes_nor_a_move_for_each_call(self) -> None:
        silent = [self.forwarder(None) for _ in range(4)]
        self.connect(*(each.url for each in silent), timeout_s=0.09)
        start = time.monotonic()
        for _ in silent:
            self.assertEqual(self.pay("a")["error"], "NotExecuted")
        # The first timeout moves on, and a later one only after a second. A call may expire before it has connected.
        moves_max = 1 + int(time.monotonic() - start)
        requests = [len(each.used) for each in silent]
        self.assertLessEqual(sum(requests), len(silent))
        self.assertFalse(any(requests[1 + moves_max :]), requests)

    def test_each_silent_gateway_is_left_within_half_of_the_timeout(self) -> None:
        for others, share in [([], 0.5), ([self.forwarder(None).url], 0.75)]:
            first = self.forwarder(self.cluster.url)
            self.use(first.url, *others, self.cluster.url)
            self.assert_pays()
            fall_silent(first)
            self.assert_pays(within_s=share * CALL_S)

    def test_gateway_that_falls_silent_within_a_response_is_left(self) -> None:
        first = self.three_proxies()[0]
        self.assert_pays()
        first.stalls = first.is_cut_off = True
        self.assert_pays(within_s=CALL_S / 2)

    def test_long_timeout_leaves_a_silent_gateway_within_seconds_after_few_probes(self) -> None:
        silent = self.forwarder(None)
        self.connect(silent.url, self.cluster.url, timeout_s=60)
        start = time.monotonic()
        self.assertIsNone(self.call("read_concurrently", 16))
        self.assertLess(time.monotonic() - start, 8)
        self.assertLessEqual(len(silent.used), 16 + 4)

    def test_gateway_without_a_leader_is_left_like_a_silent_one(self) -> None:
        self.use(self.cut_off_proxy().url, self.cluster.url)
        self.assert_pays(within_s=CALL_S / 2)

    def test_answers_that_need_no_quorum_do_not_keep_a_payment_at_a_gateway_without_one(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))
        cut_off = self.cut_off_proxy()
        self.use(cut_off.url, self.cluster.url)
        start = time.monotonic()
        self.assertIs(self.call("pay_while_polling", self.key("b"), self.payee, self.key("a")), False)
        self.assertLess(time.monotonic() - start, 0.6 * CALL_S)
        self.assertTrue(any("/receipt" in path for path in cut_off.paths))

    def test_stale_answer_waits_for_a_slower_gateway_but_outlives_a_silent_one(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))
        slow = self.proxy()
        # Longer than a silence, and shorter than the 5 s after which the stale answer is accepted.
        slow.delay_s = slow.status_delay_s = 0.45 * SHORT_S
        for other, is_stale in [(slow.url, False), (self.forwarder(None).url, True)]:
            self.connect(self.cut_off_proxy().url, other, timeout_s=SHORT_S)
            self.assertIs(self.call("is_stale", self.key("a")), is_stale)

    def test_dead_connections_in_a_row_and_at_once_cost_no_call(self) -> None:
        forwarder = self.forwarder(self.cluster.url)
        forwarder.gather = 4
        self.use(forwarder.url)
        for _ in range(3):
            self.assertIsNone(self.call("read_concurrently", 4))
            forwarder.forget(resets=False)

    def test_dead_connection_does_not_cost_the_call(self) -> None:
        for others in ([], [self.forwarder(None).url]):
            proxy = self.proxy()
            proxy.writes_to_swallow = 1
            proxy.delay_s = 0.1 * CALL_S
            self.use(proxy.url, *others)
            self.assert_pays()
            self.assertEqual(proxy.writes, 2)

    def test_gateway_that_answers_only_probes_does_not_cost_the_call(self) -> None:
        # Two dead connections leave only a sixteenth of CALL_S.
        self.three_proxies(timeout_s=20)[0].writes_to_swallow = sys.maxsize
        self.assert_pays()

    def test_callers_timeout_leaves_a_gateway_that_answers_only_probes(self) -> None:
        first = self.three_proxies()[0]
        first.writes_to_swallow = sys.maxsize
        # Only a response to another call is a reason to stay. A response to a probe is not.
        self.call("pay_impatiently", self.key("a"), self.payee, CALL_S / 4)
        self.assert_pays()
        self.assertEqual(first.writes, 1)

    def test_overload_is_not_taken_for_dead_connections(self) -> None:
        proxies = self.three_proxies(SHORT_S)
        for proxy in proxies:
            proxy.writes_to_swallow = sys.maxsize
        self.assertEqual([self.pay(name)["error"] for name in "abc"], ["Unknown"] * 3)
        sent = [headers["Idempotency-Key"] for proxy in proxies for verb, headers in proxy.requests if verb == "POST"]
        self.assertEqual([sent.count(self.key(name)) for name in "bc"], [1, 1])

    def test_payment_that_was_left_behind_stays_in_doubt(self) -> None:
        left, refusing = self.cut_off_proxy(), self.proxy()
        refusing.page_for_write = problem(503, "no_leader")
        self.use(left.url, refusing.url)
        self.assertEqual(self.pay("a")["error"], "Unknown")
        self.assertTrue(left.writes and refusing.writes)

    def test_payment_that_every_gateway_has_refused_in_the_end_is_not_executed(self) -> None:
        proxies = self.three_proxies()
        for proxy in proxies:
            proxy.is_cut_off = True
            proxy.page_for_write = 503, LATER, problem(503, "no_leader")[2]
        proxies[0].delay_s = 0.6 * CALL_S
        self.assertEqual(self.pay("a")["error"], "NotExecuted")
        self.assertEqual(writes(proxies), 3)

    def test_outdated_gateway_does_not_end_a_call_that_has_left_another(self) -> None:
        left, outdated = self.proxy(), self.proxy()
        left.is_cut_off = True
        left.delay_s = 0.7 * CALL_S
        outdated.page_for_write = problem(400, "bad_json")
        self.use(left.url, outdated.url)
        self.assert_pays()
        self.assertEqual(outdated.writes, 1)

    def test_only_lost_replies_are_unknown_until_a_retry(self) -> None:
        self.through_proxy(self.cluster.url, SHORT_S).replies_to_lose = sys.maxsize
        self.assertEqual(self.pay("a"), {"error": "Unknown", "id": self.key("a")})
        self.connect(self.cluster.url)
        self.assertIsInstance(self.pay("a"), bool)
        self.assert_received(1)

    def test_stalled_body_ends_with_the_timeout(self) -> None:
        proxy = self.through_proxy(self.cluster.url, SHORT_S)
        proxy.stalls = True
        self.assertEqual(self.pay("a"), {"error": "Unknown", "id": self.key("a")})
        self.assertIn(201, proxy.statuses)
        self.assert_received(1)

    def test_request_without_a_response_is_unknown(self) -> None:
        self.through_proxy(self.cluster.url, SHORT_S).writes_to_swallow = sys.maxsize
        self.assertEqual(self.pay("a"), {"error": "Unknown", "id": self.key("a")})

    def test_error_of_a_batch_counts_the_rows_in_doubt(self) -> None:
        self.through_proxy(self.cluster.url, SHORT_S).writes_to_swallow = sys.maxsize
        failure = self.call("fail_batch", self.rows(2))
        self.assertEqual(failure["error"], "Unknown")
        self.assertIn("2 more may be", failure["message"])

    def test_download_times_out_only_on_silence(self) -> None:
        self.assert_pays()
        proxy = self.through_proxy(self.cluster.url, SHORT_S)
        proxy.drip_s = 1.2 * SHORT_S
        self.assertEqual(self.call("statement", self.payee), "1")
        self.through_proxy(self.cluster.url, timeout_s=0.3).stalls = True
        self.assertEqual(self.call("statement", self.payee)["error"], "NotExecuted")

    def use(self, *urls: str) -> None:
        self.connect(*urls, timeout_s=CALL_S)

    def three_proxies(self, timeout_s: float = CALL_S) -> list[Proxy]:
        proxies = [self.proxy() for _ in range(3)]
        self.connect(*(proxy.url for proxy in proxies), timeout_s=timeout_s)
        return proxies

    def cut_off_proxy(self) -> Proxy:
        proxy = self.proxy()
        proxy.is_cut_off = True
        proxy.writes_to_swallow = sys.maxsize
        return proxy

    def assert_pays(self, within_s: float = float("inf")) -> None:
        start = time.monotonic()
        self.assertIs(self.pay(str(next(numbers))), False)
        self.assertLess(time.monotonic() - start, within_s)


def fall_silent(forwarder: Forwarder) -> None:
    forwarder.lead_to(None)
    forwarder.forget(resets=False)


def writes(proxies: list[Proxy]) -> int:
    return sum(proxy.writes for proxy in proxies)
