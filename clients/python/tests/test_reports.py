"""Transactions, controls and reports against a real cluster."""
import datetime
import itertools
import unittest
from decimal import Decimal

from cluster import Cluster, needs_programs
from raftbank import Bank, NewHold, Payment, PaymentAmount, Post, Refused, Total, Transfer, Void, WrongUsage


@needs_programs
class Reports(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster("-n", "1", "--asset", "EUR", "--accounts", "alice:100,shop:0,fees:0")
        self.addCleanup(self.cluster.close)
        self.bank = Bank(self.cluster.url, self.cluster.token)
        self.addCleanup(self.bank.close)

    def test_transactions_dry_runs_and_controls(self):
        bank = self.bank
        holds = [NewHold(id, "alice", "shop", 30, 3600) for id in ("one", "two")]
        self.assertTrue(bank.transaction(holds, id="holds", dry_run=True).dry_run)
        self.assertEqual(list(bank.holds()), [])
        self.assertFalse(bank.transaction(holds, id="holds").duplicate)
        self.assertEqual([hold.id for hold in bank.holds("shop")], ["one", "two"])

        with self.assertRaises(Refused) as caught:
            bank.transaction([Post("one", 20), Transfer("shop", "fees", 21)], id="sale", dry_run=True)
        self.assertEqual((caught.exception.step, caught.exception.account), (1, "shop"))
        sale = bank.transaction([Post("one", 20), Transfer("shop", "fees", 2), Void("two")], id="sale",
                                date=datetime.date(2025, 11, 5), metadata={"order": "a:b&c"})
        self.assertEqual([(effect.step, effect.amount) for effect in sale.effects], [(0, 20), (2, 30)])
        self.assertRaises(WrongUsage, bank.refund, "sale", "0.50", step=1, date="2025-11-04", id="fee")
        bank.refund("sale", "0.50", step=1, date="2025-11-05", id="fee")
        shown = bank.request("sale")
        self.assertEqual((shown.date, shown.metadata, shown.steps[1].to), ("2025-11-05", {"order": "a:b&c"}, "fees"))
        self.assertEqual([part.refunded for part in shown.refundable], [0, Decimal("0.50")])
        self.assertEqual(bank.request("one").hold.posted, 20)
        self.assertEqual([found.id for found in bank.search(metadata={"order": "a:b&c"})], ["fee", "sale"])
        event = next(each for each in bank.events(account="fees") if each.transaction == "sale")
        self.assertEqual((event.step, event.date, event.metadata), (1, "2025-11-05", shown.metadata))

        tried = bank.transfers([Transfer("alice", "shop", 50, id=id) for id in "ab"], dry_run=True)
        self.assertEqual((tried[0].dry_run, tried[1].code), (True, "insufficient_funds"))
        self.assertEqual(bank.balance("alice").balance, 80)

        bank.open("seller:kim", metadata={"tier": "gold"})
        bank.set_overdraft("seller:kim", 5)
        bank.freeze("seller:kim")
        kim = bank.balance("seller:kim")
        self.assertEqual((kim.overdraft, kim.frozen, kim.metadata), ("5.00", True, {"tier": "gold"}))
        bank.unfreeze("seller:kim")
        bank.close_account("seller:kim")
        self.assertEqual([(row.account, row.closed) for row in bank.accounts(prefix="seller:")], [("seller:kim", True)])

        self.assertIsNone(bank.period())
        bank.close_period(datetime.date(2025, 11, 30))
        bank.reopen_period("2025-11-01")
        self.assertEqual(bank.period(), "2025-10-31")
        self.assertRaises(TypeError, bank.credit, "alice", 1, metadata={"order": 17})
        self.assertRaises(WrongUsage, bank.credit, "alice", 1, metadata={"a=b": ""})

    def test_totals_and_attestations(self):
        bank = self.bank
        owed = [Total(1, Decimal(100), Decimal(0), "EUR")]
        first = bank.attest("al*", id="owed")
        self.assertEqual((first.totals, first.as_of), (owed, first.height - 1))
        bank.debit("alice", 30)
        for again in (bank.attest("al*", id="owed"), bank.request("owed")):
            self.assertEqual((again.totals, again.as_of), (owed, first.as_of))
        self.assertEqual(bank.totals("al*", at=first.as_of), owed)
        self.assertEqual((bank.totals("al*")[0].positive, bank.totals("nobody")), (70, []))
        for prefix in ("al", ""):
            self.assertRaises(WrongUsage, bank.attest, prefix)

    def test_turnover(self):
        bank = self.bank
        bank.credit("alice", "7.50", date="2025-11-03")
        bank.debit("alice", "0.50", date="2025-12-01")
        rows = bank.turnover("al*", datetime.date(2025, 12, 1), "2025-12-31")
        self.assertEqual([(row.account, row.opening, row.in_, row.out, row.closing) for row in rows],
                         [("alice", Decimal("7.50"), 0, Decimal("0.50"), 7)])
        rows = bank.turnover("al*", to="2025-12-31", group="month")
        self.assertEqual([(row.month, row.asset, row.in_ - row.out) for row in rows],
                         [("2025-11", "EUR", Decimal("7.50")), ("2025-12", "EUR", Decimal("-0.50"))])
        self.assertRaises(WrongUsage, list, bank.turnover("al*", 5))
        bank.open("alice2")
        bank.credit("alice2", "1")
        self.assertEqual([row.account for row in bank.turnover("alice", exact=True)], ["alice"])

    def test_refunded_amount_leaves_out_a_fee_that_was_passed_on(self):
        bank = self.bank
        bank.transaction([Transfer("alice", "shop", "10"), Transfer("shop", "fees", "1")], id="sale")
        bank.refund("sale")
        sale = bank.request("sale")
        self.assertEqual(sale.payment, Payment("refunded", [PaymentAmount(Decimal(10), Decimal(10), asset="EUR")]))
        self.assertEqual(sale.returned_amount, 11)

    def test_reports_span_pages_and_match_bankctl(self):
        bank, ids = self.bank, [f"sale-{number}" for number in range(1_100)]
        bank.transfers(Transfer("alice", "shop", "0.01", "Käse", id=id, date="2025-11-05") for id in ids)
        bank.transfer("shop", "fees", 1, id="today")
        newest = ["today", *reversed(ids)]

        self.assertEqual([each.id for each in bank.history("shop", newest_first=True)][:len(newest)], newest)
        first = bank.history_page("shop", limit=2, newest_first=True)
        second = bank.history_page("shop", limit=2, newest_first=True, after=first.next)
        self.assertEqual([each.id for each in first.items + second.items], newest[:4])
        self.assertEqual([each.id for each in bank.search("KÄSE", amount="0.01", to="2025-11-30")], newest[1:])

        whole, pages = bank.statement("shop", "2025-11-01"), list(bank.statement_pages("shop", "2025-11-01", limit=400))
        self.assertEqual([posting for page in pages for posting in page.postings], whole.postings)
        self.assertEqual([(page.closing, page.next is None) for page in pages], [(10, False), (10, False), (10, True)])
        self.assertEqual(list(bank.statement_pages("shop", "2025-11-01", after=pages[1].next)), pages[2:])

        self.assertEqual(bank.balance("shop", at="2025-11-30").balance, 11)
        self.assertEqual(bank.balance("shop", at=datetime.datetime.now()).balance, 10)
        for at, shop in [(None, 10), ("2025-11-30", 11)]:
            trial = bank.trial_balance(at)
            self.assertEqual(trial.sums, {"EUR": 0})
            self.assertIn(("shop", shop), [(row.account, row.balance) for row in trial.accounts])
        for format, start in itertools.product(("hledger", "beancount", "csv"), ("2025-11-01", "2025-12-01")):
            expected = self.cluster.bankctl("export", "--format", format, "--from", start)
            self.assertEqual(bank.export(format, start), expected)
        self.assertIn("account shop  ; type: R", bank.export("hledger", account_types={"shop": "income"}))
        self.assertEqual(bank.assets(), {"EUR": 2})
        self.assertTrue(bank.proof("shop").startswith("raftbank balance"))
        size = int(bank.checkpoint().splitlines()[1])
        self.assertTrue(bank.consistency(size).startswith(f"old {size}\n"))
        with self.assertRaisesRegex(Exception, "has no witnesses"):
            bank.proof("shop", witnessed=True)
        today = next(each for each in bank.events(account="fees") if each.id == "today")
        self.assertEqual(today.date, bank.request("today").date)
