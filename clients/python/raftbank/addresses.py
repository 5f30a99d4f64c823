"""Failover between the addresses of one gateway's name."""
import ipaddress
import math
import socket
import ssl
import time

from .transport import Connection, Deadline, Endpoint, Transport

# How long one of several addresses has to connect. It doubles with each round, for a gateway that is far away.
FIRST_ROUND_S = 1.0
FAILED_MAX = 32


class Addresses:
    """Tries them in turn, those that have failed last. A race would not get past one that accepts and hangs."""

    def __init__(self, endpoint: Endpoint, transport: Transport) -> None:
        self._endpoint = endpoint
        self._transport = transport
        self._failed: list[str] = []

    async def connect(self, deadline: Deadline) -> Connection:
        """Raises `OSError`."""
        addresses = await self._resolve(deadline)
        round_s = min(FIRST_ROUND_S, (deadline.until - time.monotonic()) / len(addresses))
        while True:
            for address in addresses.copy():
                deadline.timeout()  # raises if the attempt is over
                is_only = len(addresses) == 1
                limit = math.inf if is_only else time.monotonic() + round_s
                try:
                    return await self._transport.connect(self._endpoint, address, deadline, limit)
                except BaseException as error:
                    self.demote(address)
                    if is_only or not isinstance(error, OSError) or isinstance(error, ssl.SSLCertVerificationError):
                        raise
                    if not isinstance(error, (TimeoutError, socket.timeout)):
                        addresses.remove(address)
            round_s *= 2

    def demote(self, address: str) -> None:
        self._failed = [*(each for each in self._failed if each != address), address][-FAILED_MAX:]

    async def _resolve(self, deadline: Deadline) -> list[str]:
        if _is_address(self._endpoint.host):
            return [self._endpoint.host]
        found = await self._transport.resolve(self._endpoint, deadline)
        # A link-local address needs its interface.
        addresses = dict.fromkeys(f"{each[0]}%{each[3]}" if any(each[3:]) else each[0] for *_, each in found)
        ranks = {address: rank for rank, address in enumerate(self._failed)}
        return sorted(addresses, key=lambda address: ranks.get(address, -1))


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
