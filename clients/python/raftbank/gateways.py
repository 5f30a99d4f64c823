"""Failover between the gateways of one cluster."""
import logging
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Optional, TypeVar

from .link import Answer, Link, NoAnswer, NotSent, Untrusted
from .transport import Connection, Head, Interrupt, Transport

T = TypeVar("T")
log = logging.getLogger("raftbank")


class Gateways:
    """Uses one gateway until it fails, then the next. Retrying elsewhere is safe because the ledger keeps the ids."""

    def __init__(self, urls: Sequence[str], token: str, transport: Transport, insecure_plaintext: bool) -> None:
        if not urls:
            raise ValueError("the list of gateway URLs is empty")
        self.transport = transport
        self._links = [Link(url, token, transport, insecure_plaintext) for url in urls]
        self._current = 0

    def __len__(self) -> int:
        return len(self._links)

    async def ask(self, method: str, path: str, body: Optional[Mapping[str, Any]], headers: Mapping[str, str],
                  timeout: float, *, is_file: bool = False) -> Answer:
        """One attempt, as `Link.ask`."""
        until = time.monotonic() + timeout

        async def send(used: int) -> tuple[int, Answer]:
            left = max(until - time.monotonic(), 0.001)
            try:
                return used, await self._links[used].ask(method, path, body, headers, left, is_file=is_file)
            except (NotSent, NoAnswer):
                self._leave(used)
                raise

        used, answer = await self._first_trusted(self._current, send)
        # A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
        statuses = [answer.status, *(row.get("status", 200) for row in answer.body.get("results", []))]
        if max(statuses) >= 500:
            self._leave(used)
        return answer

    async def stream(self, attempt: int, path: str, headers: Mapping[str, str], timeout: float,
                     interrupt: Interrupt) -> tuple[Head, Connection]:
        """As `Link.stream`. Each attempt of a stream goes to the next gateway."""
        return await self._first_trusted(
            attempt, lambda used: self._links[used].stream(path, headers, timeout, interrupt))

    def close(self) -> None:
        """As `Link.close`."""
        for link in self._links:
            link.close()

    async def _first_trusted(self, first: int, send: Callable[[int], Awaitable[T]]) -> T:
        """Passes over gateways with an expired or unknown certificate. Raises `Untrusted` only if all have one."""
        *others, last = ((first + offset) % len(self._links) for offset in range(len(self._links)))
        for used in others:
            try:
                return await send(used)
            except Untrusted as error:
                log.warning("trying the next gateway: %s", error)
        return await send(last)

    def _leave(self, failed: int) -> None:
        # Threads that see the same failure must not skip the healthy gateway between them.
        if self._current == failed:
            self._current = (failed + 1) % len(self._links)
