"""The bank, as a program sees it: one method for each thing that it can do."""
import reprlib
import secrets
import ssl
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Optional, TypeVar, Union
from urllib.parse import quote, urlencode

from .answers import Account, Balance, Committed, Event, Posting, Request, Statement, Status, read
from .asking import ask, ask_many
from .errors import Refused
from .events import follow
from .link import Link

Amount = Union[Decimal, int, str]
T = TypeVar("T")

# Payments that travel together: they fit into one request, however long their memos are.
BATCH_MAX = 1_000


@dataclass(frozen=True)
class Transfer:
    """A payment of a batch, which needs an `id`, or one of linked transfers, which share one."""

    from_: str
    to: str
    amount: Amount
    memo: str = ""
    id: Optional[str] = None
    asset: Optional[str] = None


class Bank:
    """A bank behind its gateway.

    Every method that changes something takes an `id`, and the bank executes each id once, for ever. If you give none,
    it is random; it stands in the answer and in every error. Each call sends itself again under its id, for up to
    `timeout` seconds. It ends with an answer or a `BankError`.

    Methods that move money take an `asset`, such as "EUR". If the amount would be in another one, nothing is executed.

    Threads can share a Bank. It keeps a connection for each call that is under way at the same time.
    """

    def __init__(self, url: str, token: str, *, timeout: float = 30.0, tls: Optional[ssl.SSLContext] = None) -> None:
        self._link = Link(url, token, tls)
        self._timeout = timeout

    def close(self) -> None:
        """Closes the connections. A later call opens one again."""
        self._link.close()

    def __enter__(self) -> "Bank":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # Payments

    def transfer(self, from_: str, to: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                 asset: Optional[str] = None) -> Committed:
        """Moves money."""
        return self._write("transfers", id, _transfer(Transfer(from_, to, amount, memo, asset=asset)))

    def transfers(self, transfers: Iterable[Transfer]) -> list[Union[Committed, Refused]]:
        """Many payments, and what the bank decided for each, in their order. Much faster than one after the other.

        If something else happens to one of them, that is raised, and the others may be done. So call again with all of
        them; after a `WrongUsage`, correct the one that it names first.
        """
        rows = [_transfer(each) for each in transfers]
        if any("id" not in row for row in rows):
            raise ValueError("each transfer of a batch needs an id")
        parts = [rows[first:first + BATCH_MAX] for first in range(0, len(rows), BATCH_MAX)]
        answers = [each for part in parts for each in ask_many(self._link, self._timeout, "/v1/transfers/batch", part)]
        return [each if isinstance(each, Refused) else read(Committed, each) for each in answers]

    def linked(self, transfers: Iterable[Transfer], *, id: Optional[str] = None) -> Committed:
        """Several transfers as one: all of them or none. Each sees what those before it left."""
        rows = [_transfer(each) for each in transfers]
        if any("id" in row for row in rows):
            raise ValueError("linked transfers have one id together")
        return self._write("transfers/linked", id, {"transfers": rows})

    def refund(self, payment: str, amount: Optional[Amount] = None, memo: str = "", *,
               id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Gives money back along a payment: a part of it, or without an amount what is left of it.

        That is all of it, less what went back before. So never more goes back than went.
        """
        body = {"amount": _amount(amount), "memo": memo, "asset": asset}
        return self._write(f"requests/{quote(payment, safe='')}/reverse", id, body)

    reverse = refund

    def credit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
               asset: Optional[str] = None) -> Committed:
        """Cash comes in."""
        return self._write("credits", id, {"account": account, "amount": _amount(amount), "memo": memo, "asset": asset})

    def debit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
              asset: Optional[str] = None) -> Committed:
        """Cash goes out."""
        return self._write("debits", id, {"account": account, "amount": _amount(amount), "memo": memo, "asset": asset})

    # Money that is held first

    def hold(self, from_: str, to: str, amount: Amount, seconds: int, memo: str = "", *, four_eyes: bool = False,
             id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Holds money until it is posted or voided, or the time is over. `four_eyes`: somebody else has to post it."""
        body = _transfer(Transfer(from_, to, amount, memo, asset=asset))
        return self._write("holds", id, {**body, "expires_in_s": seconds, "four_eyes": four_eyes})

    def post(self, hold: str, amount: Optional[Amount] = None, memo: str = "", *,
             id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Takes the money that the hold with this id has, all of it or less. The rest is free again."""
        body = {"amount": _amount(amount), "memo": memo, "asset": asset}
        return self._write(f"holds/{quote(hold, safe='')}/post", id, body)

    def void(self, hold: str, *, id: Optional[str] = None) -> Committed:
        """Frees the money that the hold with this id has."""
        return self._write(f"holds/{quote(hold, safe='')}/void", id, {})

    # Accounts

    def open(self, account: str, *, asset: Optional[str] = None, overdraft: Optional[Amount] = None,
             id: Optional[str] = None) -> Committed:
        """Opens an account. `asset`: if the bank has several. `overdraft`: an amount, or "unlimited"."""
        return self._write("accounts", id, {"account": account, "asset": asset, "overdraft": _amount(overdraft)})

    def balance(self, account: str) -> Balance:
        """What an account has, with all that was confirmed before you ask."""
        return self._read(Balance, f"accounts/{quote(account, safe='')}")

    def accounts(self) -> Iterator[Account]:
        """All accounts, by name."""
        return self._pages(Account, "accounts", "accounts")

    def history(self, account: str) -> Iterator[Posting]:
        """All that happened to an account, the oldest first. What the bank refused is there, too."""
        return self._pages(Posting, f"accounts/{quote(account, safe='')}/history", "postings")

    def statement(self, account: str, from_: Optional[str] = None, to: Optional[str] = None) -> Statement:
        """Opening balance, movements, closing balance. Both ends are dates such as "2026-11-30", and belong to it."""
        return self._read(Statement, f"accounts/{quote(account, safe='')}/statement", {"from": from_, "to": to})

    # The chain

    def request(self, id: str) -> Request:
        """A request, and what came of it. To learn whether a payment was made, send it again instead."""
        return self._read(Request, f"requests/{quote(id, safe='')}")

    def receipt(self, id: str) -> str:
        """The proof that a request is in the chain, as a file that anyone can check."""
        return str(self._ask(f"requests/{quote(id, safe='')}/receipt")["receipt"])

    def status(self) -> Status:
        """The node that answers, and whom it follows."""
        return self._read(Status, "status")

    def events(self, after: Optional[str] = None, *, from_: int = 0, silence: float = 30.0) -> Iterator[Event]:
        """All that happens, for ever: each event once, in the order of the chain, over as many connections as it takes.

        `after` is the `cursor` of the last event that you have. With None, the events begin with the block `from_`. A
        connection that is silent for `silence` seconds is given up; the gateway says something every 10.

        Raises `WrongUsage` with the code `unknown_cursor` if the cursor is not in this ledger, as after a restore
        from a backup.
        """
        if after == "":  # what a file has that was cut off: all events once more would be a bad surprise
            raise ValueError("`after` is empty, and no cursor: to begin with the block `from_`, give None")
        events = follow(self._link, f"/v1/events?from={from_}", after, silence)
        return (read(Event, {**body, "cursor": cursor}) for cursor, body in events)

    def _ask(self, path: str, query: Optional[Mapping[str, Optional[str]]] = None) -> dict[str, Any]:
        given = urlencode({name: value for name, value in (query or {}).items() if value is not None})
        return ask(self._link, self._timeout, "GET", f"/v1/{path}{'?' if given else ''}{given}")

    def _read(self, kind: type[T], path: str, query: Optional[Mapping[str, Optional[str]]] = None) -> T:
        return read(kind, self._ask(path, query))

    def _pages(self, kind: type[T], path: str, rows: str) -> Iterator[T]:
        after = None
        while True:
            page = self._ask(path, {"after": after, "limit": "1000"})
            yield from (read(kind, row) for row in page[rows])
            after = page["next"]
            if after is None:
                return

    def _write(self, path: str, id: Optional[str], body: Mapping[str, Any]) -> Committed:
        given = {name: value for name, value in body.items() if value is not None}
        id = secrets.token_hex(16) if id is None else _id(id)
        return read(Committed, ask(self._link, self._timeout, "POST", f"/v1/{path}", given, id))


def _transfer(transfer: Transfer) -> dict[str, Any]:
    body = {"from": transfer.from_, "to": transfer.to, "amount": _amount(transfer.amount), "memo": transfer.memo}
    if transfer.asset is not None:
        body["asset"] = transfer.asset
    return body if transfer.id is None else {"id": _id(transfer.id), **body}


def _id(id: object) -> str:
    if not isinstance(id, str):
        raise TypeError(f"an id is a str, and {reprlib.repr(id)} is of type {type(id).__name__}: nothing was sent")
    return id


def _amount(amount: Optional[Amount]) -> Optional[str]:
    """As the bank reads it. What is no amount at all is for the bank to say."""
    if amount is None or isinstance(amount, str):
        return amount
    if isinstance(amount, int) and not isinstance(amount, bool):
        return str(amount)
    if not isinstance(amount, Decimal):
        raise TypeError(f"{reprlib.repr(amount)} is a {type(amount).__name__}, which can be off by a cent: "
                        'give Decimal("12.50"), "12.50" or a whole number')
    if not amount.is_finite() or abs(amount.adjusted()) > 40:  # written out, 1E+999999999 would fill the memory
        raise ValueError(f"{amount} is no amount")
    return format(amount, "f")
