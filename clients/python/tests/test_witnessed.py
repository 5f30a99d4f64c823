"""Witnessed proofs: a gateway that ignores the parameter must not pass for one that has witnesses."""
import unittest

from cluster import ROOT
from raftbank import Bank, WrongUsage
from server import Server, answer

VECTORS = ROOT / "tests/vectors"


class Witnessed(unittest.TestCase):
    def test_only_a_cosigned_receipt_is_returned(self):
        plain, cosigned = ((VECTORS / f"witnesses-receipt-{count}.txt").read_text("utf-8") for count in (0, 1))
        steps = [answer(200, {"receipt": text}) for text in (cosigned, plain)]
        with Server(*steps) as server, Bank(server.url, "secret") as bank:
            self.assertEqual(bank.receipt("r1", witnessed=True), cosigned)
            with self.assertRaises(WrongUsage) as caught:
                bank.receipt("r1", witnessed=True)
            self.assertEqual(caught.exception.code, "unsupported")
            self.assertEqual(bank.receipt("r1"), plain)
        self.assertEqual([path.partition("?")[2] for _, path, _, _ in server.seen], ["witnessed=true"] * 2 + [""])
