"""What the client needs from sockets and timers.

All rules are written once, as coroutines on top of `Transport`. That of `AsyncBank` suspends them. That of `Bank`
blocks instead, so they need no event loop.
"""
import math
import ssl
import time
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any, NamedTuple, Optional, Protocol, TypeVar

T = TypeVar("T")
CHUNK_BYTES = 1 << 16
TOO_LATE = "no response in time"
# How often a call with work in the background turns from one piece of work to the next.
POLL_S = 0.02
# What `socket.getaddrinfo` returns.
AddressInfo = Sequence[tuple[Any, ...]]


class Endpoint(NamedTuple):
    """Where a gateway listens."""

    host: str
    port: int
    is_tls: bool


class Head(NamedTuple):
    """The start of a response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]

    @property
    def content_type(self) -> str:
        return self.headers.get("content-type", "").partition(";")[0].strip().lower()


class Deadline:
    """Ends the waits of one request at a `time.monotonic()`. A subclass can shorten each wait, and act between them."""

    def __init__(self, until: float) -> None:
        self.until = until
        # The request runs in a `Task`.
        self.is_in_background = False

    def timeout(self, limit: float = math.inf) -> float:
        """The seconds for the next wait. Raises `TimeoutError` once the deadline or `limit` has passed."""
        left = min(self.until, limit) - time.monotonic()
        if left <= 0:
            raise TimeoutError(TOO_LATE)
        return left

    def on_progress(self) -> None:
        """A wait has ended with progress."""

    def on_silence(self) -> None:
        """A wait has ended without progress."""


class Task(Protocol):
    """The part of `asyncio.Task` that a call needs. The caller must poll `done`."""

    def done(self) -> bool: ...

    def result(self) -> Any: ...

    def cancel(self) -> object: ...


class Connection(Protocol):
    """HTTP/1.1, one request at a time. Failures are `OSError` or `HTTPException`."""

    address: str

    async def send(self, method: str, target: str, headers: Mapping[str, str], data: Optional[bytes],
                   deadline: Deadline) -> Head:
        """Sends a request, and waits for its response to begin."""

    async def read(self, deadline: Deadline) -> bytes:
        """The next part of the body; empty at its end. A body that is cut off is a failure."""

    def is_reusable(self) -> bool:
        """After a whole response: whether the caller can send another request."""

    def abort(self) -> None:
        """Ends a `read` of another thread or task. It takes no lock, so a signal handler may call it."""

    def close(self) -> None:
        """Releases the socket."""


class Transport(Protocol):
    """All the ways in which a client waits."""

    def __init__(self, tls: Optional[ssl.SSLContext]) -> None: ...

    async def resolve(self, endpoint: Endpoint, deadline: Deadline) -> AddressInfo:
        """Looks up the endpoint's name. Raises `OSError`."""

    async def connect(self, endpoint: Endpoint, address: str, deadline: Deadline, limit: float) -> Connection:
        """Connects to one of its IP addresses, before both the deadline and `limit`. Raises `OSError`."""

    async def sleep(self, seconds: float) -> None:
        """Lets other tasks run, even for 0 seconds."""

    def spawn(self, work: Coroutine[Any, Any, Any]) -> Task:
        """Runs a request in the background."""

    async def compute(self, work: Callable[[], T]) -> T:
        """Runs work that would hold up an event loop."""

    def turn(self, timeout: float) -> AbstractAsyncContextManager[bool]:
        """Limits concurrent calls. False if this one was not admitted in time."""
