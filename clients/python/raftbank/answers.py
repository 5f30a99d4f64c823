"""What the bank answers. Amounts are decimals; what does not apply is None, or empty."""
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
    """A request that is done, for ever."""

    id: str
    height: int  # of its block
    index: int  # its place in the block
    duplicate: bool  # it was done before you asked, under the same id
    balances: Mapping[str, Decimal] = field(default_factory=dict)  # what the accounts concerned have now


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
    """An account as it is now."""

    held: Decimal = Decimal(0)  # for holds that are open
    available: Decimal = Decimal(0)  # what can be spent


@dataclass(frozen=True)
class Movement:
    """Money that went from one account to another."""

    from_: str
    to: str
    amount: Decimal
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class Hold(Movement):
    """Money that is held for a payment, or was."""

    id: str = ""
    status: str = ""  # "pending", "posted", "voided" or "expired"
    expires_ms: int = 0


@dataclass(frozen=True)
class Request:
    """A request with its outcome. Its verb decides which of the other fields it has."""

    id: str
    verb: str  # "transfer", "credit", "pending", "post", "reverse", …
    outcome: str  # "committed", or why the bank refused it
    height: int
    time_ms: int
    by: str = ""  # who asked for it: the name of the token
    from_: Optional[str] = None
    to: Optional[str] = None
    account: Optional[str] = None
    amount: Optional[Decimal] = None
    asset: Optional[str] = None
    memo: str = ""
    transfers: list[Movement] = field(default_factory=list)  # those of a linked request
    reverses: Optional[str] = None  # the payment that it gives money back of
    returned: Optional[str] = None  # how much of it was refunded; "all" for linked transfers
    hold: Optional[Hold] = None  # the one that it made, posted or voided, or that has expired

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
    """Something that happened: a request, or a hold that has expired (`verb` is "expire")."""

    cursor: str = ""  # opaque: `events(after=…)` resumes after it
    movements: list[Movement] = field(default_factory=list)  # all money that it has moved


@dataclass(frozen=True)
class Posting:
    """A line of an account's history."""

    id: str
    verb: str
    outcome: str  # "committed", or why the bank refused it
    height: int
    time_ms: int
    date: str  # the day that it counts for
    change: Decimal
    balance: Decimal  # after it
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
    """What an account had, what came and went, and what is left."""

    account: str
    opening: Decimal
    in_: Decimal
    out: Decimal
    closing: Decimal
    postings: list[Posting]
    asset: Optional[str] = None


@dataclass(frozen=True)
class Status:
    """The node that answers."""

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
