"""Failover between the addresses of one gateway's name."""
import ipaddress
import socket
import ssl
import time

from .transport import Connection, Endpoint, Interrupt, Transport

# How long one of several addresses has to connect. It doubles with each round, for a gateway that is far away.
FIRST_ROUND_S = 1.0
FAILED_MAX = 32


class Addresses:
    """Tries them in turn, those that have failed last. A race would not get past one that accepts and hangs."""

    def __init__(self, endpoint: Endpoint, transport: Transport) -> None:
        self._endpoint = endpoint
        self._transport = transport
        self._failed: list[str] = []

    async def connect(self, until: float, interrupt: Interrupt) -> Connection:
        """Raises `OSError` or `Interrupted`."""
        addresses = await self._resolve(_left(until), interrupt)
        limit = min(FIRST_ROUND_S, _left(until) / len(addresses))
        while True:
            for address in addresses.copy():
                is_only = len(addresses) == 1
                timeout = _left(until) if is_only else min(limit, _left(until))
                try:
                    return await self._transport.connect(self._endpoint, address, timeout, interrupt)
                except BaseException as error:
                    self.demote(address)
                    if is_only or not isinstance(error, OSError) or isinstance(error, ssl.SSLCertVerificationError):
                        raise
                    if not isinstance(error, (TimeoutError, socket.timeout)):
                        addresses.remove(address)
            limit *= 2

    def demote(self, address: str) -> None:
        self._failed = [*(each for each in self._failed if each != address), address][-FAILED_MAX:]

    async def _resolve(self, timeout: float, interrupt: Interrupt) -> list[str]:
        if _is_address(self._endpoint.host):
            return [self._endpoint.host]
        found = await self._transport.resolve(self._endpoint, timeout, interrupt)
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


def _left(until: float) -> float:
    left = until - time.monotonic()
    if left <= 0:
        raise TimeoutError("timed out")
    return left
