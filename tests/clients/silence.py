"""Scenarios in which a response is late. The client must tell a slow gateway from a silent one or a dead connection."""

from __future__ import annotations

import sys
import time
from typing import Any

from failover import LATER, problem
from harness import Harness, numbers, wait_for
from network import Forwarder
from proxy import Proxy


class Silence(Harness):
    def test_slow_gateway_gets_a_payment_once(self) -> None:
        def is_sent_once(timeout_s: float) -> bool:
            proxies = self.three_proxies(timeout_s)
            for proxy in proxies:
                proxy.delay_s = 0.7 * timeout_s
            return self.pays() and writes(proxies) == 1

        self.assert_at_some_scale(is_sent_once)

    def test_dead_gateway_delays_only_the_first_payment(self) -> None:
        def is_brief(timeout_s: float) -> bool:
            silent = [self.forwarder(None) for _ in range(3)]
            self.connect(self.cluster.url, *(each.url for each in silent), timeout_s=timeout_s)
            is_paid = self.pays(within_s=4) and self.pays(within_s=1)
            return is_paid and [len(each.used) for each in silent] == [1, 1, 1]

        self.assert_at_some_scale(is_brief, (5, 600, 6_000))

    def test_slow_gateway_keeps_its_reads(self) -> None:
        def stays(timeout_s: float) -> bool:
            slow, *others = self.three_proxies(timeout_s)
            slow.delay_s = 0.6 * timeout_s
            return self.call("read_concurrently", 4) is None and not any(each.paths for each in others)

        self.assert_at_some_scale(stays)

    def test_late_response_of_a_gateway_that_was_left_still_counts(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            left, slow = self.proxy(), self.proxy()
            self.connect(left.url, slow.url, timeout_s=timeout_s)
            self.pays()
            left.delay_s = left.status_delay_s = slow.delay_s = 0.75 * timeout_s
            return self.pays() and slow.writes == 1

        self.assert_at_some_scale(succeeds)

    def test_late_response_does_not_split_the_callers_between_two_gateways(self) -> None:
        def stays_at_the_second(timeout_s: float) -> bool:
            left, second = self.proxy(), self.proxy()
            left.reads_to_fail.release()
            left.delay_s = 0.25 * timeout_s
            forwarder = self.forwarder(left.url)
            forwarder.gather = 2
            self.connect(forwarder.url, second.url, timeout_s=timeout_s)
            return self.call("read_concurrently", 2) is None and self.pays() and not left.writes

        self.assert_at_some_scale(stays_at_the_second)

    def test_worse_gateways_do_not_cost_a_slow_first_payment(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            slow, wrong = self.proxy(), self.proxy()
            # The first payment takes two requests.
            slow.delay_s = slow.status_delay_s = 0.42 * timeout_s
            wrong.page = 404, {}, "no route"
            self.connect(slow.url, wrong.url, self.forwarder(None).url, timeout_s=timeout_s)
            return self.pays()

        self.assert_at_some_scale(succeeds)

    def test_late_failure_of_a_gateway_that_was_left_ends_no_other_attempt(self) -> None:
        def is_sent_once(timeout_s: float) -> bool:
            left, slow = self.proxy(), self.proxy()
            left.is_cut_off = True
            left.page_for_write = 503, LATER, problem(503, "no_leader")[2]
            left.delay_s = 0.6 * timeout_s
            slow.delay_s = 0.4 * timeout_s
            self.connect(left.url, slow.url, timeout_s=timeout_s)
            return self.pays() and slow.writes == 1

        self.assert_at_some_scale(is_sent_once)

    def test_gateway_that_was_left_is_tried_again_after_its_failure(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            left = self.proxy()
            left.is_cut_off = True
            left.replies_to_lose = 1
            left.delay_s = 0.4 * timeout_s
            self.connect(left.url, self.forwarder(None).url, timeout_s=timeout_s)
            self.send("pay", self.key(str(next(numbers))), self.payee, "1")
            wait_for("the payment or the end of the call", lambda: left.writes or self.has_replied())
            time.sleep(0.1 * timeout_s)
            left.delay_s = 0
            return self.receive() is False

        self.assert_at_some_scale(succeeds)

    def test_first_gateway_is_tried_again_while_a_second_one_hangs(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            first, hanging = self.proxy(), self.proxy()
            first.replies_to_lose = 1
            hanging.writes_to_swallow = sys.maxsize
            self.connect(first.url, hanging.url, timeout_s=timeout_s)
            return self.pays(within_s=timeout_s / 2) and hanging.writes == 1

        self.assert_at_some_scale(succeeds)

    def test_one_slow_call_does_not_hide_a_dead_connection(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            proxy = self.through_proxy(self.cluster.url, timeout_s)
            proxy.delay_s = 0.55 * timeout_s
            self.pays()
            proxy.delay_s = 0
            proxy.writes_to_swallow = 1
            return self.pays()

        self.assert_at_some_scale(succeeds)

    def test_response_just_before_the_timeout_counts(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            self.through_proxy(self.cluster.url, timeout_s).delay_s = 0.9 * timeout_s
            return self.pays()

        self.assert_at_some_scale(succeeds, (1.5, 4, 9))

    def test_gateway_whose_probes_are_slow_too_keeps_the_call(self) -> None:
        def stays(timeout_s: float) -> bool:
            slow, fast = self.proxy(), self.proxy()
            slow.delay_s = 0.6 * timeout_s
            slow.status_delay_s = 0.15 * timeout_s
            self.connect(slow.url, fast.url, timeout_s=timeout_s)
            return self.pays() and not fast.writes

        self.assert_at_some_scale(stays, (1.5, 4, 9))

    def test_very_short_timeouts_cause_neither_probes_nor_a_move_for_each_call(self) -> None:
        def stays(timeout_s: float) -> bool:
            silent = [self.forwarder(None) for _ in range(3)]
            self.connect(*(each.url for each in silent), timeout_s=timeout_s)
            self.pay("a")
            before = [len(each.used) for each in silent]
            for _ in range(3):
                self.pay("a")
            return [len(each.used) - count for each, count in zip(silent, before)] == [0, 3, 0]

        self.assert_at_some_scale(stays, [0.09] * 30)

    def test_each_silent_gateway_is_left_within_half_of_the_timeout(self) -> None:
        for others, share in [([], 0.5), ([self.forwarder(None).url], 0.75)]:

            def is_left(timeout_s: float, others: list[str] = others, share: float = share) -> bool:
                first = self.forwarder(self.cluster.url)
                self.connect(first.url, *others, self.cluster.url, timeout_s=timeout_s)
                self.pays()
                fall_silent(first)
                return self.pays(within_s=share * timeout_s)

            self.assert_at_some_scale(is_left)

    def test_gateway_that_falls_silent_within_a_response_is_left(self) -> None:
        def is_left(timeout_s: float) -> bool:
            first = self.three_proxies(timeout_s)[0]
            self.pays()
            first.stalls = first.is_cut_off = True
            return self.pays(within_s=timeout_s / 2)

        self.assert_at_some_scale(is_left)

    def test_silent_gateway_is_left_within_five_seconds_after_few_probes(self) -> None:
        def is_left(timeout_s: float) -> bool:
            silent = self.forwarder(None)
            self.connect(silent.url, self.cluster.url, timeout_s=timeout_s)
            start = time.monotonic()
            self.assertIsNone(self.call("read_concurrently", 16))
            return time.monotonic() - start < 5 and len(silent.used) <= 16 + 4

        self.assert_at_some_scale(is_left, (60, 600, 6_000))

    def test_gateway_without_a_leader_is_left_like_a_silent_one(self) -> None:
        def is_left(timeout_s: float) -> bool:
            self.connect(self.cut_off_proxy().url, self.cluster.url, timeout_s=timeout_s)
            return self.pays(within_s=timeout_s / 2)

        self.assert_at_some_scale(is_left)

    def test_answers_that_need_no_quorum_do_not_keep_a_payment_at_a_gateway_without_one(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))

        def is_left(timeout_s: float) -> bool:
            cut_off = self.cut_off_proxy()
            self.connect(cut_off.url, self.cluster.url, timeout_s=timeout_s)
            start = time.monotonic()
            reply = self.call("pay_while_polling", self.key(str(next(numbers))), self.payee, self.key("a"))
            was_polled = any("/receipt" in path for path in cut_off.paths)
            return reply is False and was_polled and time.monotonic() - start < 0.6 * timeout_s

        self.assert_at_some_scale(is_left)

    def test_stale_answer_waits_for_a_slower_gateway_but_outlives_a_silent_one(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))

        def prefers_current(timeout_s: float) -> bool:
            slow = self.proxy()
            slow.delay_s = slow.status_delay_s = 0.6 * timeout_s
            answers = []
            for other in (slow.url, self.forwarder(None).url):
                self.connect(self.cut_off_proxy().url, other, timeout_s=timeout_s)
                answers.append(self.call("is_stale", self.key("a")))
            return answers == [False, True]

        self.assert_at_some_scale(prefers_current)

    def test_dead_connections_in_a_row_and_at_once_cost_no_call(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            forwarder = self.forwarder(self.cluster.url)
            forwarder.gather = 4
            self.connect(forwarder.url, timeout_s=timeout_s)
            for _ in range(3):
                if self.call("read_concurrently", 4) is not None:
                    return False
                forwarder.forget(resets=False)
            return True

        self.assert_at_some_scale(succeeds, (1.5, 3, 9, 9))

    def test_dead_connection_does_not_cost_the_call(self) -> None:
        for others in ([], [self.forwarder(None).url]):

            def is_repeated(timeout_s: float, others: list[str] = others) -> bool:
                proxy = self.proxy()
                proxy.writes_to_swallow = 1
                proxy.delay_s = 0.15 * timeout_s
                self.connect(proxy.url, *others, timeout_s=timeout_s)
                return self.pays() and proxy.writes == 2

            self.assert_at_some_scale(is_repeated, (1, 3, 9, 9))

    def test_gateway_that_answers_only_probes_does_not_cost_the_call(self) -> None:
        def is_left(timeout_s: float) -> bool:
            self.three_proxies(timeout_s)[0].writes_to_swallow = sys.maxsize
            return self.pays()

        self.assert_at_some_scale(is_left, (3, 9, 9))

    def test_callers_timeout_leaves_a_gateway_that_answers_only_probes(self) -> None:
        def is_left(timeout_s: float) -> bool:
            first = self.three_proxies(timeout_s)[0]
            first.writes_to_swallow = sys.maxsize
            # Only a response to another call is a reason to stay. A response to a probe is not.
            self.call("pay_impatiently", self.key("a"), self.payee, timeout_s / 4)
            return self.pays() and first.writes == 1

        self.assert_at_some_scale(is_left, (2, 6, 18))

    def test_overload_is_not_taken_for_dead_connections(self) -> None:
        def sends_once(timeout_s: float) -> bool:
            proxies = self.three_proxies(timeout_s)
            for proxy in proxies:
                proxy.writes_to_swallow = sys.maxsize
            self.pay_anew()
            before = writes(proxies)
            errors = [self.pay_anew()["error"] for _ in range(2)]
            return errors == ["Unknown"] * 2 and writes(proxies) == before + 2

        self.assert_at_some_scale(sends_once, (0.6, 2, 6, 6))

    def test_payment_that_was_left_behind_stays_in_doubt(self) -> None:
        def is_unknown(timeout_s: float) -> bool:
            left, refusing = self.cut_off_proxy(), self.proxy()
            refusing.page_for_write = problem(503, "no_leader")
            self.connect(left.url, refusing.url, timeout_s=timeout_s)
            error = self.pay_anew()["error"]
            if left.writes:
                self.assertEqual(error, "Unknown")
            return bool(left.writes and refusing.writes)

        self.assert_at_some_scale(is_unknown)

    def test_payment_that_every_gateway_has_refused_in_the_end_is_not_executed(self) -> None:
        def is_not_executed(timeout_s: float) -> bool:
            proxies = self.three_proxies(timeout_s)
            for proxy in proxies:
                proxy.is_cut_off = True
                proxy.page_for_write = 503, LATER, problem(503, "no_leader")[2]
            proxies[0].delay_s = 0.6 * timeout_s
            return self.pay_anew()["error"] == "NotExecuted" and writes(proxies) == 3

        self.assert_at_some_scale(is_not_executed)

    def test_outdated_gateway_does_not_end_a_call_that_has_left_another(self) -> None:
        def succeeds(timeout_s: float) -> bool:
            left, outdated = self.proxy(), self.proxy()
            left.is_cut_off = True
            left.delay_s = 0.7 * timeout_s
            outdated.page_for_write = problem(400, "bad_json")
            self.connect(left.url, outdated.url, timeout_s=timeout_s)
            return self.pays() and outdated.writes == 1

        self.assert_at_some_scale(succeeds)

    def three_proxies(self, timeout_s: float) -> list[Proxy]:
        proxies = [self.proxy() for _ in range(3)]
        self.connect(*(proxy.url for proxy in proxies), timeout_s=timeout_s)
        return proxies

    def cut_off_proxy(self) -> Proxy:
        proxy = self.proxy()
        proxy.is_cut_off = True
        proxy.writes_to_swallow = sys.maxsize
        return proxy

    def pay_anew(self) -> Any:
        return self.pay(str(next(numbers)))

    def pays(self, within_s: float = float("inf")) -> bool:
        start = time.monotonic()
        return self.pay_anew() is False and time.monotonic() - start < within_s


def fall_silent(forwarder: Forwarder) -> None:
    forwarder.lead_to(None)
    forwarder.forget(resets=False)


def writes(proxies: list[Proxy]) -> int:
    return sum(proxy.writes for proxy in proxies)
