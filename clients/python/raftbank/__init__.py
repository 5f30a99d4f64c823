"""Client for the raftbank HTTP API, with idempotent retries. Start with `Bank`."""
from .answers import Account, Balance, Committed, Event, Hold, Movement, Posting, Request, Statement, Status
from .bank import Amount, Bank, Transfer
from .errors import BankError, IdReused, NotExecuted, Refused, Unknown, WrongUsage

__all__ = [
    "Account", "Amount", "Balance", "Bank", "BankError", "Committed", "Event", "Hold", "IdReused", "Movement",
    "NotExecuted", "Posting", "Refused", "Request", "Statement", "Status", "Transfer", "Unknown", "WrongUsage",
]
