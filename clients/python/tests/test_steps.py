"""Draws, holds under one id, forced payments and open steps; and an event stream that ends."""
import json
import unittest
from decimal import Decimal

from cluster import Cluster, needs_programs
from raftbank import (
    Adjust,
    Bank,
    Committed,
    Draw,
    NewHold,
    NotExecuted,
    Open,
    Post,
    Refund,
    Refused,
    Sweep,
    Transfer,
    WrongUsage,
)
from server import Server, done
from test_events import event, stream

CAUGHT_UP = b'id: 2-4294967295\nevent: caught_up\ndata: {"height":2}\n\n'


def effects(result: Committed) -> list[tuple[str, str, Decimal]]:
    return [(effect.from_, effect.to, effect.amount) for effect in result.effects]


class Sending(unittest.TestCase):
    def test_force_and_final_are_body_fields_and_only_sent_when_used(self) -> None:
        for flags in ({}, {"force": True, "final": False}):
            force, final = ({name: flags[name]} if flags else {} for name in ("force", "final"))
            with self.subTest(flags), Server(done("x")) as server, Bank(server.url, "secret") as bank:
                bank.transfer("alice", "shop", 1, id="x", **force)
                bank.refund("sale", id="x", **force)
                bank.post("stay", 1, id="x", **final)
                bank.transaction([Transfer("alice", "shop", 1, **force), Refund("sale", **force),
                                  Post("stay", 1, **final)], id="x")
                *singles, transaction = (json.loads(body) for *_, body in server.seen)
                sent = [{name: body[name] for name in ("force", "final") if name in body}
                        for body in singles + transaction["steps"]]
                self.assertEqual(sent, [force, force, final] * 2)

    def test_what_would_move_other_money_than_meant_is_not_sent(self) -> None:
        forced = Transfer("alice", "shop", 1, force=True)
        with Server(done("x")) as server, Bank(server.url, "secret") as bank:
            self.assertRaisesRegex(TypeError, "use a sweep", bank.draw, ["promo", "cash"], "shop", None)
            self.assertRaises(TypeError, bank.draw, {"promo", "cash"}, "shop", 1)
            self.assertRaises(TypeError, bank.transfer, "alice", "shop", 1, force="false")
            self.assertRaises(TypeError, bank.post, "stay", 1, final=None)
            self.assertRaisesRegex(ValueError, "cannot be forced", bank.linked, [forced, forced])
            self.assertRaisesRegex(ValueError, "cannot be forced", bank.transfers, [forced])
            self.assertEqual(server.seen, [])


class CatchingUp(unittest.TestCase):
    def test_a_broken_stream_is_not_taken_for_the_end(self) -> None:
        with Server(stream(event(1)), stream(event(2), CAUGHT_UP)) as server, Bank(server.url, "secret") as bank:
            self.assertEqual([each.id for each in bank.events(follow=False)], ["order-1", "order-2"])
            self.assertEqual([path for _, path, _, _ in server.seen], ["/v1/events?from=0&follow=false"] * 2)

    def test_it_gives_up_on_a_cluster_that_stays_down(self) -> None:
        down = stream(b'event: unavailable\ndata: {"detail":"no quorum"}\n\n', b"")
        with Server(down) as server, Bank(server.url, "secret", timeout=1) as bank:
            self.assertRaisesRegex(NotExecuted, "no quorum", list, bank.events(follow=False))


@needs_programs
class RealBank(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cluster = Cluster("-n", "1", "--asset", "EUR", "--asset", "USD", "--accounts", "funds:1000:EUR,shop:0:EUR")
        cls.addClassCleanup(cluster.close)
        cls.bank = Bank(cluster.url, cluster.add_token("all", "--role", "pay,cash,operate,force"))
        cls.addClassCleanup(cls.bank.close)
        cls.unprivileged = Bank(cluster.url, cluster.add_token("pay", "--role", "pay"))
        cls.addClassCleanup(cls.unprivileged.close)

    def open(self, account: str, amount: int) -> None:
        self.bank.transaction([Open(account, "EUR"), Transfer("funds", account, amount)], date="2025-11-01")

    def test_draws_and_sweeps(self) -> None:
        bank = self.bank
        self.open("promo", 10)
        self.open("cash", 50)
        self.assertRaises(WrongUsage, bank.draw, ["promo", "cash"], "shop", 30, asset="USD")
        self.assertRaises(WrongUsage, bank.sweep, "cash", "shop", asset="USD")
        paid = bank.draw(("promo", "cash"), "shop", 30, "shoes", id="shoes", asset="EUR", date="2025-11-05")
        self.assertEqual(effects(paid), [("promo", "shop", 10), ("cash", "shop", 20)])
        shown = bank.request("shoes")
        self.assertEqual((shown.steps[0].sources, shown.effects), (["promo", "cash"], paid.effects))
        self.assertEqual(effects(bank.refund("shoes", 25)), [("shop", "cash", 20), ("shop", "promo", 5)])

        swept = bank.sweep(["promo", "cash"], "funds", id="sweep")
        self.assertEqual(effects(swept), [("promo", "funds", 5), ("cash", "funds", 50)])
        self.assertEqual(bank.sweep("cash", "funds").effects, [])
        both = bank.transaction([Draw("funds", "cash", 7), Sweep("promo", "cash")])
        self.assertEqual(bank.sweep(["promo", "cash"], "funds", id="sweep").effects, swept.effects)

        steps = list(bank.events(from_=both.height, follow=False))
        self.assertEqual([(each.verb, len(each.movements), each.step_count, each.last) for each in steps],
                         [("draw", 1, 2, False), ("draw", 0, 2, True)])
        self.assertEqual(list(bank.events(steps[-1].cursor, follow=False)), [])
        self.assertEqual(list(bank.events(from_=both.height, account="shop", follow=False)), [])

    def test_a_hold_on_several_accounts(self):
        bank = self.bank
        self.open("kim:promo", 3)
        self.open("kim:cash", 50)
        held = bank.hold(["kim:promo", "kim:cash"], "shop", 10, 3600, id="ride")
        self.assertEqual(effects(held), [("kim:promo", "shop", 3), ("kim:cash", "shop", 7)])
        bank.capture("ride", 4, final=False)
        self.assertEqual([(each.account, each.held, each.posted) for each in bank.get_hold("ride").sources],
                         [("kim:promo", 0, 3), ("kim:cash", 6, 1)])
        self.assertEqual([each.account for each in bank.accounts(prefix="kim:", max_balance=0)], ["kim:promo"])
        self.assertEqual([(each.in_, each.out) for each in bank.turnover("kim:", exclude="funds")], [(0, 1), (0, 3)])

    def test_a_hold_is_adjusted_and_captured_in_parts(self) -> None:
        bank = self.bank
        self.open("guest", 200)
        bank.transaction([NewHold("stay", "guest", "shop", 100, 60), Adjust("stay", 120),
                          Post("stay", 10, final=False)], id="check-in")
        self.assertEqual([step.final for step in bank.request("check-in").steps], [True, True, False])
        raised = bank.adjust("stay", 150, 3600, id="longer", asset="EUR")
        self.assertEqual(effects(raised), [("guest", "shop", 150)])
        self.assertEqual(bank.request("longer").steps[0].timeout_ms, 3_600_000)
        bank.post("stay", 60, final=False, id="night")
        [hold] = bank.holds("guest")
        self.assertEqual(bank.get_hold(hold.id), hold)
        self.assertEqual((hold.id, hold.held, hold.posted, hold.status), ("stay", 90, 70, "pending"))
        self.assertEqual([(each.verb, each.pending, each.amount, each.timeout_ms)
                          for each in bank.events(from_=raised.height, follow=False)],
                         [("adjust", "stay", 150, 3_600_000), ("partial_post", "stay", 60, None)])
        self.assertRaises(WrongUsage, bank.post, "stay", final=False)
        self.assertRaises(WrongUsage, bank.adjust, "stay")
        bank.post("stay", 40)
        ended = bank.request("stay").hold
        self.assertEqual((ended.held, ended.posted), (0, 110))
        self.assertEqual([(change.op, change.amount) for change in ended.changes],
                         [("adjust", 120), ("post", 10), ("adjust", 150), ("post", 60), ("post", 40)])
        self.assertEqual(effects(bank.refund("night")), [("shop", "guest", 60)])
        self.assertEqual(sum(effect.amount for effect in bank.refund("stay").effects), 50)

    def test_a_refund_that_includes_a_later_capture_is_refused(self) -> None:
        bank = self.bank
        self.open("lodger", 100)
        bank.hold("lodger", "shop", 100, 3600, id="room")
        bank.transaction([Post("room", 60), NewHold("rest", "lodger", "shop", 40, 3600)], id="night-1")
        bank.post("rest", id="night-2")
        self.assertRaisesRegex(WrongUsage, "step", bank.refund, "night-1")
        self.assertEqual(effects(bank.refund("night-1", step=0)), [("shop", "lodger", 60)])

    def test_forced_payments_are_marked(self) -> None:
        bank = self.bank
        bank.transaction([Open("debtor", "EUR", overdraft=1)], id="debtor", metadata={"kyc": "new", "tier": "1"})
        [opened] = bank.request("debtor").steps
        self.assertEqual((opened.account, opened.overdraft), ("debtor", "1.00"))
        bank.annotate("debtor", {"kyc": "failed", "tier": "", "case": "7"})
        self.assertEqual(bank.balance("debtor").metadata, {"kyc": "failed", "case": "7"})
        bank.credit("debtor", 5, id="top-up")
        frozen = bank.freeze("debtor")
        self.assertEqual([row.account for row in bank.accounts() if row.frozen], ["debtor"])

        self.assertRaises(Refused, bank.transfer, "debtor", "shop", 15)
        self.assertRaises(WrongUsage, self.unprivileged.transfer, "debtor", "shop", 15, force=True)
        self.assertEqual(bank.transfer("debtor", "shop", 15, force=True, id="penalty").balances["debtor"], -10)
        self.assertEqual([effect.forced for effect in bank.refund("top-up", force=True).effects], [True])
        self.assertTrue(bank.request("penalty").steps[0].force)
        self.assertEqual([each.forced for each in bank.history_page("debtor", limit=3, newest_first=True).items],
                         [True, True, False])
        self.assertEqual([each.forced for each in bank.events(from_=frozen.height, follow=False)],
                         [False, False, True, True])
        self.assertEqual([[moved.forced for moved in found.movements] for found in bank.search("penalty")], [[True]])
