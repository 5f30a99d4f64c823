"""What callers pass: amounts, dates, transfers and the steps of a transaction, and their JSON."""
import datetime
import enum
import reprlib
from collections.abc import Mapping, Sequence, Sized
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Optional, TypeVar, Union

T = TypeVar("T")
Amount = Union[Decimal, int, str]
Day = Union[datetime.date, str]
# A value date, a time, a relative time such as "-7d", or a block height.
When = Union[datetime.date, datetime.datetime, str, int]
Metadata = Mapping[str, str]
# One account, or several in the order in which they pay.
Sources = Union[str, Sequence[str]]


class _Omitted(enum.Enum):
    OMITTED = enum.auto()

    def __repr__(self) -> str:
        return self.name


# The default of an argument whose absence means "everything". It cannot be None, because a failed lookup returns that.
OMITTED: Any = _Omitted.OMITTED


@dataclass(frozen=True)
class Transfer:
    """A transfer in a batch, a leg of linked transfers, or a step of a transaction.

    Only in a batch does it have an `id` (required), a `date` and `metadata` of its own. Only as a step can it have
    `force`; see `Bank.transfer`.
    """

    from_: str
    to: str
    amount: Amount
    memo: str = ""
    id: Optional[str] = None
    asset: Optional[str] = None
    date: Optional[Day] = None
    metadata: Optional[Metadata] = field(default=None, hash=False)
    force: bool = False


@dataclass(frozen=True)
class Draw:
    """A step that pays an amount from up to 8 accounts in order. Only the last may use its overdraft."""

    from_: Sources
    to: str
    amount: Amount
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class Sweep:
    """A step that moves whatever is available in up to 8 accounts, which may be nothing. It uses no overdraft."""

    from_: Sources
    to: str
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class NewHold:
    """A step that creates a hold. It is captured or voided by its `id`, which no request may have."""

    id: str
    from_: Sources  # up to 8 accounts, in order, as in a `Draw`
    to: str
    amount: Amount
    seconds: int
    memo: str = ""
    four_eyes: bool = False
    asset: Optional[str] = None


@dataclass(frozen=True)
class Capture:
    """A step that pays an amount of a hold. The remainder is released, unless `final` is false."""

    hold: str
    amount: Amount
    memo: str = ""
    asset: Optional[str] = None
    final: bool = True


@dataclass(frozen=True, init=False)
class CaptureAll:
    """A step that pays all that a hold still reserves."""

    hold: str
    memo: str
    asset: Optional[str]

    # Keywords only, so that an amount cannot end up as the memo.
    def __init__(self, hold: str, *, memo: str = "", asset: Optional[str] = None) -> None:
        vars(self).update(hold=hold, memo=memo, asset=asset)


@dataclass(frozen=True)
class Post:
    """The older name of `Capture`. Without an amount, it pays all that the hold still reserves."""

    hold: str
    amount: Amount = OMITTED
    memo: str = ""
    asset: Optional[str] = None
    final: bool = True


@dataclass(frozen=True)
class Adjust:
    """A step that sets the amount that a hold still reserves, the `seconds` from now until it expires, or both."""

    hold: str
    amount: Optional[Amount] = None
    seconds: Optional[int] = None
    asset: Optional[str] = None


@dataclass(frozen=True)
class Void:
    """A step that voids a hold."""

    hold: str


@dataclass(frozen=True)
class Refund:
    """A step that refunds a payment, or one `step` or leg of it (from 0). Without an amount, it refunds the rest."""

    payment: str
    amount: Amount = OMITTED
    memo: str = ""
    step: int = OMITTED
    asset: Optional[str] = None
    force: bool = False


@dataclass(frozen=True)
class Open:
    """A step that opens an account, which later steps may use. The account gets the transaction's metadata."""

    account: str
    asset: Optional[str] = None
    overdraft: Optional[Amount] = None


Step = Union[Transfer, Draw, Sweep, NewHold, Adjust, Capture, CaptureAll, Post, Void, Refund, Open]


def present(body: Mapping[str, Any]) -> dict[str, Any]:
    """Leaves out what is None."""
    return {name: value for name, value in body.items() if value is not None}


def given(name: str, value: T) -> Optional[T]:
    """None for an argument that was omitted. An empty argument is an error, because it would select everything."""
    if value is OMITTED:
        return None
    if value is None:
        raise TypeError(f"{name} is None, so nothing was sent. Pass a value, or omit {name} to include everything")
    if isinstance(value, Sized) and len(value.strip() if isinstance(value, str) else value) == 0:
        raise ValueError(f"{name} is empty, so nothing was sent. Pass a value, or omit {name} to include everything")
    return value


def flag_json(value: bool, default: bool) -> Optional[bool]:
    """None for the default, which the request leaves out."""
    if not isinstance(value, bool):  # "false" is true, and would overdraw an account
        raise TypeError(f"expected True or False, but got {reprlib.repr(value)}: nothing was sent")
    return None if value is default else value


def transfer_json(transfer: Transfer) -> dict[str, Any]:
    return present({"id": None if transfer.id is None else checked_id(transfer.id), "from": transfer.from_,
                    "to": transfer.to, "amount": amount_text(transfer.amount), "memo": transfer.memo,
                    "asset": transfer.asset, "date": when_text(transfer.date),
                    "metadata": metadata_json(transfer.metadata), "force": flag_json(transfer.force, False)})


def unforced(transfer: Transfer) -> Transfer:
    if transfer.force:
        raise ValueError("batches and linked transfers cannot be forced: use transfer() or transaction()")
    return transfer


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
    if isinstance(step, Capture):
        return step_json(Post(step.hold, captured_amount(step.amount), step.memo, step.asset, step.final))
    if isinstance(step, CaptureAll):
        return step_json(Post(step.hold, OMITTED, step.memo, step.asset))
    if isinstance(step, Void):
        return {"op": "void", "hold": step.hold}
    if isinstance(step, Open):
        return present({"op": "open", "account": step.account, "asset": step.asset,
                        "overdraft": amount_text(step.overdraft)})
    if isinstance(step, Adjust):
        return present({"op": "adjust", "hold": step.hold, "amount": amount_text(step.amount),
                        "expires_in_s": step.seconds, "asset": step.asset})
    if isinstance(step, (Draw, Sweep)):
        return _draw_json(step)
    body: dict[str, Any]
    if isinstance(step, NewHold):
        body = {"op": "hold", "id": checked_id(step.id), "from": sources_json(step.from_), "to": step.to,
                "amount": amount_text(step.amount), "expires_in_s": step.seconds, "four_eyes": step.four_eyes}
    elif isinstance(step, Post):
        body = {"op": "post", "hold": step.hold, "amount": amount_text(given("amount", step.amount)),
                "final": flag_json(step.final, True)}
    elif isinstance(step, Refund):
        body = {"op": "reverse", "request": step.payment, "amount": amount_text(given("amount", step.amount)),
                "step": given("step", step.step), "force": flag_json(step.force, False)}
    else:
        raise TypeError(f"{reprlib.repr(step)} is not a step: pass a Transfer, Draw, Sweep, NewHold, Adjust, Capture, "
                        "CaptureAll, Void, Refund or Open")
    return present({**body, "memo": step.memo, "asset": step.asset})


def captured_amount(amount: Optional[Amount]) -> Amount:
    if amount is None or amount == "":
        raise TypeError("a capture needs an amount, so nothing was sent. To capture all that is held, use capture_all "
                        "or the step CaptureAll")
    return amount


def sources_json(sources: Sources) -> Union[str, list[str]]:
    if not isinstance(sources, Sequence):  # a set has another order in the process that retries
        raise TypeError(f"{reprlib.repr(sources)} is neither an account nor a list of accounts")
    return sources if isinstance(sources, str) else list(sources)


def _draw_json(step: Union[Draw, Sweep]) -> dict[str, Any]:
    if isinstance(step, Draw) and step.amount is None:
        raise TypeError("a draw needs an amount; to move all that is available, use a sweep")
    sources = [step.from_] if isinstance(step.from_, str) else sources_json(step.from_)
    body = present({"from": sources, "to": step.to, "memo": step.memo, "asset": step.asset})
    if isinstance(step, Sweep):
        return {"op": "sweep", **body}
    return {"op": "draw", **body, "amount": amount_text(step.amount)}


def metadata_json(metadata: Optional[Metadata]) -> Optional[dict[str, str]]:
    for key, value in (metadata or {}).items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"metadata keys and values must be str, but got {reprlib.repr({key: value})}")
    return dict(metadata) if metadata else None


def when_text(when: Optional[When]) -> Optional[str]:
    if isinstance(when, int):
        return f"block:{when}"
    if isinstance(when, datetime.datetime):
        # This is what `strptime` makes of a day. As an instant, it would miss that whole day and backdated payments.
        if when.utcoffset() is None and when.time() == datetime.time():
            raise ValueError(f"{when} is an instant, but looks like a day. Pass its .date() for the day, or its "
                             ".astimezone() for the instant")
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
