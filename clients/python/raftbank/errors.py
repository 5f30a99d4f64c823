"""What a call can end with, if it is not done."""
from typing import Optional


class BankError(Exception):
    """The call is not done. `code` is for programs, the text for people, `id` is that of the payment.

    `account`, and for linked transfers `leg` (from 0), say what the error is about. They are None if that is not known.
    """

    leg: Optional[int] = None
    account: Optional[str] = None

    def __init__(self, message: str, code: str, id: Optional[str] = None) -> None:
        # All of them go to Exception, so that an error can be pickled and reach another process.
        super().__init__(message, code, id)
        self.message = message
        self.code = code
        self.id = id

    def __str__(self) -> str:
        return self.message


class Refused(BankError):
    """The bank has decided: no. This id gets the same answer for ever; a new attempt needs a new id."""


class NotExecuted(BankError):
    """Nothing happened in this call. Call again later, with the same id.

    It speaks of this call alone: after an `Unknown`, only a result, a `Refused` or an `IdReused` settles it.
    """


class Unknown(BankError):
    """Nobody knows yet whether this was done, and it may still happen. Call again with the same `id` until you know."""


class WrongUsage(BankError):
    """Nothing happened in this call, and it has to be corrected: a bad amount, say, or a token that may not do this.

    Or the gateway can't find what it is about, such as the hold. Once that is mended, the same id can be used again.
    An unknown account can also be `Refused`, which is for ever.
    """


class IdReused(WrongUsage):
    """This id was used for something else, such as the same order with another amount. Correct your program.

    Nothing happened in this call, but do not call it declined, and do not try a new id: what was done under this id may
    have paid the order. `Bank.request` tells what it was.
    """
