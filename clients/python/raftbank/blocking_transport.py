"""The transport of `Bank`, on `http.client`. Its coroutines block and never suspend."""
import contextvars
import functools
import http.client
import io
import os
import queue
import socket
import ssl
import threading
import time
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Generic, Optional, TypeVar, cast

from .transport import CHUNK_BYTES, AddressInfo, Connection, Endpoint, Head, Interrupt, Interrupted, is_readable

T = TypeVar("T")
# An interrupted attempt ends at once, unless it is parsing a large response.
JOIN_S = 0.5


class BlockingTransport:
    """See `Transport`."""

    def __init__(self, tls: Optional[ssl.SSLContext]) -> None:
        self._tls = tls

    async def resolve(self, endpoint: Endpoint, timeout: float, interrupt: Interrupt) -> AddressInfo:
        lookup = functools.partial(socket.getaddrinfo, endpoint.host, endpoint.port, 0, socket.SOCK_STREAM)
        return _in_thread(lookup, lambda _: None, timeout, interrupt)

    async def connect(self, endpoint: Endpoint, address: str, timeout: float, interrupt: Interrupt) -> Connection:
        if endpoint.is_tls and self._tls is None:
            self._tls = ssl.create_default_context()
        connect = functools.partial(_Connection, endpoint, address, self._tls, timeout)
        return _in_thread(connect, _Connection.close, timeout, interrupt)

    async def sleep(self, seconds: float, interrupt: Optional[Interrupt] = None) -> None:
        if interrupt is not None:
            woken: queue.SimpleQueue[None] = queue.SimpleQueue()  # unlike an Event, it is safe in a signal handler
            with interrupt.calling(lambda: woken.put(None)), suppress(queue.Empty):
                woken.get(timeout=seconds)
        elif seconds:
            time.sleep(seconds)

    async def compute(self, work: Callable[[], T]) -> T:
        return work()

    def tasks(self) -> "_Threads[Any]":
        return _Threads()

    def turn(self, timeout: float) -> AbstractAsyncContextManager[bool]:
        return _Admitted()


def finish(call: Awaitable[T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        next(call.__await__())
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a blocking call waits for an event loop")


class _Threads(Generic[T]):
    def __init__(self) -> None:
        self._ended: queue.SimpleQueue[Future[T]] = queue.SimpleQueue()
        self._running = 0

    def start(self, work: Callable[[], Awaitable[T]]) -> None:
        self._running += 1
        _spawn(lambda: finish(work())).add_done_callback(self._ended.put)

    async def next(self, timeout: Optional[float]) -> Optional[T]:
        try:
            ended = self._ended.get(timeout=timeout)
        except queue.Empty:
            return None
        self._running -= 1
        return None if isinstance(ended.exception(), Interrupted) else ended.result()

    async def close(self) -> None:
        with suppress(queue.Empty):
            for _ in range(self._running):
                self._ended.get(timeout=JOIN_S)


class _Admitted:
    """The caller's threads are the limit."""

    async def __aenter__(self) -> bool:
        return True

    async def __aexit__(self, *_: object) -> None:
        pass


def _spawn(work: Callable[[], T]) -> Future[T]:
    """Runs `work` in a new thread, with the caller's context variables."""
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(work())
        except BaseException as error:
            result.set_exception(error)

    try:
        threading.Thread(target=contextvars.copy_context().run, args=(run,), name="raftbank", daemon=True).start()
    except RuntimeError:  # in an `atexit` handler, or at the limit of threads
        run()
    return result


def _in_thread(work: Callable[[], T], undo: Callable[[T], None], timeout: float, interrupt: Interrupt) -> T:
    """For work that cannot be interrupted, so the caller leaves it behind. `undo` gets a result that nobody takes."""
    finished: queue.SimpleQueue[bool] = queue.SimpleQueue()
    result = _spawn(work)
    try:
        result.add_done_callback(lambda _: finished.put(True))
        with interrupt.calling(lambda: finished.put(False)):
            if not finished.get(timeout=timeout):
                raise Interrupted
    except BaseException as error:
        result.add_done_callback(lambda late: None if late.exception() else undo(late.result()))
        if isinstance(error, queue.Empty):
            raise TimeoutError("timed out") from None
        raise
    return result.result()


class _Connection:
    def __init__(self, endpoint: Endpoint, address: str, tls: Optional[ssl.SSLContext], timeout: float) -> None:
        host, port, is_tls = endpoint
        until = time.monotonic() + timeout
        self.address = address
        self._http = (http.client.HTTPSConnection(host, port, context=tls) if is_tls
                      else http.client.HTTPConnection(host, port))
        self._sock = socket.create_connection((address, port), timeout)
        try:
            self._sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if is_tls and tls:
                self._sock.settimeout(max(until - time.monotonic(), 0.001))
                self._sock = tls.wrap_socket(self._sock, server_hostname=host)
        except BaseException:
            self._sock.close()
            raise
        self._http.sock = self._sock
        self._response: Optional[_Response] = None
        # After a fork both processes have the same socket, and would read each other's answers.
        self._owner = os.getpid()

    async def send(self, method: str, target: str, headers: Mapping[str, str], data: Optional[bytes],
                   until: float) -> Head:
        self._sock.settimeout(max(until - time.monotonic(), 0.001))
        self._http.response_class = cast("type[http.client.HTTPResponse]", functools.partial(_Response, until=until))
        # A gateway that turns a request away may close before it has read all of it. Its answer tells why.
        # With some versions of Python and OpenSSL, that is a plain `SSLError`. Any other fault also fails the read.
        with suppress(ConnectionError, ssl.SSLError):
            self._http.request(method, target, data, headers)
        self._response = response = cast(_Response, self._http.getresponse())
        return Head(response.status, {name.lower(): value for name, value in response.getheaders()})

    async def read(self, until: float) -> bytes:
        response = self._response
        assert response is not None
        response.timed.until = until
        if chunk := response.read1(CHUNK_BYTES):
            return chunk
        if response.length:
            raise http.client.IncompleteRead(b"", response.length)
        response.close()
        return b""

    def is_reusable(self) -> bool:
        return self._owner == os.getpid() and self._http.sock is not None and not is_readable(self._sock)

    def abort(self) -> None:
        if self._owner == os.getpid():
            with suppress(OSError):  # it has ended already
                # The method of SSLSocket would take the TLS state away from the thread that reads.
                socket.socket.shutdown(self._sock, socket.SHUT_RDWR)

    def close(self) -> None:
        if self._response is not None:
            self._response.close()
        self._http.close()


class _Response(http.client.HTTPResponse):
    """A response with a deadline, which a server cannot extend by sending it byte by byte."""

    def __init__(self, sock: socket.socket, method: Optional[str] = None, *, until: float) -> None:
        super().__init__(sock, method=method)
        self.timed = _Timed(self.fp.detach(), sock, until)
        self.fp = io.BufferedReader(self.timed)


class _Timed(io.RawIOBase):
    def __init__(self, raw: io.RawIOBase, sock: socket.socket, until: float) -> None:
        self._raw, self._sock, self.until = raw, sock, until

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> Optional[int]:
        left = self.until - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        self._sock.settimeout(left)
        return self._raw.readinto(buffer)

    def close(self) -> None:
        self._raw.close()
        super().close()
