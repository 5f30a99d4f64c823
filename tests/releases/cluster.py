"""A cluster of real processes on loopback, each of which can run the programs of a different build.

Every path in its configuration is relative to the cluster's directory, so the directory can be archived and moved.
"""

import http.client
import json
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))
from launcher import TIMEOUT_S, DevCluster, Failure, Process, succeeded, wait_for

# Importing this module puts the launcher on the path, so the release suites take its names from here.
__all__ = ["GATEWAY", "TIMEOUT_S", "Cluster", "DevCluster", "Failure", "Process", "succeeded", "wait_for"]

GATEWAY = "http"


class Cluster:
    """Relays are named `relay…`, gateways `http…`, and everything else is a node."""

    def __init__(self, directory: Path, programs: Path, relays: Sequence[str] = ("relay",)) -> None:
        self.dir = directory
        self.programs = programs  # used wherever a call names no others
        self.relays = list(relays)
        # Slower than the defaults, so that a busy machine causes no elections.
        self.timers = "tick_ms = 10\nheartbeat_ms = 50\nelection_min_ms = 400\nelection_max_ms = 800\n"
        self.node_settings = ""  # appended to the configuration of each new node
        self.nodes: list[str] = []
        self.processes: dict[str, Process] = {}
        self.addresses: dict[str, str] = {}

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        for name in list(self.processes):
            self.kill(name)
        if kind is not None:
            for log in sorted(self.dir.glob("*.log")):
                print(f"--- {log.name}", *log.read_text().splitlines()[-12:], sep="\n")

    # Setup

    def create(self, genesis: str, nodes: Sequence[str] = ("n1", "n2", "n3"), init_under: Sequence[str] = ()) -> None:
        """Configures and starts a new cluster.

        `genesis` is the genesis file without its members. `init_under` is a command that wraps `raftbankd --init`.
        """
        (self.dir / "relay.secret").write_text(self.output("raftbank-relayd", "--new-secret"))
        for relay in self.relays:
            (self.dir / f"{relay}.toml").write_text(
                f'[relay]\nlisten = "127.0.0.1:0"\nsecret = "relay.secret"\ndata_dir = "{relay}.data"\n'
                f'socket = "{relay}.sock"\n\n[log]\nlevel = "info"\ndir = ""\nmessages = false\n'
            )
            self.start(relay)
        members = "".join(self.configure_node(node) + "\n" for node in nodes)
        (self.dir / "genesis.toml").write_text(f"{genesis}\n[members]\n{members}")
        for node in nodes:
            command = [*init_under, str(self.programs / "raftbankd"), "--config", f"{node}.toml", "--init"]
            done = subprocess.run(command, cwd=self.dir, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
            succeeded(done)
        self.start_nodes(nodes)

    def configure_node(self, node: str) -> str:
        """Writes a node's configuration and key, and returns its line for `[members]`."""
        (self.dir / f"{node}.toml").write_text(
            f'[node]\nid = "{node}"\ndata_dir = "{node}.data"\ngenesis = "genesis.toml"\nkey = "{node}.key"\n'
            f'socket = "{node}.sock"\ngateways = []\n\n'
            f'[relay]\naddresses = {json.dumps(self.relay_addresses())}\nsecret = "relay.secret"\n\n'
            f"[timers]\n{self.timers}\n"
            "[batch]\nrequests_max = 8192\nbytes_max = 1048576\n\n[checkpoints]\ninterval_ms = 100\n\n"
            f'[log]\nlevel = "info"\ndir = ""\n{self.node_settings}'
        )
        return self.output("raftbankd", "--config", f"{node}.toml", "--new-key").strip()

    def configure_gateway(self, name: str = GATEWAY) -> None:
        """Writes a gateway's configuration. All gateways share one token file."""
        (self.dir / f"{name}.toml").write_text(
            '[http]\nlisten = "127.0.0.1:0"\ncertificate = ""\nkey = ""\ntokens = "tokens.toml"\n'
            "token_requests_per_second = 0\n\n"
            f"[bank]\nnodes = {json.dumps([f'{node}.sock' for node in self.nodes])}\n"
            f"relays = {json.dumps([f'{relay}.sock' for relay in self.relays])}\n\n"
            '[page]\nswitchboard = false\n\n[log]\nlevel = "info"\ndir = ""\n'
        )

    def token(self, *arguments: str) -> str:
        """Runs `raftbank-httpd token` and returns the secret that it prints."""
        return self.output("raftbank-httpd", "--config", f"{GATEWAY}.toml", "token", *arguments).strip()

    def invite(self, node: str, *flags: str) -> str:
        """Adds a member and returns the name of its join file."""
        added = self.ctl("member", "add", node, self.configure_node(node), *flags)
        (self.dir / f"{node}.join").write_text(added["join"])
        return f"{node}.join"

    def add_member(self, node: str, *flags: str) -> None:
        """Adds a member, starts it and waits until it has its final role."""
        self.output("raftbankd", "--config", f"{node}.toml", "--init", "--join", self.invite(node, *flags))
        self.start_nodes([node])
        wait_for(f"{node} to join", lambda: not any(member["joining"] for member in self.ctl("member")["members"]))

    def remove_member(self, node: str) -> None:
        """Removes a member and stops it."""
        self.ctl("member", "remove", node, "--force")
        self.nodes.remove(node)
        if node in self.processes:
            self.kill(node)

    # Processes

    def start(self, name: str, programs: Path | None = None) -> None:
        """Starts a process. A relay or gateway keeps the port of its first start, and is awaited until it listens."""
        listen = self.addresses.get(name, "127.0.0.1:0")
        if name in self.relays:
            program, settings = "raftbank-relayd", {"RAFTBANK_RELAYD_RELAY__LISTEN": listen}
        elif name.startswith(GATEWAY):
            program, settings = "raftbank-httpd", {"RAFTBANK_HTTPD_HTTP__LISTEN": listen}
        else:
            program, settings = "raftbankd", {"RAFTBANKD_RELAY__ADDRESSES": ",".join(self.relay_addresses())}
        command = [(programs or self.programs) / program, "--config", f"{name}.toml"]
        process = self.processes[name] = Process(command, self.dir / f"{name}.log", self.dir, settings)
        if program != "raftbankd":
            address = re.compile(r"(127\.0\.0\.1:[1-9]\d*)\D")
            self.addresses[name] = process.wait_for(f"{name} to listen", lambda: address.search(process.output()))[1]

    def start_nodes(self, nodes: Sequence[str], programs: Path | None = None) -> None:
        """Starts nodes and waits until each serves linearizable reads and is connected to every relay."""
        for node in nodes:
            self.start(node, programs)
            if node not in self.nodes:
                self.nodes.append(node)
        for node in nodes:
            self.wait_until_serving(node)

    def wait_until_serving(self, node: str) -> None:
        """Waits until the node reaches a quorum and is connected to every relay."""

        def serves() -> bool:
            if self.bankctl("get", "--list", at=node).returncode != 0:
                return False
            return all(relay["connected"] for relay in self.ctl("status", at=node)["relays"])

        self.processes[node].wait_for(f"{node} to serve", serves)

    def converge(self) -> int:
        """Waits until all running nodes have applied the same chain, and returns its height."""

        def agreed() -> list[int] | None:
            height = self.ctl("accounts")["height"]
            heights = {self.ctl("status", at=node)["height"] for node in self.nodes if node in self.processes}
            return [height] if heights == {height} else None

        return wait_for("the nodes to converge", agreed)[0]

    def stop(self, name: str) -> None:
        """Sends SIGTERM and expects a clean exit."""
        code = self.processes.pop(name).stop()
        if code != 0:
            raise Failure(f"{name} exited with {code} after SIGTERM")

    def kill(self, name: str) -> None:
        """Sends SIGKILL."""
        self.processes.pop(name).kill()

    def relay_addresses(self) -> list[str]:
        """Where the relays listen."""
        return [self.addresses[relay] for relay in self.relays]

    # Requests

    def run(self, program: str, *arguments: str, programs: Path | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a program in the cluster's directory."""
        command = [str((programs or self.programs) / program), *arguments]
        return subprocess.run(
            command,
            cwd=self.dir,
            env=os.environ | {"TZ": "UTC"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    def output(self, program: str, *arguments: str, programs: Path | None = None) -> str:
        """Runs a program that must succeed, and returns its standard output."""
        return succeeded(self.run(program, *arguments, programs=programs))

    def ctl_flags(self, at: str | None = None) -> list[str]:
        """Points `bankctl` at one node, or at all of them."""
        sockets = [f"--socket={node}.sock" for node in ([at] if at else self.nodes)]
        return [*sockets, f"--relay-socket={self.relays[0]}.sock", "--timeout=20s"]

    def bankctl(
        self, *arguments: str, at: str | None = None, programs: Path | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Runs `bankctl`. The fixed author keeps the name of the local user out of the chain."""
        author = [] if "--by" in arguments or arguments[:1] == ("find",) else ["--by=admin"]
        return self.run("bankctl", *self.ctl_flags(at), *author, *arguments, programs=programs)

    def ctl(self, *arguments: str, at: str | None = None, programs: Path | None = None) -> Any:
        """Runs a `bankctl` command that must succeed, and returns its JSON."""
        return json.loads(succeeded(self.bankctl(*arguments, "-o", "json", at=at, programs=programs)))

    def connect(self, gateway: str = GATEWAY) -> http.client.HTTPConnection:
        """A new connection to a gateway."""
        return http.client.HTTPConnection(self.addresses[gateway], timeout=TIMEOUT_S)
