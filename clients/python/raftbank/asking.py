"""Retries: a request is resent with the same idempotency key until its outcome is final or the timeout expires."""
import random
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Optional, Union

from .errors import BankError, IdReused, NotExecuted, Refused, Unknown, WrongUsage
from .gateways import Gateways
from .link import Answer, NoAnswer, NotSent, Untrusted

# An attempt without an answer ends after this time, so that there is another one.
ATTEMPT_S = 10.0
PAUSE_S, PAUSE_MAX_S = 0.05, 2.0

Json = dict[str, Any]


async def ask(gateways: Gateways, timeout: float, method: str, path: str, body: Optional[Json] = None,
              id: Optional[str] = None, *, dry_run: bool = False, is_file: bool = False) -> Json:
    """What the gateway answers, within `timeout` seconds. A payment has an `id`, a question has none."""
    # HTTP strips blanks and the gateway strips quotes: it would pay under another id than the caller keeps.
    if id is not None and not re.fullmatch(r"[A-Za-z0-9._:-]{1,64}", id):
        raise WrongUsage(f"invalid id {id[:80]!r}: use 1 to 64 characters from a-z A-Z 0-9 . _ : -", "bad_id", id)
    asked = Asked(id, dry_run)
    headers = {} if id is None else {"Idempotency-Key": id}

    async def attempt(left: float) -> None:
        try:
            answer = await gateways.ask(method, path, body, headers, left, is_file=is_file)
        except (NotSent, NoAnswer) as error:
            asked.lost(error)
        else:
            asked.heard(answer.status, answer.body)
            asked.wait = retry_after(answer)

    # A file takes as long as it is large, and a second attempt would be no quicker.
    await retry(gateways, timeout, [asked], timeout if is_file else attempt_s(gateways, timeout), attempt)
    if isinstance(asked.outcome, BankError):
        raise asked.outcome
    return asked.outcome


class Asked:
    """A payment or a question, and what is known of it."""

    def __init__(self, id: Optional[str], dry_run: bool) -> None:
        self.id = id
        self._is_write = id is not None and not dry_run
        self.is_settled = False
        self.outcome: Union[Json, BankError] = NotExecuted("timed out before the request was sent", "timeout", id)
        self.wait = 0.0
        # An attempt may have been executed. Then "not executed" speaks of a later one, and settles nothing.
        self._is_unsure = False

    def lost(self, error: Union[NotSent, NoAnswer]) -> None:
        """An attempt without an answer."""
        self.wait = 0.0
        if isinstance(error, Untrusted):
            self._wrong("untrusted_certificate", str(error))
        elif isinstance(error, NotSent):
            self._again(NotExecuted, "unreachable", str(error))
        else:
            self._again(Unknown, "connection_lost", str(error))

    def skipped(self) -> None:
        """Its batch has stopped before it."""
        self._again(NotExecuted, "not_sent", "not sent, because an earlier part of the batch failed")

    def heard(self, status: int, body: Json) -> None:
        """The answer to an attempt."""
        # Without a code it does not come from the gateway, but from a proxy before it. That knows nothing of payments.
        code, message = body.get("code"), str(body.get("detail", f"HTTP {status}, not from a raftbank gateway"))
        if status in (200, 201) and body and self.id in (None, body.get("id")):
            self.is_settled, self.outcome = True, body
            if self._is_unsure and "duplicate" in body:
                body["duplicate"] = False  # what an earlier attempt of this call did is no repeat
        elif code == "upgrade_required" and self.id is None:  # of a receipt: its payment was not declined
            self._wrong(code, message)
        elif code and status == 422:
            self._refused(code, message, body.get("duplicate") is True and not self._is_unsure)
        elif code and status == 409:
            self._end(IdReused, code, f"the id {self.id} was already used for a different request: fix the caller")
        elif status == 429 or (code and status == 503):  # a proxy that limits the rate has not passed it on
            self._again(NotExecuted, code or "http_429", message)
        elif status in (200, 201, 408) or status >= 500:
            self._again(Unknown, code or f"http_{status}", message)
        else:
            self._wrong(code or f"http_{status}", message)
        if code and isinstance(self.outcome, BankError):
            self.outcome.leg, self.outcome.account = body.get("leg"), body.get("account")
            self.outcome.step = body.get("step")

    def _refused(self, code: str, message: str, duplicate: bool) -> None:
        if duplicate:
            message += " (refused by an earlier attempt with this id: a new attempt needs a new id)"
        self.is_settled = True
        self.outcome = Refused(message, code, self.id)
        self.outcome.duplicate = duplicate

    def _wrong(self, code: str, message: str) -> None:
        """Nothing that another attempt would mend. It speaks of this one alone."""
        if self._is_unsure:
            self._end(Unknown, code, f"{message}. However, an earlier attempt may have been executed")
        else:
            self._end(WrongUsage, code, message)

    def _end(self, kind: type[BankError], code: str, message: str) -> None:
        self.is_settled, self.outcome = True, kind(message, code, self.id)

    def _again(self, kind: type[BankError], code: str, message: str) -> None:
        # A question changes nothing, whatever became of it.
        self._is_unsure |= kind is Unknown and self._is_write
        if self._is_unsure:
            self.outcome = Unknown(f"the outcome is unknown: {message}", code, self.id)
        else:
            self.outcome = NotExecuted(message, code, self.id)


def attempt_s(gateways: Gateways, timeout: float) -> float:
    """The longest attempt. A gateway that hangs must leave time for the others."""
    return min(ATTEMPT_S, timeout / len(gateways))


async def retry(gateways: Gateways, timeout: float, all: Sequence[Asked], longest_s: float,
                attempt: Callable[[float], Awaitable[None]]) -> None:
    """Calls `attempt` with the seconds that it may take, as long as something is open and there is time."""
    until = time.monotonic() + timeout
    # One that begins shortly before the end would only make unknown what was not executed.
    last = until - min(timeout / 4, 1.0)
    pause = PAUSE_S
    async with gateways.transport.turn(last - time.monotonic()) as is_admitted:
        while is_admitted:
            await attempt(min(until - time.monotonic(), longest_s))
            waits = [asked.wait for asked in all if not asked.is_settled]
            wait = max([pause * random.uniform(0.5, 1), *waits])
            if not waits or time.monotonic() + wait >= last:
                return
            await gateways.transport.sleep(wait)
            pause = min(2 * pause, PAUSE_MAX_S)


def retry_after(answer: Answer) -> float:
    text = answer.headers.get("retry-after", "")
    return float(text) if text.isascii() and text.isdigit() and len(text) < 10 else 0.0
