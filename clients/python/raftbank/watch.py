"""Decides when a call gives up on an attempt that gets no response."""
import math
import time
from typing import Optional

from .gateways import Gateways
from .link import Attempt, Link, NoAnswer, NotSent
from .messages import Request
from .schedule import Schedule

# A silent gateway is left within this time, and within half of the call's timeout.
LEAVE_S = 5.0
# A busy gateway answers in bursts, so a shorter pause says nothing.
INTERVAL_MIN_S = 0.1
# A gateway responds within this time even if its node does not, so a longer silence means a dead connection.
DEAD_S = 10.0
# A call whose timeout is too short for that assumes a dead connection after this share of its timeout.
DEAD_SHARE = 0.9
# The wait that finds a response which has arrived during the probes.
LAST_LOOK_S = 0.001


class WatchedAttempt(Attempt):
    """Probes the gateways whenever the attempt is silent. To give up, it sets `successor` and times out."""

    def __init__(self, gateways: Gateways, schedule: Schedule, link: Link, request: Request, until: float,
                 timeout_s: float, repeats: int) -> None:
        """`repeats` counts the call's overdue attempts."""
        super().__init__(link, request, until)
        self.successor: Optional[Link] = None
        self.is_overdue = False
        self._gateways = gateways
        self._schedule = schedule
        self._call_ends = until
        self._timeout_s = timeout_s
        self._repeats = repeats
        # One interval of silence, two for this gateway's probe, one for each other's, and one to spare.
        self._interval_s = max(min(timeout_s / 2, LEAVE_S) / (len(gateways.links) + 3), INTERVAL_MIN_S)
        self.began = self._active_at = self._checked_at = time.monotonic()

    def timeout(self, limit: float = math.inf) -> float:
        left = super().timeout(limit)
        if self.successor:
            return LAST_LOOK_S
        check_at = self._check_at()
        return left if check_at >= self._call_ends else max(min(left, check_at - time.monotonic()), LAST_LOOK_S)

    def on_progress(self) -> None:
        self.successor = None
        self._active_at = self._checked_at = time.monotonic()
        if self.is_downloading:  # it may outlast the call's timeout
            self.until = self._active_at + self._timeout_s

    async def on_silence(self) -> None:
        if self.successor:
            self.until = 0
        elif self._check_at() <= time.monotonic() < self._call_ends:
            self.successor = await self._find_successor()
            self._checked_at = time.monotonic()

    def _check_at(self) -> float:
        return min(self._checked_at + self._interval_s, self._dead_at())

    def _dead_at(self) -> float:
        # A statement or an export may take long to begin.
        dead_s = math.inf if self.request.is_download else math.ldexp(DEAD_S, self._repeats)
        # Under overload every attempt looks dead, and repeating them early would add to the load.
        if self._repeats or time.monotonic() - self._gateways.slow_at < DEAD_S:
            return self._active_at + dead_s
        return self._active_at + min(dead_s, DEAD_SHARE * self._timeout_s)

    async def _find_successor(self) -> Optional[Link]:
        own = self.link
        self.is_overdue = time.monotonic() >= self._dead_at()
        if not self.is_overdue and len(self._gateways.links) > 1 and not self._is_silent(own):
            await self._probe(own)
        if not self.is_overdue and not self._is_silent(own):
            return None
        others = [link for link in self._schedule.due() if link is not own]
        for link in sorted(others, key=lambda each: -each.heard_at):
            await self._probe(link)
            if link.heard_at > max(self._active_at, link.silent_at):
                return link
        if self.is_overdue:
            return others[0] if others and self._is_silent(own) else own
        return None

    def _is_silent(self, link: Link) -> bool:
        return link.silent_at > max(self._active_at, link.heard_at)

    async def _probe(self, link: Link) -> None:
        """Concurrent calls share their probes, and send none to a gateway that is answering other calls."""
        now = time.monotonic()
        if now - max(link.heard_at, link.probed_at) < self._interval_s:
            return
        link.probed_at = now
        # The probes must end early enough to read this attempt's response, or to make another attempt.
        left_s = self._call_ends - now
        limit_s = min(self._interval_s, left_s / (len(self._gateways.links) + 1))
        if link is self.link:
            limit_s = min(2 * self._interval_s, left_s / 2)
        # It learns no cluster id, because the call may never use this gateway.
        request = self._gateways.pinned(Request("/v1/status", self.request.headers))
        try:
            status = await link.ask(request, Attempt(link, request, now + limit_s))
        except (NotSent, NoAnswer):
            link.silent_at = time.monotonic()
            return
        is_success = status.is_from_gateway and status.status == 200
        if is_success and status.body.get("leader", "") is not None:
            link.heard_at = time.monotonic()
        # A rate limit, or a proxy that forwards only some routes, says nothing about the gateway.
        elif is_success or (status.is_temporary and status.status not in (200, 429, 501)):
            link.silent_at = time.monotonic()
