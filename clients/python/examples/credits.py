"""Prepaid credits for a metered service. docs/guide/credits.md explains each step.

Usage: DISPUTES_TOKEN=... python3 credits.py [DIRECTORY OF `bankctl dev up --asset EUR`]

Every write is safe to repeat, so the program can be interrupted and run again.
"""
from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from itertools import count
from pathlib import Path

from raftbank import Bank, Capture, Draw, Open, Refund, Refused, Step, Sweep, Transfer

MARKETING, USAGE, WORLD = "platform:marketing", "platform:usage", "world:EUR"
RESERVATION_S = 600  # longer than any call


@dataclass(frozen=True)
class Call:
    """Store it before you reserve, because a retry must have the same estimate."""

    id: str
    customer: str
    estimate: Decimal


def sources(customer: str) -> list[str]:
    """A customer's accounts, in the order in which they are spent."""
    return [f"promo:{customer}", f"cash:{customer}"]


def book(bank: Bank, step: Step, id: str) -> str:
    """Executes a step once, and returns the id under which it has committed.

    A refusal is final for its id, so each call makes one new attempt after those that were refused before.
    """
    attempts = (f"{id}.{number}" for number in count(1))
    while True:
        try:
            return bank.transaction([step], id=next(attempts)).id
        except Refused as refusal:
            if not refusal.duplicate:
                raise


def set_up(bank: Bank) -> None:
    bank.transaction([Open(MARKETING, "EUR", "unlimited"), Open(USAGE, "EUR")], id="platform")


def sign_up(bank: Bank, customer: str) -> None:
    bank.transaction([Open(account, "EUR") for account in sources(customer)], id=f"sign-up:{customer}")


def top_up(bank: Bank, customer: str, amount: Decimal, reference: str) -> str:
    """`reference` is the payment provider's id, so a repeated webhook pays once."""
    sign_up(bank, customer)
    return book(bank, Transfer(WORLD, f"cash:{customer}", amount), f"top-up:{reference}")


def grant(bank: Bank, customer: str, amount: Decimal, campaign: str) -> None:
    sign_up(bank, customer)
    book(bank, Transfer(MARKETING, f"promo:{customer}", amount), f"grant:{campaign}:{customer}")


def reserve(bank: Bank, call: Call) -> None:
    """Raises `Refused` if the customer cannot afford the call."""
    bank.hold(sources(call.customer), USAGE, call.estimate, RESERVATION_S, id=f"call:{call.id}")


def settle(bank: Bank, call: Call, cost: Decimal) -> str:
    """Charges up to the estimate, releases the rest, and returns the id of the charge.

    After `Refused` the call is still owed: keep it, and settle it again once the cause is gone.
    """
    cost = min(cost, call.estimate)
    try:
        return book(bank, Capture(f"call:{call.id}", cost), f"charge:{call.id}")
    except Refused as refusal:
        if refusal.code != "pending_expired":
            raise
    return book(bank, Draw(sources(call.customer), USAGE, cost), f"late:{call.id}")


def cancel(bank: Bank, call: Call) -> None:
    """Releases the credit of a call that costs nothing. The only possible refusal is that the hold has ended."""
    with suppress(Refused):
        bank.void(f"call:{call.id}", id=f"cancel:{call.id}")


def refund(bank: Bank, charge: str, amount: Decimal, ticket: str) -> None:
    book(bank, Refund(charge, amount), f"refund:{ticket}")


def charge_back(disputes: Bank, top_up: str, dispute: str) -> None:
    book(disputes, Refund(top_up, force=True), f"dispute:{dispute}")


def expire(bank: Bank, customer: str, run: str) -> bool:
    """Takes back the promotional credit. Returns False if calls still hold some of it, so that a later run is due."""
    book(bank, Sweep(f"promo:{customer}", MARKETING), f"expire:{run}:{customer}")
    return bank.balance(f"promo:{customer}").balance == 0


def run(bank: Bank, disputes: Bank) -> Iterator[str]:
    """Books the whole example, and reports each step."""
    def moved(id: str) -> str:
        return ", ".join(f"{each.amount} from {each.from_} to {each.to}" for each in bank.request(id).effects)

    set_up(bank)
    grant(bank, "ada", Decimal(5), "welcome")
    card = top_up(bank, "ada", Decimal(20), "card-1")

    first = Call("1", "ada", Decimal(8))
    reserve(bank, first)
    charge = settle(bank, first, Decimal(6))
    yield f"call: {moved(charge)}"
    refund(bank, charge, Decimal(4), "ticket-1")
    yield f"support refund: {moved('refund:ticket-1.1')}"

    second = Call("2", "ada", Decimal(2))
    reserve(bank, second)
    expire(bank, "ada", "june-1")
    yield f"call during the expiry: {moved(settle(bank, second, Decimal('1.50')))}"
    expire(bank, "ada", "june-2")
    yield f"expired: {moved('expire:june-1:ada.1')}, {moved('expire:june-2:ada.1')}"

    third = Call("3", "ada", Decimal(4))
    reserve(bank, third)
    charge_back(disputes, card, "case-1")
    yield f"call during a chargeback: {moved(settle(bank, third, Decimal(3)))}"
    try:
        reserve(bank, Call("4", "ada", Decimal(1)))
    except Refused as refusal:
        yield f"next call: {refusal.code}"

    for low in bank.accounts(prefix="cash:", max_balance="5.00"):
        yield f"low balance: {low.account} {low.balance}"


def main() -> None:
    cluster = Path(sys.argv[1] if len(sys.argv) > 1 else "raftbank-dev", "cluster.json")
    if not cluster.exists() or not os.environ.get("DISPUTES_TOKEN"):
        sys.exit(__doc__)
    http = json.loads(cluster.read_text())["http"]
    with Bank(http["url"], http["token"]) as bank, Bank(http["url"], os.environ["DISPUTES_TOKEN"]) as disputes:
        for line in run(bank, disputes):
            print(line, flush=True)


if __name__ == "__main__":
    main()
