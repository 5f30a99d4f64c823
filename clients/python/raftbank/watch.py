"""Tells a slow gateway, which keeps the call, from a silent gateway or a dead connection."""
import math
import time
from collections.abc import Callable

from .gateways import Gateways
from .link import Attempt, Link, NoAnswer, NotSent
from .messages import Request
from .transport import POLL_S

# A gateway is silent after a third of the time that is left, within these limits. A busy gateway answers in bursts.
SILENT_MIN_S = 0.3
SILENT_MAX_S = 4.0
# A gateway responds within this time even if its node does not, so a longer wait means a dead connection.
DEAD_S = 10.0
# A call whose timeout is too short for that waits for this share of the time that is left.
DEAD_SHARE = 0.75


class WatchedAttempt(Attempt):
    """Lets its call run `check` while no response arrives."""

    def __init__(self, gateways: Gateways, link: Link, request: Request, until: float, timeout_s: float) -> None:
        super().__init__(link, request, until)
        self._gateways = gateways
        self._timeout_s = timeout_s
        self.began = self._active_at = time.monotonic()
        self._left_s = until - self.began
        self._silent_s = min(max(self._left_s / 3, SILENT_MIN_S), SILENT_MAX_S)
        self._wait_s = self._silent_s / 3
        # Returns whether the call has work in the background, which needs frequent checks.
        self.check: Callable[[], bool] = lambda: False

    def timeout(self, limit: float = math.inf) -> float:
        return min(super().timeout(limit), self._wait_s)

    def on_progress(self) -> None:
        self._active_at = time.monotonic()
        if self.is_downloading:  # it may outlast the call's timeout
            self.until = self._active_at + self._timeout_s

    def on_delay(self, seconds: float) -> None:
        self._left_s -= seconds  # a dead connection must still leave time for a repeat

    def on_silence(self) -> None:
        self._wait_s = POLL_S if self.check() else self._silent_s / 10

    def dead_at(self) -> float:
        dead_s = max(DEAD_SHARE * self._left_s, SILENT_MIN_S)
        if not self.request.is_download:  # a statement or an export may take long to begin
            dead_s = min(dead_s, DEAD_S)
        # Under overload every connection looks dead, and an early repeat would add to the load.
        if time.monotonic() - self._gateways.slow_at < DEAD_S:
            dead_s = max(dead_s, DEAD_S)
        return self._active_at + dead_s

    def is_silent(self) -> bool:
        return self._unheard_s() >= self._silent_s

    def claim_probe(self) -> bool:
        """Concurrent calls share their probes, and send none to a gateway that is deciding other writes."""
        if min(self._unheard_s(), time.monotonic() - self.link.probed_at) < self._silent_s / 3:
            return False
        self.link.probed_at = time.monotonic()
        return True

    async def probe(self) -> None:
        request = self._gateways.pinned(Request("/v1/status", self.request.headers))
        probe = Attempt(self.link, request, time.monotonic() + self._silent_s)
        probe.is_in_background = True
        try:
            status = await self.link.ask(request, probe)
        except (NotSent, NoAnswer):
            return
        # A rate limit, or a proxy that forwards only some routes, is no sign of an outage.
        is_unavailable = status.is_temporary and status.status not in (200, 429, 501)
        if not is_unavailable and status.body.get("leader", "") is not None:
            self.link.heard_at = time.monotonic()

    def _unheard_s(self) -> float:
        """A call with a single gateway has nowhere else to go."""
        return time.monotonic() - max(self._active_at, self.link.heard_at) if len(self._gateways.links) > 1 else 0
