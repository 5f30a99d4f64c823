"""Retries and failover, by the rules in docs/guide/integration.md."""
import time
from collections.abc import Callable, Sequence
from typing import Optional, Union

from .asking import Asked
from .gateways import Gateways
from .link import NoAnswer, NotSent, Untrusted, reason_of
from .messages import Request, Response
from .schedule import REJECTED_S, Schedule
from .watch import WatchedAttempt

Result = Union[Response, NotSent, NoAnswer]


class Retries:
    """The attempts of one call, one at a time."""

    def __init__(self, gateways: Gateways, timeout: float, build: Callable[[Sequence[Asked]], Request],
                 inspect: Optional[Callable[[Sequence[Asked], Response], None]] = None) -> None:
        """`build` makes the request for the unsettled operations. `inspect` sees a final response before they do."""
        self._gateways = gateways
        self._timeout = timeout
        self._build = build
        self._inspect = inspect
        self._until = time.monotonic() + timeout
        # An attempt that begins shortly before the end would only make unknown what was not executed.
        self._last_start = self._until - min(timeout / 4, 1.0)
        self._throttled_until = 0.0
        self._has_given_up_a_write = False
        self._stale: Optional[Response] = None

    async def settle(self, operations: Sequence[Asked]) -> None:
        """Makes attempts until every operation is settled or time is up."""
        async with self._gateways.transport.turn(self._last_start - time.monotonic()) as is_admitted:
            if is_admitted:
                await self._run(operations, Schedule(self._gateways))
        if self._stale:
            operations[0].heard(self._stale, None, was_sent=False, is_final=True)

    async def _run(self, operations: Sequence[Asked], schedule: Schedule) -> None:
        link = schedule.next()[0]
        repeats = 0
        while True:
            attempt = WatchedAttempt(self._gateways, schedule, link, self._build(operations), self._until,
                                     self._timeout, repeats)
            result = await self._send(attempt)
            if isinstance(result, Response) and result.is_stale(attempt.request):
                self._stale = result
                schedule.failed(link, "its answer is stale", REJECTED_S)
            else:
                self._deliver(operations, attempt, result, self._reschedule(schedule, attempt, result))
            operations = [each for each in operations if not each.is_settled]
            if not operations or (self._stale and schedule.has_tried_all()) or time.monotonic() >= self._until:
                return
            if attempt.successor:
                link = attempt.successor
                repeats += attempt.is_overdue
                continue
            link, due = schedule.next()
            start = max(due, self._throttled_until, time.monotonic())
            if start >= self._last_start:
                return
            await self._gateways.transport.sleep(max(start - time.monotonic(), 0))

    async def _send(self, attempt: WatchedAttempt) -> Result:
        try:
            return await self._gateways.send(attempt)
        except (NotSent, NoAnswer) as error:
            self._has_given_up_a_write |= attempt.is_sent and attempt.successor is not None
            return error
        except BaseException:
            self._ran_out(attempt, "the call was cancelled before a response")
            raise
        finally:
            # A dead connection is no sign of an overload, unless its repeat times out too.
            now = time.monotonic()
            if now >= self._until or (now - attempt.began > self._timeout / 2 and not attempt.successor):
                self._gateways.slow_at = now

    def _ran_out(self, attempt: WatchedAttempt, reason: str) -> None:
        """With short timeouts, a gateway that hangs would get every call."""
        # A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
        if attempt.link.answered_at < attempt.began and time.monotonic() - self._gateways.moved_at >= 1:
            self._gateways.leave(attempt.link, reason)

    def _reschedule(self, schedule: Schedule, attempt: WatchedAttempt, result: Result) -> bool:
        """Returns whether the result is final, so that no other gateway needs to be heard."""
        link = attempt.link
        if isinstance(result, Untrusted):
            return schedule.rejected(link, reason_of(result))
        if not isinstance(result, Response):
            if time.monotonic() >= self._until:
                self._ran_out(attempt, reason_of(result))
            elif attempt.successor is link:
                schedule.pause(link)
            else:
                schedule.failed(link, reason_of(result))
            return False
        # An outdated gateway must not fail a call that another gateway has answered, or may still execute.
        is_doubtful = result.status in (400, 403, 404) and (self._has_given_up_a_write or self._stale is not None)
        if result.is_rejection or is_doubtful:
            return schedule.rejected(link, result.summary)
        if result.status == 429 and result.is_from_gateway:
            self._throttled_until = time.monotonic() + result.retry_after_s
        if result.is_temporary:
            schedule.failed(link, result.summary, result.retry_after_s)
            return False
        self._gateways.answered(link)
        if "results" in result.body:  # some rows of a batch may still be open
            schedule.pause(link)
        if result.status == 403 and not result.cluster:  # it may be a proxy's after all
            self._gateways.leave(link, result.summary)
        return True

    def _deliver(self, operations: Sequence[Asked], attempt: WatchedAttempt, result: Result, is_final: bool) -> None:
        if not isinstance(result, Response):
            for each in operations:
                each.lost(result, is_final)
            return
        if is_final and self._inspect:
            self._inspect(operations, result)
        rows = result.rows
        for at, each in enumerate(operations):
            each.heard(result, rows[at] if at < len(rows) else None, attempt.is_sent, is_final)
