"""What each kind of client must be able to do, whichever version the nodes run."""

import subprocess
from collections.abc import Callable
from pathlib import Path

from checks import expect, expect_error, passed
from cluster import TIMEOUT_S, Cluster, succeeded
from raftbank import Bank, BankError, Transfer

# Reads that a new client does not emulate for the nodes of a release.
NEEDS_NEWER_THAN_0_3_0 = ("statement {0}-account", "history {0}-account", "export --format csv", "find {0}")
NEEDS_NEWER_THAN_0_2_0 = (*NEEDS_NEWER_THAN_0_3_0, "accounts", "show {0}-order")


def use_bankctl(cluster: Cluster, programs: Path, prefix: str, unsupported: tuple[str, ...] = ()) -> None:
    """Writes with most verbs, reads everything back, and verifies proofs with one build's `bankctl`.

    The reads in `unsupported` must instead tell the user to upgrade the node.
    """

    def ctl(command: str) -> str:
        return succeeded(cluster.bankctl(*command.format(prefix).split(), at="n1", programs=programs))

    account = f"{prefix}-account"
    for write in (
        "open {0}-account --overdraft 5",
        "credit {0}-account 100",
        "debit {0}-account 10",
        "transfer {0}-account shop 30 --id {0}-order",
        "reverse {0}-order 5",
        "transfer {0}-account shop 20 --pending 1h --id {0}-hold",
        "post {0}-hold --amount 15",
        "put {0}-key value",
    ):
        ctl(write)
    expect(cluster.ctl("balance", account, programs=programs)["balance"], "50", f"the balance of {account}")
    for read in unsupported:
        result = cluster.bankctl("-o", "json", *read.format(prefix).split(), at="n1", programs=programs)
        message = expect_error(result, 2, "unsupported")["message"]
        expect("upgrade" in message, True, f"the advice in {message!r}")
    if not unsupported:
        expect(cluster.ctl("statement", account, programs=programs)["closing"], "50", f"the statement of {account}")
        expect(len(cluster.ctl("history", account, programs=programs)["postings"]), 7, f"the history of {account}")
    state_reads = ("status", "member", "queue", "accounts", "pending", "get --list", "get {0}-key", "partition")
    # These decode blocks, from block 0 to the head.
    block_reads = ("blocks --from 0", "export", "export --format csv", "find {0}", "show {0}-order", "verify")
    for read in state_reads + block_reads:
        if read not in unsupported:
            ctl(read)
    (cluster.dir / "keys.txt").write_text(ctl("keys"))
    for proof in ("receipt {0}-order", "balance {0}-account --proof"):
        (cluster.dir / "proof.txt").write_text(ctl(proof))
        ctl("verify-receipt proof.txt --keys keys.txt")


def use_gateway(cluster: Cluster, gateway: str, token: str, prefix: str, unsupported: tuple[str, ...] = ()) -> None:
    """The same through a gateway, with the released Python client."""
    account = f"{prefix}-account"
    with Bank(f"http://{cluster.addresses[gateway]}", token) as bank:
        first = bank.open(account)
        bank.credit(account, 100)
        bank.debit(account, 10)
        bank.transfer(account, "shop", 30, id=f"{prefix}-order")
        bank.refund(f"{prefix}-order", 5)
        bank.hold(account, "shop", 20, 3600, id=f"{prefix}-hold")
        bank.post(f"{prefix}-hold", 15)
        bank.linked([Transfer(account, "shop", 2), Transfer("shop", account, 1)])
        bank.transfers([Transfer(account, "shop", 9, id=f"{prefix}-row")])
        expect(bank.balance(account).balance, 40, f"the balance of {account}")
        if unsupported:
            expect_unsupported(lambda: bank.statement(account), "a statement")
            expect_unsupported(lambda: list(bank.history(account)), "a history")
        else:
            expect(bank.statement(account).closing, 40, f"the statement of {account}")
            expect(list(bank.history(account))[-1].id, f"{prefix}-row", f"the history of {account}")
        if "show {0}-order" in unsupported:
            expect_unsupported(lambda: bank.request(f"{prefix}-order"), "a lookup")
        else:
            expect(bank.request(f"{prefix}-order").outcome, "committed", "the outcome of the order")
        expect(bank.receipt(f"{prefix}-order").splitlines()[0], "raftbank receipt v1", "the receipt")
        expect(next(bank.events(from_=first.height)).height, first.height, "the first event")


def expect_unsupported(read: Callable[[], object], what: str) -> None:
    """Fails unless the gateway says that its node is too old."""
    code = None
    try:
        read()
    except BankError as error:
        code = error.code
    expect(code, "unsupported", f"the error of {what} at a released node")


def run_example(cluster: Cluster, programs: Path) -> None:
    """Runs `lib/client/examples/pay.rs`. Its socket path is fixed, so it gets a mount namespace with a private /run."""
    namespace = ["unshare", "--map-root-user", "--mount"]
    if subprocess.run([*namespace, "true"], check=False, timeout=TIMEOUT_S).returncode != 0:
        print("skipped: the lib/client example, because this user cannot create a mount namespace")
        return
    script = 'mount -t tmpfs none /run && mkdir /run/raftbank && ln -s "$1" /run/raftbank/raftbankd.sock && exec "$2"'
    command = [*namespace, "sh", "-c", script, "sh", str(cluster.dir / "n1.sock"), str(programs / "examples/pay")]
    output = succeeded(subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_S))
    expect((output.startswith("paid"), output.splitlines()[-1]), (True, "alice has 70"), f"the example said {output!r}")
    passed("the released lib/client example pays")
