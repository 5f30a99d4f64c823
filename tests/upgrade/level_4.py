"""What the programs of 0.4.0 can and cannot do at feature level 4, as docs/reference/compatibility.md lists it."""

import json
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

from checks import FORMAT, expect, expect_error, expect_newer, passed
from client_checks import use_bankctl, use_gateway
from cluster import GATEWAY, Cluster, succeeded
from storage import data_format

Result = subprocess.CompletedProcess[str]

# Beyond those of `use_bankctl` and `use_gateway`.
COMMANDS = """
block 0
asset
upgrade
totals s
attest s
balance shop --at 1
export --format hledger
keys --since keys.txt
witness --state witness.state --keys keys.txt
diff n1.sock n1.sock
link
"""
ROUTES = """
/metrics /v1/status /v1/keys /v1/checkpoint /v1/consistency?old=1 /v1/assets /v1/holds /v1/blocks /v1/blocks/0
/v1/accounts /v1/accounts/shop/proof /v1/totals?prefix=s /v1/search?q=late /v1/export?format=hledger
"""


class Comparison:
    """Both builds at one cluster, whose first gateway runs 0.4.0."""

    def __init__(self, cluster: Cluster, old: Path, new: Path) -> None:
        self.cluster, self.old, self.new = cluster, old, new
        self.sources = {old: old.parents[1], new: Path(__file__).resolve().parents[2]}
        cluster.configure_gateway()
        self.token = cluster.token("add", "app", "--role", "read,pay,cash,audit")
        cluster.start(GATEWAY, old)
        self.save(old, "keys.txt", "keys")

    def pay(self, name: str) -> None:
        """0.4.0 makes a capture and a purchase with a fee, and saves their receipts."""
        steps = [
            {"op": "open", "account": f"{name}-fees"},
            {"op": "transfer", "from": "source", "to": "shop", "amount": "30"},
            {"op": "transfer", "from": "shop", "to": f"{name}-fees", "amount": "1"},
        ]
        (self.cluster.dir / "purchase.json").write_text(json.dumps({"steps": steps}))
        for command in (
            f"transfer source shop 12 --pending 1h --id {name}-hold",
            f"post {name}-hold --id {name}-capture",
            f"transaction purchase.json --id {name}-purchase",
        ):
            succeeded(self.ctl(self.old, command))
        height = self.cluster.ctl("show", f"{name}-purchase", at="n1")["height"]
        self.save(self.old, f"{name}.checkpoint", f"checkpoint --min-height {height}")
        for request in (f"{name}-capture", f"{name}-purchase"):
            self.save(self.old, request, f"receipt {request} --checkpoint {name}.checkpoint")

    def nothing_has_changed(self) -> None:
        """Until finalize, 0.4.0 accepts whatever this build writes."""
        self.pay("early")
        self.receipts_are_as_released("early")
        self.save(self.new, "chain.jsonl", "export")
        succeeded(self.ctl(self.new, "backup backup"))
        for command in ("verify --export chain.jsonl", "backup backup", "restore backup --dry-run"):
            succeeded(self.ctl(self.old, command))
        passed("before finalize, 0.4.0 accepts this build's exports and backups")

    def receipts_are_as_released(self, name: str) -> None:
        """For the requests of `pay` below level 4."""
        for request in (f"{name}-capture", f"{name}-purchase"):
            again = succeeded(self.ctl(self.new, f"receipt {request} --checkpoint {name}.checkpoint"))
            expect(again, (self.cluster.dir / request).read_text(), f"the receipt of {request}")
            self.expect_valid(request, self.old, self.new)
        refusal = self.ctl(self.new, f"receipt {name}-purchase --account source")
        expect(refusal.returncode, 3, f"an account's receipt of level 3: {refusal.stderr}")
        passed("receipts of level 3 verify, and are issued again with the same bytes")

    def at_level_4(self) -> None:
        """Leaves n1 stopped."""
        self.pay("late")
        self.released_clients_work()
        self.movement_receipts_need_this_build()
        self.chain_needs_this_build()
        self.data_needs_this_build()

    def released_clients_work(self) -> None:
        """They also issue and verify receipts of whole requests."""
        use_bankctl(self.cluster, self.old, "old-ctl")
        use_gateway(self.cluster, GATEWAY, self.token, "old-http")
        for command in COMMANDS.strip().splitlines():
            succeeded(self.ctl(self.old, command))
        for route in ROUTES.split():
            self.expect_status(route, 200)
        self.save(self.new, "whole", "receipt late-purchase")
        for receipt in ("late-capture", "late-purchase", "whole"):
            self.expect_valid(receipt, self.old, self.new)
        # Ignoring the parameter would disclose the fee.
        self.expect_status("/v1/requests/late-purchase/receipt?account=source", 400)
        passed("the bankctl, gateway, relay, Python client and verify.py of 0.4.0 work at level 4")

    def movement_receipts_need_this_build(self) -> None:
        """Even for requests that 0.4.0 has sent."""
        for arguments, amount in (("late-capture", "12"), ("late-purchase --account source", "30")):
            self.save(self.new, "movements", f"receipt {arguments}")
            self.expect_valid("movements", self.new)
            proven = self.cluster.ctl("verify-receipt", "movements", "--keys", "keys.txt")["movements"]
            expect([(each["to"], each["amount"]) for each in proven], [("shop", amount)], arguments)
            expect_newer(self.ctl(self.old, "verify-receipt movements --keys keys.txt"))
            expect_newer(self.verify_py(self.old, "receipt movements --keys keys.txt"))
        passed('movement receipts prove their amounts, and 0.4.0 says "newer version"')

    def chain_needs_this_build(self) -> None:
        """0.4.0 can export the chain, but neither execute it nor back it up."""
        for exporter in (self.new, self.old):
            self.save(exporter, "chain.jsonl", "export")
            succeeded(self.ctl(self.new, "verify --export chain.jsonl"))
            expect_newer(self.ctl(self.old, "verify --export chain.jsonl"))
        succeeded(self.verify_py(self.new, "export chain.jsonl"))
        expect_newer(self.verify_py(self.old, "export chain.jsonl"))
        expect_error(self.ctl(self.old, "-o json backup backup"), 6, "backup_diverged")
        for command in ("backup backup", "backup verify backup", "restore backup --dry-run"):
            succeeded(self.ctl(self.new, command))
            expect_newer(self.ctl(self.old, command))
        passed("exports and backups need this build, which also verifies an export of 0.4.0")

    def data_needs_this_build(self) -> None:
        """The export that is imported here is the one that 0.4.0 has written."""
        cluster, data = self.cluster, self.cluster.dir / "n1.data"
        head = cluster.ctl("verify", "--export", "chain.jsonl")["head"]
        cluster.stop("n1")
        expect(data_format(data), FORMAT, "the data format")
        expect_newer(cluster.run("raftbankd", "--config", "n1.toml", programs=self.old))
        expect_newer(self.ctl(self.old, "verify --data-dir n1.data"))
        cluster.start_nodes(["n1"])
        cluster.stop("n1")
        shutil.rmtree(data)
        expect_newer(self.ctl(self.old, "import chain.jsonl --config n1.toml"))
        succeeded(self.ctl(self.new, "import chain.jsonl --config n1.toml"))
        imported = cluster.ctl("verify", "--data-dir", "n1.data", at="n1", programs=self.new)
        expect((imported["head"], data_format(data)), (head, FORMAT), "the imported chain")
        passed("0.4.0 refuses the data directory, and this build imports its export")

    def expect_valid(self, receipt: str, *builds: Path) -> None:
        """Both verifiers of each build accept the receipt."""
        for build in builds:
            succeeded(self.ctl(build, f"verify-receipt {receipt} --keys keys.txt"))
            succeeded(self.verify_py(build, f"receipt {receipt} --keys keys.txt"))

    def ctl(self, build: Path, command: str) -> Result:
        """Runs a build's bankctl at n1."""
        return self.cluster.bankctl(*command.split(), at="n1", programs=build)

    def save(self, build: Path, name: str, command: str) -> None:
        """Writes the output of its bankctl to a file."""
        (self.cluster.dir / name).write_text(succeeded(self.ctl(build, command)))

    def verify_py(self, build: Path, arguments: str) -> Result:
        """Runs its Python verifier."""
        script, python = self.sources[build] / "verifier/verify.py", Path(sys.executable)
        return self.cluster.run(python.name, str(script), *arguments.split(), programs=python.parent)

    def expect_status(self, route: str, status: int) -> None:
        """Sends a GET request to the released gateway."""
        with closing(self.cluster.connect()) as connection:
            connection.request("GET", route, headers={"Authorization": f"Bearer {self.token}"})
            response = connection.getresponse()
            body = response.read().decode()
        expect(response.status, status, f"{route}: {body}")
