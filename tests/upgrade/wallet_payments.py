"""One request of each kind that a wallet sends, for bankctl and for HTTP, with the answer that it must get."""

import json
from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]


@dataclass
class Payment:
    """A request. `effects` is None if its answer need not have any."""

    id: str
    command: str
    path: str
    body: Json
    effects: list[Json] | None = None
    outcome: str = "committed"
    blamed: str | None = None


def moved(payer: str, payee: str, amount: int, part: int = 0) -> list[Json]:
    """One effect."""
    return [{"step": 0, "part": part, "from": payer, "to": payee, "amount": str(amount)}]


class Wallet:
    """Three accounts. Their names and the ids of their requests start with the wallet's name."""

    def __init__(self, name: str) -> None:
        self.name, self.promo, self.cash, self.shop = name, f"{name}:promo", f"{name}:cash", f"{name}:shop"

    def opening(self) -> str:
        """The transaction that opens the accounts, with 5 in `promo` and 200 in `cash`."""
        steps = [{"op": "open", "account": account} for account in (self.promo, self.cash, self.shop)]
        for account, amount in ((self.promo, "5"), (self.cash, "200")):
            steps.append({"op": "transfer", "from": "world", "to": account, "amount": amount})
        return json.dumps({"steps": steps})

    def payments(self) -> list[Payment]:
        """Its requests, in order."""
        promo, cash, shop = self.promo, self.cash, self.shop
        requests = {
            "paid": self._transfer(30),
            "part-back": (*self._refund("paid", 10), moved(shop, cash, 10)),
            "rest-back": (*self._refund("paid"), moved(shop, cash, 20)),
            "too-much-back": (*self._refund("paid", 1), None, "exceeds_original"),
            "order": self._hold(20),
            "captured": (*self._end("post", "order"), moved(cash, shop, 20)),
            "all-back": (*self._refund("order"), moved(shop, cash, 20)),
            "stay": self._hold(40),
            "bar": (*self._end("post", "stay", "--amount 7 --partial", amount="7", final=False), moved(cash, shop, 7)),
            "checkout": (*self._end("post", "stay", "--amount 8", amount="8"), moved(cash, shop, 8)),
            "deposit": self._hold(9),
            "voided": self._end("void", "deposit"),
            "drawn": (*self._draw(12), moved(promo, shop, 5) + moved(cash, shop, 7, part=1)),
            "draw-back": (*self._refund("drawn", 9), moved(shop, cash, 7) + moved(shop, promo, 2)),
            "swept": (*self._draw(None), moved(promo, shop, 2) + moved(cash, shop, 185, part=1)),
            "swept-nothing": (*self._draw(None), []),
            "declined": (*self._transfer(1), None, "insufficient_funds", cash),
            "declined-draw": (*self._draw(1), None, "insufficient_funds", cash),
        }
        return [Payment(f"{self.name}-{name}", *request) for name, request in requests.items()]

    def shop_history(self) -> list[tuple[str, int]]:
        """The changes of the shop's balance, each with the id of its request."""
        return [(f"{self.name}-paid", 30)] + [
            (payment.id, int(effect["amount"]) * (1 if effect["to"] == self.shop else -1))
            for payment in self.payments()
            for effect in payment.effects or []
        ]

    def _transfer(self, amount: int) -> tuple[str, str, Json]:
        body = {"from": self.cash, "to": self.shop, "amount": str(amount), "memo": "tea", "metadata": {"cart": "7"}}
        return f"transfer {self.cash} {self.shop} {amount} --memo tea --meta cart=7", "transfers", body

    def _hold(self, amount: int) -> tuple[str, str, Json]:
        body = {"from": self.cash, "to": self.shop, "amount": str(amount), "expires_in_s": 3600}
        return f"transfer {self.cash} {self.shop} {amount} --pending 1h", "holds", body

    def _end(self, verb: str, hold: str, flags: str = "", **body: object) -> tuple[str, str, Json]:
        return f"{verb} {self.name}-{hold} {flags}", f"holds/{self.name}-{hold}/{verb}", body

    def _refund(self, payment: str, amount: int | None = None) -> tuple[str, str, Json]:
        body = {"amount": str(amount)} if amount else {}
        return f"reverse {self.name}-{payment} {amount or ''}", f"requests/{self.name}-{payment}/reverse", body

    def _draw(self, amount: int | None) -> tuple[str, str, Json]:
        step: Json = {"op": "draw", "from": [self.promo, self.cash], "to": self.shop}
        command = f"{'draw' if amount else 'sweep'} {self.promo},{self.cash} {self.shop} {amount or ''}"
        return command, "transactions", {"steps": [step | ({"amount": str(amount)} if amount else {})]}
