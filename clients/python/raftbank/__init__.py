"""Client for the raftbank HTTP API, with idempotent retries. Start with `Bank` or `AsyncBank`."""
from .answers import (
    Account,
    Balance,
    Committed,
    Effect,
    Event,
    Hold,
    HoldChange,
    HoldSource,
    Match,
    Movement,
    Page,
    Payment,
    PaymentAmount,
    Posting,
    RecordedRefund,
    RecordedStep,
    Refundable,
    Request,
    Statement,
    StatementPage,
    Status,
    Total,
    TrialBalance,
    TurnoverRow,
)
from .async_bank import AsyncBank
from .bank import Bank
from .blocking import Events
from .errors import BankError, IdReused, NotExecuted, Refused, Unknown, WrongUsage
from .events import AsyncEvents
from .inputs import Adjust, Amount, Capture, CaptureAll, Draw, NewHold, Open, Post, Refund, Step, Sweep, Transfer, Void
from .proofs import InvalidProof, ProvenMovement, Verdict, verify

__all__ = [
    "Account", "Adjust", "Amount", "AsyncBank", "AsyncEvents", "Balance", "Bank", "BankError", "Capture", "CaptureAll",
    "Committed", "Draw", "Effect", "Event", "Events", "Hold", "HoldChange", "HoldSource", "IdReused", "InvalidProof",
    "Match", "Movement", "NewHold", "NotExecuted", "Open", "Page", "Payment", "PaymentAmount", "Post", "Posting",
    "ProvenMovement", "RecordedRefund", "RecordedStep", "Refund", "Refundable", "Refused", "Request", "Statement",
    "StatementPage", "Status", "Step", "Sweep", "Total", "Transfer", "TrialBalance", "TurnoverRow", "Unknown",
    "Verdict", "Void", "WrongUsage", "verify",
]
