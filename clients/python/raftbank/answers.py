"""Response types. Amounts are decimals; fields that do not apply are None or empty."""
import dataclasses
import functools
import typing
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Optional, TypeVar

T = TypeVar("T")
_hints: Callable[[Any], dict[str, Any]] = functools.cache(typing.get_type_hints)  # slow, and needed for each event


@dataclass(frozen=True)
class Committed:
    """A durably committed request."""

    id: str
    height: int  # of its block
    index: int  # its position in the block
    duplicate: bool  # an earlier call with the same id had already committed it
    balances: Mapping[str, Decimal] = field(default_factory=dict)  # current balances of the affected accounts


@dataclass(frozen=True)
class Account:
    """An account."""

    account: str  # its name
    balance: Decimal
    asset: Optional[str] = None
    overdraft: Optional[str] = None  # an amount, or "unlimited"
    closed: bool = False


@dataclass(frozen=True)
class Balance(Account):
    """An account's current balance."""

    held: Decimal = Decimal(0)  # reserved by open holds
    available: Decimal = Decimal(0)  # the amount that can be spent


@dataclass(frozen=True)
class Movement:
    """A movement of money between two accounts."""

    from_: str
    to: str
    amount: Decimal
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class Hold(Movement):
    """A hold (pending transfer), open or resolved."""

    id: str = ""
    status: str = ""  # "pending", "posted", "voided" or "expired"
    expires_ms: int = 0


@dataclass(frozen=True)
class Request:
    """A request with its outcome. Its verb determines which optional fields are set."""

    id: str
    verb: str  # "transfer", "credit", "pending", "post", "reverse", …
    outcome: str  # "committed", or the refusal code
    height: int
    time_ms: int
    by: str = ""  # the name of the token that submitted it
    from_: Optional[str] = None
    to: Optional[str] = None
    account: Optional[str] = None
    amount: Optional[Decimal] = None
    asset: Optional[str] = None
    memo: str = ""
    transfers: list[Movement] = field(default_factory=list)  # the legs of a linked request
    reverses: Optional[str] = None  # the id of the payment that it refunds
    returned: Optional[str] = None  # how much of it was refunded; "all" for linked transfers
    hold: Optional[Hold] = None  # the hold that was created, posted, voided or expired

    @property
    def returned_amount(self) -> Optional[Decimal]:
        """`returned` as a number. For linked transfers, the sum of their legs; None if those differ in asset."""
        if self.returned != "all":
            return None if self.returned is None else Decimal(self.returned)
        if len({leg.asset for leg in self.transfers}) != 1:
            return None
        return sum((leg.amount for leg in self.transfers), Decimal(0))


@dataclass(frozen=True)
class Event(Request):
    """A ledger event: a request, or the expiry of a hold (`verb` is "expire")."""

    cursor: str = ""  # opaque: `events(after=…)` resumes after it
    movements: list[Movement] = field(default_factory=list)  # all money that it moved


@dataclass(frozen=True)
class Posting:
    """An entry in an account's history."""

    id: str
    verb: str
    outcome: str  # "committed", or the refusal code
    height: int
    time_ms: int
    date: str  # the value date
    change: Decimal
    balance: Decimal  # after this posting
    by: str = ""
    memo: str = ""
    counterpart: Optional[str] = None  # the other account
    asset: Optional[str] = None
    holds: Optional[Decimal] = None
    pending: Optional[str] = None  # the hold that it posts or voids
    reverses: Optional[str] = None
    returned: Optional[Decimal] = None


@dataclass(frozen=True)
class Statement:
    """An account statement: opening balance, money in, money out and closing balance."""

    account: str
    opening: Decimal
    in_: Decimal
    out: Decimal
    closing: Decimal
    postings: list[Posting]
    asset: Optional[str] = None


@dataclass(frozen=True)
class Status:
    """The status of the responding node."""

    node: str
    role: str
    leader: Optional[str]
    term: int
    height: int
    head: str  # the hash of its last block


def read(kind: type[T], body: Mapping[str, Any]) -> T:
    """Makes a dataclass of a JSON object. What it has no field for is left out: a newer gateway may send more."""
    hints = _hints(kind)
    values: dict[str, Any] = {}
    for each in dataclasses.fields(typing.cast(Any, kind)):
        value = body.get(each.name.rstrip("_"))
        if value is not None or each.default is each.default_factory is dataclasses.MISSING:
            values[each.name] = _value(hints[each.name], value)
    return kind(**values)


def _value(hint: Any, value: Any) -> Any:
    parts = typing.get_args(hint)
    if value is None:
        return None
    if typing.get_origin(hint) is typing.Union:  # Optional
        return _value(parts[0], value)
    if isinstance(value, list):
        return [_value(parts[0], each) for each in value]
    if isinstance(value, dict):
        return {name: _value(parts[1], each) for name, each in value.items()} if parts else read(hint, value)
    return Decimal(value) if hint is Decimal else value
