"""The event stream, resumed across reconnects."""
import json
import logging
import math
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Mapping
from http.client import HTTPException
from typing import Any, Optional

from .answers import Event, read
from .errors import BankError, NotExecuted, WrongUsage
from .gateways import Gateways
from .link import Link, NoAnswer, NotSent, Untrusted, read_object, reason_of
from .messages import CLUSTER_HEADER, OTHER_CLUSTER, Request, Response, cluster_id
from .schedule import Schedule
from .transport import Connection, Deadline

EVENT_BYTES_MAX = 16 << 20
# A client whose timeout suits only pooled connections must still be able to open a stream.
CONNECT_MIN_S = 2.0
# How often a stream that is not connected looks whether it has been closed.
POLL_S = 0.1
log = logging.getLogger("raftbank")


class AsyncEvents(AsyncIterator[Event]):
    """The iterator that `AsyncBank.events` returns. As a context manager, it closes itself.

    Cancelling a wait loses nothing: the next one resumes after the last event that was returned.
    """

    def __init__(self, gateways: Gateways, path: str, after: Optional[str], silence: float,
                 timeout: Optional[float], headers: Optional[Mapping[str, str]] = None, *,
                 rejection_timeout: Optional[float] = None) -> None:
        """A connection is given up after `silence` seconds, and reconnecting after `timeout` without an event.

        One gateway's rejection is raised once no stream has opened for `rejection_timeout`.
        """
        self._gateways = gateways
        self._request = Request(path, headers or {})
        self._after = after
        self._silence = silence
        self._timeout = timeout
        self._rejection_timeout = rejection_timeout
        self._attempts = _Attempts()
        self._connection: Optional[Connection] = None
        self._parser = _Parser()
        self._link = gateways.current
        self._is_closed = False
        self._is_waiting = False

    @property
    def cursor(self) -> Optional[str]:
        """The position to pass as `after`: behind the last event returned, or where the stream has caught up.

        Store it after a loop with `follow=False`, so that the next poll skips the blocks that had no event for you.
        """
        return self._after

    async def __anext__(self) -> Event:
        if self._is_waiting:
            raise ValueError("another thread or task is already waiting for this stream")
        self._is_waiting = True
        try:
            await self._gateways.transport.sleep(0)  # a backlog must not starve other tasks
            return await self._next()
        except _ClosedError:
            raise StopAsyncIteration from None
        except BaseException as error:
            self._disconnect()
            if isinstance(error, BankError):
                self._attempts = _Attempts()
            raise
        finally:
            self._is_waiting = False
            if self._is_closed:
                self._disconnect()

    def close(self) -> None:
        """Ends the iteration, also from another task."""
        self._is_closed = True
        if not self._is_waiting:
            self._disconnect()
        elif connection := self._connection:
            connection.abort()

    async def aclose(self) -> None:
        """As `close`."""
        self.close()

    async def __aenter__(self) -> "AsyncEvents":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self._disconnect()  # after a `break`

    async def _next(self) -> Event:
        schedule: Optional[Schedule] = None
        failing_since = None
        if self._connection is None:
            self._link = self._gateways.current
        while not self._is_closed:
            try:
                return await self._receive(self._connection or await self._connect())
            except (_TurnedAwayError, NotSent, NoAnswer, OSError, HTTPException) as error:
                self._disconnect()
                if self._is_closed:
                    break
                schedule = schedule or Schedule(self._gateways)
                self._reschedule(schedule, self._link, error)
                why = str(error) or type(error).__name__
            now = time.monotonic()
            # The other gateways may stay unreachable, and so never confirm the rejection.
            is_overdue = self._rejection_timeout is not None and now - self._attempts.since >= self._rejection_timeout
            if self._attempts.rejection and is_overdue and self._attempts.links.issuperset(self._gateways.links):
                raise self._attempts.rejection
            failing_since = failing_since or now
            self._link, due = schedule.next()
            is_late = self._timeout is not None and max(due, now) - failing_since >= self._timeout
            if is_late and schedule.has_tried_all():
                raise NotExecuted(f"the event stream did not catch up: {why}", "unreachable")
            log.info("reconnecting the event stream: %s", why)
            while not self._is_closed and (pause_s := due - time.monotonic()) > 0:
                await self._gateways.transport.sleep(min(pause_s, POLL_S))
        raise StopAsyncIteration

    def _reschedule(self, schedule: Schedule, link: Link, error: Exception) -> None:
        """Raises an error that no gateway will mend."""
        if isinstance(error, Untrusted):
            if schedule.rejected(link, reason_of(error)):
                raise WrongUsage(str(error), "untrusted_certificate") from error
        elif not isinstance(error, _TurnedAwayError):
            schedule.failed(link, reason_of(error))
        elif (response := error.response).code == OTHER_CLUSTER:
            self._attempts.rejection = NotExecuted(str(error), OTHER_CLUSTER)
            if schedule.rejected(link, response.summary):
                raise self._attempts.rejection from None
        elif response.is_temporary and response.status >= 400:
            schedule.failed(link, response.summary, min(response.retry_after_s, self._silence))
        else:
            self._attempts.rejection = WrongUsage(str(error), response.code)
            if (response.status >= 400 and not response.is_rejection) or schedule.rejected(link, response.summary):
                raise self._attempts.rejection from None

    async def _receive(self, connection: Connection) -> Event:
        why = "the gateway closed the stream"
        while True:
            while message := self._parser.next():
                name, id, data = message
                event = read(Event, {"date": _day(data), **data, "cursor": id}) if name == "message" else None
                self._after = id or self._after
                if event is not None:
                    return event
                if name == "unavailable":
                    why = str(data.get("detail"))
                elif name == "caught_up":
                    self.close()
                    raise StopAsyncIteration
            if self._is_closed:
                raise _ClosedError
            chunk = await connection.read(Deadline(time.monotonic() + self._silence))
            if not chunk:
                raise NoAnswer(why)
            self._parser.feed(chunk)

    async def _connect(self) -> Connection:
        self._attempts.since = self._attempts.since or time.monotonic()
        self._attempts.links.add(self._link)
        headers = {**self._request.headers, "Accept": "text/event-stream"}
        if self._after:
            headers["Last-Event-ID"] = self._after
        request = self._gateways.pinned(self._request._replace(headers=headers))
        patience = min(self._silence, max(self._timeout or self._silence, CONNECT_MIN_S))
        deadline = _UnlessClosed(time.monotonic() + patience, lambda: self._is_closed)
        try:
            head, connection = await self._link.stream(request, deadline)
        except BaseException as error:
            # With short timeouts of the caller's own, a gateway that hangs would otherwise get every call.
            if not isinstance(error, (_ClosedError, NotSent, OSError, HTTPException)):
                self._gateways.leave(self._link, "the call was cancelled before a response")
            raise
        self._connection, self._parser = connection, _Parser()
        cluster = cluster_id(head.headers.get(CLUSTER_HEADER.lower()))
        if mismatch := self._gateways.check_cluster(self._link, head.status, cluster):
            raise _TurnedAwayError(mismatch)
        if head.status == 200 and head.content_type == "text/event-stream":
            self._attempts = _Attempts()
            self._gateways.answered(self._link)
            return connection
        problem = await read_object(self._gateways.transport, connection, Deadline(time.monotonic() + self._silence))
        raise _TurnedAwayError(Response.of(request, head, problem))

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()


class _Attempts:
    """The attempts to connect since a stream last opened."""

    def __init__(self) -> None:
        self.since = 0.0
        self.links: set[Link] = set()
        self.rejection: Optional[BankError] = None


class _ClosedError(Exception):
    """The application has closed the stream."""


class _UnlessClosed(Deadline):
    """Until a connection exists, `close` has nothing to abort."""

    def __init__(self, until: float, is_closed: Callable[[], bool]) -> None:
        super().__init__(until)
        self._is_closed = is_closed

    def timeout(self, limit: float = math.inf) -> float:
        if self._is_closed():
            raise _ClosedError
        return min(super().timeout(limit), POLL_S)


class _TurnedAwayError(Exception):
    """The response is not an event stream."""

    def __init__(self, response: Response) -> None:
        super().__init__(response.body.get("detail", f"expected an event stream, got HTTP {response.status}"))
        self.response = response


class _Parser:
    """Server-sent events. An empty line ends an event; one that is cut off is none."""

    def __init__(self) -> None:
        self._lines: deque[bytes] = deque()
        self._name, self._id, self._data, self._rest = "message", "", b"", b""

    def feed(self, chunk: bytes) -> None:
        if len(self._rest) + len(self._data) > EVENT_BYTES_MAX:
            raise HTTPException("an event is too long")
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        self._lines += lines

    def next(self) -> Optional[tuple[str, str, dict[str, Any]]]:
        """The name, id and data of the next event, if all of it has arrived."""
        while self._lines:
            line = self._lines.popleft().rstrip(b"\r")
            field, _, value = line.partition(b":")
            value = value.removeprefix(b" ")
            if field == b"id":
                self._id = value.decode("latin-1")
            elif field == b"event":
                self._name = value.decode("latin-1")
            elif field == b"data":
                self._data += value
            elif not line:
                name, data, self._name, self._data = self._name, self._data, "message", b""
                if data:
                    return name, self._id, json.loads(data)
        return None


def _day(event: Mapping[str, Any]) -> str:
    """The gateway leaves out a date that is the day of the block in UTC."""
    return time.strftime("%Y-%m-%d", time.gmtime(event.get("time_ms", 0) // 1000))
