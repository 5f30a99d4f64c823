"""Retries and failover, by the rules in docs/guide/integration.md."""
import functools
import time
from collections.abc import Callable, Sequence
from typing import Optional, Union

from .asking import Asked
from .gateways import Gateways
from .link import Attempt, Link, NoAnswer, NotSent, Untrusted
from .messages import Request, Response
from .schedule import SILENT_S, Schedule
from .transport import Tasks

HEAD_START_MAX_S = 5.0
Result = Union[Response, NotSent, NoAnswer]


class Retries:
    """The attempts of one call. A slow attempt keeps running while the next gateway is tried."""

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
        self._head_start_s = min(timeout / (4 * len(gateways.links)), HEAD_START_MAX_S)
        self._throttled_until = 0.0
        self._running: dict[Attempt, Sequence[Asked]] = {}
        self._tasks: Tasks[tuple[Attempt, Result]] = gateways.transport.tasks()

    async def settle(self, operations: Sequence[Asked]) -> None:
        """Makes attempts until every operation is settled or time is up."""
        async with self._gateways.transport.turn(self._last_start - time.monotonic()) as is_admitted:
            try:
                if is_admitted:
                    await self._run(operations, Schedule(self._gateways))
            finally:
                self._abandon()
                await self._tasks.close()

    async def _run(self, operations: Sequence[Asked], schedule: Schedule) -> None:
        self._start(schedule, schedule.next()[0], operations)
        while unsettled := [each for each in operations if not each.is_settled]:
            now = time.monotonic()
            link, due = schedule.next()
            head_starts = (each.active_at + self._head_start_s for each in self._running)
            start = max(now, due, self._throttled_until, *head_starts)
            has_time = start < self._last_start
            if has_time and start == now:
                self._start(schedule, link, unsettled)
            elif not has_time and not self._running:
                return
            elif ended := await self._tasks.next(start - now if has_time else None):
                self._finish(schedule, *ended)

    def _start(self, schedule: Schedule, link: Link, operations: Sequence[Asked]) -> None:
        # Only a gateway's oldest attempt has the whole timeout, so that attempts do not pile up there.
        is_spare = any(each.link is link for each in self._running)
        until = min(self._until, time.monotonic() + SILENT_S) if is_spare else self._until
        attempt = Attempt(link, self._build(operations), until, self._timeout)
        schedule.started(link)
        self._running[attempt] = operations
        self._tasks.start(functools.partial(self._send, attempt))

    async def _send(self, attempt: Attempt) -> tuple[Attempt, Result]:
        try:
            return attempt, await self._gateways.send(attempt)
        except (NotSent, NoAnswer) as error:
            return attempt, error

    def _finish(self, schedule: Schedule, attempt: Attempt, result: Result) -> None:
        operations = self._running.pop(attempt, None)
        if operations is None:  # abandoned
            return
        is_final = self._reschedule(schedule, attempt.link, result)
        if not isinstance(result, Response):
            for each in operations:
                each.lost(result, is_final)
            return
        if is_final and self._inspect:
            self._inspect(operations, result)
        rows = result.rows
        for at, each in enumerate(operations):
            if rows and self._running:
                each.doubt()
            each.heard(result, rows[at] if at < len(rows) else None, attempt.is_sent, is_final)

    def _reschedule(self, schedule: Schedule, link: Link, result: Result) -> bool:
        """Returns whether the result is final, so that no other gateway needs to be heard."""
        if isinstance(result, Untrusted) or (isinstance(result, Response) and self._needs_second_opinion(result)):
            return schedule.rejected(link, result) and not self._running
        if not isinstance(result, Response):
            schedule.failed(link)
            return False
        if result.status == 429 and result.is_from_gateway:
            self._throttled_until = time.monotonic() + result.retry_after_s
        if result.is_temporary:
            schedule.failed(link, result.retry_after_s)
            return False
        self._abandon()
        self._gateways.current = link
        if result.status == 403 and not result.cluster:  # it may be a proxy's after all
            self._gateways.leave(link)
        return True

    def _needs_second_opinion(self, response: Response) -> bool:
        is_invalid = response.status in (400, 403, 404)
        return response.is_rejection or (is_invalid and any(each.is_sent for each in self._running))

    def _abandon(self) -> None:
        for attempt, operations in self._running.items():
            attempt.interrupt.set()
            # Also if the caller cancels: with short timeouts, a gateway that hangs would otherwise get every call.
            self._gateways.leave(attempt.link)
            for each in operations if attempt.is_sent else ():
                each.doubt()
        self._running.clear()
