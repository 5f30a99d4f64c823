"""The transport of `AsyncBank`: asyncio's sockets, with h11 for HTTP."""
import asyncio
import math
import selectors
import socket
import ssl
import threading
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from http.client import HTTPException
from typing import Any, Optional, TypeVar, cast

from .transport import CHUNK_BYTES, AddressInfo, Connection, Deadline, Endpoint, Head, Task

try:
    import h11
except ImportError as error:
    raise ImportError("AsyncBank needs h11: install raftbank with its extra, as raftbank[async]") from error

T = TypeVar("T")
# Half of the requests that a gateway lets one token have in flight. Event streams count there too.
CALLS_MAX = 256


class AsyncioTransport:
    """See `Transport`. It can be created outside an event loop, and outlive one."""

    def __init__(self, tls: Optional[ssl.SSLContext]) -> None:
        self._tls, self._tls_lock = tls, threading.Lock()
        self._turns: Optional[_Turns] = None

    async def resolve(self, endpoint: Endpoint, deadline: Deadline) -> AddressInfo:
        lookup = asyncio.get_running_loop().getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
        return await _within(deadline, math.inf, lookup, lambda _: None)

    async def connect(self, endpoint: Endpoint, address: str, deadline: Deadline, limit: float) -> Connection:
        async def connect() -> _Connection:
            tls = (self._tls or await self.compute(self._default_tls)) if endpoint.is_tls else None
            _, connection = await asyncio.get_running_loop().create_connection(
                lambda: _Connection(endpoint, address), address, endpoint.port, ssl=tls,
                server_hostname=endpoint.host if tls else None)
            return connection

        return await _within(deadline, limit, connect(), _Connection.close)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, Any]) -> Task:
        return asyncio.create_task(work)

    async def compute(self, work: Callable[[], T]) -> T:
        return await asyncio.to_thread(work)

    def turn(self, timeout: float) -> AbstractAsyncContextManager[bool]:
        turns = self._turns
        if turns is None or turns.loop is not asyncio.get_running_loop():
            self._turns = turns = _Turns()
        return turns.take(timeout)

    def _default_tls(self) -> ssl.SSLContext:
        """Reads the system's certificates from disk, once."""
        with self._tls_lock:
            self._tls = self._tls or ssl.create_default_context()
            return self._tls


class _Turns:
    """A fair semaphore. That of Python 3.9 hangs for good once a waiter is cancelled while it is being woken."""

    def __init__(self) -> None:
        self.loop, self._free = asyncio.get_running_loop(), CALLS_MAX
        self._waiting: OrderedDict[asyncio.Future[None], None] = OrderedDict()

    @asynccontextmanager
    async def take(self, timeout: float) -> AsyncIterator[bool]:
        turn: asyncio.Future[None] = self.loop.create_future()
        self._waiting[turn] = None
        try:
            self._admit()
            if not turn.done():
                await asyncio.wait([turn], timeout=timeout)
            yield turn.done()
        finally:
            self._waiting.pop(turn, None)
            if turn.done():
                self._free += 1
                self._admit()

    def _admit(self) -> None:
        if self._free and self._waiting:
            self._free -= 1
            self._waiting.popitem(last=False)[0].set_result(None)


async def _within(deadline: Deadline, limit: float, work: Awaitable[T], undo: Callable[[T], None]) -> T:
    """Like `wait_for`, which before Python 3.12 can swallow a cancellation. `undo` gets a result that nobody takes."""
    task = asyncio.ensure_future(work)
    try:
        while not (await asyncio.wait([task], timeout=deadline.timeout(limit)))[0]:
            deadline.on_silence()
    except BaseException:
        task.cancel()
        task.add_done_callback(lambda _: None if task.cancelled() or task.exception() else undo(task.result()))
        raise
    result = task.result()
    deadline.on_progress()
    return result


class _Connection(asyncio.Protocol):
    """Not a `StreamReader`: if a write fails, that drops the response which says why the gateway has closed."""

    _socket: asyncio.Transport

    def __init__(self, endpoint: Endpoint, address: str) -> None:
        self.address = address
        host = f"[{endpoint.host}]" if ":" in endpoint.host else endpoint.host.encode("idna").decode()
        self._host = host if endpoint.port == (443 if endpoint.is_tls else 80) else f"{host}:{endpoint.port}"
        self._loop = asyncio.get_running_loop()
        self._http = h11.Connection(h11.CLIENT, max_incomplete_event_size=CHUNK_BYTES)
        self._changed = asyncio.Event()
        self._unread_bytes = 0
        self._is_lost = False
        self._error: Optional[Exception] = None

    async def send(self, method: str, target: str, headers: Mapping[str, str], data: Optional[bytes],
                   deadline: Deadline) -> Head:
        if self._socket.is_closing():
            raise ConnectionResetError("the gateway closed the connection")
        if self._http.our_state is h11.DONE:
            self._http.start_next_cycle()
        fields = [("Host", self._host), ("Accept-Encoding", "identity")]
        fields += [(name, value.strip(" ")) for name, value in headers.items()]
        if data is not None:
            fields.append(("Content-Length", str(len(data))))
        try:
            request = h11.Request(method=method, target=target, headers=fields)
        except h11.LocalProtocolError as error:
            raise ValueError(f"cannot send the request: {error}") from error
        parts: list[h11.Event] = [request, h11.Data(data=data or b""), h11.EndOfMessage()]
        self._socket.write(b"".join(self._http.send(part) or b"" for part in parts))
        while not isinstance(head := await self._next(deadline), h11.Response):
            pass  # a status below 200
        return Head(head.status_code, {name.decode(): value.decode("latin-1") for name, value in head.headers})

    async def read(self, deadline: Deadline) -> bytes:
        event = await self._next(deadline)
        return bytes(event.data) if isinstance(event, h11.Data) else b""

    def is_reusable(self) -> bool:
        if self._loop is not asyncio.get_running_loop() or self._is_lost or self._socket.is_closing():
            return False
        is_idle = self._http.our_state is self._http.their_state is h11.DONE and not self._http.trailing_data[0]
        # The loop may not have seen yet that the gateway has closed it.
        sock = self._socket.get_extra_info("socket")
        return is_idle and sock is not None and not self._socket.get_write_buffer_size() and not _is_readable(sock)

    def close(self) -> None:
        # The socket of a closed loop is left to the garbage collector, which can also call this from any thread.
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(lambda: None if self._is_lost else self._socket.abort())

    abort = close

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._socket = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._http.receive_data(data)
        self._unread_bytes += len(data)
        if self._unread_bytes > CHUNK_BYTES:
            self._socket.pause_reading()
        self._changed.set()

    def connection_lost(self, exc: Optional[Exception]) -> None:
        self._is_lost, self._error = True, exc
        self._changed.set()

    async def _next(self, deadline: Deadline) -> object:
        while True:
            try:
                event = self._http.next_event()
            except h11.RemoteProtocolError as error:
                raise HTTPException(str(error)) from error
            if event is not h11.NEED_DATA:
                return event
            if not self._is_lost:
                await self._receive(deadline)
            elif self._error is None and self._http.their_state is h11.SEND_BODY:
                self._http.receive_data(b"")
            else:
                raise ConnectionResetError(str(self._error or "closed without a response")) from self._error

    async def _receive(self, deadline: Deadline) -> None:
        timeout = deadline.timeout()
        self._changed.clear()
        is_paused, self._unread_bytes = self._unread_bytes > CHUNK_BYTES, 0
        if is_paused and not self._socket.is_closing():
            self._socket.resume_reading()
        timer = self._loop.call_later(timeout, self._changed.set)
        try:
            await self._changed.wait()
        finally:
            timer.cancel()
        if not self._unread_bytes and not self._is_lost:
            deadline.on_silence()
        if self._unread_bytes:
            deadline.on_progress()


def _is_readable(sock: socket.socket) -> bool:
    """True if there is something to read. On an idle connection that is its end."""
    # Unlike epoll, these need no file descriptor, of which there may be none left.
    with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
        selector.register(sock, selectors.EVENT_READ)
        return bool(selector.select(0))
