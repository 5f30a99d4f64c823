"""What verify.py prints about a valid proof. tests/e2e/proofs/verbs/facts.rs compares that with the other verifiers."""
import os
import subprocess
import sys

import bank as made
from common import VECTORS, VERIFY, Case, verify

HOUR_MS = 3_600_000
# The block's time and the value date, at both edges of the window, and their words in the summary and in the row.
VALUE_DATES = [
    (36 * HOUR_MS - 1, "1970-01-01", "on 1 January 1970 (recorded on 2 January 1970 at 11:59 UTC)",
     "the day it was recorded (in a time zone west of UTC)"),
    (36 * HOUR_MS, "1970-01-01", "on 2 January 1970 at 12:00 UTC, with the EARLIER value date 1 January 1970",
     "EARLIER than the day it was recorded (1970-01-02 UTC)"),
    (34 * HOUR_MS, "1970-01-03", "on 3 January 1970 (recorded on 2 January 1970 at 10:00 UTC)",
     "the day it was recorded (in a time zone east of UTC)"),
    (34 * HOUR_MS - 1, "1970-01-03", "on 2 January 1970 at 09:59 UTC, with the LATER value date 3 January 1970",
     "LATER than the day it was recorded (1970-01-02 UTC)"),
    (34 * HOUR_MS, "1970-01-02", "on 2 January 1970", "the day it was recorded (UTC)"),
]


def dated_receipt(time: int, day: str) -> tuple[bytes, bytes]:
    """The receipt of a payment with this value date in a block of this time, and its keys."""
    bank = made.Bank()
    bank.block([("committed", "transfer", "t", "alice", "bob", 13, {"date": day})], time=time)
    return bank.receipt(1, 0, 2, bank.checkpoint(2)), bank.keys()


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
        self.assertEqual(lines[1],
                         "No money moved: request t was refused on 2 January 1970 at 00:00 UTC (insufficient funds)")
        self.assertRegex(lines[2], "^ok: block 1 .* insufficient_funds, as request 0")
        self.assertIn("action     not executed: transfer 9999 from bob to alice", lines)

    def test_value_date_stands_out_unless_it_was_current_somewhere(self) -> None:
        for time, day, headline, row in VALUE_DATES:
            proof, keys = dated_receipt(time, day)
            lines = verify.check_receipt(proof, verify.check_keys(keys)).splitlines()
            self.assertEqual(lines[0], f"13 paid from alice to bob {headline}")
            self.assertEqual(lines[4], f"value date {day}, {row}")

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
