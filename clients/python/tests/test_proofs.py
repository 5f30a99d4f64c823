"""Receipts and balance proofs, from the gateway to a verdict."""
import unittest
from decimal import Decimal
from urllib.parse import parse_qs

from cluster import ROOT, Cluster, needs_programs
from raftbank import Bank, InvalidProof, NotExecuted, ProvenMovement, Refused, Transfer, WrongUsage, verify
from server import Server, answer, problem


class Proofs(unittest.TestCase):
    @needs_programs
    def test_a_purchase_with_a_fee(self) -> None:
        with Cluster("-n", "1", "--asset", "EUR", "--accounts", "ada:100,shop:0,fees:0") as cluster:
            bank = cluster.bank
            bank.transaction([Transfer("ada", "shop", 30), Transfer("shop", "fees", 1)], id="sale",
                             metadata={"note": 'ü"\n\x7f\u2028' * 60})
            self.assertRaises(Refused, bank.transfer, "ada", "shop", 500, id="declined")
            keys, own, whole = bank.keys(), bank.receipt("sale", account="ada"), bank.receipt("sale")
            request, declined, balance = bank.receipt_request("sale"), bank.receipt("declined"), bank.proof("ada")
            self.assertEqual(bank.keys(history=True), keys)
            path, fragment = bank.receipt_link("sale", account="ada").split("#")
            self.assertEqual((path, verify(parse_qs(fragment)["receipt"][0], keys).account), ("/check", "ada"))
            self.assertEqual(bank.export("chain"), cluster.bankctl("export"))
        verdict = verify(own, keys)
        self.assertEqual((verdict.id, verdict.outcome, verdict.account), ("sale", "committed", "ada"))
        self.assertEqual(verdict.movements, [ProvenMovement("transfer", "ada", "shop", Decimal(30), "EUR")])
        self.assertIn("30.00 EUR paid from ada to shop", verdict.summary)
        self.assertEqual(len(verify(whole, keys, request).movements), 2)
        self.assertEqual(verify(balance.encode(), keys).balance, 70)
        verdict = verify(declined, keys)
        self.assertEqual((verdict.outcome, verdict.movements), ("insufficient_funds", []))
        for proof in [own.replace("30.00", "90.00"), balance.replace("70.00", "90.00"), ""]:
            self.assertRaises(InvalidProof, verify, proof, keys)
        for proof, given, code in [(whole, None, "request_needed"), (balance, request, "bad_argument"),
                                   (own.replace(" v2", " v9", 1), None, "unsupported")]:
            with self.assertRaises(WrongUsage) as caught:
                verify(proof, keys, given)
            self.assertEqual(caught.exception.code, code)

    def test_a_receipt_that_needs_an_upgrade_does_not_seem_to_decline(self) -> None:
        with Server(problem(422, "upgrade_required")) as server, Bank(server.url, "secret") as bank:
            self.assertRaises(WrongUsage, bank.receipt, "sale", account="ada")

    def test_a_missing_history_or_link_is_an_error(self) -> None:
        with Server(answer(200, {"history": None, "link": None})) as server, Bank(server.url, "secret") as bank:
            self.assertRaises(NotExecuted, bank.keys, history=True)
            self.assertRaises(WrongUsage, bank.receipt_link, "sale")

    def test_the_verdict_names_signers_who_have_left(self) -> None:
        names = ("receipt-before", "receipt-after", "keys")
        before, after, keys = ((ROOT / f"tests/vectors/retired-{name}.txt").read_bytes() for name in names)
        self.assertIn("have since left: n1", verify(before, keys).notice)
        self.assertIsNone(verify(after, keys).notice)
