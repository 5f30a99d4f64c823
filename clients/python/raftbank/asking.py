"""What the attempts so far say about the outcome of a read, a write or a row of a batch."""
from typing import Optional, Union

from .errors import BankError, IdReused, NotExecuted, Refused, Unknown, WrongUsage
from .link import NoAnswer, NotSent, TwoClusters, Untrusted
from .messages import OTHER_CLUSTER, Json, Response


class Asked:
    """A payment or a question, and what is known of it."""

    def __init__(self, id: Optional[str], dry_run: bool) -> None:
        self.id = id
        self._is_write = id is not None and not dry_run
        self.is_settled = False
        self.outcome: Union[Json, BankError] = NotExecuted("timed out before the request was sent", "timeout", id)
        self.has_made_contact = False
        # In a batch: the outcome is about this row, and not about the whole request.
        self.has_own_result = False
        # An attempt may have been executed. Then "not executed" speaks of a later one, and settles nothing.
        self._is_unsure = False
        # The code and message of a gateway that turned it away. Another gateway's outage must not hide them.
        self._rejection: Optional[tuple[str, str]] = None

    def doubt(self) -> None:
        """An attempt may have been executed. That does not matter for a read."""
        self._is_unsure = self._is_write

    def lost(self, error: Union[NotSent, NoAnswer], is_final: bool) -> None:
        """An attempt without an answer."""
        if self.is_settled:
            return
        if isinstance(error, Untrusted):
            self._wrong("untrusted_certificate", str(error), is_final)
        elif isinstance(error, TwoClusters):
            self._again(OTHER_CLUSTER, str(error))
            self.is_settled = True
        elif isinstance(error, NotSent):
            self._again("unreachable", str(error))
        else:
            self.has_made_contact = True
            self.doubt()
            self._again("connection_lost", str(error))

    def skipped(self) -> None:
        """Its batch has stopped before it."""
        self._again("not_sent", "not sent, because an earlier part of the batch failed")

    def heard(self, response: Response, row: Optional[Json], was_sent: bool, is_final: bool) -> None:
        """The answer to an attempt. Without a `row`, what is said of a whole batch is said of each of its rows."""
        if self.is_settled:
            return
        body = response.body if row is None else row
        status = response.status if row is None else row.get("status", response.status)
        is_own = response.is_from_gateway
        code = body.get("code", f"http_{status}")
        message = str(body.get("detail", "the response has no result for this request"))
        self.has_made_contact = True
        if is_own and status in (200, 201) and self.id in (None, body.get("id")):
            self.is_settled, self.outcome = True, body
            if self._is_unsure and "duplicate" in body:
                body["duplicate"] = False  # what an earlier attempt of this call did is no repeat
            return
        # A proxy may have passed the request on, whatever it says, unless it found the request too large.
        had_no_effect = (400 <= status < 500 and status != 408) or status == 503 if is_own else status == 413
        if was_sent and not had_no_effect:
            self.doubt()
        if code == "upgrade_required" and self.id is None:  # of a receipt: its payment was not declined
            self._wrong(code, message, is_final)
        elif is_own and status == 422:
            self._refused(code, message, body.get("duplicate") is True and not self._is_unsure)
        elif is_own and status == 409:
            self._end(IdReused, code, message)
        elif status < 300 or status in (408, 429) or status >= 500:
            self._again(code, message)
        else:
            self._wrong(code, message, is_final or row is not None)
        self.has_own_result |= self.is_settled and row is not None
        if isinstance(self.outcome, BankError):
            self.outcome.leg, self.outcome.account = body.get("leg"), body.get("account")
            self.outcome.step = body.get("step")

    def _refused(self, code: str, message: str, duplicate: bool) -> None:
        if duplicate:
            message += " (refused by an earlier attempt with this id: a new attempt needs a new id)"
        self.is_settled = True
        self.outcome = Refused(message, code, self.id)
        self.outcome.duplicate = duplicate

    def _wrong(self, code: str, message: str, is_final: bool) -> None:
        """Another attempt at this gateway would fail in the same way. That says nothing of earlier attempts."""
        if not is_final:
            self._rejection = code, message
            self._again(code, message)
        elif self._is_unsure:
            self._end(Unknown, code, f"{message}. However, the request may have been executed")
        else:
            self._end(WrongUsage, code, message)

    def _end(self, kind: type[BankError], code: str, message: str) -> None:
        self.is_settled, self.outcome = True, kind(message, code, self.id)

    def _again(self, code: str, message: str) -> None:
        if code == OTHER_CLUSTER:
            self._rejection = code, message
        if self._rejection and self._rejection[0] != code:
            message += f". Another attempt was rejected: {self._rejection[1]}"
            code = OTHER_CLUSTER if self._rejection[0] == OTHER_CLUSTER else code
        if self._is_unsure:
            self.outcome = Unknown(f"the outcome is unknown: {message}", code, self.id)
        else:
            self.outcome = NotExecuted(message, code, self.id)
