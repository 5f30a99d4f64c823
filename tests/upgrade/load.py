"""Released clients that pay and listen without a break while the cluster changes under them."""

import itertools
import json
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from checks import expect
from cluster import GATEWAY, Cluster, Failure, succeeded, wait_for
from raftbank import Bank

# Transfers that each client must complete after a step, to show that it was served in the new state.
TRANSFERS_PER_STEP = 5


class Load:
    """Each client sends a transfer once. Only the retries built into the released client may save it."""

    def __init__(self, cluster: Cluster, old: Path, token: str, pause_s: float = 0.01) -> None:
        self.cluster, self.pause_s = cluster, pause_s
        self.failures: list[str] = []
        self.stopping = threading.Event()
        bank = Bank(f"http://{cluster.addresses[GATEWAY]}", token)
        voters = [f"--socket={node}.sock" for node in cluster.nodes[:3]]

        def over_http(request: str) -> None:
            bank.transfer("source", "sink", 1, id=request)

        def over_socket(request: str) -> None:
            transfer = ("transfer", "source", "sink", "1", "--id", request)
            cluster.output("bankctl", *voters, "--relay-socket=relay.sock", "--timeout=30s", *transfer, programs=old)

        clients = {"python-a": over_http, "python-b": over_http, "bankctl": over_socket}
        self.acknowledged: dict[str, list[str]] = {name: [] for name in clients}
        self.threads = [threading.Thread(target=self.pay, args=client, daemon=True) for client in clients.items()]
        for thread in self.threads:
            thread.start()

    def pay(self, client: str, transfer: Callable[[str], None]) -> None:
        """The loop of one client. The pause keeps the chain short enough to verify quickly."""
        for number in itertools.count():
            if self.stopping.wait(self.pause_s):
                return
            try:
                transfer(f"{client}-{number}")
            except Exception as error:  # noqa: BLE001 - any error is a failed transfer, which the main thread reports
                self.failures.append(f"{client}-{number}: {error!r}")
                return
            self.acknowledged[client].append(f"{client}-{number}")

    def progress(self) -> None:
        """Waits until every client has completed more transfers, and fails if any transfer has failed."""
        goals = {client: len(ids) + TRANSFERS_PER_STEP for client, ids in self.acknowledged.items()}
        wait_for(
            "the clients to make progress",
            lambda: bool(self.failures) or all(len(self.acknowledged[client]) >= goals[client] for client in goals),
        )
        expect(self.failures, [], "failed transfers")

    def restart(self, name: str, programs: Path) -> None:
        """Restarts one process with another build, and waits until the clients are served again."""
        self.cluster.stop(name)
        self.cluster.start(name, programs)
        for node in self.cluster.nodes:
            self.cluster.wait_until_serving(node)
        self.progress()

    def roll(self, programs: Path) -> None:
        """Restarts every process with this build. Both versions lead, and each one's relay serves the other's nodes."""
        for name in [*self.cluster.nodes, "relay", GATEWAY]:
            self.restart(name, programs)
            for leader in ("n1", "n3") if name == "n2" else ():
                # Leadership transfer fails while the target lags, which under load it may.
                wait_for(f"{leader} to lead", lambda node=leader: self.cluster.bankctl("lead", node).returncode == 0)
                self.progress()

    def finish(self) -> int:
        """Stops the clients and checks that each transfer was executed exactly once. Returns their number."""
        self.stopping.set()
        wait_for("the clients to stop", lambda: not any(thread.is_alive() for thread in self.threads))
        expect(self.failures, [], "failed transfers")
        self.cluster.converge()
        acknowledged = sorted(itertools.chain(*self.acknowledged.values()))
        clients = tuple(self.acknowledged)
        in_chain = sorted(request for request in chain_ids(self.cluster) if request.startswith(clients))
        expect(in_chain, acknowledged, "the transfers in the chain")
        expect(self.cluster.ctl("balance", "sink")["balance"], str(len(acknowledged)), "the balance of sink")
        return len(acknowledged)


class Listener:
    """Reads one event stream over a single connection, so that a stall cannot hide behind a reconnect."""

    def __init__(self, cluster: Cluster, gateway: str, token: str) -> None:
        self.cluster = cluster
        self.heard: list[str] = []
        connection = cluster.connect(gateway)
        connection.request("GET", "/v1/events?from=0", headers={"Authorization": f"Bearer {token}"})
        self.stream = connection.getresponse()
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        """Ends with the stream; `expect_whole_chain` then finds events missing."""
        with suppress(ConnectionError):
            while chunk := self.stream.readline():
                if chunk.startswith(b"data: "):
                    # A transaction has an event for each step.
                    request, _, step = json.loads(chunk.removeprefix(b"data: "))["id"].partition("/")
                    if step in ("", "0"):
                        self.heard.append(request)

    def expect_whole_chain(self) -> None:
        """Fails unless it has heard of every request so far, once and in order."""
        requests = chain_ids(self.cluster)
        try:
            wait_for("the last event", lambda: len(self.heard) >= len(requests))
        except Failure as failure:
            raise Failure(f"the event stream stalled before {requests[len(self.heard)]}") from failure
        expect(self.heard[: len(requests)], requests, "the events")


def chain_ids(cluster: Cluster, programs: Path | None = None) -> list[str]:
    """The id of every request in the chain, in order."""
    blocks = map(json.loads, succeeded(cluster.bankctl("export", programs=programs)).splitlines())
    return [request["id"] for block in blocks for request in block["requests"]]
