"""Client for the raftbank HTTP API, with idempotent retries. Start with `Bank`."""
from .answers import (
    Account,
    Balance,
    Committed,
    Effect,
    Event,
    Hold,
    HoldChange,
    Match,
    Movement,
    Page,
    Posting,
    RecordedStep,
    Refundable,
    Request,
    Statement,
    StatementPage,
    Status,
    Total,
    TrialBalance,
)
from .bank import Bank
from .errors import BankError, IdReused, NotExecuted, Refused, Unknown, WrongUsage
from .inputs import Adjust, Amount, Draw, NewHold, Open, Post, Refund, Step, Sweep, Transfer, Void

__all__ = [
    "Account", "Adjust", "Amount", "Balance", "Bank", "BankError", "Committed", "Draw", "Effect", "Event", "Hold",
    "HoldChange", "IdReused", "Match", "Movement", "NewHold", "NotExecuted", "Open", "Page", "Post", "Posting",
    "RecordedStep", "Refund", "Refundable", "Refused", "Request", "Statement", "StatementPage", "Status", "Step",
    "Sweep", "Total", "Transfer", "TrialBalance", "Unknown", "Void", "WrongUsage",
]
