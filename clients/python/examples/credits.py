"""Prepaid credits for a metered service. docs/guide/credits.md explains each step.

Usage: python3 credits.py [DIRECTORY OF `bankctl dev up --asset CRD --asset QUOTA`]

Every write is safe to repeat, so the program can be interrupted and run again.
"""
from __future__ import annotations

import hashlib
import json
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from pathlib import Path

from raftbank import Bank, Draw, Event, IdReused, NewHold, Open, Post, Refund, Refused, Sweep, Transfer, Void

ISSUED, EXPIRED, POOL = "platform:issued", "platform:expired", "platform:quota"
# In the order in which they are spent.
GRANTS = ("lapsed", "promo", "plan", "paid")
# Longer than any call, and shorter than a day.
RESERVATION_S = 600
COLLECT_ATTEMPTS = 5


def key(*parts: object) -> str:
    """A name or id has at most 64 characters, which two UUIDs exceed."""
    return hashlib.sha256(json.dumps(parts, default=str).encode()).hexdigest()[:32]


def account(kind: str, customer: str) -> str:
    return f"{kind}:{customer}"


@dataclass(frozen=True)
class Call:
    """Store it before you reserve: a retry must have the same day and estimate."""

    id: str
    customer: str
    product: str
    day: date
    estimate: Decimal

    def key(self, purpose: str) -> str:
        return key(purpose, self.customer, self.id)


def set_up(bank: Bank, products: Iterable[str]) -> None:
    bank.transaction([Open(ISSUED, "CRD", "unlimited"), Open(EXPIRED, "CRD"), Open(POOL, "QUOTA", "unlimited")],
                     id="platform")
    for product in products:
        bank.open(f"usage:{product}", asset="CRD", id=key("product", product))


def sign_up(bank: Bank, customer: str) -> None:
    grants = [Open(account(kind, customer), "CRD") for kind in GRANTS]
    quotas = [Open(account(kind, customer), "QUOTA") for kind in ("total", "cap0", "cap1")]
    bank.transaction(grants + quotas, id=key("sign-up", customer))


def grant(bank: Bank, customer: str, kind: str, amount: Decimal, reference: str) -> None:
    """`reference` is the same for each delivery of one grant, such as the payment provider's id."""
    sign_up(bank, customer)
    bank.transaction([Transfer(ISSUED, account(kind, customer), amount),
                      Transfer(POOL, account("total", customer), amount)], id=key("grant", customer, reference))


def cap_account(customer: str, day: date) -> str:
    return account(f"cap{day.toordinal() % 2}", customer)


def start_day(bank: Bank, customer: str, day: date, cap: Decimal) -> None:
    """Call it before a day's first reservation. Only the first call for that day has an effect."""
    today = cap_account(customer, day)
    refill = [Transfer(POOL, today, cap)] if cap else []
    sign_up(bank, customer)
    # The cap may have changed since that first call.
    with suppress(IdReused):
        bank.transaction([Sweep(today, POOL), *refill], id=key("cap", customer, day))


def reserve(bank: Bank, call: Call) -> None:
    """Raises `Refused` with `step` 0 if the credit is too low, and with 1 if the day's cap is."""
    bank.transaction([
        NewHold(call.key("total"), account("total", call.customer), POOL, call.estimate, RESERVATION_S),
        NewHold(call.key("cap"), cap_account(call.customer, call.day), POOL, call.estimate, RESERVATION_S),
    ], id=call.key("reserve"))


def settle(bank: Bank, call: Call, cost: Decimal) -> None:
    """Charges up to the estimate, and releases the rest. A call that failed has a cost of 0."""
    if cost == 0:
        bank.transaction([Void(call.key("total")), Void(call.key("cap"))], id=call.key("settle"))
        return
    cost = min(cost, call.estimate)
    grants = [account(kind, call.customer) for kind in GRANTS]
    bank.transaction([Draw(grants, f"usage:{call.product}", cost), Post(call.key("total"), cost),
                      Post(call.key("cap"), cost)], id=call.key("settle"), metadata={"call": call.id})


def refund(bank: Bank, call: Call) -> None:
    """Gives the credit back, but not the day's cap."""
    bank.transaction([Refund(call.key("settle"), step=0), Refund(call.key("settle"), step=1)], id=call.key("refund"))


def expire(bank: Bank, customer: str, kind: str, period: str) -> None:
    """Ends a grant. Its account can take the next one as soon as this returns."""
    bank.sweep(account(kind, customer), account("lapsed", customer), id=key("expire", customer, kind, period))
    collect(bank, customer)


def collect(bank: Bank, customer: str) -> bool:
    """Takes back the lapsed credit that exceeds the open reservations. Returns whether none is left."""
    lapsed = account("lapsed", customer)
    total = account("total", customer)
    for _ in range(COLLECT_ATTEMPTS):
        # In this order, a call that is settled in between can only make the amount too small.
        reserved = bank.balance(total)
        unspent = bank.balance(lapsed).balance
        amount = unspent - (reserved.balance - reserved.available)
        if amount <= 0:
            break
        try:
            bank.transaction([Transfer(lapsed, EXPIRED, amount), Transfer(total, POOL, amount)])
        except Refused as refusal:
            if refusal.code != "insufficient_funds":
                raise
    return bank.balance(lapsed).balance == 0


def low_balances(events: Iterable[Event], threshold: Decimal) -> Iterator[tuple[str, str]]:
    """The customer and the event's id, each time that a total falls below the threshold."""
    balances: defaultdict[str, Decimal] = defaultdict(Decimal)
    for event in events:
        for moved in event.movements:
            if moved.to.startswith("total:"):
                balances[moved.to] += moved.amount
            if moved.from_.startswith("total:"):
                before = balances[moved.from_]
                balances[moved.from_] -= moved.amount
                if before >= threshold > balances[moved.from_]:
                    yield moved.from_.removeprefix("total:"), event.id


def usage(bank: Bank, first: date | None = None, last: date | None = None) -> dict[str, Decimal]:
    """What each product earned in these days, after refunds."""
    return {str(row.account).removeprefix("usage:"): row.in_ - row.out for row in bank.turnover("usage:", first, last)}


def run(bank: Bank) -> Iterator[str]:
    """Books the whole example, and reports each step."""
    day = date(2026, 11, 30)
    set_up(bank, ["chat"])
    grant(bank, "ada", "promo", Decimal(5), "welcome")
    grant(bank, "ada", "paid", Decimal(20), "invoice-1")
    start_day(bank, "ada", day, Decimal(25))

    first = Call("call-1", "ada", "chat", day, Decimal(4))
    reserve(bank, first)
    settle(bank, first, Decimal(2))

    long = Call("call-2", "ada", "chat", day, Decimal(23))
    reserve(bank, long)
    expire(bank, "ada", "promo", "welcome")
    try:
        reserve(bank, Call("call-3", "ada", "chat", day, Decimal(1)))
    except Refused as refusal:
        yield f"a call beside a reservation of everything: {refusal.code}"
    settle(bank, long, Decimal(2))
    collect(bank, "ada")

    last = Call("call-4", "ada", "chat", day, Decimal(20))
    reserve(bank, last)
    settle(bank, last, Decimal(18))
    refund(bank, first)

    for customer, _ in low_balances(bank.events(follow=False), Decimal(3)):
        yield f"low balance: {customer}"
    yield f"used: {usage(bank)['chat']}"
    yield f"expired: {bank.balance(EXPIRED).balance}"
    yield f"left: {bank.balance(account('total', 'ada')).balance}"


def main() -> None:
    cluster = Path(sys.argv[1] if len(sys.argv) > 1 else "raftbank-dev", "cluster.json")
    if not cluster.exists():
        sys.exit(__doc__)
    http = json.loads(cluster.read_text())["http"]
    with Bank(http["url"], http["token"]) as bank:
        for line in run(bank):
            print(line, flush=True)


if __name__ == "__main__":
    main()
