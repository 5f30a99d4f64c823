"""A gateway with many tokens: how long it takes to start, and how many payments it serves."""

from __future__ import annotations

import hashlib
import secrets
import shutil
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from applications import ASSETS, LOADS, Figures, Gateway, open_accounts
from bank import DevCluster
from launcher import wait_for
from peers import Missing

TOKENS = 10_000
# During its first second, a gateway asks its nodes for new revocations at every request.
SETTLE_S = 2
ENTRY = '\n[[token]]\nname = "{name}"\nsha256 = "{sha256}"\nroles = ["pay", "read"]\n'


def tokens(tools: Path, folder: Path, seconds: int) -> Iterator[tuple[str, Figures | float]]:
    """The tokens are on the chain, or in the tokens file of a build that cannot import it."""
    if not shutil.which("wrk"):
        raise Missing("wrk is not installed")
    with DevCluster(tools, folder / "bank", "--no-restart", *(f"--asset={asset}" for asset in ASSETS)) as bank:
        open_accounts(Gateway(bank.url, bank.token, folder))
        gateway = Gateway(bank.url, add_tokens(bank), folder)
        yield "tokens-start", 1e3 * restart(bank, gateway)
        time.sleep(SETTLE_S)
        yield "tokens", gateway.measure(LOADS["plain"], ["unused"] * 2, seconds)


def add_tokens(bank: DevCluster) -> str:
    """Returns the secret of one of them."""
    with (bank.dir / "http-tokens.toml").open("a", encoding="utf-8") as file:
        for number in range(TOKENS):
            secret = f"raftbank_{secrets.token_urlsafe(32)}"
            file.write(ENTRY.format(name=f"app-{number}", sha256=hashlib.sha256(secret.encode()).hexdigest()))
    if " import " in bank.httpd("token", "--help"):
        bank.httpd("token", "import")
    return secret


def restart(bank: DevCluster, gateway: Gateway) -> float:
    """Seconds from the start of the gateway to its first response to the token."""

    def responds() -> str | None:
        with suppress(ConnectionError):
            return gateway.send("/v1/accounts/fees:EUR")
        return None

    bank.run("bankctl", "dev", "kill", "http", "--dir", bank.dir)
    begun = time.monotonic()
    bank.run("bankctl", "dev", "start", "http", "--dir", bank.dir)
    wait_for("the gateway to respond", responds, interval_s=0.01)
    return time.monotonic() - begun
