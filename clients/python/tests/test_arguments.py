"""An empty argument never means everything, and an ambiguous one is not guessed."""
import datetime
import json
import unittest
from functools import partial
from urllib.parse import unquote

from raftbank import Bank, Capture, CaptureAll, Draw, Post, Refund, Sweep
from server import Server, answer, done

EMPTY = [None, "", " ", [], {}]
NOT_SENT = (TypeError, ValueError)


class Arguments(unittest.TestCase):
    def test_an_empty_amount_or_step_moves_nothing(self) -> None:
        with Server(done("x")) as server, Bank(server.url, "secret") as bank:
            for empty in (None, ""):
                steps = [Refund("p", empty), Refund("p", step=empty), Post("h", empty), Capture("h", empty)]
                calls = [partial(bank.transaction, [step]) for step in steps]
                calls += [partial(method, "p", empty) for method in (bank.refund, bank.post, bank.capture)]
                calls.append(partial(bank.refund, "p", step=empty))
                for call in calls:
                    with self.subTest(call):
                        self.assertRaises(NOT_SENT, call, id="x")
            self.assertEqual(server.seen, [])

    def test_an_omitted_amount_moves_the_remainder(self) -> None:
        with Server(done("x")) as server, Bank(server.url, "secret") as bank:
            for method in (bank.refund, bank.post, bank.capture_all):
                method("p", id="x")
            bank.transaction([Refund("p", step=0), Post("h"), CaptureAll("h")], id="x")
            self.assertEqual([b"amount" in body for *_, body in server.seen], [False] * 4)
            self.assertEqual(json.loads(server.seen[-1][3])["steps"][0]["step"], 0)

    def test_a_sweep_is_a_step_of_its_own(self) -> None:
        with Server(done("x")) as server, Bank(server.url, "secret") as bank:
            bank.transaction([Sweep("a", "b"), Draw("a", "b", 1)], id="x")
            steps = json.loads(server.seen[0][3])["steps"]
        self.assertEqual([(step["op"], step.get("amount")) for step in steps], [("sweep", None), ("draw", "1")])

    def test_an_empty_filter_reads_nothing(self) -> None:
        with Server(answer(500)) as server, Bank(server.url, "secret", timeout=1) as bank:
            filters = [(method, "account") for method in (bank.holds, bank.events)]
            filters += [(partial(method, "p"), "account") for method in (bank.receipt, bank.receipt_link)]
            filters += [(method, "prefix") for method in (bank.accounts, bank.totals, bank.turnover)]
            filters += [(method, name) for method in (bank.search, bank.search_page)
                        for name in ("text", "account", "amount", "by", "metadata")]
            for method, name in filters:
                for empty in EMPTY:
                    with self.subTest(method=method, name=name, empty=empty):
                        self.assertRaisesRegex(NOT_SENT, f"omit {name}", method, **{name: empty})
            self.assertRaises(ValueError, bank.search, metadata={"order": ""})
            self.assertRaises(TypeError, bank.turnover, exact=True)
            self.assertRaises(ValueError, bank.balance, "")
            self.assertRaises(ValueError, bank.balance, "a", at="")
            self.assertRaises(ValueError, bank.statement, "a", "")
            self.assertRaises(ValueError, bank.history_page, "a", after="")
            self.assertEqual(server.seen, [])

    def test_heights_days_and_instants_are_told_apart(self) -> None:
        midnight = datetime.datetime(2026, 11, 30)
        with Server(answer(200, {"totals": []})) as server, Bank(server.url, "secret") as bank:
            self.assertRaisesRegex(ValueError, "looks like a day", bank.totals, at=midnight)
            for at in (2027, 0, midnight.date(), midnight.replace(tzinfo=datetime.timezone.utc)):
                bank.totals(at=at)
            sent = [unquote(path).removeprefix("/v1/totals?at=") for _, path, _, _ in server.seen]
        self.assertEqual(sent, ["block:2027", "block:0", "2026-11-30", "2026-11-30T00:00:00.000+00:00"])
