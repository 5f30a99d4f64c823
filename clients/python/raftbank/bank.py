"""The client: one method for each operation of the HTTP API."""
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
    """One transfer in a batch, where it needs an `id`, or one leg of linked transfers, which share an id."""

    from_: str
    to: str
    amount: Amount
    memo: str = ""
    id: Optional[str] = None
    asset: Optional[str] = None


class Bank:
    """A client for one raftbank gateway.

    Every write takes an `id`, its idempotency key: the ledger executes each id at most once, and ids never expire. If
    you omit it, a random one is generated and included in the result and in every error. A call retries with the same
    id for up to `timeout` seconds, then returns a result or raises a `BankError`.

    Methods that move money take an optional `asset`, such as "EUR". If the amount would be in a different asset,
    nothing is executed.

    A Bank is thread-safe. It keeps one connection for each concurrent call.
    """

    def __init__(self, url: str, token: str, *, timeout: float = 30.0, tls: Optional[ssl.SSLContext] = None) -> None:
        self._link = Link(url, token, tls)
        self._timeout = timeout

    def close(self) -> None:
        """Closes the connections. A later call reconnects."""
        self._link.close()

    def __enter__(self) -> "Bank":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # Payments

    def transfer(self, from_: str, to: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                 asset: Optional[str] = None) -> Committed:
        """Transfers money between two accounts."""
        return self._write("transfers", id, _transfer(Transfer(from_, to, amount, memo, asset=asset)))

    def transfers(self, transfers: Iterable[Transfer]) -> list[Union[Committed, Refused]]:
        """Submits a batch and returns each transfer's outcome, in order. Much faster than one call per transfer.

        Any error other than a refusal is raised, and the other transfers may have committed. Retry the whole batch;
        after a `WrongUsage`, first fix the transfer that it names.
        """
        rows = [_transfer(each) for each in transfers]
        if any("id" not in row for row in rows):
            raise ValueError("every transfer in a batch needs an id")
        parts = [rows[first:first + BATCH_MAX] for first in range(0, len(rows), BATCH_MAX)]
        answers = [each for part in parts for each in ask_many(self._link, self._timeout, "/v1/transfers/batch", part)]
        return [each if isinstance(each, Refused) else read(Committed, each) for each in answers]

    def linked(self, transfers: Iterable[Transfer], *, id: Optional[str] = None) -> Committed:
        """Executes several transfers atomically. Each sees the balances left by the previous ones."""
        rows = [_transfer(each) for each in transfers]
        if any("id" in row for row in rows):
            raise ValueError("linked transfers share one id: pass it to linked(), not to each Transfer")
        return self._write("transfers/linked", id, {"transfers": rows})

    def refund(self, payment: str, amount: Optional[Amount] = None, memo: str = "", *,
               id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Refunds part of a payment or, if `amount` is omitted, all that has not been refunded yet.

        Refunds can never total more than the original payment.
        """
        body = {"amount": _amount(amount), "memo": memo, "asset": asset}
        return self._write(f"requests/{quote(payment, safe='')}/reverse", id, body)

    reverse = refund

    def credit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
               asset: Optional[str] = None) -> Committed:
        """Deposits money into an account from outside the ledger."""
        return self._write("credits", id, {"account": account, "amount": _amount(amount), "memo": memo, "asset": asset})

    def debit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
              asset: Optional[str] = None) -> Committed:
        """Withdraws money from an account to outside the ledger."""
        return self._write("debits", id, {"account": account, "amount": _amount(amount), "memo": memo, "asset": asset})

    # Holds

    def hold(self, from_: str, to: str, amount: Amount, seconds: int, memo: str = "", *, four_eyes: bool = False,
             id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Reserves money until the hold is posted, voided or expires. With `four_eyes`, someone else must post it."""
        body = _transfer(Transfer(from_, to, amount, memo, asset=asset))
        return self._write("holds", id, {**body, "expires_in_s": seconds, "four_eyes": four_eyes})

    def post(self, hold: str, amount: Optional[Amount] = None, memo: str = "", *,
             id: Optional[str] = None, asset: Optional[str] = None) -> Committed:
        """Posts (captures) a hold in full or in part, and releases the remainder."""
        body = {"amount": _amount(amount), "memo": memo, "asset": asset}
        return self._write(f"holds/{quote(hold, safe='')}/post", id, body)

    def void(self, hold: str, *, id: Optional[str] = None) -> Committed:
        """Voids a hold, releasing the reserved money."""
        return self._write(f"holds/{quote(hold, safe='')}/void", id, {})

    # Accounts

    def open(self, account: str, *, asset: Optional[str] = None, overdraft: Optional[Amount] = None,
             id: Optional[str] = None) -> Committed:
        """Opens an account. Pass `asset` if the ledger has several. `overdraft` is an amount or "unlimited"."""
        return self._write("accounts", id, {"account": account, "asset": asset, "overdraft": _amount(overdraft)})

    def balance(self, account: str) -> Balance:
        """Returns an account's balance, reflecting every write acknowledged before the call."""
        return self._read(Balance, f"accounts/{quote(account, safe='')}")

    def accounts(self) -> Iterator[Account]:
        """Iterates over all accounts, ordered by name."""
        return self._pages(Account, "accounts", "accounts")

    def history(self, account: str) -> Iterator[Posting]:
        """Iterates over an account's history, oldest first, including refused requests."""
        return self._pages(Posting, f"accounts/{quote(account, safe='')}/history", "postings")

    def statement(self, account: str, from_: Optional[str] = None, to: Optional[str] = None) -> Statement:
        """Returns an account statement. `from_` and `to` are inclusive dates such as "2026-11-30"."""
        return self._read(Statement, f"accounts/{quote(account, safe='')}/statement", {"from": from_, "to": to})

    # The chain

    def request(self, id: str) -> Request:
        """Looks up a request and its outcome. To resolve an `Unknown`, retry the payment with the same id instead."""
        return self._read(Request, f"requests/{quote(id, safe='')}")

    def receipt(self, id: str) -> str:
        """Returns the text of a receipt: proof that the request is in the chain, verifiable offline."""
        return str(self._ask(f"requests/{quote(id, safe='')}/receipt")["receipt"])

    def status(self) -> Status:
        """Returns the status of the responding node, including its current leader."""
        return self._read(Status, "status")

    def events(self, after: Optional[str] = None, *, from_: int = 0, silence: float = 30.0) -> Iterator[Event]:
        """Streams events indefinitely, each once and in chain order, reconnecting as needed.

        `after` is the `cursor` of the last event you processed. If it is None, the stream starts at block `from_`. A
        connection that is idle for `silence` seconds is replaced; the gateway sends a keep-alive every 10 seconds.

        Raises `WrongUsage` with the code `unknown_cursor` if the cursor is not in this ledger, as after a restore
        from a backup.
        """
        if after == "":  # what a file has that was cut off: all events once more would be a bad surprise
            raise ValueError("`after` is empty: pass a cursor, or None to start at block `from_`")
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
        raise TypeError(f"id must be a str, but {reprlib.repr(id)} is of type {type(id).__name__}: nothing was sent")
    return id


def _amount(amount: Optional[Amount]) -> Optional[str]:
    """As the bank reads it. What is no amount at all is for the bank to say."""
    if amount is None or isinstance(amount, str):
        return amount
    if isinstance(amount, int) and not isinstance(amount, bool):
        return str(amount)
    if not isinstance(amount, Decimal):
        raise TypeError(f"{reprlib.repr(amount)} is a {type(amount).__name__}, which can be off by a cent: "
                        'pass Decimal("12.50"), "12.50" or an int')
    if not amount.is_finite() or abs(amount.adjusted()) > 40:  # written out, 1E+999999999 would fill the memory
        raise ValueError(f"{amount} is not a valid amount")
    return format(amount, "f")
