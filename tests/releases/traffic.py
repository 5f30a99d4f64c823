"""Records the bytes that a release's programs send on real sockets."""

import shlex
import socket
import threading
from collections.abc import Iterator
from typing import Any

from cluster import TIMEOUT_S, Cluster, succeeded

COMMANDS = """
status
queue
balance alice
balance alice --at 5
accounts
accounts --at 10
asset
get motd
get --list
pending
show order-1
show hold-posted
history shop --from 0 --to 12
blocks --from 5 --to 7
block 0
verify
keys --since keys-first.txt
receipt order-1
receipt purchase --account buyer
consistency checkpoint-first.txt checkpoint.txt
show capture-17
find --meta order=17
show stay
show declined
totals cash:
time-zone
turnover s --to 2100-01-01
statement cash:ada --limit 2
export --format hledger --from 2020-02-01 --to 2020-02-29
balance cash:bo --proof --checkpoint checkpoint.txt
transfer buyer shop 1 --dry-run --id socket-0
transfer --batch batch.csv
transfer alice bob 1 --id socket-1
reverse minibar --id socket-2
post table --id socket-3
"""
# `Status`, `Diagnose`, `Checkpoint`, `Queue`, `Relays`, `LeaderStatus`, `Consensus`, `Maintenance` and
# `LeaderReport`: their replies vary.
VOLATILE_REQUESTS = {8, 9, 15, 23, 63, 66, 75, 76, 77}
# `Block`. The reply differs too if the command has just made that block, whose header names the leader.
BLOCK_REQUEST = 12
# A frame after the handshake starts with an 8-byte id and one byte for its kind.
HEAD_BYTES = 9


def read_frame(connection: socket.socket) -> bytes:
    """The next frame without its length, or nothing at the end of the stream."""
    try:
        length = int.from_bytes(connection.recv(4, socket.MSG_WAITALL), "big")
        return connection.recv(length, socket.MSG_WAITALL) if length else b""
    except ConnectionError:
        return b""


def conversations(cluster: Cluster, commands: str = COMMANDS) -> Iterator[dict[str, Any]]:
    """Runs `bankctl` through a proxy, and yields each connection's handshake, requests and final replies."""
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(cluster.dir / "proxy.sock"))
        listener.listen()
        captured: list[tuple[list[bytes], list[bytes]]] = []
        threading.Thread(target=proxy, args=(listener, str(cluster.dir / "n1.sock"), captured), daemon=True).start()
        for command in commands.strip().splitlines():
            succeeded(cluster.bankctl(*shlex.split(command), at="proxy"))
            volatile = VOLATILE_REQUESTS | ({BLOCK_REQUEST} if "--id" in command else set())
            for (hello, *requests), (welcome, *replies) in captured:
                last = {reply[:8]: reply for reply in replies if reply[8] == 1}
                exchanges = [
                    {
                        "request": request.hex(),
                        "reply": last[request[:8]].hex(),
                        "exact": request[HEAD_BYTES] not in volatile,
                    }
                    for request in requests
                    if len(request) > HEAD_BYTES and request[:8] in last
                ]
                yield {"command": command, "hello": hello.hex(), "welcome": welcome.hex(), "exchanges": exchanges}
            captured.clear()
        listener.shutdown(socket.SHUT_RDWR)
    (cluster.dir / "proxy.sock").unlink()


def proxy(listener: socket.socket, target: str, captured: list[tuple[list[bytes], list[bytes]]]) -> None:
    """Forwards connections to `target` until the listener is shut down."""
    while True:
        try:
            client, _ = listener.accept()
        except OSError:
            return
        server = socket.socket(socket.AF_UNIX)
        server.connect(target)
        captured.append(([], []))
        for source, sink, frames in zip((client, server), (server, client), captured[-1], strict=True):
            threading.Thread(target=forward, args=(source, sink, frames), daemon=True).start()


def forward(source: socket.socket, sink: socket.socket, frames: list[bytes]) -> None:
    """Copies frames one way. Each is kept before it is sent, so the record is complete when the client exits."""
    try:
        while frame := read_frame(source):
            frames.append(frame)
            sink.sendall(len(frame).to_bytes(4, "big") + frame)
        sink.shutdown(socket.SHUT_WR)
    except OSError:
        return  # the client has exited


def relay_handshake(cluster: Cluster) -> dict[str, str]:
    """The first two frames of the Noise handshake between a node and a relay. Call it while n1 is stopped."""
    relay = cluster.addresses["relay"]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT_S)
        cluster.addresses["relay"] = f"127.0.0.1:{listener.getsockname()[1]}"
        cluster.start("n1")
        cluster.addresses["relay"] = relay
        with listener.accept()[0] as node:
            first = read_frame(node)
        cluster.kill("n1")
    with socket.create_connection(("127.0.0.1", int(relay.split(":")[1])), TIMEOUT_S) as connection:
        connection.sendall(len(first).to_bytes(4, "big") + first)
        return {"node": first.hex(), "relay": read_frame(connection).hex()}


def block_zero(cluster: Cluster) -> bytes:
    """Block 0 as the node stores and sends it."""
    exchanges = [exchange for talk in conversations(cluster, "block 0") for exchange in talk["exchanges"]]
    # Reply 12 is `Block`: a variant number and a length precede its bytes.
    replies = (bytes.fromhex(exchange["reply"])[HEAD_BYTES:] for exchange in exchanges)
    return next(reply[12:] for reply in replies if reply[0] == 12)
