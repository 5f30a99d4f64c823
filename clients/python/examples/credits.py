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
from itertools import count
from pathlib import Path

from raftbank import Bank, Capture, Draw, Event, IdReused, NewHold, Open, Refund, Refused, Step, Sweep, Transfer, Void

ISSUED, EXPIRED, POOL = "platform:issued", "platform:expired", "platform:quota"
# In the order in which they are spent.
GRANTS = ("lapsed", "promo", "plan", "paid")
# Longer than any call, and shorter than a day.
RESERVATION_S = 600
# How long the credit for a call stays reserved after its settlement was refused.
OVERDUE_S = 365 * 86_400
COLLECT_ATTEMPTS = 5


def key(*parts: object) -> str:
    """A name or id has at most 64 characters, which two UUIDs exceed."""
    return hashlib.sha256(json.dumps(parts, default=str).encode()).hexdigest()[:32]


def account(kind: str, customer: str) -> str:
    return f"{kind}:{customer}"


def attempts(id: str) -> Iterator[str]:
    """The ids of one write. Each is used only after the one before was refused, so at most one commits."""
    yield id
    yield from (f"{id}:{number}" for number in count(1))


def book(bank: Bank, steps: list[Step], id: str) -> None:
    """Executes a transaction once. A refusal is final for its id, so the next call makes a new attempt."""
    for attempt in attempts(id):
        try:
            bank.transaction(steps, id=attempt)
        except IdReused:
            # An attempt with other steps stands in the way only if it took effect.
            if bank.request(attempt).outcome == "committed":
                raise
        except Refused as refusal:
            if not refusal.duplicate:
                raise
        else:
            return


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
    book(bank, [Transfer(ISSUED, account(kind, customer), amount),
                Transfer(POOL, account("total", customer), amount)], key("grant", customer, reference))


def cap_account(customer: str, day: date) -> str:
    return account(f"cap{day.toordinal() % 2}", customer)


def start_day(bank: Bank, customer: str, day: date, cap: Decimal) -> None:
    """Call it before a day's first reservation. Only the first call for that day has an effect."""
    today = cap_account(customer, day)
    refill = [Transfer(POOL, today, cap)] if cap else []
    sign_up(bank, customer)
    # The cap may have changed since that first call.
    with suppress(IdReused):
        book(bank, [Sweep(today, POOL), *refill], key("cap", customer, day))


def reserve(bank: Bank, call: Call) -> None:
    """Raises `Refused` with `step` 0 if the credit is too low, and with 1 if the day's cap is."""
    bank.transaction([
        NewHold(call.key("total"), account("total", call.customer), POOL, call.estimate, RESERVATION_S),
        NewHold(call.key("cap"), cap_account(call.customer, call.day), POOL, call.estimate, RESERVATION_S),
    ], id=call.key("reserve"))


def settle(bank: Bank, call: Call, cost: Decimal) -> None:
    """Charges up to the estimate, and releases the rest. A call that failed has a cost of 0.

    After `Refused` the call is still owed: keep it, and settle it again once the cause is gone.
    """
    if cost == 0:
        # Holds that have expired need no release.
        with suppress(Refused):
            bank.transaction([Void(call.key("total")), Void(call.key("cap"))], id=call.key("settle"))
        return
    cost = min(cost, call.estimate)
    draw = Draw([account(kind, call.customer) for kind in GRANTS], f"usage:{call.product}", cost)
    steps: list[Step] = [draw, Capture(call.key("total"), cost), Capture(call.key("cap"), cost)]
    for attempt in attempts(call.key("settle")):
        try:
            bank.transaction(steps, id=attempt, metadata={"call": call.id})
        except Refused as refusal:
            if refusal.code == "pending_expired":
                # Charge without the hold that has expired. The cap's never outlasts the total's.
                unreserved = Transfer(account("total", call.customer), POOL, cost)
                steps = steps[:2] if refusal.step == 2 else [draw, unreserved]
            elif not refusal.duplicate:
                # Otherwise the same credit would admit call after call. It fails if the total is frozen or not held.
                with suppress(Refused):
                    bank.adjust(call.key("total"), seconds=OVERDUE_S)
                raise
        else:
            return


def refund(bank: Bank, call: Call) -> None:
    """Gives the credit for a settled call back, but not the day's cap."""
    settled = next(id for id in attempts(call.key("settle")) if bank.request(id).outcome == "committed")
    book(bank, [Refund(settled, step=0), Refund(settled, step=1)], call.key("refund"))


def expire(bank: Bank, customer: str, kind: str, period: str) -> None:
    """Ends a grant. Its account can take the next one as soon as this returns. After `Refused`, call it again."""
    book(bank, [Sweep(account(kind, customer), account("lapsed", customer))], key("expire", customer, kind, period))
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
