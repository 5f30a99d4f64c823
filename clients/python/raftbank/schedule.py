"""Which gateway a call or an event stream tries next, and when."""
import logging
import random
import time
from collections import Counter

from .gateways import Gateways
from .link import Link, Untrusted

PAUSE_S = 0.05
PAUSE_MAX_S = 2.0
# A gateway that is silent gets another attempt after this time, in case only the connection is dead.
SILENT_S = 10.0
REJECTED_S = 5.0
log = logging.getLogger("raftbank")


class Schedule:
    """Each gateway has a pause of its own, so that one gateway's trouble does not delay the others."""

    def __init__(self, gateways: Gateways) -> None:
        first = gateways.links.index(gateways.current)
        self._gateways = gateways
        self._due = dict.fromkeys(gateways.links[first:] + gateways.links[:first], 0.0)
        self._failures: Counter[Link] = Counter()
        self._rejecting: set[Link] = set()

    def next(self) -> tuple[Link, float]:
        """The gateway whose pause ends first, and that `time.monotonic()`."""
        return min(self._due.items(), key=lambda each: each[1])

    def has_tried_all(self) -> bool:
        return all(self._due.values())

    def started(self, link: Link) -> None:
        self._due[link] = time.monotonic() + SILENT_S
        self._rejecting.discard(link)

    def failed(self, link: Link, retry_after_s: float = 0.0) -> None:
        backoff = min(PAUSE_S * 2 ** min(self._failures[link], 10), PAUSE_MAX_S) * random.uniform(0.5, 1)
        self._failures[link] += 1
        self._due[link] = time.monotonic() + max(backoff, retry_after_s)
        self._gateways.leave(link)

    def rejected(self, link: Link, cause: object) -> bool:
        """Returns whether every gateway has now rejected the request."""
        self.failed(link, REJECTED_S)
        self._rejecting.add(link)
        is_last = len(self._rejecting) == len(self._due)
        if isinstance(cause, Untrusted) and not is_last:
            log.warning("trying the next gateway: %s", cause)
        return is_last
