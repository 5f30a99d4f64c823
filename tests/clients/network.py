"""Faults below HTTP, on loopback."""

from __future__ import annotations

import socket
import struct
import threading
from contextlib import suppress


class Forwarder:
    """Forwards TCP connections to a gateway. Without one, it accepts them and never responds."""

    def __init__(self, gateway_url: str | None, address: tuple[str, int] = ("127.0.0.1", 0)) -> None:
        self.lead_to(gateway_url)
        self._listener = socket.create_server(address, backlog=1024)
        self.port = self._listener.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"
        self.open: set[socket.socket] = set()
        # The connections on which a request has arrived, and those of them on which one went no further.
        self.used: set[socket.socket] = set()
        self.dead_ends: set[socket.socket] = set()
        self.requests = 0
        # No request is forwarded until that many have arrived.
        self.gather = 0
        self._gathered = threading.Event()
        self._forgotten: set[socket.socket] = set()
        self._resets = False
        threading.Thread(target=self._accept, daemon=True).start()

    def lead_to(self, gateway_url: str | None) -> None:
        self._gateway = gateway_url and ("127.0.0.1", int(gateway_url.rpartition(":")[2]))

    def forget(self, *, resets: bool) -> None:
        """Loses the open connections and tells nobody. A request on one gets a reset, or no response."""
        self._forgotten = self.open.copy()
        self._resets = resets

    def hang_up(self) -> None:
        for client in self.open.copy():
            with suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.hang_up()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                self.open.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client, socket.socket() as gateway, suppress(OSError):
            try:
                if self._gateway:
                    gateway.connect(self._gateway)
                    threading.Thread(target=_copy, args=(gateway, client), daemon=True).start()
                self._forward(client, gateway)
            finally:
                self.open.discard(client)
                gateway.shutdown(socket.SHUT_RDWR)

    def _forward(self, client: socket.socket, gateway: socket.socket) -> None:
        while data := client.recv(1 << 16):
            self.used.add(client)
            self.requests += data.startswith(b"POST")
            if len(self.used) >= self.gather:
                self._gathered.set()
            self._gathered.wait()
            if self._gateway and client not in self._forgotten:
                gateway.sendall(data)
                continue
            self.dead_ends.add(client)
            if self._resets:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    # A gateway that has died closes its connections.
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class BlackHole:
    """An address that drops every attempt to connect, because its queue is full."""

    def __init__(self, address: tuple[str, int]) -> None:
        self._listener = socket.create_server(address, backlog=0)
        self._filler = socket.create_connection(address)

    def close(self) -> None:
        self._filler.close()
        self._listener.close()
