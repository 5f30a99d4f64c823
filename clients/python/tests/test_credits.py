"""The prepaid credits example on a real cluster that loses its leader, and the guide that describes it."""
import os
import re
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import date, timedelta
from decimal import Decimal

from cluster import ROOT, TIMEOUT_S, Cluster, needs_programs, wait_for
from examples import credits
from examples.credits import Call, account
from raftbank import Bank, Refused

GUIDE = (ROOT / "docs/guide/credits.md").read_text()
ASSETS = ("--asset", "CRD", "--asset", "QUOTA")
DAY = date(2025, 11, 30)
CALLS = 240
# For each: what is bought, and the daily cap. The first never runs out, the second of credit, the third of its cap.
CUSTOMERS = {"rich": (500, 500), "poor": (20, 500), "capped": (500, 30)}


class Credits(unittest.TestCase):
    def test_the_guide_quotes_the_program(self) -> None:
        program = [line.strip() for line in (ROOT / "clients/python/examples/credits.py").read_text().splitlines()]
        quoted = "".join(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)).splitlines()
        self.assertTrue(quoted)
        self.assertEqual([line for line in quoted if line.strip() not in program], [])

    @needs_programs
    def test_the_program_prints_what_the_guide_says_however_often_it_runs(self) -> None:
        with Cluster("-n", "1", *ASSETS) as cluster:
            for _ in range(2):
                printed = subprocess.check_output([sys.executable, credits.__file__, cluster.dir], text=True,
                                                  env={**os.environ, "PYTHONPATH": str(ROOT / "clients/python")},
                                                  timeout=TIMEOUT_S)
                self.assertEqual(printed, re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1])
            self.check_a_reservation_across_midnight(cluster.bank)
            self.check_that_a_refused_day_starts_with_another_cap(cluster.bank)
            self.check_that_an_expiry_during_a_call_spares_paid_credit(cluster.bank)

    def check_that_an_expiry_during_a_call_spares_paid_credit(self, bank: Bank) -> None:
        for cap in (10, 0):
            credits.start_day(bank, "eve", DAY, Decimal(cap))
        for kind in ("promo", "paid"):
            credits.grant(bank, "eve", kind, Decimal(10), kind)
        call = Call("call", "eve", "chat", DAY, Decimal(8))
        credits.reserve(bank, call)
        credits.expire(bank, "eve", "promo", "promo")
        credits.settle(bank, call, Decimal(7))
        self.assertTrue(credits.collect(bank, "eve"))
        self.assertEqual([bank.balance(account(kind, "eve")).balance for kind in ("paid", "total")], [10, 10])

    def check_that_a_refused_day_starts_with_another_cap(self, bank: Bank) -> None:
        bank.freeze(credits.POOL, id="freeze-pool")
        with self.assertRaises(Refused):
            credits.start_day(bank, "kim", DAY, Decimal(5))
        bank.unfreeze(credits.POOL, id="unfreeze-pool")
        for cap in (7, 5, 9):
            credits.start_day(bank, "kim", DAY, Decimal(cap))
            self.assertEqual(bank.balance(credits.cap_account("kim", DAY)).available, 7)

    def check_a_reservation_across_midnight(self, bank: Bank) -> None:
        tomorrow = DAY + timedelta(1)
        credits.grant(bank, "bob", "paid", Decimal(99), "invoice")
        credits.start_day(bank, "bob", DAY, Decimal(5))
        late = Call("late", "bob", "chat", DAY, Decimal(4))
        credits.reserve(bank, late)
        credits.start_day(bank, "bob", tomorrow, Decimal(5))
        credits.settle(bank, late, Decimal(1))
        self.assertEqual(bank.balance(credits.cap_account("bob", tomorrow)).available, 5)

    @needs_programs
    def test_a_refused_settlement_or_expiry_can_be_repeated(self) -> None:
        with Cluster("-n", "1", *ASSETS) as cluster:
            credits.set_up(cluster.bank, ["chat"])
            for frozen, expired in [("paid", []), ("paid", ["cap"]), ("cap", []), ("total", ["total", "cap"])]:
                with self.subTest(frozen=frozen, expired=expired):
                    self.check_that_a_call_is_charged_after_a_freeze(cluster.bank, frozen, expired)
            self.check_that_a_refused_expiry_can_be_repeated(cluster.bank)

    def check_that_a_call_is_charged_after_a_freeze(self, bank: Bank, frozen: str, expired: list[str]) -> None:
        customer = f"{frozen}-{len(expired)}"
        names = {kind: account(kind, customer) for kind in ("paid", "total")}
        names["cap"] = credits.cap_account(customer, DAY)
        call = Call("call", customer, "chat", DAY, Decimal(4))
        credits.grant(bank, customer, "paid", Decimal(5), "invoice")
        credits.start_day(bank, customer, DAY, Decimal(9))
        credits.reserve(bank, call)
        bank.freeze(names[frozen])
        for _ in range(2):
            self.assertRaises(Refused, credits.settle, bank, call, Decimal(3))
        bank.unfreeze(names[frozen])
        [hold] = bank.holds(names["total"])
        lasts_ms = hold.expires_ms - bank.request(call.key("reserve")).time_ms
        self.assertEqual(lasts_ms > credits.RESERVATION_S * 1000, frozen != "total")
        for kind in expired:
            bank.adjust(call.key(kind), seconds=1)
        wait_for("the holds to expire", lambda: not any(list(bank.holds(names[kind])) for kind in expired))
        for write, arguments, left in [(credits.settle, [Decimal(3)], 2), (credits.refund, [], 5)]:
            for _ in range(2):
                write(bank, call, *arguments)
            self.assertEqual([bank.balance(names[kind]).available for kind in ("paid", "total")], [left, left])

    def check_that_a_refused_expiry_can_be_repeated(self, bank: Bank) -> None:
        self.assertRaises(Refused, credits.expire, bank, "ada", "plan", "may")
        credits.grant(bank, "ada", "plan", Decimal(5), "may")
        bank.freeze("plan:ada")
        self.assertRaises(Refused, credits.expire, bank, "ada", "plan", "may")
        bank.unfreeze("plan:ada")
        credits.expire(bank, "ada", "plan", "may")
        credits.grant(bank, "ada", "plan", Decimal(7), "june")
        credits.expire(bank, "ada", "plan", "may")
        self.assertEqual([bank.balance(name).balance for name in ("plan:ada", "total:ada")], [7, 7])

    @needs_programs
    def test_concurrent_callers_beside_an_expiry_job_and_a_killed_leader(self) -> None:
        with Cluster(*ASSETS) as cluster, Bank(cluster.url, cluster.token, timeout=TIMEOUT_S) as bank:
            credits.set_up(bank, ["chat"])
            for customer, (bought, _) in CUSTOMERS.items():
                credits.grant(bank, customer, "paid", Decimal(bought), "invoice")
            done = threading.Event()
            with ThreadPoolExecutor(1) as job, ThreadPoolExecutor(16) as callers:
                renewing = job.submit(self.renew_plans, bank, done)
                try:
                    outcomes = list(callers.map(lambda number: self.call(bank, cluster, number), range(CALLS)))
                finally:
                    done.set()
                periods = renewing.result()

            declined = {(customer, step) for customer, _, step in outcomes if step is not None}
            self.assertLessEqual(declined, {("poor", 0), ("capped", 1)})
            self.assertIn(("capped", 1), declined)
            spent = {name: sum(cost for customer, cost, _ in outcomes if customer == name) for name in CUSTOMERS}
            self.assertLessEqual(spent["capped"], 30)
            self.assertEqual(credits.usage(bank), {"chat": sum(spent.values())})
            for customer, (bought, _) in CUSTOMERS.items():
                self.assertTrue(credits.collect(bank, customer))
                expired = -sum(each.change for each in bank.history(account("lapsed", customer))
                               if each.counterpart == credits.EXPIRED)
                self.check_that_all_is_spendable(bank, customer, bought + 3 * periods - spent[customer] - expired)

    def call(self, bank: Bank, cluster: Cluster, number: int) -> tuple:
        """The customer, the cost, and the step that declined it. Each write is sent twice."""
        customer = list(CUSTOMERS)[number % 3]
        call = Call(str(number), customer, "chat", DAY, Decimal(3))
        cost = Decimal(number % 4)
        credits.start_day(bank, customer, DAY, Decimal(CUSTOMERS[customer][1]))
        try:
            credits.reserve(bank, call)
        except Refused as refusal:
            self.assertEqual(refusal.code, "insufficient_funds")
            return customer, 0, refusal.step
        if number == CALLS // 2:
            cluster.kill_leader()
        credits.settle(bank, call, cost)
        credits.reserve(bank, call)
        credits.settle(bank, call, cost)
        return customer, cost, None

    def renew_plans(self, bank: Bank, done: threading.Event) -> int:
        """Returns how many it has granted. The last comes after all calls, so that everybody has credit left."""
        period, is_last = 0, False
        while not is_last:
            period, is_last = period + 1, done.is_set()
            for customer in CUSTOMERS:
                credits.expire(bank, customer, "plan", str(period - 1))
                credits.grant(bank, customer, "plan", Decimal(3), f"plan-{period}")
        return period

    def check_that_all_is_spendable(self, bank: Bank, customer: str, left: Decimal) -> None:
        self.assertEqual(bank.balance(account("total", customer)).available, left)
        last = Call("last", customer, "chat", DAY + timedelta(1), left)
        credits.start_day(bank, customer, last.day, left)
        credits.reserve(bank, last)
        credits.settle(bank, last, left)
        self.assertEqual({bank.balance(account(kind, customer)).balance for kind in ("total", *credits.GRANTS)}, {0})
