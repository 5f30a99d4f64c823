"""The PostgreSQL mirror on a real cluster and a real database, while the mirror and the leader are killed."""
import os
import re
import subprocess
import sys
import unittest
from contextlib import ExitStack
from decimal import Decimal

from cluster import ROOT, TIMEOUT_S, Cluster, Process, needs_programs, succeeded
from postgres import needs_postgres, postgres
from raftbank import Bank, Draw, NewHold, Post, Refused, Transfer

GUIDE = (ROOT / "docs/guide/postgresql.md").read_text()
BALANCES, *OTHER_QUERIES = re.findall(r"```sql\n(.*?)```", GUIDE, re.DOTALL)
# Does not divide the mirror's batch size, so a batch that ended at a count of events would split a transaction.
STEPS = 120
ODD = "NUL \0, quote ', backslash \\u0000, %s, \N{BANK}"
WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
# Makes a mirror wait in the middle of the batch that has this request, for as long as the test holds the lock.
TRAP = """
CREATE FUNCTION trap() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END';
CREATE TRIGGER trap BEFORE INSERT ON movements FOR EACH ROW WHEN (NEW.request = 'bulk-12') EXECUTE FUNCTION trap();
SELECT pg_advisory_lock(1);
"""


def pay_in_bulk(bank: Bank, numbers: range) -> None:
    for number in numbers:
        bank.transaction([Transfer("alice", "shop", Decimal(step + 1) / 100) for step in range(STEPS)],
                         id=f"bulk-{number}")


@needs_programs
@needs_postgres
class Mirror(unittest.TestCase):
    def setUp(self) -> None:
        import psycopg

        self.stack = ExitStack()
        self.addCleanup(self.stack.close)
        enter = self.stack.enter_context
        self.cluster = enter(Cluster("--asset", "EUR", "--asset", "JPY:0",
                                     "--accounts", "alice:9000:EUR,promo:5:EUR,shop:0:EUR,kim:700:JPY"))
        self.bank = enter(Bank(self.cluster.url, self.cluster.token, timeout=TIMEOUT_S))
        address = enter(postgres())
        self.database = enter(psycopg.connect(address, autocommit=True))
        self.command = [sys.executable, ROOT / "clients/python/examples/mirror.py", address, self.cluster.url]
        self.environment = {"PYTHONPATH": str(ROOT / "clients/python"),
                            "RAFTBANK_TOKEN": self.cluster.add_token("mirror", "--role", "read")}

    def start(self, name: str) -> Process:
        mirror = Process(self.command, self.cluster.dir / f"{name}.log", environment=self.environment)
        self.stack.callback(mirror.kill)
        return mirror

    def catch_up(self) -> None:
        succeeded(subprocess.run([*self.command, "--once"], env={**os.environ, **self.environment},
                                 capture_output=True, text=True, timeout=TIMEOUT_S))

    def query(self, sql: str) -> list[tuple]:
        return self.database.execute(sql).fetchall()

    def bulk_rows(self) -> list[int]:
        counts = self.query("SELECT count(*) FROM movements WHERE request ~ '^bulk' GROUP BY request")
        return [count for (count,) in counts]

    def assert_same_balances(self) -> None:
        ledger = {(row.account, row.asset): row.balance for row in self.bank.trial_balance().accounts}
        self.assertEqual({(account, asset): total for account, asset, total in self.query(BALANCES)}, ledger)

    def test_each_movement_is_copied_once_whatever_is_killed(self) -> None:
        bank = self.bank
        bank.transaction([Draw(["promo", "alice"], "shop", 30), NewHold("stay", "alice", "shop", 50, 3600),
                          Post("stay", 20, final=False)], id="mixed", metadata={"order": "17"}, date="2025-11-05")
        bank.linked([Transfer("alice", "shop", 1), Transfer("shop", "promo", 1)])
        bank.refund("mixed", step=0)
        bank.debit("kim", 200, ODD, id="odd", metadata={"note": ODD})
        self.assertRaises(Refused, bank.transaction, [Transfer("alice", "shop", 1), Transfer("promo", "shop", 99)])
        with Bank(self.cluster.url, self.cluster.add_token("disputes", "--role", "pay,force")) as disputes:
            disputes.transfer("promo", "shop", 99, force=True, id="fee")
        self.catch_up()
        self.assert_same_balances()
        stored = ODD.replace("\0", "\N{REPLACEMENT CHARACTER}")
        self.assertEqual(self.query("SELECT memo, metadata FROM movements WHERE request = 'odd'"),
                         [(stored, {"note": stored})])
        self.assertEqual(self.query("SELECT request FROM movements WHERE forced"), [("fee",)])

        # Killed in its second batch, with the cursor advanced and half of the rows inserted.
        pay_in_bulk(bank, range(20))
        self.database.execute(TRAP)
        first = self.start("first")
        first.wait_for("the mirror to reach the trap", lambda: self.query(WAITING) == [(1,)])
        first.kill()
        self.assertEqual(self.bulk_rows(), [STEPS] * 9)

        # Two copies have read the same batch, and wait to commit it. Then they follow a ledger that loses its leader.
        copies = [self.start("second"), self.start("third")]
        copies[0].wait_for("both copies to wait for the cursor", lambda: self.query(WAITING) == [(3,)])
        self.cluster.kill_leader()
        self.database.execute("SELECT pg_advisory_unlock(1)")
        pay_in_bulk(bank, range(20, 23))
        copies[0].wait_for("the mirror to catch up", lambda: len(self.bulk_rows()) == 23)
        self.assertEqual([copy.poll() for copy in copies], [None, None], [copy.output() for copy in copies])
        self.assertEqual(self.bulk_rows(), [STEPS] * 23)
        self.assert_same_balances()
        for sql in OTHER_QUERIES:
            self.assertTrue(self.query(sql), sql)
