"""HTTP transport to the gateway. It does not interpret requests or responses."""
import functools
import http.client
import io
import json
import os
import selectors
import socket
import ssl
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Optional, cast
from urllib.parse import urlsplit

CHUNK_BYTES = 1 << 16
ANSWER_BYTES_MAX = 64 << 20
FILE_BYTES_MAX = 1 << 30
FRAME_BEGIN, FRAME_END = b"; raftbank begin ", b"; raftbank end "
LOOPBACK = ("localhost", "127.0.0.1", "::1")


class NotSent(Exception):
    """The request never reached the gateway."""


class Untrusted(NotSent):
    """Nor will the next one: whoever answers there cannot prove to be the gateway."""


class NoAnswer(Exception):
    """The request may have reached the gateway, but no whole answer came back."""


@dataclass(frozen=True)
class Answer:
    """What came back: a status, and a JSON object."""

    status: int
    headers: http.client.HTTPMessage
    body: dict[str, Any]  # of a file: {"text": …}


class Link:
    """Connections to one gateway. Idle ones are kept, and any thread may take them: each carries one request at a time.

    The token goes to this gateway and nowhere else: redirects are not followed, and the proxies of the environment are
    not used.
    """

    def __init__(self, url: str, token: str, tls: Optional[ssl.SSLContext]) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.username or parts.query:
            raise ValueError(f"{url!r} is not a gateway URL such as https://bank.example:8645")
        if parts.scheme == "http" and parts.hostname not in LOOPBACK:
            raise ValueError(f"{url!r} would send the token in cleartext: use https")
        if not token or not token.isascii() or not token.isprintable():
            raise ValueError("the token is empty, or is not one printed by `raftbank-httpd token add`")
        # Without a port, http.client would look for one behind the last colon of an IPv6 address.
        port = parts.port if parts.port is not None else 443 if parts.scheme == "https" else 80
        self._host, self._port, self._path = parts.hostname, port, parts.path.rstrip("/")
        self._tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self._headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json",
                         "User-Agent": "raftbank-python"}
        self._idle: list[tuple[int, http.client.HTTPConnection]] = []

    def ask(self, method: str, path: str, body: Optional[Mapping[str, Any]], headers: Mapping[str, str],
            timeout: float, *, is_file: bool = False) -> Answer:
        """Sends a request and reads its answer, both within `timeout` seconds."""
        until = time.monotonic() + timeout
        if is_file:
            answer = self._ask(method, f"{path}{'&' if '?' in path else '?'}framed=true", body, headers, until, True)
            # Gateways up to 0.4.0 reject the parameter. Any other mistake is reported again.
            if answer.status != 400:
                return answer
        return self._ask(method, path, body, headers, until, is_file)

    def _ask(self, method: str, path: str, body: Optional[Mapping[str, Any]], headers: Mapping[str, str],
             until: float, is_file: bool) -> Answer:
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        connection = self._kept() or self._connect(max(until - time.monotonic(), 0.001))
        try:
            response = self._send(connection, method, path, data, headers, until)
            kind = response.headers.get("Content-Type", "").partition(";")[0]
            is_text = is_file and response.status == 200 and kind in ("text/plain", "text/csv")
            answer = Answer(response.status, response.headers, (_read_file if is_text else read_object)(response))
            if (method, answer.status, kind) == ("GET", 200, "application/json") and not answer.body:
                raise http.client.HTTPException("the response was cut off")
            if 300 <= answer.status < 400:
                answer.body["detail"] = f"redirected to {response.headers.get('Location')}: check the gateway URL"
            if response.will_close:
                connection.close()
            else:
                self._idle.append((os.getpid(), connection))
            return answer
        except BaseException as error:
            # Also when the caller is interrupted: the next request must not read this one's answer.
            connection.close()
            if isinstance(error, (OSError, http.client.HTTPException)):
                raise NoAnswer(f"connection lost: {error or type(error).__name__}") from error
            raise

    def stream(self, path: str, headers: Mapping[str, str], timeout: float) -> http.client.HTTPResponse:
        """Begins an answer that has no end. `timeout`: the longest silence in it."""
        connection = self._connect(timeout)
        try:
            response = self._send(connection, "GET", path, None, headers, None)
            if connection.sock:
                connection.sock.close()  # as far as we go: it is open until the answer is closed
            return response
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            raise NoAnswer(f"connection lost: {error or type(error).__name__}") from error

    def close(self) -> None:
        """Closes the idle connections."""
        while self._idle:
            self._idle.pop()[1].close()

    def _send(self, connection: http.client.HTTPConnection, method: str, path: str, data: Optional[bytes],
              headers: Mapping[str, str], until: Optional[float]) -> http.client.HTTPResponse:
        if until is not None:
            connection.sock.settimeout(max(until - time.monotonic(), 0.001))
            response_class = functools.partial(_Response, until=until)
            connection.response_class = cast("type[http.client.HTTPResponse]", response_class)
        # A gateway that turns a request away may close before it has read all of it. Its answer tells why.
        with suppress(ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError):
            connection.request(method, self._path + path, data, {**self._headers, **headers})
        return connection.getresponse()

    def _kept(self) -> Optional[http.client.HTTPConnection]:
        """An idle connection that the gateway has not closed."""
        while True:
            try:
                owner, connection = self._idle.pop()
            except IndexError:
                return None
            # After a fork both processes have the same socket, and would read each other's answers.
            if owner == os.getpid() and not _has_news(connection.sock):
                return connection
            connection.close()

    def _connect(self, timeout: float) -> http.client.HTTPConnection:
        if self._tls is None:
            connection = http.client.HTTPConnection(self._host, self._port, timeout=timeout)
        else:
            connection = http.client.HTTPSConnection(self._host, self._port, timeout=timeout, context=self._tls)
        try:
            connection.connect()
        except ssl.SSLCertVerificationError as error:
            connection.close()
            raise Untrusted(f"the certificate of {self._host} is not trusted: {error.verify_message}. To trust a "
                            "private CA, pass `tls`") from error
        except OSError as error:
            connection.close()
            raise NotSent(f"cannot connect to {self._host}: {error}") from error
        return connection


class _Response(http.client.HTTPResponse):
    """An answer that has to be there at some moment: a server that drips it holds nobody up."""

    def __init__(self, sock: socket.socket, method: Optional[str] = None, *, until: float) -> None:
        super().__init__(sock, method=method)
        raw = self.fp.detach()
        self.fp = io.BufferedReader(_Timed(raw, sock, until))


class _Timed(io.RawIOBase):
    def __init__(self, raw: io.RawIOBase, sock: socket.socket, until: float) -> None:
        self._raw, self._sock, self._until = raw, sock, until

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> Optional[int]:
        left = self._until - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        self._sock.settimeout(left)
        return self._raw.readinto(buffer)

    def close(self) -> None:
        self._raw.close()
        super().close()


def _has_news(sock: socket.socket) -> bool:
    """True if there is something to read. On an idle connection that is its end."""
    with selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        return bool(selector.select(0))


def read_object(response: http.client.HTTPResponse) -> dict[str, Any]:
    """Reads a JSON object; an empty one if somebody else has answered, such as a proxy."""
    data = _read(response, ANSWER_BYTES_MAX)
    try:
        value = json.loads(data)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def _read_file(response: http.client.HTTPResponse) -> dict[str, Any]:
    data = _read(response, FILE_BYTES_MAX)
    # Unlike JSON, a journal that is cut off still looks valid.
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    # A proxy can end such a response regularly, even within its first line.
    if FRAME_BEGIN.startswith(data[:len(FRAME_BEGIN)]):
        start = data.find(b"\n") + 1
        last = FRAME_END + data[len(FRAME_BEGIN):start]
        if not data.endswith(last):
            raise http.client.HTTPException("the response was cut off")
        del data[-len(last):], data[:start]
    return {"text": data.decode(errors="replace")}


def _read(response: http.client.HTTPResponse, bytes_max: int) -> bytearray:
    data = bytearray()
    while chunk := response.read(CHUNK_BYTES):
        data += chunk
        if len(data) > bytes_max:
            raise http.client.HTTPException("the response is too long")
    return data
