"""The history of the recorded clusters: every verb, refusals, holds, refunds, member changes and a crash."""

import json
import shlex
from dataclasses import dataclass
from pathlib import Path

from cluster import GATEWAY, Cluster, Failure, succeeded, wait_for

# Block time never decreases. A chain that starts in 2100 therefore stands still, and its holds stay open on any test
# machine. The third chain uses the real clock, so that it can contain an expired hold; it leaves none open.
YEAR_2100_MS = 4_102_444_800_000
# A second configuration of the gateway. Whoever starts it first replaces the URL with that of a local listener.
WITNESSED_CONFIG = "http-witnessed.toml"
WITNESS_URL = "https://witness.example"


@dataclass(frozen=True)
class Bank:
    """One recorded cluster."""

    name: str
    engine: str | None  # None leaves every optional key out of the genesis file
    level: int  # of block 0
    has_assets: bool
    clock_runs: bool
    time_zone: str | None = None  # of block 0

    def genesis(self) -> str:
        """The genesis file without its members."""
        text = f'name = "{self.name}"\nsalt = "fixture"\n'
        text += f"time_ms = {1_577_836_800_000 if self.clock_runs else YEAR_2100_MS}\n"
        if self.engine:
            text += f'engine = "{self.engine}"\ndifficulty = 6\nlevel = {self.level}\n'
        if self.time_zone:
            text += f'time_zone = "{self.time_zone}"\n'
        asset = 'asset = "EUR"\n' if self.has_assets else ""
        if self.has_assets:
            text += "\n[assets]\nEUR = 2\nJPY = 0\n"
        text += f'\n[[accounts]]\nname = "alice"\n{asset}balance = "1000"\n'
        text += f'\n[[accounts]]\nname = "fees"\n{asset}overdraft = "unlimited"\n'
        return text + '\n[[transfers]]\nfrom = "alice"\nto = "fees"\namount = "2"\n'


# The one bank that is asked every question; the answers of the others would repeat it.
MAIN_BANK = "raft"
BANKS = [
    # Finalized midway, as an upgraded cluster is, so that it has blocks and proofs from before and after levels 4
    # to 6.
    Bank(MAIN_BANK, "raft", level=3, has_assets=True, clock_runs=False),
    Bank("paxos", "paxos", level=6, has_assets=True, clock_runs=False, time_zone="Asia/Tokyo"),
    Bank("no-assets", None, level=1, has_assets=False, clock_runs=True),
]

# A command, then `!CODE` if the ledger must refuse it. {asset} is the flag that `open` needs in a bank with assets.
PAYMENTS = """
open bob {asset} --id open-bob
open shop {asset} --overdraft 50 --id open-shop
open temp {asset} --id open-temp
credit bob 200 --memo cash --id credit-1
debit bob 20 --date 2020-01-31 --id debit-1
transfer alice shop 100 --memo 'order 1: café' --date 2020-02-01 --by kim --id order-1
reverse order-1 30 --memo damaged --id refund-1
reverse order-1 71 --id refund-too-much !exceeds_original
transfer bob shop 5000 --id declined !insufficient_funds
transfer bob nobody 1 --id misdirected !unknown_account
linked linked.csv --id split-1
linked linked.csv --id split-2
reverse split-2 --id refund-split
transfer --batch batch.csv
overdraft bob 25 --id overdraft-1
close temp --id close-1
close bob --id close-2 !not_empty
put motd hello --id put-1
transfer alice shop 40 --pending 1h --memo hotel --id hold-posted
post hold-posted --amount 35 --id post-1
reverse post-1 5 --id refund-post
transfer alice shop 10 --pending 1h --id hold-voided
void hold-voided --id void-1
post hold-voided --id post-late !already_voided
"""
# Later releases store the feature level under this key. A user's attempt to write it must replay as a refusal for ever.
RESERVED_KEY = """
put raftbank/level 2 --id level-1 !reserved_key
put raftbank/level 2 --by root --id level-2 !reserved_key
"""
ASSETS = """
asset add GOLD --decimals 3 --id asset-1
open vault --asset GOLD --id open-vault
credit vault 1.250 --id credit-gold
"""
OPEN_HOLDS = """
transfer alice shop 60 --pending 30d --memo deposit --id hold-open
transfer bob shop 15 --pending 366d --four-eyes --by kim --id hold-four-eyes
"""
# Only for the banks with assets. The third stays at level 1, as a cluster does until it is finalized.
LEVEL_2 = """
open buyer {asset} --meta tier=gold --id open-buyer
open seller {asset} --id open-seller
credit buyer 500 --meta source=card --id top-up
transfer buyer seller 100 --pending 30d --meta order=17 --id order-17
transaction capture.json --date 2020-02-02 --meta order=17 --id capture-17
transaction capture.json --id capture-again !already_posted
reverse capture-17 4 --step 1 --id refund-fee
reverse capture-17 7 --step 1 --id refund-fee-too-much !exceeds_original
reverse split-1 5 --step 0 --id refund-leg
transaction mixed.json --id mixed
freeze buyer --id freeze-1
unfreeze buyer --id unfreeze-1
freeze seller --meta case=4711 --id freeze-2
transfer seller buyer 1 --id frozen !account_frozen
period close 2020-02-29 --id period-1
period reopen 2020-02-01 --id period-2
credit buyer 1 --date 2020-01-31 --id too-late !period_closed
"""
LEVEL_3 = """
transaction onboard.json --meta kyc=pending --id onboard
annotate cash:ada --meta kyc=passed --id kyc-1
credit cash:ada 100 --id top-up-ada
draw promo:ada,cash:ada shop 30 --meta order=19 --id draw-1
draw promo:ada,cash:ada shop 999 --id draw-declined !insufficient_funds
reverse draw-1 5 --id refund-draw
transfer cash:ada shop 20 --pending 30d --meta order=20 --id stay
adjust stay 50 --pending 60d --id stay-longer
adjust hold-four-eyes 16 --by kim --id raise-four-eyes !four_eyes_hold
post stay --amount 15 --partial --id night-1
reverse stay 3 --id refund-stay
post stay --amount 10 --partial --id minibar
reverse minibar 4 --id refund-minibar
reverse minibar 7 --id refund-minibar-too-much !exceeds_original
credit cash:bo 40 --id top-up-bo
transfer cash:bo shop 30 --id spent
reverse top-up-bo --force --id chargeback
transfer cash:bo fees 1 --force --id chargeback-fee
credit promo:ada 3 --id bonus
sweep promo:ada,cash:bo fees --id sweep-1
sweep promo:ada fees --id sweep-empty
attest cash: --meta audit=2100 --id owed-1
"""
# Level 4 has no new verb. These are the requests whose receipts it changes.
LEVEL_4 = """
transaction purchase.json --date 2020-03-05 --id purchase
reverse purchase 10 --step 0 --memo chipped --id refund-purchase
hold buyer shop 12 --expires-in 30d --id bike
post bike --id bike-paid
hold buyer shop 2 --expires-in 30d --id helmet
void helmet --id helmet-voided
transaction reserve.json --id reserve
"""
# The chain stands at midnight in UTC, so from here on a payment's value date is the day before its block's.
LEVEL_5 = """
time-zone America/Los_Angeles --id zone-1
transfer buyer shop 1 --id evening
"""
# Holds on several accounts: one stays open after a partial capture, one is captured and refunded, and one is voided.
LEVEL_6 = """
transaction wallet.json --id wallet
hold promo:eve,cash:eve shop 12 --expires-in 30d --meta order=21 --id call
capture call 7 --partial --id call-1
adjust call 9 --id call-longer
refund call-1 3 --id refund-call
hold promo:eve,cash:eve shop 999 --id call-declined !insufficient_funds
hold promo:eve,cash:eve shop 6 --id chat
capture chat 4 --id chat-paid
hold promo:eve,cash:eve shop 2 --id fax
void fax --id fax-voided
"""
# The requests for which an account's receipt is saved: at least one for each kind of movement.
ACCOUNT_RECEIPTS = {
    "buyer": ["purchase", "refund-purchase", "bike-paid", "helmet-voided", "reserve", "evening"],
    "shop": ["purchase"],
    "cash:ada": ["draw-1", "stay-longer", "minibar", "refund-minibar"],
    "cash:bo": ["chargeback"],
    "cash:eve": ["call", "call-1", "refund-call"],
}
# The requests of levels 2 to 6 whose receipts are saved.
LATER_RECEIPTS = """
capture-17 mixed freeze-2 onboard kyc-1 draw-1 stay-longer refund-stay minibar chargeback sweep-1 owed-1 bike-paid
call call-1 chat-paid
"""
TRANSACTIONS = {
    "capture.json": [
        {"op": "post", "hold": "order-17"},
        {"op": "transfer", "from": "seller", "to": "fees", "amount": "10", "memo": "fee"},
    ],
    "mixed.json": [
        {"op": "hold", "id": "step-open", "from": "buyer", "to": "seller", "amount": "8", "expires_in_s": 86400},
        {"op": "hold", "id": "step-voided", "from": "buyer", "to": "seller", "amount": "9", "expires_in_s": 86400},
        {"op": "void", "hold": "step-voided"},
        {"op": "reverse", "request": "capture-17", "step": 0, "amount": "40"},
    ],
    "onboard.json": [
        {"op": "open", "account": "promo:ada", "asset": "EUR"},
        {"op": "open", "account": "cash:ada", "asset": "EUR"},
        {"op": "open", "account": "cash:bo", "asset": "EUR", "overdraft": "5"},
        {"op": "transfer", "from": "fees", "to": "promo:ada", "amount": "10"},
    ],
    "purchase.json": [
        {"op": "transfer", "from": "buyer", "to": "shop", "amount": "30", "memo": "théière"},
        {"op": "transfer", "from": "shop", "to": "fees", "amount": "0.90", "memo": "fee"},
    ],
    "wallet.json": [
        {"op": "open", "account": "promo:eve", "asset": "EUR"},
        {"op": "open", "account": "cash:eve", "asset": "EUR"},
        {"op": "transfer", "from": "fees", "to": "promo:eve", "amount": "5"},
        {"op": "transfer", "from": "fees", "to": "cash:eve", "amount": "40"},
    ],
    "reserve.json": [{"op": "hold", "id": "table", "from": "buyer", "to": "shop", "amount": "6", "expires_in_s": 60}],
}
AFTER_CRASH = """
transfer alice bob 7 --id after-crash-1
transfer bob alice 3 --id after-crash-2
"""


def play(cluster: Cluster, bank: Bank, out: Path) -> None:
    """Runs the history and saves the proofs in `out`. Leaves n1 and n4 stopped cleanly, and n2 killed and behind."""
    # So small that the data directories have sealed ranges, index segments and snapshots.
    cluster.node_settings = "\n[storage]\nrange_bytes = 16384\nflush_requests = 128\n"
    # `--init` refuses a genesis time in the future.
    cluster.create(bank.genesis(), init_under=() if bank.clock_runs else ("faketime", "2100-01-02"))
    (cluster.dir / "linked.csv").write_text("alice,shop,20,sale\nshop,fees,1,fee\n")
    (cluster.dir / "batch.csv").write_text("alice,bob,1,row-1\nbob,shop,2,row-2,second row\n")
    (cluster.dir / "payouts.csv").write_text("bob,1,payout-1\nshop,2,payout-2\n")
    write(cluster, bank, PAYMENTS + RESERVED_KEY + (ASSETS if bank.has_assets else ""))
    if bank.clock_runs:
        write(cluster, bank, "transfer alice shop 9 --pending 1ms --id hold-expired")
        wait_for("the hold to expire", lambda: not cluster.ctl("pending")["pending"])
    else:
        write(cluster, bank, OPEN_HOLDS)
    save(cluster, "keys-first.txt", "keys")
    save(cluster, "checkpoint-first.txt", "checkpoint", "--min-height", str(cluster.converge()))
    change_members(cluster)
    back_up(cluster, bank, rotate="30d")
    if bank.has_assets:
        for name, steps in TRANSACTIONS.items():
            (cluster.dir / name).write_text(json.dumps({"steps": steps}))
        write(cluster, bank, LEVEL_2)
        cluster.ctl("upgrade", "finalize")
        write(cluster, bank, LEVEL_3 + LEVEL_4 + LEVEL_5 + LEVEL_6)
        back_up(cluster, bank, rotate="now")
    pay_over_http(cluster, bank)
    save(cluster, "keys.txt", "keys", "--since", "keys-first.txt")
    save(cluster, "keys-history.txt", "keys", "--history")
    # The witnesses stay behind the final head, so that a later build has a newer one to sign.
    add_witnesses(cluster)

    cluster.ctl("lead", "n1")
    cluster.converge()
    cluster.kill("n2")
    write(cluster, bank, AFTER_CRASH)
    save_proofs(cluster, LATER_RECEIPTS.split() if bank.has_assets else [])
    if bank.has_assets:
        attested = str(cluster.ctl("attest", "cash:", "--meta", "audit=2100", "--id", "owed-1", at="n1")["as_of"])
        save(cluster, "balance-attested.txt", "balance", "cash:bo", "--proof", "--at", attested)
        for account, requests in ACCOUNT_RECEIPTS.items():
            for request in requests:
                name = f"receipt-{request}-{account.replace(':', '-')}.txt"
                save(cluster, name, "receipt", request, "--account", account, "--checkpoint", "checkpoint.txt")
    back_up(cluster, bank, rotate="30d")
    cluster.ctl("backup", "verify", "backup", "--record", at="n1")
    for proof in [*cluster.dir.glob("*.txt"), *cluster.dir.glob("request-*.json"), cluster.dir / "export.jsonl"]:
        proof.rename(out / proof.name)
    for name in ("n4", "n1", "relay"):
        cluster.stop(name)


def write(cluster: Cluster, bank: Bank, commands: str) -> None:
    """Sends each command and checks its outcome."""
    for line in commands.strip().splitlines():
        if not line:
            continue
        command, _, refusal = line.format(asset="--asset EUR" if bank.has_assets else "").partition(" !")
        result = cluster.bankctl(*shlex.split(command), "-o", "json", at="n1")
        if not refusal:
            succeeded(result)
        elif json.loads(result.stdout).get("error", {}).get("code") != refusal:
            raise Failure(f"{command}: expected {refusal}, got {result.stdout}")


def change_members(cluster: Cluster) -> None:
    """Adds and promotes n4, removes n3, and gives n2 a new key."""
    cluster.add_member("n4")
    cluster.ctl("lead", "n1")
    cluster.remove_member("n3")
    key = cluster.output("raftbankd", "--config", "n2.toml", "--new-key").strip()
    cluster.stop("n2")
    cluster.start_nodes(["n2"])
    cluster.ctl("member", "rekey", "n2", key)
    # The voters sign each change in a block of its own, which `keys --since` needs.
    wait_for("the change to be signed", lambda: cluster.bankctl("keys", "--since", "keys-first.txt").returncode == 0)
    cluster.converge()


def back_up(cluster: Cluster, bank: Bank, rotate: str) -> None:
    """Adds to the single backup in `backup/`. One bank also keeps a rotated set in `backups/`, as the timer does."""
    cluster.ctl("backup", "backup", at="n1")
    if bank.name == MAIN_BANK:
        cluster.ctl("backup", "backups", "--rotate", rotate, "--keep", "all", "--state", "backups.state", at="n1")


def add_witnesses(cluster: Cluster) -> None:
    """Makes two witnesses, of which one cosigns, and the files of a gateway that submits to that one."""
    cluster.ctl("checkpoint", "--min-height", str(cluster.converge()), at="n1")
    keys = (cluster.dir / "keys.txt").read_text()
    witness, idle = (
        succeeded(cluster.bankctl("witness", "--state", f"{name}.state", "--name", name, "--print-key"))
        for name in ("witness", "idle")
    )
    (cluster.dir / "keys-witness.txt").write_text(keys + witness)
    (cluster.dir / "keys-one-of-two.txt").write_text(keys + witness + idle + "witnesses 1\n")
    save(cluster, "checkpoint-cosigned.txt", "witness", "--state", "witness.state", "--keys", "keys.txt")
    save(cluster, "receipt-cosigned.txt", "receipt", "till:1", "--checkpoint", "checkpoint-cosigned.txt")
    (cluster.dir / WITNESSED_CONFIG).write_text(
        (cluster.dir / f"{GATEWAY}.toml").read_text()
        + f'\n[witness]\nurls = ["witness {WITNESS_URL}"]\nkeys = "keys-one-of-two.txt"\n'
        'submission_key = "submission.key"\ninterval_ms = 60000\ntimeout_ms = 100\n'
    )
    registration = cluster.output("raftbank-httpd", "--config", WITNESSED_CONFIG, "submission-key")
    (cluster.dir / "submission-key.txt").write_text(registration)


def pay_over_http(cluster: Cluster, bank: Bank) -> None:
    """Creates tokens of each kind, on the chain if its level allows, and one payment whose author is a token."""
    cluster.configure_gateway()
    secrets = {
        "admin": cluster.token("add", "admin", "--role", "read,pay,cash,approve,audit,operate,force"),
        "till": cluster.token("add", "till", "--role", "pay", "--account", "alice", "--up-to", "50", "--ids", "till:"),
        "revoked": cluster.token("add", "gone", "--role", "audit"),
        "expiring": cluster.token("add", "temp", "--role", "read", "--expires", "2199-12-31"),
        "metrics": cluster.token("add", "prometheus", "--role", "metrics"),
        "customer": cluster.token(
            "add", "ada", "--role", "spend", "--account", "cash:ada", "--account", "promo:ada", "--up-to", "20:EUR",
            "--ids", "ada:",
        ),
        "shopper": cluster.token(
            "add", "shopper", "--role", "spend", "--account", "buyer", "--payee", "shop", "--payee", "promo:*",
            "--ids", "payee-",
        ),
        "renewed": cluster.token("renew", "till"),
    }
    if bank.has_assets:
        cluster.token("import")
        secrets["local"] = cluster.token("add", "local", "--role", "read", "--local")
    cluster.token("revoke", "gone", *([] if bank.has_assets else ["--local"]))
    (cluster.dir / "secrets.json").write_text(json.dumps(secrets))
    cluster.start(GATEWAY)
    connection = cluster.connect()
    headers = {"Authorization": f"Bearer {secrets['till']}", "Idempotency-Key": "till:1"}
    connection.request("POST", "/v1/transfers", '{"from":"alice","to":"shop","amount":"4"}', headers)
    if (answer := connection.getresponse()).status != 201:
        raise Failure(f"the payment over HTTP failed: {answer.read()!r}")
    connection.close()
    cluster.stop(GATEWAY)


def save_proofs(cluster: Cluster, more_requests: list[str]) -> None:
    """Saves the export, and one proof of each kind."""
    save(cluster, "checkpoint.txt", "checkpoint", "--min-height", str(cluster.converge()))
    save(cluster, "consistency.txt", "consistency", "checkpoint-first.txt", "checkpoint.txt")
    save(cluster, "export.jsonl", "export")
    for request in ("order-1", "refund-1", "declined", "split-1", "post-1", "level-1", *more_requests):
        save(cluster, f"receipt-{request}.txt", "receipt", request, "--checkpoint", "checkpoint.txt")
        # The receipt of a long request has only its hash.
        if "\nrequest-leaf " in (cluster.dir / f"receipt-{request}.txt").read_text():
            succeeded(cluster.bankctl("receipt", request, "--request-out", f"request-{request}.json", at="n1"))
    for account in ("alice", "nobody"):
        save(cluster, f"balance-{account}.txt", "balance", account, "--proof", "--checkpoint", "checkpoint.txt")


def save(cluster: Cluster, name: str, *arguments: str) -> None:
    """Writes a command's output to a file in the cluster's directory."""
    (cluster.dir / name).write_text(succeeded(cluster.bankctl(*arguments, at="n1")))
