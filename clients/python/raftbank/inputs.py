"""What callers pass: amounts, dates, transfers and the steps of a transaction, and their JSON."""
import datetime
import reprlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Optional, Union

Amount = Union[Decimal, int, str]
Day = Union[datetime.date, str]
# A value date, a time, a relative time such as "-7d", or a block height.
When = Union[datetime.date, datetime.datetime, str, int]
Metadata = Mapping[str, str]


@dataclass(frozen=True)
class Transfer:
    """A transfer in a batch, a leg of linked transfers, or a step of a transaction.

    Only in a batch does it have an `id` (required), a `date` and `metadata` of its own.
    """

    from_: str
    to: str
    amount: Amount
    memo: str = ""
    id: Optional[str] = None
    asset: Optional[str] = None
    date: Optional[Day] = None
    metadata: Optional[Metadata] = field(default=None, hash=False)


@dataclass(frozen=True)
class NewHold:
    """A step that creates a hold. It is posted or voided by its `id`, which no request may have."""

    id: str
    from_: str
    to: str
    amount: Amount
    seconds: int
    memo: str = ""
    four_eyes: bool = False
    asset: Optional[str] = None


@dataclass(frozen=True)
class Post:
    """A step that posts (captures) a hold in full or in part, and releases the remainder."""

    hold: str
    amount: Optional[Amount] = None
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class Void:
    """A step that voids a hold."""

    hold: str


@dataclass(frozen=True)
class Refund:
    """A step that refunds a payment, or one `step` or leg of it (from 0). Without an amount, it refunds the rest."""

    payment: str
    amount: Optional[Amount] = None
    memo: str = ""
    step: Optional[int] = None
    asset: Optional[str] = None


Step = Union[Transfer, NewHold, Post, Void, Refund]


def present(body: Mapping[str, Any]) -> dict[str, Any]:
    """Leaves out what is None, so that an older gateway sees only the fields that are used."""
    return {name: value for name, value in body.items() if value is not None}


def transfer_json(transfer: Transfer) -> dict[str, Any]:
    return present({"id": None if transfer.id is None else checked_id(transfer.id), "from": transfer.from_,
                    "to": transfer.to, "amount": amount_text(transfer.amount), "memo": transfer.memo,
                    "asset": transfer.asset, "date": when_text(transfer.date),
                    "metadata": metadata_json(transfer.metadata)})


def leg_json(transfer: Transfer, method: str) -> dict[str, Any]:
    """A transfer that is part of one request."""
    body = transfer_json(transfer)
    for name in ("id", "date", "metadata"):
        if name in body:
            raise ValueError(f"these transfers share one {name}: pass it to {method}(), not to each Transfer")
    return body


def step_json(step: Step) -> dict[str, Any]:
    if isinstance(step, Transfer):
        return {"op": "transfer", **leg_json(step, "transaction")}
    if isinstance(step, Void):
        return {"op": "void", "hold": step.hold}
    body: dict[str, Any]
    if isinstance(step, NewHold):
        body = {"op": "hold", "id": checked_id(step.id), "from": step.from_, "to": step.to,
                "expires_in_s": step.seconds, "four_eyes": step.four_eyes}
    elif isinstance(step, Post):
        body = {"op": "post", "hold": step.hold}
    elif isinstance(step, Refund):
        body = {"op": "reverse", "request": step.payment, "step": step.step}
    else:
        raise TypeError(f"{reprlib.repr(step)} is not a step: pass a Transfer, NewHold, Post, Void or Refund")
    return present({**body, "amount": amount_text(step.amount), "memo": step.memo, "asset": step.asset})


def metadata_json(metadata: Optional[Metadata]) -> Optional[dict[str, str]]:
    for key, value in (metadata or {}).items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"metadata keys and values must be str, but got {reprlib.repr({key: value})}")
    return dict(metadata) if metadata else None


def when_text(when: Optional[When]) -> Optional[str]:
    if isinstance(when, datetime.datetime):
        # Without an offset, the gateway would read it in its own time zone.
        return (when if when.utcoffset() is not None else when.astimezone()).isoformat(timespec="milliseconds")
    return None if when is None else str(when)


def checked_id(id: object) -> str:
    if not isinstance(id, str):
        raise TypeError(f"id must be a str, but {reprlib.repr(id)} is of type {type(id).__name__}: nothing was sent")
    return id


def amount_text(amount: Optional[Amount]) -> Optional[str]:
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
