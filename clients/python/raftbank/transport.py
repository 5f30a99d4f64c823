"""What the client needs from sockets, timers and threads.

All rules are written once, as coroutines on top of `Transport`. That of `AsyncBank` suspends them. That of `Bank`
blocks instead, so they run to their end without an event loop.
"""
import selectors
import socket
import ssl
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any, NamedTuple, Optional, Protocol, TypeVar

T = TypeVar("T")
CHUNK_BYTES = 1 << 16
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


class Interrupted(Exception):
    """A wait was ended by an `Interrupt`."""


class Interrupt:
    """Ends the present and all later waits of one consumer. It takes no lock, so a signal handler may set it."""

    def __init__(self) -> None:
        self.is_set = False
        self._wake: Optional[Callable[[], object]] = None

    def set(self) -> None:
        self.is_set = True
        if wake := self._wake:
            wake()

    @contextmanager
    def calling(self, wake: Callable[[], object]) -> Iterator[None]:
        """Surrounds a wait that `wake` ends."""
        self._wake = wake
        try:
            if self.is_set:
                raise Interrupted
            yield
        finally:
            self._wake = None


class Connection(Protocol):
    """HTTP/1.1, one request at a time. `until` is a `time.monotonic()`. Failures are `OSError` or `HTTPException`."""

    address: str

    async def send(self, method: str, target: str, headers: Mapping[str, str], data: Optional[bytes],
                   until: float) -> Head:
        """Sends a request, and waits for its response to begin."""

    async def read(self, until: float) -> bytes:
        """The next part of the body; empty at its end. A body that is cut off is a failure."""

    def is_reusable(self) -> bool:
        """After a whole response: whether the caller can send another request."""

    def abort(self) -> None:
        """Ends a `send` or `read` of another thread or task."""

    def close(self) -> None:
        """Releases the socket."""


class Tasks(Protocol[T]):
    """The concurrent attempts of one call."""

    def start(self, work: Callable[[], Awaitable[T]]) -> None:
        """Runs `work` in the background."""

    async def next(self, timeout: Optional[float]) -> Optional[T]:
        """The next result, or None after the timeout or an interrupted task. Raises any other error of a task."""

    async def close(self) -> None:
        """Lets the remaining tasks release their connections. The caller has interrupted them."""


class Transport(Protocol):
    """All the ways in which a client waits."""

    def __init__(self, tls: Optional[ssl.SSLContext]) -> None: ...

    async def resolve(self, endpoint: Endpoint, timeout: float, interrupt: Interrupt) -> AddressInfo:
        """Looks up the endpoint's name. Raises `OSError` or `Interrupted`."""

    async def connect(self, endpoint: Endpoint, address: str, timeout: float, interrupt: Interrupt) -> Connection:
        """Connects to one of its IP addresses. Raises `OSError` or `Interrupted`."""

    async def sleep(self, seconds: float, interrupt: Optional[Interrupt] = None) -> None:
        """Returns early, or raises `Interrupted`, if it is interrupted."""

    async def compute(self, work: Callable[[], T]) -> T:
        """Runs work that would hold up an event loop."""

    def tasks(self) -> Tasks[Any]:
        """An empty group of tasks."""

    def turn(self, timeout: float) -> AbstractAsyncContextManager[bool]:
        """Limits concurrent calls. False if this one was not admitted in time."""


def is_readable(sock: socket.socket) -> bool:
    """True if there is something to read. On an idle connection that is its end."""
    # Unlike epoll, these need no file descriptor, of which there may be none left.
    with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
        selector.register(sock, selectors.EVENT_READ)
        return bool(selector.select(0))
