"""A guest with a wallet, written through the HTTP API: every kind of step that the marketplace lacks."""

from launcher import DevCluster
from market import FEES, WEEK_S, day, write

PROMO, CASH, HOTEL = "wallet:ada:promo", "wallet:ada:cash", "hotel:seeblick"


def steps(bank: DevCluster, key: str, *steps: dict[str, object]) -> None:
    write(bank, "transactions", key, {"steps": steps})


def fill(bank: DevCluster) -> None:
    """Needs the account FEES."""
    opened = [{"op": "open", "account": name, "asset": "EUR"} for name in (PROMO, CASH, HOTEL)]
    steps(bank, "onboard-ada", *opened, {"op": "transfer", "from": "world:EUR", "to": PROMO, "amount": "20"})
    write(bank, "credits", "top-up-ada", {"account": CASH, "amount": "900", "memo": "Card top-up", "date": day(0)})
    steps(bank, "dinner-88", {"op": "draw", "from": [PROMO, CASH], "to": HOTEL, "amount": "64.50", "memo": "Dinner"})
    stay = {"from": CASH, "to": HOTEL, "amount": "300", "memo": "Room 214, 3 nights", "expires_in_s": WEEK_S}
    write(bank, "holds", "stay-214", {**stay, "metadata": {"booking": "B-77120"}})
    steps(bank, "extend-214", {"op": "adjust", "hold": "stay-214", "amount": "480", "expires_in_s": 2 * WEEK_S})
    for night in (1, 2):
        capture = {"op": "post", "hold": "stay-214", "amount": "120", "final": False, "memo": f"Night {night}"}
        fee = {"op": "transfer", "from": HOTEL, "to": FEES, "amount": "3.60", "memo": "Card fee"}
        steps(bank, f"night-{night}", capture, fee)
    write(bank, "accounts/wallet:ada:promo/freeze", "freeze-promo", {})
    bank.bankctl("transfer", PROMO, FEES, "15", "--force", "--id", "chargeback-fee")
