"""Requests to one gateway, over pooled connections."""
import json
import math
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from http.client import HTTPException
from typing import Any, Optional
from urllib.parse import urlsplit

from .addresses import Addresses
from .messages import Request, Response
from .transport import CHUNK_BYTES, TOO_LATE, Connection, Deadline, Endpoint, Head, Transport

ANSWER_BYTES_MAX = 64 << 20
FILE_BYTES_MAX = 1 << 30
FILE_TYPES = ("text/plain", "text/csv")
FRAME_BEGIN, FRAME_END = b"; raftbank begin ", b"; raftbank end "
# Half of the gateway's idle timeout, so that no request races with it.
IDLE_S = 30.0
LOOPBACK = ("localhost", "127.0.0.1", "::1")
# OpenSSL's X509_V_ERR codes for a chain that ends at no trusted certificate, and those of its strict mode.
_UNKNOWN_ISSUER = (2, 18, 19, 20, 21)
_STRICT_CHECKS = range(80, 94)


class NotSent(Exception):
    """The request never reached the gateway."""


class Untrusted(NotSent):
    """Nor will the next one: whoever answers there cannot prove to be the gateway."""


class TwoClusters(NotSent):
    """Nor will any other write: the gateways serve different clusters, and the application has chosen none."""


class NoAnswer(Exception):
    """The request may have reached the gateway, but no whole answer came back."""


class Attempt(Deadline):
    """One request to one gateway."""

    def __init__(self, link: "Link", request: Request, until: float) -> None:
        super().__init__(until)
        self.link = link
        self.request = request
        self.connection: Optional[Connection] = None
        self.is_downloading = False
        # A write may have left.
        self.is_sent = False

    def on_delay(self, seconds: float) -> None:
        """The request has waited this long for something other than its gateway."""


class Link:
    """Connections to one gateway. Idle ones are kept, and any thread may take them: each carries one request at a time.

    The token goes to this gateway and nowhere else: redirects are not followed, and the proxies of the environment are
    not used.
    """

    def __init__(self, url: str, token: str, transport: Transport, insecure_plaintext: bool) -> None:
        # With the time since when each is idle, by the wall clock, which also runs while the machine is suspended.
        self._idle: list[tuple[Connection, float]] = []
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.username or parts.query:
            raise ValueError(f"{url!r} is not a gateway URL such as https://bank.example:8645")
        if parts.scheme == "http" and parts.hostname not in LOOPBACK and insecure_plaintext is not True:
            raise ValueError(f"{url!r} would send the token in cleartext: use https or, for a development ledger, "
                             "pass insecure_plaintext=True")
        token = token.strip("\ufeff \t\r\n") if isinstance(token, str) else ""  # as read from a file
        if not token or not token.isascii() or not token.isprintable():
            raise ValueError("the token is empty, or is not one printed by `raftbank-httpd token add`")
        # Without a port, http.client would look for one behind the last colon of an IPv6 address.
        port = parts.port if parts.port is not None else 443 if parts.scheme == "https" else 80
        self.url = url
        self._endpoint = Endpoint(parts.hostname, port, parts.scheme == "https")
        self._path, self._transport = parts.path.rstrip("/"), transport
        self._headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json",
                         "User-Agent": "raftbank-python"}
        self._addresses = Addresses(self._endpoint, transport)
        self._times_closed = 0
        # When it last answered a call, and when a write or a probe last showed that it reaches a quorum.
        self.answered_at = self.heard_at = -math.inf
        self.probed_at = -math.inf

    def __del__(self) -> None:
        self._close_idle()  # an event loop would keep them open for good

    async def ask(self, request: Request, attempt: Attempt) -> Response:
        """Sends a request and reads its answer, within the attempt's time."""
        body = request.body
        # Half of a surrogate pair becomes an escape, which the gateway rejects like any other bad text.
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode(errors="backslashreplace")
        times_closed = self._times_closed
        connection = attempt.connection = self._kept() or await self._connect(attempt)
        if time.monotonic() >= attempt.until:
            connection.close()
            raise NotSent(f"timed out before the request was sent to {self._endpoint.host}") from TimeoutError(TOO_LATE)
        try:
            attempt.is_sent = body is not None
            head = await self._send(connection, request, data, attempt)
            attempt.is_downloading = head.status == 200 and request.is_download
            attempt.on_progress()
            is_text = request.is_file and head.status == 200 and head.content_type in FILE_TYPES
            content = await (_read_file if is_text else read_object)(self._transport, connection, attempt)
            if (body, head.status, head.content_type) == (None, 200, "application/json") and not content:
                raise HTTPException("the response was cut off")
        except BaseException as error:
            # Also when the caller is interrupted or cancelled: the next request must not read this one's answer.
            self._give_up(connection)
            if isinstance(error, (OSError, HTTPException)):
                why = str(error) or type(error).__name__
                raise NoAnswer(f"no complete response from {self.url}: {why}") from error
            raise
        attempt.connection = None
        if times_closed == self._times_closed:
            self._idle.append((connection, time.time()))
        else:
            connection.close()
        return Response.of(request, head, content)

    async def stream(self, request: Request, deadline: Deadline) -> tuple[Head, Connection]:
        """Begins an answer that has no end, on a connection that the caller must close."""
        connection = await self._connect(deadline)
        try:
            return await self._send(connection, request, None, deadline), connection
        except BaseException:
            self._give_up(connection)
            raise

    def close(self) -> None:
        """Closes the idle connections now, and the others when they have their answers."""
        self._times_closed += 1
        self._close_idle()

    def distrust(self, connection: Optional[Connection]) -> None:
        """Whatever has silenced one connection has probably silenced the idle ones, and each would cost an attempt."""
        self._close_idle()
        if connection:
            self._addresses.demote(connection.address)

    def _close_idle(self) -> None:
        with suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    def _give_up(self, connection: Connection) -> None:
        connection.close()
        self.distrust(connection)

    async def _send(self, connection: Connection, request: Request, data: Optional[bytes], deadline: Deadline) -> Head:
        headers = {**self._headers, **request.headers}
        if request.id is not None:
            headers["Idempotency-Key"] = request.id
        method = "GET" if data is None else "POST"
        return await connection.send(method, self._path + request.path, headers, data, deadline)

    def _kept(self) -> Optional[Connection]:
        """An idle connection that is recent, and that the gateway has not closed."""
        while True:
            try:
                connection, since = self._idle.pop()
            except IndexError:
                return None
            if abs(time.time() - since) < IDLE_S and connection.is_reusable():
                return connection
            connection.close()

    async def _connect(self, deadline: Deadline) -> Connection:
        host = self._endpoint.host
        try:
            return await self._addresses.connect(deadline)
        except ssl.SSLCertVerificationError as error:
            raise Untrusted(f"the certificate of {host} is not trusted: {error.verify_message}"
                            f"{_advice(error.verify_code)}") from error
        except OSError as error:
            raise NotSent(f"cannot connect to {host}: {reason_of(error)}") from error


def reason_of(error: BaseException) -> str:
    """For the log. Only an error of the operating system is sure not to quote a response."""
    if isinstance(error, (OSError, Untrusted)):
        return str(error) or type(error).__name__
    return reason_of(error.__cause__) if error.__cause__ else "no complete response"


def _advice(verify_code: int) -> str:
    """What helps against one of OpenSSL's verification errors."""
    if verify_code in _UNKNOWN_ISSUER:
        return ". To trust a private CA, load it into the context that you pass as `tls`"
    if verify_code in _STRICT_CHECKS:
        return (". Python 3.13 and later check certificates strictly. Reissue it or its CA with the missing extension, "
                "or clear ssl.VERIFY_X509_STRICT in the `verify_flags` of the context that you pass as `tls`")
    return ""


async def read_object(transport: Transport, connection: Connection, deadline: Deadline) -> dict[str, Any]:
    """Reads a JSON object; an empty one if somebody else has answered, such as a proxy."""
    data = await _read(connection, deadline, ANSWER_BYTES_MAX)
    if len(data) <= CHUNK_BYTES:
        return _object(data)
    # Without a hook in Python, the parser would keep the interpreter's lock to its end.
    return await transport.compute(lambda: _object(data, lambda each: each))


def _object(data: bytearray, hook: Optional[Callable[[Any], Any]] = None) -> dict[str, Any]:
    try:
        value = json.loads(data, object_hook=hook)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


async def _read_file(transport: Transport, connection: Connection, deadline: Deadline) -> dict[str, Any]:
    data = await _read(connection, deadline, FILE_BYTES_MAX)
    # Unlike JSON, a journal that is cut off still looks valid, and a proxy can end such a response regularly.
    start = data.find(b"\n") + 1
    last = FRAME_END + data[len(FRAME_BEGIN):start]
    if not data.startswith(FRAME_BEGIN) or start == 0 or not data.endswith(last):
        raise HTTPException("the response was cut off")
    del data[-len(last):], data[:start]
    return {"text": await transport.compute(lambda: data.decode(errors="replace"))}


async def _read(connection: Connection, deadline: Deadline, bytes_max: int) -> bytearray:
    data = bytearray()
    while chunk := await connection.read(deadline):
        data += chunk
        if len(data) > bytes_max:
            raise HTTPException("the response is too long")
    return data
