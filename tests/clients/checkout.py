"""The scenario of a whole application: it runs exactly once, whatever is killed."""

from __future__ import annotations

from harness import Harness, wait_for

ORDERS = 12


class Checkout(Harness):
    """An order holds 10, captures 8 with a fee of 1, and refunds 3."""

    def test_checkout_survives_leaders_and_gateways(self) -> None:
        fees = self.key("fees")
        self.bankctl("open", fees)
        first, first_url = self.start_gateway()
        second, second_url = self.start_gateway()
        # Their addresses stay when a gateway is replaced.
        fronts = [self.forwarder(first_url), self.forwarder(second_url)]
        self.connect(*(front.url for front in fronts))
        self.call("subscribe", self.payee, self.height)
        third_url = self.start_gateway()[1]

        def requests() -> int:
            return sum(front.requests for front in fronts)

        for turn, kill in enumerate([first.kill, second.kill, self.leader()[1]]):
            orders = [self.key(f"{turn}.{number}") for number in range(ORDERS)]
            wanted = requests() + 4 + turn
            self.send("checkout", orders, self.payee, fees)
            wait_for("a few requests", lambda wanted=wanted: requests() >= wanted, interval_s=0.001)
            kill()
            self.assertIsNone(self.receive())
            fronts[0].lead_to(third_url)
            expected = [order + part for order in orders for part in ("", ":capture/0", ":capture/1", ":refund")]
            events = [self.call("next_event") for _ in expected]
            self.assertEqual([each.removesuffix("/0") if ":refund" in each else each for each in events], expected)

        self.assert_received(3 * ORDERS * (8 - 1 - 3))
        self.assertEqual(self.bankctl("balance", fees)["balance"], str(3 * ORDERS))
        self.assertEqual(self.bankctl("holds", self.payee)["pending"], [])
