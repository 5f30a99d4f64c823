"""A wallet with promotional credit and a card. docs/guide/wallets.md explains each step.

Usage: DISPUTES_TOKEN=... [ADA_TOKEN=...] python3 wallet.py [DIRECTORY OF `bankctl dev up --asset EUR`]

No amount is computed from a balance: the ledger decides it as it executes the write, so nothing can race with a read.
Every write has a fixed id, so the program can be interrupted and run again: nothing is paid twice.
"""
from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path

from raftbank import Bank, BankError, Committed, Effect, Open, Refused, Transfer

MARKETING, SHOP, HOTEL, FEES = "platform:marketing", "merchant:shop", "merchant:hotel", "platform:fees"
SHOPPERS = [f"c{number}" for number in range(20)]
DAY_S = 24 * 3600


def moved(result: Committed) -> str:
    return ", ".join(f"{effect.amount} from {effect.from_} to {effect.to}" for effect in result.effects)


def onboard(bank: Bank, name: str) -> None:
    """Opens a customer's accounts with a welcome credit, all or nothing. The first top-up follows."""
    promo, cash = f"promo:{name}", f"cash:{name}"
    bank.transaction([Open(promo), Open(cash), Transfer(MARKETING, promo, "10.00", "welcome credit")],
                     id=f"onboard:{name}", metadata={"kyc": "pending"})
    bank.annotate(cash, {"kyc": "passed"}, id=f"kyc:{name}")
    bank.deposit(cash, "200.00", "card top-up", id=f"top-up:{name}")


def buy(bank: Bank, name: str, price: str, order: str) -> Committed:
    """Spends promotional credit first, then cash."""
    return bank.draw([f"promo:{name}", f"cash:{name}"], SHOP, price, id=order)


def cash_out(ada: Bank) -> None:
    """Fails, because the customer's token may pay only merchants."""
    ada.transfer("promo:ada", "cash:ada", "10.00", id="ada:cash-out")


def stay_at_hotel(bank: Bank) -> Iterator[str]:
    """One authorization, from check-in to check-out."""
    bank.hold("cash:ada", HOTEL, "100.00", 3 * DAY_S, "two nights", id="stay")
    raised = bank.adjust("stay", "170.00", seconds=7 * DAY_S, id="stay:longer")
    yield f"hold: 100.00, raised to {raised.effects[0].amount}"

    bank.capture("stay", "60.00", "first night", final=False, id="stay:night-1")
    bank.capture("stay", "15.00", "minibar", final=False, id="stay:minibar")
    bank.capture("stay", "90.00", "two more nights", id="stay:check-out")
    stay = bank.request("stay").hold
    assert stay is not None
    yield f"captured in three parts: {stay.posted}"

    refund = bank.refund("stay:minibar", id="stay:minibar:refund")
    yield f"minibar refunded: {moved(refund)}"


def charge_back(bank: Bank, disputes: Bank) -> Iterator[str]:
    """The card's issuer takes back a top-up that the customer has spent."""
    bank.freeze("cash:ada", id="dispute-1:freeze")
    try:
        bank.refund("top-up:ada", id="dispute-1:unforced")
    except Refused as refusal:
        yield f"plain refund of the top-up: {refusal.code}"

    chargeback = disputes.refund("top-up:ada", memo="chargeback", force=True, id="dispute-1")
    disputes.transfer("cash:ada", FEES, "15.00", "chargeback fee", force=True, id="dispute-1:fee")
    yield f"chargeback: {moved(chargeback)}"


def expire_credit(bank: Bank, name: str) -> list[Effect]:
    """Takes back whatever is left of a customer's promotional credit."""
    return bank.sweep(f"promo:{name}", MARKETING, "credit expired", id=f"expiry-1:{name}").effects


def end_promotion(bank: Bank) -> Iterator[str]:
    """Sweeps the credit while the customers are spending it, then runs the job again, as after a crash."""
    with ThreadPoolExecutor(max_workers=4) as customers:
        purchases = [customers.submit(buy, bank, name, "3.00", f"order:{name}:{number}")
                     for name in SHOPPERS for number in range(5)]
        first = [expire_credit(bank, name) for name in SHOPPERS]
        paid = [purchase.result() for purchase in purchases]
    spent = sum(effect.amount for each in paid for effect in each.effects if effect.from_.startswith("promo:"))
    expired = sum(effect.amount for effects in first for effect in effects)
    yield f"sweep of {len(first)} accounts during {len(paid)} purchases: {spent + expired} of credit spent or expired"

    second = [expire_credit(bank, name) for name in SHOPPERS]
    yield f"second sweep: {'the same' if second == first else 'different'} amounts"


def run(bank: Bank, disputes: Bank, ada: Bank | None = None) -> Iterator[str]:
    """Books the whole example, and reports each step. `ada` has that customer's own token."""
    bank.transaction([Open(MARKETING, overdraft="unlimited"), Open(SHOP), Open(HOTEL), Open(FEES)], id="platform")
    for name in ["ada", *SHOPPERS]:
        onboard(bank, name)
    yield f"onboarded: {1 + len(SHOPPERS)} customers"

    if ada:
        try:
            cash_out(ada)
        except BankError as denial:
            yield f"turning credit into cash: {denial.code}"
    yield f"purchase: {moved(buy(ada or bank, 'ada', '30.00', 'ada:order'))}"
    yield f"partial refund: {moved(bank.refund('ada:order', '5.00', id='order:ada:refund'))}"

    yield from stay_at_hotel(bank)
    yield from charge_back(bank, disputes)
    yield from end_promotion(bank)

    yield f"credit outstanding: {bank.totals('promo:')[0].positive}"
    for account in ("cash:ada", HOTEL, SHOP, FEES):
        yield f"{account:<16}{bank.balance(account).balance:>8}"


def main() -> None:
    cluster = Path(sys.argv[1] if len(sys.argv) > 1 else "raftbank-dev", "cluster.json")
    if not cluster.exists() or not os.environ.get("DISPUTES_TOKEN"):
        sys.exit(__doc__)
    http = json.loads(cluster.read_text())["http"]
    url, ada_token = http["url"], os.environ.get("ADA_TOKEN")
    customer = Bank(url, ada_token) if ada_token else nullcontext()
    with Bank(url, http["token"]) as bank, Bank(url, os.environ["DISPUTES_TOKEN"]) as disputes, customer as ada:
        for line in run(bank, disputes, ada):
            print(line, flush=True)
        Path("wallet.journal").write_text(bank.export("hledger"), encoding="utf-8")


if __name__ == "__main__":
    main()
