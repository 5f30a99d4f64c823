"""Failover between the gateways of one cluster."""
import logging
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Optional, TypeVar

from .link import Answer, Link, Untrusted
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
        used, answer = await self._first_trusted(
            lambda link: link.ask(method, path, body, headers, until - time.monotonic(), is_file=is_file))
        # A gateway whose node is cut off from the quorum answers a batch with 200, and says so in each row.
        statuses = [answer.status, *(row.get("status", 200) for row in answer.body.get("results", []))]
        if max(statuses) >= 500:
            self.leave(used)
        return answer

    async def stream(self, path: str, headers: Mapping[str, str], timeout: float,
                     interrupt: Interrupt) -> tuple[int, tuple[Head, Connection]]:
        """As `Link.stream`, with the gateway to `leave` if the stream fails."""
        return await self._first_trusted(lambda link: link.stream(path, headers, timeout, interrupt))

    def close(self) -> None:
        """As `Link.close`."""
        for link in self._links:
            link.close()

    def leave(self, failed: int) -> None:
        # Threads that see the same failure must not skip the healthy gateway between them.
        if self._current == failed:
            self._current = (failed + 1) % len(self._links)

    async def _first_trusted(self, send: Callable[[Link], Awaitable[T]]) -> tuple[int, T]:
        """Passes over gateways with an expired or unknown certificate. Raises `Untrusted` only if all have one."""
        first = self._current
        *others, last = ((first + offset) % len(self._links) for offset in range(len(self._links)))
        for used in others:
            try:
                return await self._use(used, send)
            except Untrusted as error:
                log.warning("trying the next gateway: %s", error)
        return await self._use(last, send)

    async def _use(self, used: int, send: Callable[[Link], Awaitable[T]]) -> tuple[int, T]:
        try:
            return used, await send(self._links[used])
        except BaseException:
            # Also if the caller cancels: with short timeouts, a gateway that hangs would otherwise get every call.
            self.leave(used)
            raise
