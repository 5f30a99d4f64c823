"""The connection that reads and writes share."""
import copy
import math
import re
import secrets
import ssl
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Optional, TypeVar, Union
from urllib.parse import quote, urlencode

from .answers import Committed, read
from .asking import Asked
from .errors import BankError, WrongUsage
from .events import AsyncEvents
from .gateways import Gateways
from .inputs import Day, Metadata, checked_id, metadata_json, present, when_text
from .messages import Json, Request, extra_headers
from .retry import Retries
from .transport import Transport

T = TypeVar("T")
Self = TypeVar("Self", bound="Client")
# Converting more rows than this would hold up an event loop.
INLINE_ROWS_MAX = 100


class Client:
    """Sends requests to the gateways, and retries them."""

    def __init__(self, url: Union[str, Sequence[str]], token: str, *, timeout: float = 30.0,
                 tls: Optional[ssl.SSLContext] = None, insecure_plaintext: bool = False,
                 cluster: Optional[str] = None) -> None:
        self._transport = self._new_transport(tls)
        urls = [url] if isinstance(url, str) else url
        self._gateways = Gateways(urls, token, self._transport, insecure_plaintext, cluster)
        self._headers: dict[str, str] = {}
        self._is_view = False
        self._timeout = timeout
        self._streams: set[weakref.ref[AsyncEvents]] = set()

    def with_headers(self: Self, headers: Mapping[str, str]) -> Self:
        """Returns a view of this client whose calls also send these HTTP headers, such as `traceparent`.

        A view is cheap, because it shares the client's connections. Closing a view does nothing.
        """
        view = copy.copy(self)
        view._headers = {**self._headers, **extra_headers(headers)}
        view._is_view = True
        return view

    def with_timeout(self: Self, timeout: float) -> Self:
        """Returns a view of this client, like `with_headers`, whose calls retry for up to `timeout` seconds."""
        if not isinstance(timeout, (int, float)) or not 0 < timeout < math.inf:
            raise ValueError(f"the timeout must be a positive number of seconds, not {timeout!r}")
        view = self.with_headers({})
        view._timeout = timeout
        return view

    async def close(self) -> None:
        """Closes the connections, and ends every `events()` that follows the ledger.

        Other calls in progress run to their end. A later call reconnects.
        """
        if self._is_view:
            return
        for reference in self._streams.copy():
            if stream := reference():
                stream.close()
        self._gateways.close()
        for _ in range(2):  # an event loop stops a connection in one round, and releases its socket in the next
            await self._transport.sleep(0)

    async def __aenter__(self: Self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _new_transport(self, tls: Optional[ssl.SSLContext]) -> Transport:
        from .asyncio_transport import AsyncioTransport  # needs the extra `async`

        return AsyncioTransport(tls)

    async def _convert(self, rows: int, work: Callable[[], T]) -> T:
        return work() if rows <= INLINE_ROWS_MAX else await self._transport.compute(work)

    async def _ask(self, path: str, query: Optional[Mapping[str, Any]] = None, *,
                   is_file: bool = False) -> dict[str, Any]:
        return await self._send(Request(target(path, query or {}), self._headers, is_file=is_file), dry_run=False)

    async def _send(self, request: Request, dry_run: bool) -> Json:
        asked = Asked(request.id, dry_run)
        await Retries(self._gateways, self._timeout, lambda _: request).settle([asked])
        if isinstance(asked.outcome, BankError):
            raise asked.outcome
        return asked.outcome

    async def _write(self, path: str, body: Mapping[str, Any], id: Optional[str], metadata: Optional[Metadata],
                     dry_run: bool, date: Optional[Day] = None) -> Committed:
        id = secrets.token_hex(16) if id is None else checked_id(id)
        body = present({**body, "date": when_text(date), "metadata": metadata_json(metadata)})
        # HTTP strips blanks and the gateway strips quotes: it would pay under another id than the caller keeps.
        if not re.fullmatch(r"[A-Za-z0-9._:-]{1,64}", id):
            raise WrongUsage(f"invalid id {id[:80]!r}: use 1 to 64 characters from a-z A-Z 0-9 . _ : -", "bad_id", id)
        request = Request(write_target(path, dry_run), self._headers, body, id)
        return read(Committed, await self._send(request, dry_run))


def target(path: str, query: Mapping[str, Any]) -> str:
    """A route below /v1 with the parameters that are not None. A list repeats its parameter."""
    for name, value in query.items():
        if isinstance(value, str) and not value.strip():
            raise ValueError(f"`{name}` is empty, so nothing was sent. Pass a value, or omit it")
    given = urlencode(present(query), doseq=True)
    return f"/v1/{path}{'?' if given else ''}{given}"


def write_target(path: str, dry_run: bool) -> str:
    return target(path, {"dry_run": "true" if dry_run else None})


def segment(name: str) -> str:
    if name == "":
        raise ValueError("an account's name or an id is empty, so nothing was sent")
    return quote(name, safe="")
