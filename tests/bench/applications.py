"""What applications send: payments of every kind and short reads, over HTTP with one token. wrk generates the load."""

# Ids are random, and lookups and refunds pick earlier payments at random, most of them on disk. The CPU time of a
# request is summed over the nodes, the relays and the gateway. It is higher for a load into which a flush of the index
# happens to fall.

from __future__ import annotations

import json
import random
import re
import secrets
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from bank import PATIENCE, DevCluster, memory_mib, processor_time, say, spread
from peers import Missing

CONNECTIONS = 64
ATTEMPTS_MAX = 10
ACCOUNTS = 100_000
ASSETS = ("EUR", "USD")
# Histories are read of these accounts. Their payments are more than one flush of the index, so most are on disk.
ACTIVE_ACCOUNTS, PAYMENTS_EACH = 12_000, 20
BATCH_ROWS, STEPS_MAX = 8_000, 128
# More holds than any machine places in a second.
HOLDS_PER_SECOND_MAX = 100_000
PREFIX = "application-"

Figures = dict[str, float]


@dataclass(frozen=True)
class Load:
    """A request template. applications.lua fills in each `<field>`."""

    label: str
    path: str
    body: dict[str, Any] | None = None
    # The list that `<target>` comes from, and whether a request uses its target up.
    targets: str = "active"
    is_once: bool = False
    key: str = "<key>"
    # Checks the body of one response. Under load, only the statuses are checked.
    is_right: Callable[[Any], bool] = lambda answer: answer["outcome"] == "committed"


PAY = {"from": "<payer>", "to": "<payee>", "amount": "10.00"}
MEMO = {"memo": "Order <order>"}
TAGS = {"metadata": {"order": "<order>", "channel": "web"}}
FEE = {"op": "transfer", "from": "<payer>", "to": "<fees>", "amount": "0.30"}
DRAW = {"op": "draw", **PAY, "from": ["<payer>", "<reserve>"], **MEMO}
HOLD = {**PAY, "expires_in_s": 86_400, **MEMO, **TAGS}
PART = {"amount": "0.01", "final": False, **MEMO, **TAGS}
# In the order in which they run. The reads come first, so that every build reads the same ledger.
LOADS = {
    "balance": Load("balance", "/v1/accounts/<payer>", is_right=lambda answer: "available" in answer),
    "request": Load("request by its id", "/v1/requests/<target>", targets="payments"),
    "history": Load(
        "last 20 movements",
        "/v1/accounts/<target>/history?order=desc&limit=20",
        is_right=lambda answer: len(answer["postings"]) == 20,
    ),
    "plain": Load("**plain transfer**", "/v1/transfers", PAY),
    "metadata": Load("transfer with memo and metadata", "/v1/transfers", {**PAY, **MEMO, **TAGS}),
    "draw": Load("draw", "/v1/transactions", {"steps": [DRAW], **TAGS}, is_right=lambda answer: "effects" in answer),
    "fee": Load("payment with a fee", "/v1/transactions", {"steps": [{"op": "transfer", **PAY, **MEMO}, FEE], **TAGS}),
    "refund": Load("refund", "/v1/requests/<target>/reverse", {**MEMO, **TAGS}, "payments", is_once=True),
    "hold": Load("hold", "/v1/holds", HOLD, "holds", is_once=True, key="<target>"),
    "partial": Load("partial capture", "/v1/holds/<target>/post", PART, "holds"),
    "capture": Load("capture", "/v1/holds/<target>/post", {**MEMO, **TAGS}, "holds", is_once=True),
    "steps": Load("transaction of 100 transfers", "/v1/transactions", {"steps": [{"op": "transfer", **PAY}] * 100}),
}


def applications(
    tools: Path, folder: Path, seconds: int, loads: Sequence[str] = tuple(LOADS)
) -> Iterator[tuple[str, Figures]]:
    """Measures these loads on one new cluster."""
    if not shutil.which("wrk"):
        raise Missing("wrk is not installed")
    with DevCluster(tools, folder / "bank", "--no-restart", *(f"--asset={asset}" for asset in ASSETS)) as bank:
        gateway = Gateway(bank.url, bank.token, folder)
        open_accounts(gateway)
        targets = {"active": [user(number) for number in range(ACTIVE_ACCOUNTS)], "payments": make_payments(gateway)}

        def measure(load: Load, ids: list[str]) -> Figures:
            before_s = servers_time(bank)
            figures = gateway.measure(load, ids, seconds)
            return {**figures, "cpu_us": 1e6 * (servers_time(bank) - before_s) / figures["served"]}

        for name, load in LOADS.items():
            if name == "hold" and {"hold", "partial", "capture"} & set(loads):
                ids = [new_id() for _ in range(HOLDS_PER_SECOND_MAX * seconds)]
                figures = measure(load, ids)
                # wrk only parses its first request, and leaves the last ones unanswered.
                targets["holds"] = ids[1 : int(figures["served"]) - CONNECTIONS]
            elif name in loads:
                random.shuffle(targets[load.targets])
                figures = measure(load, targets[load.targets])
            if name in loads:
                yield PREFIX + name, figures
        yield PREFIX + "memory", {"mib": memory_mib(bank)}


def servers_time(bank: DevCluster) -> float:
    """The seconds of CPU time that the nodes, the relays and the gateway have used."""
    cluster = bank.description()
    return sum(processor_time(server["pid"]) for server in [*cluster["nodes"], *cluster["relays"], cluster["http"]])


def table(rounds: list[dict[str, list[Figures]]], show: Callable[[Figures], str]) -> None:
    """Prints the loads that were measured. Ratios are taken within a round."""

    def cell(name: str, key: str = "rate", base: str | None = None) -> str:
        have = [found for found in rounds if name in found and (base is None or base in found)]
        values = [found[name][0][key] / (found[base][0][key] if base else 1) for found in have]
        return show(spread(values)) if values else ""

    def rejected(name: str) -> str:
        counts = [found[name][0]["too_many"] for found in rounds if name in found]
        return f"{sum(counts):,}" if counts else ""

    rows = []
    for short, load in LOADS.items():
        name, old = PREFIX + short, f"old-{PREFIX}{short}"
        if rate := cell(name):
            own = [rate, cell(name, "p99_us"), cell(name, "cpu_us"), cell(name, base=PREFIX + "plain"), rejected(name)]
            compared = [cell(old), cell(name, base=old), cell(name, "cpu_us", base=old), rejected(old)]
            rows.append([load.label, *own, *compared])
    if rows:
        head = ["Request", "Per second", "p99 (µs)", "Servers' CPU (µs)", "Of plain", "429"]
        if any(row[-1] for row in rows):
            head += ["Older build", "Of older", "CPU, of older", "429, older"]
        print()
        for row in [head, ["---"] * len(head), *rows]:
            print(f"| {' | '.join(row[: len(head)])} |")


@dataclass(frozen=True)
class Gateway:
    """The cluster's gateway, and a directory for wrk's input."""

    url: str
    token: str
    folder: Path

    def headers(self, key: str | None) -> dict[str, str]:
        write = {"Content-Type": "application/json", "Idempotency-Key": key} if key else {}
        return {"Host": self.url.removeprefix("http://"), "Authorization": f"Bearer {self.token}", **write}

    def send(self, path: str, body: str = "") -> str:
        """The body of a response that must be a success."""
        headers = self.headers(new_id() if body else None)
        # A stalled disk must not fail the set-up, on which `packaging/release` depends.
        for _ in range(ATTEMPTS_MAX):
            with closing(HTTPConnection(self.url.removeprefix("http://"), timeout=PATIENCE)) as connection:
                connection.request("POST" if body else "GET", path, body or None, headers)
                response = connection.getresponse()
                text = response.read().decode()
            if response.status != HTTPStatus.GATEWAY_TIMEOUT:
                break
        if response.status not in (200, 201):
            raise RuntimeError(f"{path}: {response.status} {text}")
        return text

    def transfer_all(self, rows: list[dict[str, Any]]) -> None:
        def send(batch: list[dict[str, Any]]) -> None:
            text = self.send("/v1/transfers/batch", json.dumps({"transfers": batch}))
            if text.count('"committed"') != len(batch):
                raise RuntimeError(f"a batch did not commit in full: {text[:500]}")

        in_parallel(send, chunks(rows, BATCH_ROWS), threads=2)

    def outcomes(self) -> Counter[str]:
        """The gateway's count of its responses, by outcome."""
        lines = re.findall(r'^raftbank_http_answers_total\{outcome="(\w+)"\} (\d+)', self.send("/metrics"), re.M)
        return Counter({outcome: int(count) for outcome, count in lines})

    def measure(self, load: Load, targets: list[str], seconds: int) -> Figures:
        """Runs a load until the time or its targets run out. The rate counts only successes."""
        if len(targets) < 2:
            raise RuntimeError(f"{load.label}: too few {load.targets}; raise --seconds")
        body = json.dumps(load.body, separators=(",", ":")) if load.body else ""
        sample = fill_in(body, targets[-1])
        answer = self.send(fill_in(load.path, targets[-1]), sample)
        if not load.is_right(json.loads(answer)):
            raise RuntimeError(f"{load.label}: wrong response: {answer}")

        headers = {**self.headers(load.key), "Content-Length": str(len(sample))} if body else self.headers(None)
        lines = [f"{'POST' if body else 'GET'} {load.path} HTTP/1.1", *map(": ".join, headers.items()), "", body]
        (self.folder / "targets").write_text("\n".join(targets[:-1]))
        command = ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", f"--timeout={PATIENCE}s"]
        command += [f"--script={Path(__file__).with_suffix('.lua')}", self.url, "--", "\r\n".join(lines)]
        command += [str(secrets.randbits(48)), str(ACCOUNTS), "targets", "once" if load.is_once else "cycle"]
        before = self.outcomes()
        say(f"  {load.label.strip('*')}")
        output = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=True).stdout
        found, outcomes = json.loads(output.splitlines()[-1]), self.outcomes() - before
        served = found["answers"] - found["errors"]
        # A duplicate write counts as `ok`.
        is_right = 0 < served <= outcomes["committed" if body else "ok"] and found["errors"] <= outcomes["too_many"]
        if not is_right or found["lost"] or set(outcomes) - {"ok", "committed", "too_many"}:
            raise RuntimeError(f"{load.label}: wrong responses: {dict(outcomes)}; wrk: {found}")
        latencies = {key: found[key] for key in ("p50_us", "p99_us")}
        return {"rate": served / found["seconds"], "served": served, "too_many": found["errors"], **latencies}


def open_accounts(gateway: Gateway) -> None:
    """Opens and funds the accounts. Even ones have the first asset, and odd ones the second."""
    users = [(user(number), ASSETS[number % 2]) for number in range(ACCOUNTS)]
    steps = [{"op": "open", "account": name, "asset": asset} for name, asset in users]
    for asset in ASSETS:
        steps.append({"op": "open", "account": f"fees:{asset}", "asset": asset})
        steps.append({"op": "open", "account": f"bank:{asset}", "asset": asset, "overdraft": "unlimited"})
    bodies = [json.dumps({"steps": part}) for part in chunks(steps, STEPS_MAX)]
    in_parallel(lambda body: gateway.send("/v1/transactions", body), bodies, threads=8)
    funds = [{"id": new_id(), "from": f"bank:{asset}", "to": name, "amount": "1000000.00"} for name, asset in users]
    gateway.transfer_all(funds)


def make_payments(gateway: Gateway) -> list[str]:
    """Gives each active account a history that is scattered over large blocks. Returns the ids."""
    payers, rows = list(range(ACTIVE_ACCOUNTS)) * PAYMENTS_EACH, []
    random.shuffle(payers)
    for payer in payers:
        payee, order = (payer + 2 * random.randrange(1, ACCOUNTS // 2)) % ACCOUNTS, new_id()[:8]
        text: dict[str, Any] = {"memo": f"Order {order}", "metadata": {"order": order, "channel": "web"}}
        rows.append({"id": new_id(), "from": user(payer), "to": user(payee), "amount": "10.00", **text})
    gateway.transfer_all(rows)
    return [row["id"] for row in rows]


def fill_in(template: str, target: str) -> str:
    """One request, with values as long as those of applications.lua."""
    values = {"payer": user(0), "reserve": user(2), "payee": user(4), "fees": "fees:EUR", "order": new_id()[:8]}
    return re.sub(r"<(\w+)>", lambda field: {**values, "target": target}[field[1]], template)


def user(number: int) -> str:
    return f"user:{number:06}"


def new_id() -> str:
    return f"{random.getrandbits(128):032x}"


def chunks(items: list[Any], size: int) -> list[list[Any]]:
    return [items[start : start + size] for start in range(0, len(items), size)]


def in_parallel(work: Callable[[Any], object], items: Iterable[Any], threads: int) -> None:
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(work, items))
