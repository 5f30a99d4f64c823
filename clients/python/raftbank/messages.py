"""Requests and responses, and how to tell a gateway's response from a proxy's."""
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, Optional

from .transport import Head

Json = dict[str, Any]
CLUSTER_HEADER = "Raftbank-Cluster"
OTHER_CLUSTER = "other_cluster"
# These identify a gateway's error even without the cluster header or the request's id.
_DISTINCT_CODES = ("id_reused", "no_leader", "no_quorum", OTHER_CLUSTER, "too_many_requests")
_RESERVED_HEADERS = re.compile("accept|accept-encoding|authorization|connection|content-.*|event-stream-version|expect"
                               "|host|idempotency-key|last-event-id|raftbank-cluster|transfer-encoding|upgrade")


class Request(NamedTuple):
    """A `body` makes it a POST. A single write has an `id`, and a batch does not."""

    path: str
    headers: Mapping[str, str]
    body: Optional[Json] = None
    id: Optional[str] = None
    is_file: bool = False

    @property
    def is_download(self) -> bool:
        return self.is_file or self.path.partition("?")[0].endswith("/statement")


@dataclass(frozen=True)
class Response:
    """A whole response. Its body has a `code` only if it is a gateway's error. A file's body is {"text": …}."""

    status: int
    body: Json
    is_from_gateway: bool
    cluster: Optional[str] = None
    retry_after_s: float = 0.0

    @classmethod
    def of(cls, request: Request, head: Head, body: Json) -> "Response":
        cluster = cluster_id(head.headers.get(CLUSTER_HEADER.lower()))
        is_from_gateway = _is_from_gateway(request, head.status, body, cluster is not None)
        if not is_from_gateway:
            body = {"detail": _describe_foreign(head, body)}
        seconds = head.headers.get("retry-after", "")
        retry_after_s = float(seconds) if re.fullmatch("[0-9]{1,9}", seconds) else 0.0
        return cls(head.status, body, is_from_gateway, cluster, retry_after_s)

    @property
    def code(self) -> str:
        return str(self.body.get("code", f"http_{self.status}"))

    @property
    def summary(self) -> str:
        """For the log. The body stays out, because it can quote the request."""
        return f"HTTP {self.status} {self.code}" if "code" in self.body else f"HTTP {self.status}"

    @property
    def is_stale(self) -> bool:
        """Whether no quorum has confirmed it."""
        return self.body.get("stale") is True

    @property
    def rows(self) -> list[Json]:
        """The results of a batch."""
        return list(self.body.get("results", ()))

    @property
    def has_new_outcome(self) -> bool:
        """Whether a write, or a row of a batch, was committed or refused just now, which takes a quorum."""
        for reply in self.rows or (self.body,):
            if reply.get("status", 200) in (200, 201, 422) and not reply.get("duplicate"):
                return self.is_from_gateway
        return False

    @property
    def is_temporary(self) -> bool:
        """Whether another attempt at the same URL may succeed."""
        if self.status < 300:
            # A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
            return not self.is_from_gateway or any(row.get("status", 200) >= 500 for row in self.rows)
        return self.status in (408, 429) or self.status >= 500

    @property
    def is_rejection(self) -> bool:
        """Whether this URL does not take the request, although another one may."""
        if self.is_from_gateway:
            return self.status == 401 or self.code == "not_found"
        return not self.is_temporary and self.status != 413


def cluster_id(text: object) -> Optional[str]:
    return text.lower() if isinstance(text, str) and re.fullmatch("[0-9a-fA-F]{64}", text) else None


def extra_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Checks the caller's headers. An error shows no value, because a value may be a secret."""
    for name, value in headers.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError(f"the name and the value of the header {name!r} must be str")
        if not re.fullmatch("[A-Za-z0-9._-]+", name) or not re.fullmatch("[ -~]*", value):
            raise ValueError(f"the header {name!r} has an invalid name, or a value that is not printable ASCII")
        if _RESERVED_HEADERS.fullmatch(name.lower()):
            raise ValueError(f"the header {name!r} is reserved for the client")
    return {name.title(): value for name, value in headers.items()}


def _is_from_gateway(request: Request, status: int, body: Json, names_cluster: bool) -> bool:
    is_read = request.body is None
    has_id = request.id is not None and body.get("id") == request.id
    if status in (200, 201):
        rows = body.get("results")
        has_rows = isinstance(rows, list) and all(isinstance(row, dict) for row in rows)
        return bool(body) if is_read else has_id or (request.id is None and has_rows)
    has_texts = isinstance(body.get("code"), str) and isinstance(body.get("detail"), str)
    if status < 400 or body.get("status") != status or not has_texts or "type" in body:
        return False
    # Proxies also write problem details, so a verdict on a payment needs more than the right shape.
    return is_read or status not in (409, 422, 429, 503) or names_cluster or has_id or body["code"] in _DISTINCT_CODES


def _describe_foreign(head: Head, body: Json) -> str:
    if 300 <= head.status < 400:
        return f"redirected to {head.headers.get('location', 'another URL')}: check the gateway URL"
    said = body.get("detail", body.get("message"))
    quote = f": {said[:200]}" if isinstance(said, str) else ""
    return f"HTTP {head.status}, apparently not from a raftbank gateway{quote}"
