"""The transport of `Bank`, on `http.client`. Its coroutines block, and only those in the background suspend.

It waits only in the methods of a socket and in `time.sleep`, and looks both up at each use. That is why it works under
gevent, whichever modules are patched, and whenever that happens.
"""
import errno
import functools
import http.client
import io
import math
import os
import socket
import ssl
import time
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Optional, TypeVar, cast

from .transport import CHUNK_BYTES, POLL_S, AddressInfo, Connection, Deadline, Endpoint, Head, Task

T = TypeVar("T")
CONNECT_POLL_S = 0.005


class BlockingTransport:
    """See `Transport`."""

    def __init__(self, tls: Optional[ssl.SSLContext]) -> None:
        self._tls = tls
        self._default_tls: Optional[ssl.SSLContext] = None

    async def resolve(self, endpoint: Endpoint, deadline: Deadline) -> AddressInfo:
        # Only a thread could cut this short, so the resolver's own timeouts apply.
        return socket.getaddrinfo(endpoint.host, endpoint.port, 0, socket.SOCK_STREAM)

    async def connect(self, endpoint: Endpoint, address: str, deadline: Deadline, limit: float) -> Connection:
        tls = self._context() if endpoint.is_tls else None
        stream = _Stream(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET), deadline)
        try:
            stream.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await stream.wait(lambda: _connect(stream.sock, address, endpoint.port), limit)
            if tls:
                stream.sock = secure = tls.wrap_socket(stream.sock, server_hostname=endpoint.host,
                                                       do_handshake_on_connect=False)
                await stream.wait(secure.do_handshake, limit)
        except BaseException:
            stream.sock.close()
            raise
        return _Connection(endpoint, address, stream)

    async def sleep(self, seconds: float) -> None:
        if seconds:
            time.sleep(seconds)

    def spawn(self, work: Coroutine[Any, Any, Any]) -> Task:
        return _Task(work)

    async def compute(self, work: Callable[[], T]) -> T:
        return work()

    def turn(self, timeout: float) -> AbstractAsyncContextManager[bool]:
        return _Admitted()

    def _context(self) -> ssl.SSLContext:
        if self._tls is not None:
            return self._tls
        # gevent replaces the class, and a context from before that no longer works.
        if not isinstance(self._default_tls, ssl.SSLContext):
            self._default_tls = ssl.create_default_context()
        return self._default_tls


def finish(call: Awaitable[T]) -> T:
    """Runs a coroutine to its end."""
    steps = call.__await__()
    try:
        while True:
            next(steps)
    except StopIteration as end:
        return cast(T, end.value)


@types.coroutine
def _suspend() -> Generator[None, None, None]:
    yield


class _Task:
    """Each poll runs the coroutine until one of its waits has timed out."""

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self._work = work

    def done(self) -> bool:
        try:
            self._work.send(None)
        except StopIteration as end:
            self._result = end.value
            return True
        return False

    def result(self) -> Any:
        return self._result

    def cancel(self) -> None:
        self._work.close()


class _Admitted:
    """The caller's threads are the limit."""

    async def __aenter__(self) -> bool:
        return True

    async def __aexit__(self, *_: object) -> None:
        pass


def _connect(sock: socket.socket, address: str, port: int) -> None:
    """Like `sock.connect`, but it can be repeated after a timeout."""
    # Only the resolver's form of a link-local address keeps its interface.
    target = socket.getaddrinfo(address, port)[0][4] if "%" in address else (address, port)
    try:
        sock.connect(target)
    except OSError as error:
        if error.errno == errno.EALREADY:
            time.sleep(CONNECT_POLL_S)
            raise socket.timeout from None
        if error.errno != errno.EISCONN:
            raise


class _Stream(io.RawIOBase):
    """What `http.client` takes for its socket. A server cannot extend the deadline by responding byte by byte."""

    def __init__(self, sock: socket.socket, deadline: Deadline) -> None:
        self.sock = sock
        self.deadline = deadline
        self._unsent = b""
        self._unread = b""

    async def wait(self, operation: Callable[[], T], limit: float = math.inf) -> T:
        while True:
            timeout = self.deadline.timeout(limit)
            self.sock.settimeout(min(timeout, POLL_S) if self.deadline.is_in_background else timeout)
            try:
                result = operation()
            except socket.timeout as error:
                if error.errno == errno.ETIMEDOUT:  # the kernel has given the connection up
                    raise
            else:
                self.deadline.on_progress()
                return result
            self.deadline.on_silence()
            await _suspend()

    def sendall(self, data: bytes) -> None:
        """Collects the head and the body, because each system call hands the interpreter to another thread."""
        self._unsent += data

    async def send_collected(self) -> None:
        rest = memoryview(self._unsent)
        self._unsent = b""
        while rest:
            rest = rest[await self.wait(functools.partial(self.sock.send, rest)):]

    async def await_response(self) -> None:
        """`http.client` cannot suspend, so a task gives way to the others only until its response begins."""
        self._unread = await self.wait(lambda: self.sock.recv(1))

    def readinto(self, buffer: Any) -> int:
        if not self._unread:
            return finish(self.wait(lambda: self.sock.recv_into(buffer)))
        buffer[:1] = self._unread
        self._unread = b""
        return 1

    def readable(self) -> bool:
        return True

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def close(self) -> None:
        """`http.client` calls this after each response, and before the body of the last one."""


class _FinalResponse(http.client.HTTPResponse):
    """`http.client` takes an interim status such as 103 for the response, and leaves the real one to the next call."""

    def begin(self) -> None:
        super().begin()
        while self.status < 200:
            self.headers = None  # type: ignore[assignment]  # makes `begin` read another head
            super().begin()


class _Connection:
    def __init__(self, endpoint: Endpoint, address: str, stream: _Stream) -> None:
        self.address = address
        self._stream = stream
        self._http = http.client.HTTPConnection(endpoint.host, endpoint.port)
        self._http.default_port = 443 if endpoint.is_tls else 80
        self._http.response_class = _FinalResponse
        self._http.sock = stream
        # After a fork both processes have the same socket, and would read each other's answers.
        self._owner = os.getpid()

    async def send(self, method: str, target: str, headers: Mapping[str, str], data: Optional[bytes],
                   deadline: Deadline) -> Head:
        self._stream.deadline = deadline
        self._http.request(method, target, data, headers)
        # A gateway that turns a request away may close before it has read all of it. Its answer tells why.
        # With some versions of Python and OpenSSL, that is a plain `SSLError`. Any other fault also fails the read.
        with suppress(ConnectionError, ssl.SSLError):
            await self._stream.send_collected()
        if deadline.is_in_background:
            await self._stream.await_response()
        self._response = self._http.getresponse()
        return Head(self._response.status, {name.lower(): value for name, value in self._response.getheaders()})

    async def read(self, deadline: Deadline) -> bytes:
        self._stream.deadline = deadline
        if chunk := self._response.read1(CHUNK_BYTES):
            return chunk
        if self._response.length:
            raise http.client.IncompleteRead(b"", self._response.length)
        self._response.close()
        # An idle connection must not keep its client alive through the last attempt.
        self._stream.deadline = Deadline(0)
        if self._response.will_close:
            self.close()
        return b""

    def is_reusable(self) -> bool:
        # A socket from before gevent's patch would block every greenlet.
        if self._owner != os.getpid() or self._http.sock is None or not isinstance(self._stream.sock, socket.socket):
            return False
        self._stream.sock.settimeout(0)
        try:
            self._stream.sock.recv(1)  # on an idle connection, there is nothing to read but its end
        except OSError as error:
            return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
        return False

    def abort(self) -> None:
        if self._owner == os.getpid():
            sock = self._stream.sock
            # The method of a TLS socket would take the TLS state away from the thread that reads.
            plain: Any = super(type(sock), sock) if hasattr(sock, "do_handshake") else sock
            with suppress(OSError):  # it has ended already
                plain.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._stream.sock.close()
