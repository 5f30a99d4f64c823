"""The exceptions that calls raise."""
from typing import Optional, Union

from .answers import Committed


class BankError(Exception):
    """Base class of all errors. `code` is stable and machine-readable; `id` is the request's idempotency key.

    `account`, the `leg` of linked transfers and the `step` of a transaction locate the error. They count from 0, and
    are None if unknown.

    From `transfers`, the class describes only the row with that `id`, and others may have committed. `results` then has
    the outcome of each row, unless none was sent.
    """

    leg: Optional[int] = None
    step: Optional[int] = None
    account: Optional[str] = None
    results: Optional[list[Union[Committed, "BankError"]]] = None

    def __init__(self, message: str, code: str, id: Optional[str] = None) -> None:
        # All of them go to Exception, so that an error can be pickled and reach another process.
        super().__init__(message, code, id)
        self.message = message
        self.code = code
        self.id = id

    def __str__(self) -> str:
        return self.message


class Refused(BankError):
    """The ledger refused the request. This is final for this id; a new attempt needs a new id.

    With `duplicate`, an earlier call was refused, and this is a repeat of its outcome.
    """

    duplicate: bool = False


class NotExecuted(BankError):
    """This call had no effect. Retry later with the same id.

    It says nothing about earlier calls: only a result, a `Refused` or an `IdReused` resolves an earlier `Unknown`.
    """


class Unknown(BankError):
    """The outcome is unknown: the request may have committed, or still may. Retry with the same `id` to find out."""


class WrongUsage(BankError):
    """This call had no effect and must be corrected: for example, an invalid amount or a token without permission.

    Also raised if the gateway cannot find what the call refers to, such as a hold. The id can be reused after the fix.
    An unknown account can also cause `Refused`, which is final.
    """


class IdReused(WrongUsage):
    """The id was already used for a different request, such as the same order with another amount. Fix the caller.

    This call had no effect, but do not treat it as declined, and use a new id only if the message says so: the earlier
    request may have paid the order. `Bank.request` returns that request.
    """
