"""The gateways of one client, and the one cluster that the client stays with."""
import logging
import math
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Optional

from .link import Attempt, Link, NoAnswer, NotSent, TwoClusters
from .messages import CLUSTER_HEADER, OTHER_CLUSTER, Request, Response, cluster_id
from .transport import Transport

# The first write waits for the other gateways to name their cluster: this share of its time, up to a limit.
SURVEY_SHARE = 0.1
SURVEY_MAX_S = 2.0
SURVEY_POLL_S = 0.002
_GENERIC_ERRORS = (400, 401, 403, 429)
log = logging.getLogger("raftbank")


class Gateways:
    """Retrying at another gateway is safe only within one cluster, because each ledger keeps its own ids."""

    def __init__(self, urls: Sequence[str], token: str, transport: Transport, insecure_plaintext: bool,
                 cluster: Optional[str]) -> None:
        if not urls:
            raise ValueError("the list of gateway URLs is empty")
        self.transport = transport
        self.links = [Link(url, token, transport, insecure_plaintext) for url in urls]
        # Where the next call starts.
        self.current = self.links[0]
        # When a call last timed out, or waited for over three quarters of its timeout.
        self.slow_at = -math.inf
        # When a failure last changed `current`.
        self.moved_at = -math.inf
        # Those whose failure has been logged, and which have not answered since.
        self._reported: set[Link] = set()
        # Has the cluster header once the id is known. `setdefault` is atomic, so the first thread's id wins.
        self._pin: dict[str, str] = {}
        self._introduced: set[Link] = set()
        self._passing_header: set[Link] = set()
        # Without `cluster`, nothing says which of two ledgers is the right one.
        self._must_agree = cluster is None and len(self.links) > 1
        self._is_surveyed = False
        self._dissenter: Optional[Link] = None
        if cluster is not None:
            if not (id := cluster_id(str(cluster).strip())):
                raise ValueError("`cluster` must be the 64 hexadecimal digits that `bankctl status` shows")
            self._pin[CLUSTER_HEADER] = id

    async def send(self, attempt: Attempt) -> Response:
        """Raises `NotSent` or `NoAnswer`."""
        link = attempt.link
        is_write = attempt.request.body is not None
        probe = None
        if is_write and link not in self._introduced and not self._dissenter:
            probe = await self._identify(attempt)
            # A proxy may forward only some routes or methods, so its rejection does not stop the write.
            is_unavailable = probe.is_temporary and probe.status not in (200, 501)
            if is_unavailable or (probe.is_from_gateway and probe.status == 401):
                return probe
        if is_write and self._must_agree:
            await self._require_agreement(attempt)
        response = await self._ask(attempt, attempt.request)
        if mismatch := self.check_cluster(link, response.status, response.cluster):
            if is_write and response.code != OTHER_CLUSTER:
                raise NoAnswer(mismatch.body["detail"])
            return mismatch
        # A gateway without a quorum still answers some reads, duplicates and invalid writes, so those end no silence.
        if is_write and response.has_new_outcome:
            link.heard_at = time.monotonic()
        if is_write and response.is_from_gateway and response.status < 300:
            self._introduced.add(link)
        if probe and probe.is_rejection and response.is_rejection and probe.status == response.status:
            attempt.is_sent = False  # nothing gets through this URL
        return response

    def pinned(self, request: Request) -> Request:
        return request._replace(headers={**request.headers, **self._pin})

    def check_cluster(self, link: Link, status: int, cluster: Optional[str]) -> Optional[Response]:
        """Stays with the first cluster that accepts the token. For any other, returns the error of its gateway."""
        if cluster is None or status in (401, 429):
            return None
        expected = self._pin.setdefault(CLUSTER_HEADER, cluster)
        if cluster == expected:
            self._introduced.add(link)
            return None
        self._note_other_cluster(link)
        detail = f"{link.url} serves cluster {cluster}, but this client uses cluster {expected}"
        return Response(503, {"code": OTHER_CLUSTER, "detail": detail}, is_from_gateway=True, retry_after_s=1)

    def answered(self, link: Link, began: float = math.inf) -> None:
        # Callers that each followed their own last response would stay split between two gateways.
        if self.current.answered_at < began:
            self.current = link
        self._reported.discard(link)
        link.answered_at = time.monotonic()

    def leave(self, failed: Link, reason: str) -> None:
        """The reason goes to the log, so it must not quote a request or a response."""
        if failed not in self._reported and len(self.links) > 1:
            self._reported.add(failed)
            log.warning("leaving the gateway %s: %s", failed.url, reason)
        # Threads that see the same failure must not skip the healthy gateway between them.
        if self.current is failed:
            self.current = self.links[(self.links.index(failed) + 1) % len(self.links)]
            self.moved_at = time.monotonic()

    def close(self) -> None:
        """As `Link.close`."""
        for link in self.links:
            link.close()

    def _note_other_cluster(self, link: Link) -> None:
        self._introduced.discard(link)
        if self._must_agree:
            self._dissenter = link

    async def _require_agreement(self, write: Attempt) -> None:
        """The refusal is permanent, because the gateway that stops answering may be the right one."""
        if not self._is_surveyed and not self._dissenter:
            await self._survey(write)
        if self._dissenter:
            raise TwoClusters("the gateways serve different clusters, so this client sends no writes: "
                              f"{self._dissenter.url} serves another cluster than {self._pin.get(CLUSTER_HEADER)}. Set "
                              "`cluster` to the id that `bankctl status` shows, or remove the old gateway")

    async def _survey(self, write: Attempt) -> None:
        """Asks all other gateways at once for their cluster."""
        now = time.monotonic()
        until = now + min(SURVEY_SHARE * (write.until - now), SURVEY_MAX_S)

        async def ask(link: Link) -> None:
            attempt = Attempt(link, write.request, until)
            attempt.is_in_background = True
            with suppress(NotSent):
                await self._identify(attempt)

        others = [link for link in self.links if link is not write.link and link not in self._introduced]
        tasks = [self.transport.spawn(ask(link)) for link in others]
        try:
            while tasks:
                await self.transport.sleep(SURVEY_POLL_S)
                tasks = [task for task in tasks if not task.done()]
        finally:
            for task in tasks:
                task.cancel()
        self._is_surveyed = True
        write.on_delay(time.monotonic() - now)

    async def _identify(self, attempt: Attempt) -> Response:
        """Learns the gateway's cluster before the first write, whose reply may be lost."""
        status = await self._probe(attempt, Request("/v1/status", attempt.request.headers))
        if status.is_from_gateway or status.status >= 500 or not self._must_agree:
            return status
        # A write without an id executes nothing, but its error names the cluster.
        return await self._probe(attempt, attempt.request._replace(body={}, id=None))

    async def _probe(self, attempt: Attempt, request: Request) -> Response:
        """Sends a request that executes nothing, and learns the cluster from its response."""
        try:
            response = await self._ask(attempt, request)
        except NoAnswer as error:
            raise NotSent(str(error)) from error
        finally:
            attempt.is_sent = False
        cluster = response.cluster or cluster_id(response.body.get("cluster"))
        return self.check_cluster(attempt.link, response.status, cluster) or response

    async def _ask(self, attempt: Attempt, request: Request) -> Response:
        """Where the cluster header gets through, its absence unmasks a proxy whose errors look like a gateway's."""
        link = attempt.link
        response = await link.ask(self.pinned(request), attempt)
        if response.code == OTHER_CLUSTER:
            self._note_other_cluster(link)
        if response.cluster:
            self._passing_header.add(link)
        elif link in self._passing_header and response.is_from_gateway and response.status in _GENERIC_ERRORS:
            detail = f"HTTP {response.status}, apparently not from a raftbank gateway: {response.body['detail'][:200]}"
            return replace(response, body={"detail": detail}, is_from_gateway=False)
        return response
