"""The connection that reads and writes share."""
import secrets
import ssl
import weakref
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Optional, TypeVar, Union
from urllib.parse import quote, urlencode

from .answers import Committed, read
from .asking import ask
from .errors import Unknown
from .events import AsyncEvents
from .gateways import Gateways
from .inputs import Day, Metadata, checked_id, metadata_json, present, when_text
from .transport import Transport

T = TypeVar("T")
Self = TypeVar("Self", bound="Client")
# Converting more rows than this would hold up an event loop.
INLINE_ROWS_MAX = 100


class Client:
    """Sends requests to the gateways, and retries them."""

    def __init__(self, url: Union[str, Sequence[str]], token: str, *, timeout: float = 30.0,
                 tls: Optional[ssl.SSLContext] = None, insecure_plaintext: bool = False) -> None:
        self._transport = self._new_transport(tls)
        self._gateways = Gateways([url] if isinstance(url, str) else url, token, self._transport, insecure_plaintext)
        self._timeout = timeout
        self._streams: set[weakref.ref[AsyncEvents]] = set()

    async def close(self) -> None:
        """Closes the connections, and ends every `events()` that follows the ledger.

        Other calls in progress run to their end. A later call reconnects.
        """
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
        return await ask(self._gateways, self._timeout, "GET", target(path, query or {}), is_file=is_file)

    async def _write(self, path: str, body: Mapping[str, Any], id: Optional[str], metadata: Optional[Metadata],
                     dry_run: bool, date: Optional[Day] = None) -> Committed:
        id = secrets.token_hex(16) if id is None else checked_id(id)
        body = present({**body, "date": when_text(date), "metadata": metadata_json(metadata)})
        answer = await ask(self._gateways, self._timeout, "POST", write_target(path, dry_run), guarded(body, dry_run),
                           id, dry_run=dry_run)
        # A 0.4.0 gateway omits the amounts that it fails to read, which would pass for a sweep of nothing.
        if "effects" not in answer and any(step["op"] == "draw" for step in body.get("steps", ())):
            raise Unknown("the response lacks the amounts that moved; retry with the same id", "outcome_unknown", id)
        return read(Committed, answer)


def target(path: str, query: Mapping[str, Any]) -> str:
    """A route below /v1 with the parameters that are not None. A list repeats its parameter."""
    given = urlencode(present(query), doseq=True)
    return f"/v1/{path}{'?' if given else ''}{given}"


def write_target(path: str, dry_run: bool) -> str:
    return target(path, {"dry_run": "true" if dry_run else None})


def guarded(body: Mapping[str, Any], dry_run: bool) -> dict[str, Any]:
    """A 0.2.0 gateway would ignore `?dry_run=true` and pay. It does reject a field that it does not know."""
    return {"metadata": {}, **body} if dry_run else dict(body)


def segment(name: str) -> str:
    return quote(name, safe="")
