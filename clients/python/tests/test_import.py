"""The import example on a real cluster, with the guide's files and with books that are interrupted or wrong."""
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from unittest import mock

from cluster import ROOT, TIMEOUT_S, Cluster, needs_programs
from examples import import_ledger
from raftbank import Refused

GUIDE = (ROOT / "docs/guide/import.md").read_text()
ACCOUNTS, HISTORY = re.findall(r"```csv\n(.*?)```", GUIDE, re.DOTALL)
PRINTED = re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1]
ROLES = re.search(r"token add import --role ([a-z,]+)", GUIDE)[1]


class Files(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.accounts = Path(folder.name, "accounts.csv")
        self.history = Path(folder.name, "history.csv")
        self.accounts.write_text(ACCOUNTS)
        self.history.write_text(HISTORY)


class Reading(Files):
    def test_a_bad_row_is_named_before_anything_is_sent(self):
        for row, cause in [
            ("1001,2025-03-01,shop,customer:ada,1.00,", "used twice"),
            ("9,2025-03-01,shop,customer:bo,1.00,", "two accounts"),
            ("9,2025-03-01,shop,shop,1.00,", "two accounts"),
            ("9,01/03/2025,shop,customer:ada,1.00,", "YYYY-MM-DD"),
            ("9,2024-12-31,shop,customer:ada,1.00,", "after 2024-12-31"),
            ("9,2025-03-02,shop,customer:ada,1.00,", "no later than 2025-03-01"),
            ("9,2025-03-01,shop,customer:ada,1.005,", "at most 2 decimals"),
            ("9,2025-03-01,shop,customer:ada,92233720368547758.08,", "largest amount"),
            ("9,2025-03-01,shop,customer:ada,0.00,", "positive"),
            ("9,2025-03-01,shop,customer:ada,1,50,", "expected 6 cells"),
            ('8,2025-03-01,shop,customer:ada,1,"big\n9,2025-03-01,shop,customer:ada,2,pipe 5"', "encloses another"),
            ("1.23457E+15,2025-03-01,shop,customer:ada,1.00,", "spreadsheet"),
            ("9,2025-03-01,shop,customer:ada,11.00,Total", "totals row"),
            ("1-Jan,2025-03-01,shop,customer:ada,1.00,", "spreadsheet"),
            ("Grand Total,,,,150.00,", "totals row"),
        ]:
            self.history.write_text(f"{HISTORY}{row}\n")
            with self.subTest(row), self.assertRaisesRegex(import_ledger.Stop, f"line 5: .*{cause}"):
                import_ledger.read_books(self.accounts, self.history, "EUR", 2, date(2024, 12, 31), date(2025, 3, 1))

    def test_totals_row_is_no_account(self):
        arguments = self.accounts, self.history, "EUR", 2, date(2024, 12, 31), date(2025, 3, 1)
        for name, opening in [("Total", "5.00"), ("SUMME:", "7.00"), ("Razem", "5.00")]:
            self.accounts.write_text(f"{ACCOUNTS}{name},{opening},0\n")
            self.assertRaisesRegex(import_ledger.Stop, "totals row", import_ledger.read_books, *arguments)
            self.assertEqual(len(import_ledger.read_books(*arguments, [name]).accounts), 4)
        for name in "c:total", "c:TotalCustomers", "customers":
            self.accounts.write_text(f"{ACCOUNTS}c:a,21,0\nc:b,30,0\n{name},51,0\ns:a,7,0\n")
            self.assertRaisesRegex(import_ledger.Stop, f"'{name}' looks like", import_ledger.read_books, *arguments)
        self.accounts.write_text(f"{ACCOUNTS}c:a,21,0\nc:b,30,0\nc:c,51,0\ns:a,7,0\n")
        self.assertEqual(len(import_ledger.read_books(*arguments).accounts), 7)


@needs_programs
@unittest.skipUnless(shutil.which("hledger"), "hledger is not installed")
class Loading(Files):
    asset = "EUR"

    def command(self, cluster, token):
        arguments = [cluster.url, self.accounts, self.history, "--asset", self.asset, "--opening-day", "2024-12-31"]
        environment = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python"), "RAFTBANK_TOKEN": token}
        return {"args": [sys.executable, import_ledger.__file__, *arguments], "env": environment, "text": True}

    def run_import(self, cluster, token):
        result = subprocess.run(**self.command(cluster, token), capture_output=True, timeout=TIMEOUT_S, check=False)
        self.assertEqual(result.returncode, 1 if result.stderr else 0, result.stderr)
        return result.stderr or result.stdout

    def test_the_guide_and_its_traps(self):
        with Cluster("-n", "1", "--asset", "EUR") as cluster:
            bank = cluster.bank
            token = cluster.add_token("import", "--role", ROLES)
            self.assertEqual([self.run_import(cluster, token) for _ in range(2)], [PRINTED] * 2)
            booked = [(posting.id, posting.balance) for posting in bank.history("customer:ada") if posting.change]
            self.assertEqual(booked, [("old-balance:customer:ada", 20), ("old-EUR:1001", -25),
                                      ("old-EUR:1002", 75), ("old-EUR:1003", 80)])
            self.assertRaises(Refused, bank.transfer, "customer:kim", "shop", "35.01", dry_run=True)

            # Two rows that cancel each other.
            more = "1004,2025-02-11,shop,customer:kim,1.00,\n1005,2025-02-11,customer:kim,shop,1.00,\n"
            self.history.write_text(HISTORY + more)
            bank.freeze("shop")
            self.assertIn("old-EUR:1004 cannot be booked while shop is frozen", self.run_import(cluster, token))
            # As if the freeze had come after the checks. The new account is opened, and is not limited.
            self.accounts.write_text(f"{ACCOUNTS}late,0,0\n")
            books = import_ledger.read_books(self.accounts, self.history, "EUR", 2, date(2024, 12, 31), date.max)
            with mock.patch.object(import_ledger, "check_ledger"), mock.patch("builtins.print") as printed:
                for id in ("old-EUR:1004", "old2-EUR:1004"):
                    with self.assertRaisesRegex(import_ledger.Stop, f"{id} .account_frozen"):
                        import_ledger.run(bank, books, self.accounts, self.history)
            self.assertIn("UNLIMITED overdraft: late'", str(printed.mock_calls))
            self.assertIn("UNLIMITED overdraft: late\n", self.run_import(cluster, token))
            bank.unfreeze("shop")
            for _ in range(2):
                self.assertIn("hledger agrees on all 14", self.run_import(cluster, token))

            self.history.write_text(HISTORY.replace("1001", "1001.0") + more)
            self.assertIn("booked old-EUR:1001, but the history no longer", self.run_import(cluster, token))
            self.history.write_text(HISTORY.replace("45.00", "46.00") + more)
            self.assertIn("the row of old-EUR:1001 has changed", self.run_import(cluster, token))
            self.history.write_text(HISTORY + more)
            bank.transfer("shop", "late", "2.00", date="2025-02-12")
            self.assertIn("2.00 for late on 2025-02-12: 0 in the files, 1 in", self.run_import(cluster, token))
            self.assertEqual(bank.balance("shop").balance, 38)

    def test_today_is_the_ledgers_day(self):
        # The machine is 26 hours behind the ledger, so it is never on the same day.
        with Cluster("-n", "1", "--asset", "EUR", "--time-zone", "Pacific/Kiritimati") as cluster:
            today = datetime.now(timezone(timedelta(hours=14))).date()
            self.history.write_text(f"{HISTORY}1004,{today},shop,customer:kim,1.00,café\r,,,,,\r", encoding="utf-8")
            with mock.patch.dict(os.environ, TZ="WEST+12", LC_ALL="C"):
                self.assertIn("hledger agrees on all 12", self.run_import(cluster, cluster.token))

    def test_a_second_asset_with_the_same_ids_and_refused_accounts(self):
        with Cluster("-n", "1", "--asset", "EUR", "--asset", "B2B") as cluster:
            self.assertEqual(self.run_import(cluster, cluster.token), PRINTED)
            self.asset = "B2B"
            self.history.write_text(HISTORY.replace("EUR", "B2B"))
            self.assertIn("already has an account customer:ada, in EUR", self.run_import(cluster, cluster.token))
            self.accounts.write_text("account,opening,overdraft\na,10.00,0\nb,0,0\n")
            self.history.write_text("id,date,from,to,amount,memo\n1001,2025-01-05,a,b,1.00,\n")
            cluster.bank.open("b", asset="B2B")
            self.assertIn("already has an account b", self.run_import(cluster, cluster.token))
            cluster.bank.close_account("b")
            cluster.bank.close_period("2024-12-31")
            self.assertIn("closed through 2024-12-31", self.run_import(cluster, cluster.token))
            cluster.bank.reopen_period("2024-12-01")
            self.assertIn("cash", self.run_import(cluster, cluster.add_token("weak", "--role", "pay,operate,audit")))
            history = self.history.read_text()
            self.history.write_text(f'{history}1002,2025-01-05,a,b,1.00,27" monitor\n')
            self.assertIn(f"hledger cannot read {self.history}", self.run_import(cluster, cluster.token))
            self.assertEqual(list(cluster.bank.accounts(prefix="a")), [])
            self.history.write_text(history)
            self.assertIn("hledger agrees on all 4 postings and 3 balances", self.run_import(cluster, cluster.token))

    def test_a_killed_import_and_a_killed_leader_book_nothing_twice(self):
        rng = random.Random(1)
        amounts = [Decimal(rng.randrange(1, 10_000)) / 100 for _ in range(3 * import_ledger.BATCH_ROWS)]
        rows = [f"r{number},2025-{rng.randrange(1, 13):02}-15,customer:kim,shop,{amount},\n"
                for number, amount in enumerate(amounts)]
        self.history.write_text(HISTORY + "".join(rows))
        with Cluster("--asset", "EUR") as cluster:
            with subprocess.Popen(**self.command(cluster, cluster.token), stdout=subprocess.PIPE) as first:
                self.assertTrue(any(line.startswith("booked") for line in first.stdout))
                first.kill()
            cluster.kill_leader()
            self.assertIn("hledger agrees", self.run_import(cluster, cluster.token))
            self.assertEqual(cluster.bank.balance("shop").balance, 40 + sum(amounts))
