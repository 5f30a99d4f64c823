"""What a buyer's own token can see and do. Run marketplace.py first; docs/guide/marketplace.md explains both.

Usage: BUYER_TOKEN=... python3 buyer.py URL
"""
import os
import sys
from collections.abc import Iterator

from raftbank import Bank, BankError


def visit(buyer: Bank) -> Iterator[str]:
    """Uses a token with the `spend` role for the account buyer:ada, and reports each step."""
    # The commission is a step of the same transaction, but between other accounts.
    yield f"steps of capture-17: {', '.join(step.op for step in buyer.request('capture-17').steps)}"

    tip = buyer.transfer("buyer:ada", "seller:pottery", "2.00", "tip", id="ada:tip-1", dry_run=True)
    yield f"a tip would leave: {tip.balances['buyer:ada']}"

    try:
        buyer.refund("capture-17", step=0, id="ada:refund-1")
    except BankError as error:
        yield f"refunding her own purchase: {error.code}"


def main() -> None:
    if len(sys.argv) != 2 or not os.environ.get("BUYER_TOKEN"):
        sys.exit(__doc__)
    with Bank(sys.argv[1], os.environ["BUYER_TOKEN"]) as buyer:
        print("\n".join(visit(buyer)))


if __name__ == "__main__":
    main()
