"""Which gateway a call or an event stream tries next, and when."""
import random
import time

from .gateways import Gateways
from .link import Link

PAUSE_S = 0.05
PAUSE_MAX_S = 2.0
REJECTED_S = 5.0


class Schedule:
    """Each gateway has a pause of its own, so that one gateway's trouble does not delay the others."""

    def __init__(self, gateways: Gateways) -> None:
        self.first = gateways.current
        first = gateways.links.index(self.first)
        self._gateways = gateways
        self._due = dict.fromkeys(gateways.links[first:] + gateways.links[:first], 0.0)
        self._failures: dict[Link, int] = {}
        self._rejecting: set[Link] = set()

    def next(self) -> tuple[Link, float]:
        """The gateway whose pause ends first, and that `time.monotonic()`."""
        return min(self._due.items(), key=lambda each: each[1])

    def due(self) -> list[Link]:
        """The gateways whose pauses have ended, in that order."""
        return [link for link in sorted(self._due, key=self._due.__getitem__) if self._due[link] <= time.monotonic()]

    def has_tried_all(self) -> bool:
        return all(self._due.values())

    def begun(self, link: Link, dead_at: float) -> None:
        """Unless the attempt fails, the gateway gets no other before `dead_at`."""
        self._due[link] = dead_at

    def failed(self, link: Link, reason: str, retry_after_s: float = 0.0) -> None:
        self.pause(link, retry_after_s)
        self._gateways.leave(link, reason)

    def pause(self, link: Link, retry_after_s: float = 0.0) -> None:
        failures = self._failures.get(link, 0)
        backoff = min(PAUSE_S * 2 ** min(failures, 10), PAUSE_MAX_S) * random.uniform(0.5, 1)
        self._failures[link] = failures + 1
        self._due[link] = time.monotonic() + max(backoff, retry_after_s)
        self._rejecting.discard(link)

    def rejected(self, link: Link, reason: str) -> bool:
        """Returns whether every gateway has now rejected the request."""
        self.failed(link, reason, REJECTED_S)
        self._rejecting.add(link)
        return len(self._rejecting) == len(self._due)
