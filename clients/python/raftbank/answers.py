"""Response types. Amounts are decimals; fields that do not apply are None or empty.

A subclass's fields follow those of its base, so a field that is added to a base would shift the subclass's positional
arguments. Where a base has grown, the private `_…Fields` classes keep the released fields in front.
"""
import dataclasses
import functools
import typing
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Generic, Optional, TypeVar

T = TypeVar("T")
_hints: Callable[[Any], dict[str, Any]] = functools.cache(typing.get_type_hints)  # slow, and needed for each event


class _Result:
    @property
    def raw(self) -> Mapping[str, Any]:
        """The parsed JSON of this result, including fields that this client does not know. Empty if you built it."""
        return typing.cast(Mapping[str, Any], vars(self).get("_raw", {}))


@dataclass(frozen=True)
class Effect(_Result):
    """Money that a step of a transaction drew, posted or refunded, that a void released, or that is now held."""

    step: int
    from_: str
    to: str
    amount: Decimal
    asset: Optional[str] = None
    forced: bool = False
    # Of a refund: the step or leg that it refunds. Not compared, so that it equals an Effect built without one.
    part: int = field(default=0, compare=False)


@dataclass(frozen=True)
class Total(_Result):
    """The accounts of one asset under a prefix."""

    accounts: int  # how many there are, including empty and closed ones
    positive: Decimal  # the sum of the balances above zero
    negative: Decimal  # the sum of the balances below zero
    asset: Optional[str] = None


@dataclass(frozen=True)
class TurnoverRow(_Result):
    """Money in and out of one group, in one asset. Only the field that is named after the report's group is set."""

    in_: Decimal
    out: Decimal  # positive
    asset: Optional[str] = None
    account: Optional[str] = None
    day: Optional[str] = None  # "2026-11-30"
    month: Optional[str] = None  # "2026-11"
    counterpart: Optional[str] = None
    opening: Optional[Decimal] = None  # of an account: its balance before the first day
    closing: Optional[Decimal] = None  # and at the end of the last


@dataclass(frozen=True)
class Committed(_Result):
    """A durably committed request or, if `dry_run` is true, what a request would do."""

    id: str
    height: int  # of its block
    index: int  # its position in the block
    duplicate: bool  # an earlier call with the same id had already committed it
    balances: Mapping[str, Decimal] = field(default_factory=dict)  # current balances of the affected accounts
    dry_run: bool = False  # nothing was recorded
    effects: list[Effect] = field(default_factory=list)  # of draws, adjustments, posts, voids and refunds
    warnings: list[str] = field(default_factory=list)  # allowed, but probably mistakes
    as_of: Optional[int] = None  # of an attestation: the height whose state was summed
    totals: list[Total] = field(default_factory=list)  # of an attestation


@dataclass(frozen=True)
class _AccountFields(_Result):
    account: str  # its name
    balance: Decimal
    asset: Optional[str] = None
    overdraft: Optional[str] = None  # an amount, or "unlimited"
    closed: bool = False


@dataclass(frozen=True)
class Account(_AccountFields):
    """An account."""

    frozen: bool = False  # not reported for the past


@dataclass(frozen=True)
class _BalanceFields(_AccountFields):
    held: Decimal = Decimal(0)  # reserved by open holds
    available: Decimal = Decimal(0)  # the amount that can be spent, unless the account is `frozen`
    frozen: bool = False
    metadata: Mapping[str, str] = field(default_factory=dict, hash=False)


@dataclass(frozen=True)
class Balance(Account, _BalanceFields):
    """An account's current balance."""


@dataclass(frozen=True)
class TrialBalance:
    """All accounts at one point."""

    height: int
    accounts: list[Account]
    sums: Mapping[Optional[str], Decimal]  # by asset; 0 unless the token sees only some accounts


@dataclass(frozen=True)
class _MovementFields(_Result):
    from_: str
    to: str
    amount: Decimal
    memo: str = ""
    asset: Optional[str] = None


@dataclass(frozen=True)
class Movement(_MovementFields):
    """A movement of money between two accounts."""

    forced: bool = False


@dataclass(frozen=True)
class HoldChange(_Result):
    """A capture or an adjustment of a hold."""

    id: str  # of its request
    op: str  # "post" or "adjust"
    amount: Decimal  # what was captured, or held after the adjustment
    height: int
    time_ms: int
    expires_ms: Optional[int] = None  # the expiry that an adjustment set


@dataclass(frozen=True)
class HoldSource(_Result):
    """One account's part of a hold on several accounts. The amounts mean the same as those of the `Hold`."""

    account: str
    amount: Decimal
    held: Decimal
    posted: Decimal


@dataclass(frozen=True)
class _HoldFields(_MovementFields):
    id: str = ""
    status: str = ""  # "pending", "posted", "voided" or "expired"
    expires_ms: int = 0
    posted: Optional[Decimal] = None  # the sum of its captures; set by `Bank.request` and `Bank.holds`
    not_by: Optional[str] = None  # of a four-eyes hold: its author, who may not post it


@dataclass(frozen=True)
class Hold(Movement, _HoldFields):
    """A hold (pending transfer), open or resolved."""

    held: Optional[Decimal] = None  # what it reserves now; once it has ended, `amount` is what it reserved last
    changes: list[HoldChange] = field(default_factory=list, hash=False)  # the latest 200; set by `Bank.request`
    more_changes: bool = False  # older ones were omitted
    metadata: Mapping[str, str] = field(default_factory=dict, compare=False)  # set by `Bank.get_hold` and in events
    sources: list[HoldSource] = field(default_factory=list, hash=False)  # if it has several; `from_` is the first


@dataclass(frozen=True)
class RecordedStep(_Result):
    """A step of a recorded transaction. Its `op` determines which optional fields are set."""

    op: str  # "transfer", "draw", "hold", "adjust", "post", "void", "reverse" or "open"
    id: Optional[str] = None  # of the hold that it creates
    from_: Optional[str] = None
    to: Optional[str] = None
    amount: Optional[Decimal] = None  # None for "everything": see `Request.effects`
    asset: Optional[str] = None
    memo: str = ""
    hold: Optional[str] = None  # the hold that it adjusts, posts or voids
    request: Optional[str] = None  # the payment that it refunds
    step: Optional[int] = None  # the step or leg of that payment
    index: Optional[int] = None  # its own position; set if the token sees only the steps of its accounts
    sources: list[str] = field(default_factory=list)  # of a draw, in the order in which they pay
    final: bool = True  # false for a post that keeps the rest held
    force: bool = False
    timeout_ms: Optional[int] = None  # the time until expiry that a hold or an adjustment sets
    account: Optional[str] = None  # the account that it opens
    overdraft: Optional[str] = None  # of that account


@dataclass(frozen=True)
class Refundable(_Result):
    """One step or leg of a payment, and how much of it was refunded."""

    step: int
    from_: str
    to: str
    amount: Decimal
    refunded: Decimal
    asset: Optional[str] = None


@dataclass(frozen=True)
class RecordedRefund:
    """One refund of a payment."""

    id: str
    amount: Optional[Decimal] = None  # None if it has several assets


@dataclass(frozen=True)
class PaymentAmount(_Result):
    """A payment's figures in one asset, without money that is only passed on, like a fee out of the seller's share."""

    amount: Decimal  # what the payers pay
    refunded: Decimal  # what went back to the accounts that funded it; the JSON's `refunded_to` says who got what
    unpaid: Decimal = Decimal(0)  # how much of `amount` is still on hold, or was never moved
    asset: Optional[str] = None


@dataclass(frozen=True)
class Payment(_Result):
    """A payment's state and amounts, as the web UI shows them."""

    state: str  # "completed", "pending", "captured", "partly_refunded", "refunded", "declined", …
    amounts: list[PaymentAmount]  # one for each asset


@dataclass(frozen=True)
class _RequestFields(_Result):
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
    returned: Optional[str] = None  # the refunds of all its steps, fees too, or "all" or "part"; see `payment`
    hold: Optional[Hold] = None  # the hold that was created, posted, voided or expired
    date: Optional[str] = None  # the value date
    day: Optional[str] = None  # the day that it closes or reopens
    metadata: Mapping[str, str] = field(default_factory=dict, hash=False)
    steps: list[RecordedStep] = field(default_factory=list)  # of a transaction
    effects: list[Effect] = field(default_factory=list)  # of its draws, adjustments, posts, voids and refunds
    refundable: list[Refundable] = field(default_factory=list)  # set by `Bank.request`


@dataclass(frozen=True)
class _LaterRequestFields(_RequestFields):
    prefix: Optional[str] = None  # of an attestation: the start of the names of the accounts that it sums
    as_of: Optional[int] = None  # the height whose state it describes
    totals: list[Total] = field(default_factory=list)  # its sums
    forced: bool = False


@dataclass(frozen=True)
class Request(_LaterRequestFields):
    """A request with its outcome. Its verb determines which optional fields are set."""

    # Set by `Bank.request` if the request has an amount. Not compared, so that it equals a Request built without one.
    payment: Optional[Payment] = field(default=None, compare=False)

    @property
    def stale(self) -> bool:
        """No gateway could confirm this answer with a quorum, so later refunds or changes of a hold may be missing."""
        return self.raw.get("stale") is True

    @property
    def refunds(self) -> list[RecordedRefund]:
        """The refunds of this payment. Only `Bank.request` reports them."""
        rows = self.raw.get("reversals") or ()
        return [RecordedRefund(row["id"], _value(Decimal, row.get("returned_amount"))) for row in rows]

    @property
    def returned_amount(self) -> Optional[Decimal]:
        """`returned` as a number. For linked transfers, the sum of their legs; None if those differ in asset."""
        if self.returned != "all":
            return None if self.returned is None or self.returned == "part" else Decimal(self.returned)
        if len({leg.asset for leg in self.transfers}) != 1:
            return None
        return sum((leg.amount for leg in self.transfers), Decimal(0))


@dataclass(frozen=True)
class _EventFields(_RequestFields):
    cursor: str = ""  # opaque: `events(after=…)` resumes after it
    movements: list[Movement] = field(default_factory=list)  # all money that it moved
    transaction: Optional[str] = None  # the id of the transaction that it is a step of
    step: Optional[int] = None


@dataclass(frozen=True)
class _LaterEventFields(_LaterRequestFields, _EventFields):
    step_count: Optional[int] = None  # of its transaction or linked transfers; not sent to a restricted token
    last: Optional[bool] = None  # of a step: whether this stream has no further step of its transaction
    pending: Optional[str] = None  # the hold that it adjusts, posts or voids
    timeout_ms: Optional[int] = None  # the time from `time_ms` until expiry that a hold or an adjustment sets


@dataclass(frozen=True)
class Event(Request, _LaterEventFields):
    """A ledger event: a request, a step of a transaction, or the expiry of a hold (`verb` is "expire")."""

    # The metadata of the hold that it captures, adjusts, voids or expires.
    hold_metadata: Mapping[str, str] = field(default_factory=dict, compare=False)


@dataclass(frozen=True)
class _MatchFields(_RequestFields):
    movements: list[Movement] = field(default_factory=list)  # all money that it moved


@dataclass(frozen=True)
class Match(Request, _MatchFields):
    """A request that a search has found."""


@dataclass(frozen=True)
class Page(Generic[T]):
    """One page of a list."""

    items: list[T]
    next: Optional[str]  # pass it as `after`; None on the last page


@dataclass(frozen=True)
class Posting(_Result):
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
    leg: Optional[int] = None  # its leg of linked transfers, or its step of a transaction
    metadata: Mapping[str, str] = field(default_factory=dict, hash=False)
    forced: bool = False


@dataclass(frozen=True)
class Statement(_Result):
    """An account statement: opening balance, money in, money out and closing balance."""

    account: str
    opening: Decimal
    in_: Decimal
    out: Decimal
    closing: Decimal
    postings: list[Posting]
    asset: Optional[str] = None


@dataclass(frozen=True)
class StatementPage(Statement):
    """Part of a statement. The balances and totals are those of the whole statement."""

    next: Optional[str] = None  # the `after` of the next page; None on the last one


@dataclass(frozen=True)
class Status(_Result):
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
    result = kind(**values)
    vars(result)["_raw"] = body  # not a field, so that comparisons and `asdict` ignore it
    return result


def _value(hint: Any, value: Any) -> Any:
    if value is None or hint in (str, int, bool):
        return value
    parts = typing.get_args(hint)
    if typing.get_origin(hint) is typing.Union:  # Optional
        return _value(parts[0], value)
    if isinstance(value, list):
        return [_value(parts[0], each) for each in value]
    if isinstance(value, dict):
        return {name: _value(parts[1], each) for name, each in value.items()} if parts else read(hint, value)
    return Decimal(value) if hint is Decimal else value
