"""Two months of a made-up furniture marketplace, written through the HTTP API."""

import json
import random
import time
from datetime import UTC, datetime, timedelta
from functools import cache
from http.client import HTTPConnection

from launcher import DevCluster

OPTIONS = ("--nodes", "1", "--asset", "EUR", "--asset", "USD")
SELLER, BUYER, FEES = "seller:oak-and-iron", "buyer:10482", "platform:fees"
SELLERS = [SELLER, "seller:nordlicht", "seller:atelier-9"]
BUYERS = [BUYER, "buyer:10517", "buyer:11093", "buyer:11260"]
GOODS = ["Walnut desk", "Oak bookshelf", "Linen armchair", "Floor lamp", "Dining table, 6 seats", "Wool rug"]
WEEK_S = 7 * 24 * 3600
# More than the whole suite takes.
SUITE_TIME = timedelta(minutes=10)


@cache
def began() -> datetime:
    """One moment for the whole run, even if midnight passes. An account's page shows the current month, so this waits
    for the next month rather than let it begin during the run."""
    while (now := datetime.now(UTC)).month != (now + SUITE_TIME).month:
        time.sleep(1)
    return now


def day(offset: int) -> str:
    return (began().date() + timedelta(days=offset)).isoformat()


def write(bank: DevCluster, route: str, key: str, body: dict[str, object], status: int = 201) -> None:
    connection = HTTPConnection(bank.url.removeprefix("http://"), timeout=60)
    headers = {"Authorization": f"Bearer {bank.token}", "Idempotency-Key": key}
    connection.request("POST", f"/v1/{route}", json.dumps(body), headers)
    answer = connection.getresponse()
    assert answer.status == status, f"{route} {key}: {answer.read()!r}"
    connection.close()


def order(bank: DevCluster, number: int, buyer: str, seller: str, euros: int, date: str | None) -> None:
    """A hold, and with a date its capture with a commission of 10 %."""
    metadata = {"order": f"SO-{number}", "channel": "web"}
    hold = {"from": buyer, "to": seller, "amount": str(euros), "memo": GOODS[number % len(GOODS)]}
    write(bank, "holds", f"order-{number}", {**hold, "expires_in_s": WEEK_S, "metadata": metadata})
    if date:
        fee = {"op": "transfer", "from": seller, "to": FEES, "amount": f"{euros / 10:.2f}", "memo": "Commission 10 %"}
        steps = [{"op": "post", "hold": f"order-{number}"}, fee]
        write(bank, "transactions", f"capture-{number}", {"steps": steps, "date": date, "metadata": metadata})


def fill(bank: DevCluster) -> None:
    chance = random.Random(1)
    for name in [*SELLERS, *BUYERS, FEES]:
        metadata = {"crm": f"C-{chance.randrange(10_000, 99_999)}", "country": "DE"}
        write(bank, "accounts", f"open-{name}", {"account": name, "asset": "EUR", "metadata": metadata})
    write(bank, "accounts", "open-usd", {"account": "platform:usd", "asset": "USD"})
    write(bank, "credits", "float", {"account": "platform:usd", "amount": "1250000", "date": day(-50)})
    for name in BUYERS:
        top_up = {"account": name, "amount": "25000", "memo": "Card top-up", "date": day(-50)}
        write(bank, "credits", f"top-up-{name}", top_up)
    for at in range(24):
        seller = SELLER if at % 2 else chance.choice(SELLERS)
        order(bank, 1000 + at, chance.choice(BUYERS), seller, chance.randrange(80, 1900), day(2 * at - 48))
    write(bank, "debits", "payout-31", {"account": SELLER, "amount": "4000", "memo": "Payout", "date": day(-9)})
    order(bank, 1044, BUYER, SELLER, 1250, day(0))
    steps = [{"op": "reverse", "request": "capture-1044", "step": step, "amount": amount, "memo": "Scratched top"}
             for step, amount in [(1, "25"), (0, "250")]]
    write(bank, "transactions", "refund-1044", {"steps": steps, "metadata": {"ticket": "T-5531"}})
    order(bank, 1045, BUYER, SELLER, 640, None)
    for key, seller, amount in [("payout-32", SELLER, "5200"), ("payout-33", SELLERS[1], "300")]:
        payout = {"from": seller, "to": "world:EUR", "amount": amount, "memo": "Weekly payout to the bank account"}
        write(bank, "holds", key, {**payout, "expires_in_s": WEEK_S, "four_eyes": True})
    write(bank, "debits", "payout-34", {"account": SELLER, "amount": "99000", "memo": "Payout"}, status=422)
    rent = {"from": SELLER, "to": FEES, "amount": "49", "memo": "Shop subscription", "date": day(20)}
    write(bank, "transfers", "subscription-7", rent)
