"""Measures the filters of the web UI's Payments list, whose matches are the oldest requests of the ledger."""

from __future__ import annotations

import http.client
import json
import time
from contextlib import closing
from functools import partial
from typing import Callable
from urllib.parse import urlsplit

from bank import spread

from .cluster import Cluster
from .queries import SUBJECT
from .results import Json

PAYEE = "old-shop"
# Each filter, and text that its first page must have.
FILTERS = {
    "state=declined": "old-declined",
    "state=pending": "old-pending",
    "state=awaiting_approval": "old-approval",
    "state=partly_captured": "old-stay",
    "state=voided": "old-voided",
    "state=expired": "old-expired",
    "state=refunded": "old-refunded",
    "state=partly_refunded": "old-reduced",
    "state=captured": "Captured",
    "state=completed": "50 payments",
    "state=future_dated": "No payment matches",
    "type=transfer": "50 payments",
    "type=deposit": "/request?id=",
    "type=withdrawal": "old-withdrawal",
    "type=draw": "old-draw",
    "type=hold": "/request?id=",
    "type=capture": "/request?id=",
    "type=adjust": "old-adjust",
    "type=void": "old-release",
    "type=refund": "old-return",
    "type=forced": "No payment matches",
    "type=transfer&state=refunded": "old-refunded",
    "type=hold&state=declined": "No payment matches",
}


def write(cluster: Cluster, route: str, name: str, body: Json, status: int = 201) -> None:
    with closing(http.client.HTTPConnection(urlsplit(cluster.url).netloc, timeout=60)) as connection:
        headers = {"Authorization": f"Bearer {cluster.token}", "Idempotency-Key": f"old-{name}"}
        connection.request("POST", f"/v1/{route}", json.dumps(body), headers)
        response = connection.getresponse()
        if response.status != status:
            raise RuntimeError(f"POST /v1/{route}: {response.status}: {response.read()[:600]!r}")


def seed(cluster: Cluster) -> None:
    """Writes the payments that the filters must find. All are the busy account's."""
    send = partial(write, cluster)
    payment: Json = {"from": SUBJECT, "to": PAYEE, "amount": "10"}
    send("accounts", "open", {"account": PAYEE})
    send("credits", "deposit", {"account": SUBJECT, "amount": "1000"})
    send("debits", "withdrawal", {"account": SUBJECT, "amount": "1"})
    send("transfers", "declined", {"from": PAYEE, "to": SUBJECT, "amount": "10"}, 422)
    for name in ("refunded", "reduced"):
        send("transfers", name, payment)
    for name in ("pending", "approval", "stay", "voided", "expired"):
        terms = {"expires_in_s": 1 if name == "expired" else 86_400, "four_eyes": name == "approval"}
        send("holds", name, payment | terms)
    steps: Json = {
        "return": {"op": "reverse", "request": "old-refunded"},
        "discount": {"op": "reverse", "request": "old-reduced", "amount": "1"},
        "night": {"op": "post", "hold": "old-stay", "amount": "1", "final": False},
        "adjust": {"op": "adjust", "hold": "old-stay", "amount": "20"},
        "release": {"op": "void", "hold": "old-voided"},
        "draw": payment | {"op": "draw", "from": [SUBJECT]},
    }
    for name, step in steps.items():
        send("transactions", name, {"steps": [step]})


def first_pages(cluster: Cluster, runs: int) -> dict[str, dict[str, Callable[[], Json]]]:
    """The measurement of each filter, by who asks and how."""

    def token(name: str, scope: str, *options: str) -> str:
        return cluster.httpd("token", "add", name, "--role", "read", "--account", scope, *options).strip()

    def measure(secret: str, path: str, expected: str) -> Json:
        seconds = []
        for _ in range(runs):
            begun = time.monotonic()
            with cluster.get(path, {"Cookie": f"raftbank={secret}"}) as response:
                text = response.read().decode()
            seconds.append(time.monotonic() - begun)
            if expected not in text or "stopped early" in text:
                raise RuntimeError(f"GET {path} stopped early, or lacks {expected!r}")
        return dict(spread(seconds))

    views = {
        "all accounts": (cluster.token, "/payments?"),
        "the busy account": (cluster.token, f"/payments?account={SUBJECT}&"),
        "token for the busy account": (token("one", SUBJECT), "/payments?"),
        "token for 100 accounts": (token("some", f"{SUBJECT[:-2]}*", "--allow", "partial-prefixes"), "/payments?"),
        "token for a prefix of all": (token("many", "bench:*"), "/payments?"),
        "whole CSV of the rare ones": (cluster.token, "/payments.csv?"),
    }
    return {
        view: {
            query: partial(measure, secret, start + query, expected)
            for query, expected in FILTERS.items()
            if ".csv" not in start or expected.startswith("old-")
        }
        for view, (secret, start) in views.items()
    }
