"""What a Bank sends, and what it makes of the answers."""
import json
import unittest
from decimal import Decimal

from server import Server, answer, done, lose

from raftbank import Bank, Committed, IdReused, NotExecuted, Refused, Transfer, Unknown, WrongUsage


def row(id, status=200, **more):
    """What the gateway says of a payment of a batch."""
    if status == 200:
        return {"id": id, "outcome": "committed", "height": 7, "index": 0, "duplicate": False, **more}
    return {"id": id, "status": status, "code": "some_code", "detail": "some detail", **more}


def batch(*ids):
    return [Transfer("alice", "shop", 5, id=id) for id in ids]


class Amounts(unittest.TestCase):
    def test_an_amount_is_sent_as_it_was_meant(self):
        with Server(done("x")) as server, Bank(server.url, "secret") as bank:
            given = [Decimal("12.50"), Decimal("1E+2"), 40, "12.5", 2**63 - 1]
            for amount in given:
                bank.transfer("alice", "shop", amount, id="x")
            sent = [json.loads(body)["amount"] for *_, body in server.seen]
            self.assertEqual(sent, ["12.50", "100", "40", "12.5", "9223372036854775807"])
            for amount, error in [(12.5, TypeError), (True, TypeError), (Decimal("NaN"), ValueError),
                                  (Decimal("1E+999999999"), ValueError), (Decimal("1E-999999999"), ValueError)]:
                with self.subTest(amount=amount), self.assertRaises(error):
                    bank.transfer("alice", "shop", amount)
            self.assertEqual(len(server.seen), len(given))


class Batches(unittest.TestCase):
    def test_only_what_is_open_is_sent_again(self):
        first = answer(200, {"results": [row("a"), row("b", 503), row("c", 422), row("d", 504)]})
        second = answer(200, {"results": [row("b"), row("d", duplicate=True)]})
        with Server(lose, first, second) as server, Bank(server.url, "secret") as bank:
            a, b, c, d = bank.transfers(batch("a", "b", "c", "d"))
            sent = [[each["id"] for each in json.loads(body)["transfers"]] for *_, body in server.seen]
        self.assertEqual(sent, [["a", "b", "c", "d"], ["a", "b", "c", "d"], ["b", "d"]])
        self.assertIsInstance(c, Refused)
        self.assertEqual([(each.id, each.duplicate) for each in (a, b, d)], [("a", False), ("b", False), ("d", False)])

    def test_what_is_not_decided_is_raised(self):
        for results, error, id in [([row("a", 503), row("b", 504)], Unknown, "b"),
                                   ([row("a"), row("b", 400)], WrongUsage, "b"),
                                   ([row("a", 400), row("b", 503)], NotExecuted, "b"),
                                   ([row("a", 422), row("b", 409)], IdReused, "b")]:
            step = answer(200, {"results": results}, Retry_After="3600")
            with Server(step) as server, Bank(server.url, "secret") as bank:
                with self.subTest(error=error), self.assertRaises(error) as caught:
                    bank.transfers(batch("a", "b"))
                self.assertEqual(caught.exception.id, id)
        with Server(answer(401, row("", 401))) as server, Bank(server.url, "secret") as bank:
            with self.assertRaises(WrongUsage):
                bank.transfers(batch("a", "b"))

    def test_a_long_one_travels_in_parts(self):
        def each(handler):
            rows = json.loads(server.seen[-1][3])["transfers"]
            answer(200, {"results": [row(one["id"]) for one in rows]})(handler)
        with Server(each) as server, Bank(server.url, "secret") as bank:
            paid = bank.transfers(batch(*map(str, range(2_500))))
            self.assertEqual([one.id for one in paid], [str(number) for number in range(2_500)])
            self.assertTrue(all(isinstance(one, Committed) for one in paid))
            self.assertEqual((len(server.seen), bank.transfers([])), (3, []))

    def test_ids_are_where_they_belong(self):
        bank = Bank("http://localhost", "secret")
        with self.assertRaises(ValueError):
            bank.transfers([Transfer("alice", "shop", 5)])
        with self.assertRaises(ValueError):
            bank.linked(batch("a", "b"))


if __name__ == "__main__":
    unittest.main()
