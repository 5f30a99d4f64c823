"""Draws, adjustable holds, forced steps and limits, on the published vectors.

tests/e2e/proofs/verbs/facts.rs checks that the other two verifiers print the same rows.
"""
import json

from common import VECTORS, Case, verify


def printed(name):
    request = VECTORS / f"wallet-request-{name}.json"
    keys = verify.check_keys((VECTORS / "wallet-keys.txt").read_bytes())
    receipt = (VECTORS / f"wallet-receipt-{name}.txt").read_bytes()
    return verify.check_receipt(receipt, keys, request.read_bytes() if request.exists() else None)


def read(step, **more):
    request = {"by": "", "id": "t", "outcome": "committed", "steps": [step], "verb": "transaction"} | more
    return verify.request_of(json.dumps(request, sort_keys=True, separators=(",", ":")))


class Rows(Case):
    def shows(self, name, *rows):
        self.assertIn("\n" + "\n".join(rows) + "\n", printed(name))

    def test_draw_names_each_source_and_share(self):
        self.shows("buy", "step 0     draw 30.00 EUR to shop from promo, then cash", 'memo       "order"',
                   "drawn      10.00 EUR from promo to shop", "drawn      20.00 EUR from cash to shop")
        self.shows("sweep-nothing", "step 0     sweep all that is available to shop from promo", 'memo       "order"',
                   "drawn      nothing")
        self.assertNotIn("drawn", printed("buy-short"))

    def test_refund_of_a_draw_goes_to_the_last_source_first(self):
        self.shows("back-both", "refunded   5.00 EUR from shop to cash (part 0 of buy)",
                   "refunded   5.00 EUR from shop to promo (part 0 of buy)")

    def test_adjust_shows_what_it_set(self):
        self.shows("raise", "step 0     adjust hold stay to 70.00 EUR", "expires    1970-01-02 00:00:02.000 UTC",
                   "now held   70.00 EUR from alice to shop")
        self.shows("eyes-extend", "step 0     not executed: adjust the expiry of hold eyes", "timeout    900001 ms")

    def test_partial_capture_says_whether_the_hold_stays_open(self):
        self.shows("night", "step 0     capture 20.00 EUR of hold stay as a partial capture, keeping the rest held",
                   'memo       "night"', "captured   20.00 EUR from alice to shop (the hold stays open)")
        self.shows("tab-all", "captured   4.00 EUR from alice to shop (nothing is left: the hold has ended)")

    def test_force_comes_first(self):
        for name in ("fee", "chargeback"):
            self.assertRegex(printed(name), "^committed: FORCED, regardless of funds and freezes\n.*; FORCED.*\nok: ")
        self.shows("chargeback", "step 0     FORCED refund the rest of deposit")
        self.shows("force-closed", "step 0     not executed: FORCED transfer 1.00 EUR from cash to gone")
        self.shows("back-fee", "state      committed")
        self.shows("back-fee", "original   fee, step 0: FORCED transfer 100.00 EUR from alice to shop")

    def test_limit(self):
        self.shows("sweep", "limit      at most 99.00 EUR and 5.00 USD may move where no amount is stated")
        self.shows("sweep-unlisted", "limit      nothing may move where no amount is stated")


class StaticLimits(Case):
    def test_sources(self):
        draw = {"op": "draw", "to": "shop", "memo": ""}
        read(draw | {"sources": list("abcdefg") + ["world"], "amount": "1"})
        for why, more in [("1 to 8 sources", {"sources": []}), ("1 to 8 sources", {"sources": list("abcdefghi")}),
                          ("twice", {"sources": ["a", "a"]}), ("twice", {"sources": ["shop"]}),
                          ("world", {"sources": ["world:EUR"]}), ("world", {"sources": ["world", "a"], "amount": "1"}),
                          ("wrong type", {"sources": [1]})]:
            self.refused(why, read, draw | more)

    def test_flags_and_adjustments(self):
        post = {"op": "post", "hold": "h", "memo": ""}
        self.refused("no amount", read, post | {"final": False})
        self.refused('"final" must be false', read, post | {"final": True, "amount": "1"})
        self.refused('"final" must be false', read, post | {"final": 0, "amount": "1"})
        self.refused("neither an amount nor a timeout", read, {"op": "adjust", "hold": "h"})
        self.refused("cannot have a value date", read, {"op": "adjust", "hold": "h", "amount": "1"}, date="2026-01-01")

    def test_limit_is_hashed_but_not_in_the_digest(self):
        void = {"op": "void", "hold": "h"}
        plain, limited = read(void), read(void, limit=[])
        self.assertNotEqual(plain.encoded, limited.encoded)
        self.assertEqual(plain.operation.digest(), limited.operation.digest())
        self.refused("order of asset code", read, void, limit=[{"amount": "1"}, {"amount": "2"}])
        self.refused("cannot have a limit", read, void, verb="void", pending="h", limit=[])
