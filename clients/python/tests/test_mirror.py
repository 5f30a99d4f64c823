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
from raftbank import Bank, Draw, NewHold, Post, Refund, Refused, Transfer

GUIDE = (ROOT / "docs/guide/postgresql.md").read_text()
BALANCES, ORDERS = re.findall(r"```sql\n(.*?)```", GUIDE, re.DOTALL)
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
                          Post("stay", 20, final=False)], id="mixed", metadata={"order": "17"})
        bank.linked([Transfer("alice", "shop", 1), Transfer("shop", "promo", 1)], date="2025-11-05")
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
        for copy in copies:
            copy.kill()
        self.check_links()

    def test_a_hold_on_several_accounts_has_a_row_for_each_share(self):
        self.bank.hold(["promo", "alice"], "shop", 9, 3600, id="ride")
        self.bank.capture("ride", 7, id="paid")
        self.bank.refund("paid", 3, id="back")
        self.catch_up()
        self.assert_same_balances()
        self.assertEqual(self.query("SELECT request, amount FROM movements WHERE hold = 'ride' ORDER BY 1, 2"),
                         [("back", 1), ("back", 2), ("paid", 2), ("paid", 5)])

    def test_it_works_under_a_publication_and_without_the_right_to_create(self) -> None:
        self.database.execute("CREATE PUBLICATION everything FOR ALL TABLES")
        self.catch_up()
        # As an earlier version left it.
        self.database.execute("ALTER TABLE mirror_cursor REPLICA IDENTITY DEFAULT")
        self.bank.transfer("alice", "shop", 1)
        self.catch_up()
        self.database.execute("REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE copier LOGIN;"
                              "GRANT SELECT, INSERT, UPDATE ON movements, mirror_cursor TO copier")
        self.command[2] += " user=copier"
        self.bank.refund(self.bank.transfer("alice", "shop", 2).id, 1)
        self.catch_up()
        self.assert_same_balances()

    def check_links(self) -> None:
        """Captures and refunds name their hold, payment and order, also in a table that predates those columns."""
        bank = self.bank
        bank.transfer("alice", "shop", 100, id="paid", date="2025-11-05", metadata={"order": "2"})
        bank.refund("paid", 30, id="x1", date="2025-11-06")
        bank.refund("paid", force=True, id="x2", metadata={"why": "fraud"})
        for order in "3456":
            bank.hold("alice", "shop", 50, 3600, id=f"h{order}", metadata={"order": order})
        bank.post("h3", 10, final=False, id="x3", metadata={"parcel": "1"})
        bank.post("h3", 20, id="x4", metadata={"parcel": "2"})
        bank.transaction([Refund("x3", 1), Refund("x4", 2), Refund("h3", 3)], id="x5")
        bank.transaction([Post("h4"), Post("h5"), Transfer("shop", "alice", 1)], id="x6")
        bank.refund("x6", id="x7")
        bank.post("h6", id="x8", metadata={"order": "own"})
        bank.refund("x8", 5, id="x9")
        first, second = ({"order": "3", "parcel": parcel} for parcel in "12")
        expected = [
            ("x1", None, "paid", {"order": "2"}), ("x2", None, "paid", {"order": "2", "why": "fraud"}),
            ("x3", "h3", None, first), ("x4", "h3", None, second),
            ("x5", "h3", "x3", first), ("x5", "h3", "x4", second), ("x5", "h3", "h3", {"order": "3"}),
            ("x6", "h4", None, {"order": "4"}), ("x6", "h5", None, {"order": "5"}), ("x6", None, None, {}),
            ("x7", None, "x6", {}), ("x7", "h5", "x6", {"order": "5"}), ("x7", "h4", "x6", {"order": "4"}),
            ("x8", "h6", None, {"order": "own"}), ("x9", "h6", "h6", {"order": "own"}),
        ]
        links = "SELECT request, hold, refunds, metadata FROM movements WHERE request ~ '^x' ORDER BY 1, step, leg"
        self.catch_up()
        self.assertEqual(self.query(links), expected)
        self.database.execute("ALTER TABLE movements DROP hold, DROP refunds;"
                              "UPDATE movements SET metadata = '{}' WHERE request ~ '^x'")
        self.catch_up()
        self.assertEqual(self.query(links), expected)
        self.assertEqual(dict(self.query(ORDERS)), {"17": 20, "2": 0, "3": 24, "4": 0, "5": 0, "own": 45})
