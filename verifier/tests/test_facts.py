"""What verify.py prints about a valid proof. tests/e2e/proofs/verbs/facts.rs compares that with the other verifiers."""
import os
import subprocess
import sys

import bank as made
from common import VECTORS, VERIFY, Case, verify


def printed(*requests):
    """The lines for the last of these requests, in a block of 1970-01-02."""
    bank = made.Bank()
    bank.block(requests, time=86_400_000)
    data = bank.receipt(1, len(requests) - 1, 2, bank.checkpoint(2))
    return verify.check_receipt(data, verify.check_keys(bank.keys())).splitlines()


class Facts(Case):
    def test_refusal_comes_first(self):
        lines = printed(("insufficient_funds", "transfer", "t", "bob", "alice", 9999))
        self.assertEqual(lines[0], "refused: insufficient funds")
        self.assertEqual(lines[1], "No money moved: request t was refused on 2 January 1970 (insufficient funds)")
        self.assertRegex(lines[2], "^ok: block 1 .* insufficient_funds, as request 0")
        self.assertIn("action     not executed: transfer 9999 from bob to alice", lines)

    def test_value_date_stands_out_on_another_day(self):
        for day, text in [("1970-12-01", "LATER than the day it was recorded (1970-01-02 UTC)"),
                          ("1970-01-01", "EARLIER than the day it was recorded (1970-01-02 UTC)"),
                          ("1970-01-02", "the day it was recorded (UTC)")]:
            lines = printed(("committed", "transfer", "t", "alice", "bob", 13, {"date": day}))
            self.assertEqual(lines[4], f"value date {day}, {text}")

    def test_hold_and_full_capture(self):
        hold = ("committed", "pending", "h", "alice", "bob", 7, 60_000, False)
        self.assertIn("state      committed: a hold, not yet a payment", printed(hold))
        self.assertIn("expires    1970-01-02 00:01:00.000 UTC", printed(hold))
        self.assertIn("not shown  the amount and the accounts: see the receipts that created and changed hold h",
                      printed(hold, ("committed", "post", "c", "h")))

    def test_memo_stays_in_its_quotes(self):
        lines = printed(("committed", "transfer", "t", "alice", "bob", 1, '"\nstate\r\x1b[2J\x9b\u202e\u2028\\u{a}é'))
        self.assertIn(r'memo       "\"\u{a}state\u{d}\u{1b}[2J\u{9b}\u{202e}\u{2028}\\u{a}é"', lines)

    def test_terminal_without_unicode(self):
        command = [sys.executable, VERIFY, "receipt", "market-receipt-fees.txt", "--keys", "market-keys.txt"]
        environment = os.environ | {"PYTHONIOENCODING": "ascii"}
        done = subprocess.run(command, cwd=VECTORS, env=environment, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(rb'"\U0001f600" = ""', done.stdout)
