"""A gateway and bankctl behind one interface, each of one build and connected to one node."""

import json
import re
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from cluster import GATEWAY, Cluster
from wallet_payments import Json, Payment


@dataclass
class Bankctl:
    """The command line."""

    cluster: Cluster = field(repr=False)
    is_new: bool
    programs: Path = field(repr=False)
    node: str

    def write(self, payment: Payment, is_dry_run: bool = False) -> Any:
        """The result or the error."""
        answer = self._run(*payment.command.split(), "--id", payment.id, *(["--dry-run"] if is_dry_run else []))
        return answer | answer.get("error", {})

    def show(self, request_id: str) -> Any:
        """A request by its id."""
        return self._run("show", request_id)

    def history(self, account: str) -> Any:
        """An account's postings, oldest first."""
        return self._run("history", account)["postings"]

    def _run(self, *arguments: str) -> Any:
        return json.loads(self.cluster.bankctl(*arguments, "-o", "json", at=self.node, programs=self.programs).stdout)


@dataclass
class Gateway:
    """A gateway process of its own."""

    cluster: Cluster = field(repr=False)
    is_new: bool
    programs: Path = field(repr=False)
    node: str
    token: str = field(repr=False)

    def __post_init__(self) -> None:
        self.name = f"{GATEWAY}-{'new' if self.is_new else 'old'}-{self.node}"
        self.cluster.configure_gateway(self.name)
        config = self.cluster.dir / f"{self.name}.toml"
        config.write_text(re.sub(r"nodes = .*", f'nodes = ["{self.node}.sock"]', config.read_text()))
        self.cluster.start(self.name, self.programs)

    def write(self, payment: Payment, is_dry_run: bool = False) -> Any:
        """The result or the problem."""
        headers = {"Idempotency-Key": payment.id, "Content-Type": "application/json"}
        return self._call("POST", payment.path + ("?dry_run=true" if is_dry_run else ""), headers, payment.body)

    def show(self, request_id: str) -> Any:
        """A request by its id."""
        return self._call("GET", f"requests/{request_id}", {})

    def history(self, account: str) -> Any:
        """An account's postings, oldest first."""
        return self._call("GET", f"accounts/{account}/history", {})["postings"]

    def _call(self, method: str, path: str, headers: dict[str, str], body: Json | None = None) -> Any:
        with closing(self.cluster.connect(self.name)) as connection:
            content = None if body is None else json.dumps(body).encode()
            connection.request(method, f"/v1/{path}", content, {"Authorization": f"Bearer {self.token}", **headers})
            return json.load(connection.getresponse())


Client = Bankctl | Gateway
