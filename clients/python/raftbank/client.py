"""The connection that reads and writes share."""
import secrets
import ssl
from collections.abc import Mapping, Sequence
from typing import Any, Optional, TypeVar, Union
from urllib.parse import quote, urlencode

from .answers import Committed, read
from .asking import ask
from .errors import Unknown
from .gateways import Gateways
from .inputs import Day, Metadata, checked_id, metadata_json, present, when_text

Self = TypeVar("Self", bound="Client")


class Client:
    """Sends requests to the gateways, and retries them."""

    def __init__(self, url: Union[str, Sequence[str]], token: str, *, timeout: float = 30.0,
                 tls: Optional[ssl.SSLContext] = None) -> None:
        self._gateways = Gateways([url] if isinstance(url, str) else url, token, tls)
        self._timeout = timeout

    def close(self) -> None:
        """Closes the connections. A later call reconnects."""
        self._gateways.close()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ask(self, path: str, query: Optional[Mapping[str, Any]] = None, *, is_file: bool = False) -> dict[str, Any]:
        return ask(self._gateways, self._timeout, "GET", target(path, query or {}), is_file=is_file)

    def _write(self, path: str, body: Mapping[str, Any], id: Optional[str], metadata: Optional[Metadata],
               dry_run: bool, date: Optional[Day] = None) -> Committed:
        id = secrets.token_hex(16) if id is None else checked_id(id)
        body = present({**body, "date": when_text(date), "metadata": metadata_json(metadata)})
        answer = ask(self._gateways, self._timeout, "POST", write_target(path, dry_run), guarded(body, dry_run), id,
                     dry_run=dry_run)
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
