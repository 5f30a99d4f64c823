"""Failover between the gateways of one cluster."""
import http.client
import ssl
from collections.abc import Mapping, Sequence
from typing import Any, Optional

from .link import Answer, Link, NoAnswer, NotSent


class Gateways:
    """Uses one gateway until it fails, then the next. Retrying elsewhere is safe because the ledger keeps the ids."""

    def __init__(self, urls: Sequence[str], token: str, tls: Optional[ssl.SSLContext]) -> None:
        if not urls:
            raise ValueError("the list of gateway URLs is empty")
        self._links = [Link(url, token, tls) for url in urls]
        self._current = 0

    def __len__(self) -> int:
        return len(self._links)

    def ask(self, method: str, path: str, body: Optional[Mapping[str, Any]], headers: Mapping[str, str],
            timeout: float, *, is_file: bool = False) -> Answer:
        """One attempt, as `Link.ask`."""
        used = self._current
        try:
            answer = self._links[used].ask(method, path, body, headers, timeout, is_file=is_file)
        except (NotSent, NoAnswer):
            self._leave(used)
            raise
        # A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
        statuses = [answer.status, *(row.get("status", 200) for row in answer.body.get("results", []))]
        if max(statuses) >= 500:
            self._leave(used)
        return answer

    def stream(self, attempt: int, path: str, headers: Mapping[str, str], timeout: float) -> http.client.HTTPResponse:
        """As `Link.stream`. Each attempt of a stream goes to the next gateway."""
        return self._links[attempt % len(self._links)].stream(path, headers, timeout)

    def close(self) -> None:
        """Closes the idle connections."""
        for link in self._links:
            link.close()

    def _leave(self, failed: int) -> None:
        # Threads that see the same failure must not skip the healthy gateway between them.
        if self._current == failed:
            self._current = (failed + 1) % len(self._links)
