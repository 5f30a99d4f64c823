"""The prepaid credits example on a real cluster that loses its leader, and the guide that describes it."""
import os
import random
import re
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from cluster import ROOT, TIMEOUT_S, Cluster, needs_programs, wait_for
from examples import credits
from examples.credits import Call
from raftbank import Bank, Refused

GUIDE = (ROOT / "docs/guide/credits.md").read_text()
DISPUTES = ("disputes", "--role", "pay,cash,force")
CALLS = 240


def balances(bank, customer):
    return [bank.balance(account).balance for account in credits.sources(customer)]


class Credits(unittest.TestCase):
    def test_the_guide_quotes_the_program(self):
        program = [line.strip() for line in (ROOT / "clients/python/examples/credits.py").read_text().splitlines()]
        quoted = "".join(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)).splitlines()
        self.assertTrue(quoted)
        self.assertEqual([line for line in quoted if line.strip() not in program], [])

    @needs_programs
    def test_the_program_prints_what_the_guide_says_however_often_it_runs(self):
        with Cluster("-n", "1", "--asset", "EUR") as cluster:
            environment = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python"),
                           "DISPUTES_TOKEN": cluster.add_token(*DISPUTES)}
            for _ in range(2):
                printed = subprocess.check_output([sys.executable, credits.__file__, cluster.dir], text=True,
                                                  env=environment, timeout=TIMEOUT_S)
                self.assertEqual(printed, re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1])

    @needs_programs
    def test_a_refused_settlement_is_charged_once_later(self):
        with Cluster("-n", "1", "--asset", "EUR") as cluster:
            bank = cluster.bank
            credits.set_up(bank)
            for customer, expires in [("ada", False), ("bob", True)]:
                credits.grant(bank, customer, Decimal(1), "welcome")
                credits.top_up(bank, customer, Decimal(5), customer)
                call = Call(customer, customer, Decimal(4))
                credits.reserve(bank, call)
                bank.freeze(f"cash:{customer}")
                for _ in range(2):
                    self.assertRaises(Refused, credits.settle, bank, call, Decimal(3))
                bank.unfreeze(f"cash:{customer}")
                if expires:
                    bank.adjust(f"call:{call.id}", seconds=1)
                    wait_for("the hold to expire", lambda: not list(bank.holds("cash:bob")))
                [charge] = {credits.settle(bank, call, Decimal(3)) for _ in range(2)}
                self.assertEqual(balances(bank, customer), [0, 3])
                credits.refund(bank, charge, Decimal("2.50"), customer)
                self.assertEqual(balances(bank, customer), [Decimal("0.50"), 5])

    @needs_programs
    def test_random_months_agree_with_a_model(self):
        with Cluster("-n", "1", "--asset", "EUR") as cluster, \
                Bank(cluster.url, cluster.add_token(*DISPUTES), timeout=TIMEOUT_S) as disputes:
            credits.set_up(cluster.bank)
            seen = set()
            for seed in range(3):
                with self.subTest(seed=seed):
                    seen |= self.play_a_month(cluster.bank, disputes, f"c{seed}", random.Random(seed))
            self.assertLessEqual({"declined", "split", "settled in debt", "held at expiry"}, seen)

    def play_a_month(self, bank, disputes, customer, dice):
        """Returns the rare situations that it has met. The model keeps a (promo, cash) pair for everything."""
        promo, cash, calls, charges, cards, seen = 0, 0, {}, {}, {}, set()
        credits.sign_up(bank, customer)
        for number in range(120):
            name, amount = f"{customer}-{number}", dice.randint(1, 9)
            held_promo, held_cash = (sum(parts[side] for parts in calls.values()) for side in (0, 1))
            action = dice.choice(["grant", "top-up", "refund", "chargeback", "expire", "cancel", "settle", "settle",
                                  *["reserve"] * 4])
            if action == "grant":
                credits.grant(bank, customer, Decimal(amount), str(number))
                promo += amount
            elif action == "top-up":
                cards[credits.top_up(bank, customer, Decimal(2 * amount), name)] = 2 * amount
                cash += 2 * amount
            elif action == "chargeback" and cards:
                card, paid = cards.popitem()
                credits.charge_back(disputes, card, name)
                cash -= paid
            elif action == "expire":
                self.assertEqual(credits.expire(bank, customer, str(number)), held_promo == 0)
                promo = held_promo
                seen |= {"held at expiry"} if promo else set()
            elif action == "reserve":
                call, first = Call(name, customer, Decimal(amount)), min(amount, promo - held_promo)
                if amount - first > max(cash - held_cash, 0):
                    self.assertRaises(Refused, credits.reserve, bank, call)
                    seen.add("declined")
                else:
                    credits.reserve(bank, call)
                    calls[call] = first, amount - first
            elif action == "cancel" and calls:
                credits.cancel(bank, calls.popitem()[0])
            elif action == "settle" and calls:
                call = next(iter(calls))
                parts = calls.pop(call)
                first = min(amount, parts[0])
                second = min(amount - first, parts[1])
                charges[credits.settle(bank, call, Decimal(amount))] = first, second
                seen |= {"split"} if first and second else set()
                seen |= {"settled in debt"} if second > max(cash, 0) else set()
                promo, cash = promo - first, cash - second
            elif action == "refund" and charges:
                charge, (first, second) = charges.popitem()
                amount = min(amount, first + second)
                credits.refund(bank, charge, Decimal(amount), name)
                promo, cash = promo + max(amount - second, 0), cash + min(amount, second)
            self.assertEqual(balances(bank, customer), [promo, cash], f"{number}: {action}")
        return seen

    @needs_programs
    def test_concurrent_callers_beside_an_expiry_job_and_a_killed_leader(self):
        with Cluster("--asset", "EUR") as cluster, Bank(cluster.url, cluster.token, timeout=TIMEOUT_S) as bank:
            credits.set_up(bank)
            credits.top_up(bank, "ada", Decimal(100), "card")

            def serve(number):
                """Returns the cost. Each write is sent twice."""
                if number % 20 == 0:
                    credits.expire(bank, "ada", str(number))
                    credits.grant(bank, "ada", Decimal(7), str(number))
                if number == CALLS // 4:
                    cluster.kill_leader()
                call, cost = Call(str(number), "ada", Decimal(3)), Decimal(1 + number % 3)
                try:
                    credits.reserve(bank, call)
                except Refused as refusal:
                    self.assertEqual(refusal.code, "insufficient_funds")
                    return 0
                for _ in range(2):
                    credits.settle(bank, call, cost)
                    credits.reserve(bank, call)
                return cost

            with ThreadPoolExecutor(16) as callers:
                costs = list(callers.map(serve, range(CALLS)))
            self.assertIn(0, costs)
            self.assertEqual(bank.balance(credits.USAGE).balance, sum(costs))
            self.assertTrue(credits.expire(bank, "ada", "last"))
            cash = bank.balance("cash:ada")
            self.assertGreaterEqual(cash.balance, 0)
            self.assertEqual(cash.available, cash.balance)
