"""Client for the raftbank HTTP API, with idempotent retries. Start with `Bank`."""
from .answers import (
    Account,
    Balance,
    Committed,
    Effect,
    Event,
    Hold,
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
from .inputs import Amount, NewHold, Post, Refund, Step, Transfer, Void

__all__ = [
    "Account", "Amount", "Balance", "Bank", "BankError", "Committed", "Effect", "Event", "Hold", "IdReused", "Match",
    "Movement", "NewHold", "NotExecuted", "Page", "Post", "Posting", "RecordedStep", "Refund", "Refundable", "Refused",
    "Request", "Statement", "StatementPage", "Status", "Step", "Total", "Transfer", "TrialBalance", "Unknown", "Void",
    "WrongUsage",
]
