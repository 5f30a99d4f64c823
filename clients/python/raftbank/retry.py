"""Retries and failover, by the rules in docs/guide/integration.md."""
import time
from collections.abc import Callable, Sequence
from typing import Optional, Union

from .asking import Asked
from .gateways import Gateways
from .link import Link, NoAnswer, NotSent, TwoClusters, Untrusted, reason_of
from .messages import Request, Response
from .schedule import REJECTED_S, Schedule
from .transport import POLL_S, TOO_LATE, Task
from .watch import DEAD_S, DEAD_SHARE, WatchedAttempt

Result = Union[Response, NotSent, NoAnswer]


class Retries:
    """The attempts of one call. The next one begins only if those before it have failed or look lost.

    An attempt that looks lost stays open, because the guess may be wrong. Its successors run in the background.
    """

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
        self._stale: Optional[Response] = None
        self._open: Sequence[Asked] = ()
        self._running: dict[WatchedAttempt, Sequence[Asked]] = {}
        # A probe has no attempt.
        self._background: dict[Task, Optional[WatchedAttempt]] = {}

    async def settle(self, operations: Sequence[Asked]) -> None:
        """Makes attempts until every operation is settled or time is up."""
        self._open = operations
        async with self._gateways.transport.turn(self._last_start - time.monotonic()) as is_admitted:
            self._schedule = Schedule(self._gateways)
            link = self._schedule.next()[0] if is_admitted else None
            while link:
                await self._run(self._begin(link))
                link = await self._pause() if self._open else None
        if self._stale:
            operations[0].heard(self._stale, None, was_sent=False, is_final=True)

    async def _run(self, first: WatchedAttempt) -> None:
        first.check = self._check
        try:
            self._record(first, await self._send(first))
            while self._running:
                await self._gateways.transport.sleep(POLL_S)
                self._check()
        except BaseException:
            for attempt in self._running:
                self._ran_out(attempt, "the call was cancelled before a response")
            raise
        finally:
            self._abandon()

    async def _pause(self) -> Optional[Link]:
        """Returns the next gateway when its turn has come, or None if the call should end."""
        link, due = self._schedule.next()
        start = max(due, self._throttled_until, time.monotonic())
        if start >= self._last_start or (self._stale and self._schedule.has_tried_all()):
            return None
        await self._gateways.transport.sleep(max(start - time.monotonic(), 0))
        return link

    def _begin(self, link: Link) -> WatchedAttempt:
        attempt = WatchedAttempt(self._gateways, link, self._build(self._open), self._until, self._timeout)
        self._schedule.begun(link, attempt.dead_at())
        for earlier in self._running:
            if earlier.link is link:
                link.distrust(earlier.connection)
                attempt.until = min(self._until, attempt.began + DEAD_S)  # so that repeats do not pile up
            elif earlier.is_silent() or attempt.began >= earlier.dead_at():
                self._gateways.leave(earlier.link, TOO_LATE)
        self._running[attempt] = self._open
        return attempt

    async def _send(self, attempt: WatchedAttempt) -> Result:
        try:
            return await self._gateways.send(attempt)
        except (NotSent, NoAnswer) as error:
            return error

    def _check(self) -> bool:
        """Collects results, and starts the probes and the attempt that are due."""
        for task, attempt in list(self._background.items()):
            if task in self._background and task.done():
                del self._background[task]
                result = task.result()
                if attempt:
                    self._record(attempt, result)
        spawn = self._gateways.transport.spawn
        for attempt in self._running:
            if attempt.claim_probe():
                self._background[spawn(attempt.probe())] = None
        link = self._successor()
        if link and self._stale and self._schedule.has_tried_all():
            self._abandon()
        elif link:
            attempt = self._begin(link)
            attempt.is_in_background = True
            self._background[spawn(self._send(attempt))] = attempt
        return bool(self._background)

    def _successor(self) -> Optional[Link]:
        """The gateway for another attempt, if each running one has a silent gateway or a dead connection."""
        now = time.monotonic()
        alive = [each for each in self._running if not each.is_silent()]
        is_allowed = self._throttled_until <= now < (self._until if alive else self._last_start)
        if not self._running or not is_allowed:
            return None
        due = self._schedule.due()
        # The call's first gateway gets the retries that it would get if no other were listed.
        first = self._schedule.first
        if first in due and now < self._last_start and not self._stale and first not in self._busy_links():
            return first
        if any(now < each.dead_at() for each in alive):
            return None
        # A dead connection is first replaced at its own gateway, just as if no other were listed.
        if len(alive) == 1 and alive[0].link in due:
            return alive[0].link
        return due[0] if due else None

    def _busy_links(self) -> list[Link]:
        return [each.link for each in self._running]

    def _record(self, attempt: WatchedAttempt, result: Result) -> None:
        operations = self._running.pop(attempt, None)
        if operations is None:
            return
        now = time.monotonic()
        if now >= self._until or now - attempt.began > DEAD_SHARE * self._timeout:
            self._gateways.slow_at = now
        if isinstance(result, Response) and result.is_stale:
            self._stale = result
            self._schedule.failed(attempt.link, "its answer is stale", REJECTED_S)
            return
        is_final = self._reschedule(attempt, result)
        if is_final:
            self._abandon()
        self._deliver(operations, attempt, result, is_final)
        self._open = [each for each in self._open if not each.is_settled]
        if not self._open:
            self._abandon()

    def _abandon(self) -> None:
        for attempt, operations in self._running.items():
            attempt.until = 0
            for each in operations if attempt.is_sent else ():
                each.doubt()
        self._running.clear()
        while self._background:
            self._background.popitem()[0].cancel()

    def _ran_out(self, attempt: WatchedAttempt, reason: str) -> None:
        """With short timeouts, a gateway that hangs would get every call."""
        # A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
        if attempt.link.answered_at < attempt.began and time.monotonic() - self._gateways.moved_at >= 1:
            self._gateways.leave(attempt.link, reason)

    def _reschedule(self, attempt: WatchedAttempt, result: Result) -> bool:
        """Returns whether the result is final, so that no other gateway needs to be heard."""
        link = attempt.link
        schedule = self._schedule
        if isinstance(result, TwoClusters):
            return True
        if isinstance(result, Untrusted):
            return schedule.rejected(link, reason_of(result)) and not self._running
        if not isinstance(result, Response):
            if time.monotonic() >= self._until:
                self._ran_out(attempt, reason_of(result))
            else:
                schedule.failed(link, reason_of(result))
            return False
        # One gateway must not fail a call that another gateway has answered, or may still execute.
        is_disputed = self._stale is not None or any(each.is_sent for each in self._running)
        if result.is_rejection or (is_disputed and result.status in (400, 403, 404)):
            return schedule.rejected(link, result.summary) and not self._running
        if result.status == 429 and result.is_from_gateway:
            self._throttled_until = time.monotonic() + result.retry_after_s
        if result.is_temporary:
            schedule.failed(link, result.summary, result.retry_after_s)
            return False
        self._gateways.answered(link, attempt.began)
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
            if rows and self._running:  # the row may be settled while another attempt still carries it
                each.doubt()
            each.heard(result, rows[at] if at < len(rows) else None, attempt.is_sent, is_final)
