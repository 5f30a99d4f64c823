"""One month of a small marketplace. docs/guide/marketplace.md explains each step.

Usage: APPROVER_TOKEN=... DISPUTES_TOKEN=... python3 marketplace.py [DIRECTORY OF `bankctl dev up --asset EUR`]

Every write has a fixed id, so the program can be interrupted and run again: nothing is paid twice.
"""
import json
import os
import sys
from collections.abc import Callable, Iterator
from decimal import Decimal
from pathlib import Path

from raftbank import Bank, BankError, CaptureAll, Refund, Step, Transfer

BUYER, SELLER = "buyer:ada", "seller:pottery"
ESCROW, FEES, PAYOUTS = "platform:escrow", "platform:fees", "platform:payouts"
FEE_RATE = Decimal("0.10")
DAY_S = 24 * 3600
ORDER = {"order": "17"}


def fee(amount: Decimal) -> Decimal:
    return (amount * FEE_RATE).quantize(Decimal("0.01"))


def sale(order: str, price: Decimal) -> list[Step]:
    """No step takes money from the seller, so a seller's debt cannot decline a buyer."""
    return [CaptureAll(order), Transfer(ESCROW, SELLER, price - fee(price)), Transfer(ESCROW, FEES, fee(price))]


def outcome(attempt: Callable[[], object], expected: str) -> str:
    """Runs a write that must fail in this way."""
    try:
        attempt()
    except BankError as error:
        if error.code != expected:
            raise
        return error.code
    raise RuntimeError(f"the write succeeded, but {expected} was expected")


def month(bank: Bank, approver: Bank, disputes: Bank) -> Iterator[str]:
    """Books November 2025, and reports each step."""
    for account in (BUYER, SELLER, ESCROW, FEES, PAYOUTS):
        bank.open(account, id=f"open:{account}")
    bank.deposit(BUYER, "150.00", "card payment", id="top-up-1", date="2025-11-03")
    yield "top-up: 150.00"

    price = Decimal("100.00")
    bank.hold(BUYER, ESCROW, price, 7 * DAY_S, "five mugs", id="order-17", metadata=ORDER)
    yield f"hold: {price}"

    capture = bank.transaction(sale("order-17", price), id="capture-17", date="2025-11-05", metadata=ORDER)
    yield f"capture: {capture.effects[0].amount}, fee {fee(price)}"

    broken = Decimal("40.00")
    bank.transaction([Refund("capture-17", fee(broken), step=2), Refund("capture-17", broken - fee(broken), step=1),
                      Refund("capture-17", broken, "two broke", step=0)],
                     id="refund-17", date="2025-11-12", metadata=ORDER)
    excess = outcome(lambda: bank.refund("capture-17", "60.01", step=0, dry_run=True), "exceeds_original")
    yield f"refund: {broken}; another 60.01: {excess}"

    bank.hold(SELLER, PAYOUTS, "50.00", 3 * DAY_S, "payout", four_eyes=True, id="payout-1")
    alone = outcome(lambda: bank.capture_all("payout-1", id="payout-1:alone"), "same_author")
    approved = approver.capture_all("payout-1", id="payout-1:approved", date="2025-11-20")
    bank.withdraw(PAYOUTS, "50.00", "bank transfer", id="payout-1:sent", date="2025-11-20")
    yield f"payout: {alone} without approval, then captured by {bank.request(approved.id).by}"

    disputes.transaction([Refund("capture-17", force=True), Refund("top-up-1", "60.00", "chargeback", force=True)],
                         id="dispute-17", date="2025-11-24", metadata=ORDER)
    yield f"the seller after a chargeback: {bank.balance(SELLER, at='2025-11-24').balance}"

    bank.hold(BUYER, ESCROW, "10.00", 7 * DAY_S, "a saucer", id="order-18")
    bank.transaction(sale("order-18", Decimal("10.00")), id="capture-18", date="2025-11-25")
    yield f"after the next sale: {bank.balance(SELLER, at='2025-11-25').balance}"

    bank.transaction([Refund("payout-1:sent"), Refund("payout-1")], id="payout-1:bounced", date="2025-11-26")
    yield f"after the payout has bounced: {bank.balance(SELLER, at='2025-11-26').balance}"

    bank.freeze(SELLER, id="freeze-1", metadata={"case": "4711"})
    frozen = outcome(lambda: bank.hold(SELLER, PAYOUTS, "4.00", DAY_S, four_eyes=True, id="payout-2"), "account_frozen")
    yield f"payout from a frozen seller: {frozen}"

    bank.close_period("2025-11-30", id="close-2025-11")
    late = outcome(lambda: bank.deposit(BUYER, "5.00", id="top-up-2", date="2025-11-29"), "period_closed")
    yield f"late entry: {late}"

    yield f"order 17: {', '.join(found.id for found in bank.search(metadata=ORDER))}"
    for row in bank.trial_balance("2025-11-30").accounts:
        yield f"{row.account:<18}{row.balance:>8}"


def main() -> None:
    cluster = Path(sys.argv[1] if len(sys.argv) > 1 else "raftbank-dev", "cluster.json")
    tokens = [os.environ.get(name, "") for name in ("APPROVER_TOKEN", "DISPUTES_TOKEN")]
    if not cluster.exists() or not all(tokens):
        sys.exit(__doc__)
    http = json.loads(cluster.read_text())["http"]
    url = http["url"]
    with Bank(url, http["token"]) as bank, Bank(url, tokens[0]) as approver, Bank(url, tokens[1]) as disputes:
        for line in month(bank, approver, disputes):
            print(line, flush=True)
        Path("november.journal").write_text(bank.export("hledger", "2025-11-01", "2025-11-30"), encoding="utf-8")


if __name__ == "__main__":
    main()
