"""Records what `bankctl -o json` and the gateway answer on a freshly restored cluster.

Reads come before repeated writes, and those before new writes, so that no answer depends on how far a follower is.
"""

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any

from cluster import Cluster

# `~` marks an answer that holds prose or varies between runs (the leader, which quorum signed). Only its field names
# and types are compared. HTTP requests are `METHOD PATH TOKEN [ID BODY]`. `NEXT` is the last cursor received.
EVERY_BANK = """
accounts
balance alice
balance alice --at 5
get motd
get raftbank/level
get --list
pending
show order-1
show level-1
show post-1
history shop --from 0 --to 99
verify
GET /v1/accounts admin
GET /v1/accounts/alice till
GET /v1/requests/order-1 admin
transfer alice shop 100 --memo 'order 1: café' --date 2020-02-01 --by kim --id order-1
"""
READS = """
accounts --at 10
accounts --local
asset
balance nobody
balance bob --local
pending bob
show declined
show split-2
show hold-open
show hold-voided
show refund-1
show missing
history bob --limit 3
history bob -o csv
statement shop --from 2020-02-01 --to 2020-02-28
statement alice --from 0 --to 30
statement alice --from 0 --to 30 -o csv
find order --from 0 --to 99
find --account bob --amount 20 --from 0 --to 99
export --format csv --from 0 --to 99 -o table
blocks --from 5 --to 7
block 0
block 9999
verify --export export.jsonl --checkpoint checkpoint.txt --keys keys.txt
verify-receipt receipt-order-1.txt --keys keys.txt
verify-receipt balance-alice.txt --keys keys.txt
verify-receipt checkpoint-cosigned.txt --keys keys-witness.txt
verify-receipt receipt-order-1.txt --keys keys-witness.txt
verify-consistency checkpoint-first.txt consistency.txt --keys keys.txt
~keys
receipt order-1 --checkpoint checkpoint.txt
balance alice --proof --checkpoint checkpoint.txt
consistency checkpoint-first.txt checkpoint.txt
diff n1.sock n2.sock
partition
link
transfer alice bob many --id bad-amount
no-such-command
show capture-17
show mixed
show step-open
find --meta order=17
balance seller
period
backup verify backup --keys keys.txt
backup verify backups --keys keys.txt
restore backups --dry-run --keys keys.txt
restore backup --dry-run --to 45
transfer buyer shop 1 --dry-run --id dry-1
show draw-1
show stay
show chargeback
show owed-1
balance cash:ada
history cash:ada --from 0 --to 999
statement cash:ada --from 0 --to 999 --limit 2
statement cash:ada --from 0 --to 999 --limit 2 --after NEXT
statement cash:bo --from 0 --to 999 --limit 9 -o csv
find --meta order=20
totals cash:
totals 's*' --at 10
verify-receipt receipt-owed-1.txt --keys keys.txt
verify-receipt balance-attested.txt --keys keys.txt
verify-receipt receipt-cosigned.txt --keys keys-one-of-two.txt
verify-receipt receipt-order-1.txt --keys keys-one-of-two.txt
receipt draw-1 --checkpoint checkpoint.txt
balance alice --proof --at 5 --checkpoint checkpoint.txt
receipt post-1 --checkpoint checkpoint.txt
receipt bike-paid --checkpoint checkpoint.txt
receipt purchase --account buyer --checkpoint checkpoint.txt
receipt purchase --account alice
receipt capture-17 --account buyer
verify-receipt receipt-post-1.txt --keys keys.txt
verify-receipt receipt-bike-paid.txt --keys keys.txt
verify-receipt receipt-purchase-shop.txt --keys keys.txt
verify-receipt receipt-chargeback-cash-bo.txt --keys keys.txt
holds buyer
time-zone
show evening
turnover 's*' --from 2020-02-01 --to 2100-01-01
turnover cash: --to 2100-01-01 --group counterpart
turnover shop --to 2100-01-01 --group month -o csv
verify-receipt receipt-order-1.txt --keys keys-history.txt
turnover --account shop --to 2100-01-01
blocks --to 7 --limit 2
show call
show chat-paid
holds cash:eve
history cash:eve --from 0 --to 999
receipt call-1 --checkpoint checkpoint.txt
verify-receipt receipt-call.txt --keys keys.txt
verify-receipt receipt-call-1-cash-eve.txt --keys keys.txt
balance alice --at block:5
accounts --prefix cash: --min-balance 0 --max-balance 50
turnover shop --to 2100-01-01 --exclude fees
~block latest
~version
~keys --history
~upgrade
~checkpoint
~status
~status --check
~member
~queue
GET /v1/accounts?limit=2 admin
GET /v1/accounts/nobody admin
GET /v1/accounts/alice renewed
GET /v1/accounts/alice revoked
GET /v1/accounts/bob till
GET /v1/accounts/bob/history?limit=4 admin
GET /v1/accounts/shop/statement?from=2020-02-01&to=2020-02-28 admin
GET /v1/assets admin
GET /v1/blocks?from=5&limit=3 admin
GET /v1/blocks/6 admin
GET /v1/holds admin
GET /v1/keys admin
GET /v1/requests/hold-posted admin
GET /v1/requests/missing admin
GET /v1/nothing admin
GET /v1/accounts/alice expiring
GET /v1/accounts/alice metrics
GET /v1/accounts?prefix=s*&at=2020-02-29 admin
GET /v1/accounts/seller?at=2020-02-29 admin
GET /v1/accounts/seller/history?order=desc&limit=2 admin
GET /v1/holds?account=buyer admin
GET /v1/requests/capture-17 admin
GET /v1/search?meta=order:17 admin
GET /v1/search?q=CAF admin
GET /v1/period admin
GET /v1/export?format=hledger&from=2020-02-01&to=2020-02-29 admin
GET /v1/export?format=hledger&from=2100-01-01&to=2100-01-01 admin
GET /v1/export?format=hledger&from=2020-02-01&to=2020-02-29&account_type=fees=income admin
GET /v1/totals?prefix=cash: admin
GET /v1/totals?prefix=cash: customer
GET /v1/accounts/cash:ada customer
GET /v1/accounts/cash:bo customer
GET /v1/requests/onboard customer
GET /v1/requests/stay admin
GET /v1/accounts/cash:ada/statement?from=0&to=999&limit=2 admin
GET /v1/accounts/cash:ada/statement?from=0&to=999&limit=2&after=NEXT admin
GET /v1/search?q=order:20+15.00 admin
GET /v1/turnover?prefix=s*&to=2100-01-01&limit=1 admin
GET /v1/turnover?prefix=s*&to=2100-01-01&limit=1&after=NEXT admin
GET /v1/turnover?prefix=cash:&to=2100-01-01&group=day customer
GET /v1/turnover?account=shop&to=2100-01-01 admin
GET /v1/holds/stay admin
GET /v1/holds/hold-voided admin
GET /v1/holds/hold-voided customer
GET /v1/holds/call admin
GET /v1/accounts?prefix=cash:&min_balance=0&max_balance=50 admin
GET /v1/turnover?account=shop&to=2100-01-01&exclude=fees admin
GET /v1/accounts/alice local
GET /v1/checkpoint?witnessed=true admin
GET /v1/export?format=chain admin
GET /v1/export?format=chain shopper
GET /v1/requests/purchase/receipt?account=shop shopper
~GET /v1/requests/purchase/receipt?account=buyer shopper
~GET /v1/events?from=60&follow=false customer
~GET /v1/consistency?old=5 admin
~GET /v1/accounts/alice/proof?at=5 admin
~GET /v1/accounts/alice/proof admin
~GET /v1/requests/order-1/receipt admin
~GET /v1/checkpoint admin
~GET /v1/status admin
"""
WRITES = """
transfer bob shop 5000 --id declined
transfer alice shop 101 --id order-1
POST /v1/transfers till till:1 {"from":"alice","to":"shop","amount":"4"}
POST /v1/transfers till till:1 {"from":"alice","to":"shop","amount":"5"}
POST /v1/transfers till till:2 {"from":"alice","to":"shop","amount":"51"}
POST /v1/transfers till other:1 {"from":"alice","to":"shop","amount":"1"}
POST /v1/transfers admin new-bad {"from":"alice"}
open carol --asset EUR --id new-1
credit alice 10.50 --id new-2
debit alice 0.50 --id new-3
transfer alice bob 1.25 --memo rent --id new-4
transfer bob shop 9999 --id new-5
linked linked.csv --id new-6
transfer --batch batch.csv
reverse order-1 10 --id new-7
transfer alice shop 5 --pending 1h --id new-8
post hold-open --amount 50 --id new-9
post hold-four-eyes --by kim --id new-10
overdraft bob unlimited --id new-11
put motd again --id new-12
put raftbank/level 2 --id new-13
asset add USD --decimals 2 --id new-14
POST /v1/accounts admin new-15 {"account":"dave","asset":"EUR","overdraft":"5"}
POST /v1/credits admin new-16 {"account":"alice","amount":"3","memo":"cash"}
POST /v1/debits admin new-17 {"account":"alice","amount":"1","date":"2020-03-01"}
POST /v1/transfers till till:3 {"from":"alice","to":"shop","amount":"2.50"}
POST /v1/transfers admin new-18 {"from":"alice","to":"shop","amount":"99999"}
POST /v1/transfers/linked admin new-19 {"transfers":[{"from":"alice","to":"shop","amount":"3"},\
{"from":"shop","to":"fees","amount":"1"}]}
POST /v1/transfers/batch admin - {"transfers":[{"id":"new-20","from":"alice","to":"bob","amount":"1"},\
{"id":"new-21","from":"alice","to":"bob","amount":"99999"}]}
POST /v1/holds admin new-22 {"from":"alice","to":"shop","amount":"8","expires_in_s":60}
POST /v1/holds/hold-four-eyes/post admin new-23 {"amount":"10"}
POST /v1/holds/hold-open/void admin new-24 {}
POST /v1/requests/order-1/reverse admin new-25 {"amount":"60"}
POST /v1/requests/order-1/reverse admin new-26 {"amount":"0.01"}
POST /v1/transfers?dry_run=true admin new-27 {"from":"buyer","to":"shop","amount":"1"}
POST /v1/accounts/seller/unfreeze admin new-28 {}
POST /v1/transactions admin new-29 {"metadata":{"order":"18"},"steps":[{"op":"post","hold":"step-open"},\
{"op":"transfer","from":"seller","to":"fees","amount":"1"}]}
POST /v1/requests/capture-17/reverse admin new-30 {"step":1,"amount":"1"}
reverse capture-17 --id new-31
POST /v1/transfers shopper payee-1 {"from":"buyer","to":"shop","amount":"1"}
POST /v1/transfers shopper payee-2 {"from":"buyer","to":"promo:ada","amount":"1"}
POST /v1/transfers shopper payee-3 {"from":"buyer","to":"cash:ada","amount":"1"}
POST /v1/accounts/buyer/freeze admin new-32 {}
POST /v1/accounts/carol/overdraft admin new-33 {"overdraft":"5"}
POST /v1/accounts/carol/close admin new-34 {}
POST /v1/period/close admin new-35 {"day":"2020-02-29"}
POST /v1/period/reopen admin new-36 {"day":"2020-02-01"}
sweep promo:ada,cash:bo fees --id sweep-1
attest cash: --meta audit=2100 --id owed-1
draw promo:ada,cash:ada shop 2 --id new-37
reverse draw-1 --id new-38
sweep promo:ada fees --id new-39
adjust stay 30 --id new-40
post stay --amount 5 --partial --id new-41
reverse minibar --id new-42
transfer cash:bo fees 1 --force --id new-43
annotate cash:ada --meta kyc= --meta tier=gold --id new-44
attest cash: --id new-45
transfer --batch payouts.csv --from alice
POST /v1/holds/stay/adjust admin new-46 {"amount":"20","expires_in_s":86400}
POST /v1/holds/stay/post admin new-47 {"amount":"5","final":false}
POST /v1/transfers admin new-48 {"from":"cash:bo","to":"fees","amount":"1","force":true}
POST /v1/transfers till till:4 {"from":"alice","to":"fees","amount":"1","force":true}
POST /v1/requests/spent/reverse admin new-49 {"force":true}
POST /v1/accounts/cash:bo/metadata admin new-50 {"metadata":{"kyc":"failed"}}
POST /v1/attestations admin new-51 {"prefix":"cash:"}
POST /v1/transactions admin new-52 {"steps":[{"op":"open","account":"cash:cy","asset":"EUR"},\
{"op":"draw","from":["promo:ada","cash:ada"],"to":"cash:cy","amount":"1"},{"op":"sweep","from":["cash:cy"],"to":"fees"}]}
POST /v1/transfers customer ada:53 {"from":"cash:ada","to":"shop","amount":"20"}
POST /v1/transfers customer ada:54 {"from":"cash:ada","to":"shop","amount":"20.01"}
POST /v1/holds/stay/void customer ada:55 {}
POST /v1/transfers admin new-56 {"from":"alice","to":"shop","amount":"1"}
deposit alice 2 --id new-57
withdraw alice 1 --id new-58
capture stay 1 --partial --id new-59
refund new-56 --amount 0.50 --id new-60
capture call 2 --partial --id new-61
refund chat-paid --id new-62
POST /v1/holds admin new-63 {"from":["promo:eve","cash:eve"],"to":"shop","amount":"3","expires_in_s":60}
POST /v1/holds/call/post admin new-64 {}
~backup backups --rotate never --keep 1 --state backups.state
~cluster new bank n1=127.0.0.1 n2=localhost n3=[::1]:7500 --asset EUR --expires-in 1s
~cluster add n5=127.0.0.5 --expires-in 1s
~member promote n4
member remove nobody
~backup prune backups --keep 1
~lead n2
"""
# What `cluster new` and `cluster add` have written. They expire at once, so no test can install them.
BUNDLES = ["bank/n1.bundle", "n5.bundle"]


def record(cluster: Cluster, *, everything: bool) -> Iterator[dict[str, Any]]:
    """Asks each question and yields it with its answer."""
    secrets = json.loads((cluster.dir / "secrets.json").read_text())
    cursor = ""
    for line in filter(None, (READS + EVERY_BANK + WRITES if everything else EVERY_BANK).splitlines()):
        question = line.removeprefix("~").replace("NEXT", cursor)
        is_http = question.startswith(("GET ", "POST "))
        answer = ask_gateway(cluster, secrets, question) if is_http else ask_bankctl(cluster, question)
        if found := re.search(r'"next": "([^"]+)"', json.dumps(answer["answer"])):
            cursor = found[1]
        yield {"exact": not line.startswith("~"), **answer}


def ask_bankctl(cluster: Cluster, question: str) -> dict[str, Any]:
    """`output` is a list of JSON lines, or the text of a CSV file."""
    arguments = shlex.split(question)
    is_csv = "csv" in arguments
    arguments += [] if is_csv else ["-o", "json"]
    arguments += [] if "--by" in arguments or arguments[0] == "find" else ["--by", "admin"]
    result = cluster.run("bankctl", *cluster.ctl_flags("n1"), *arguments)
    output = result.stdout if is_csv else [json.loads(line) for line in result.stdout.splitlines()]
    return {"bankctl": arguments, "answer": {"exit": result.returncode, "output": output}}


def ask_gateway(cluster: Cluster, secrets: dict[str, str], question: str) -> dict[str, Any]:
    """`body` is JSON, or text for any other content type."""
    method, path, token, *rest = question.split(" ", 4)
    key, body = rest or ("-", "")
    headers = {"Authorization": f"Bearer {secrets[token]}"} | ({} if key == "-" else {"Idempotency-Key": key})
    connection = cluster.connect()
    connection.request(method, path, body or None, headers)
    response = connection.getresponse()
    text, content_type = response.read().decode(), response.headers["Content-Type"]
    connection.close()
    return {
        "http": f"{method} {path}",
        "token": token,
        "id": None if key == "-" else key,
        "body": json.loads(body) if body else None,
        "answer": {
            "status": response.status,
            "content_type": content_type,
            "body": json.loads(text) if re.search(r"[/+]json\b", content_type) else text,
        },
    }


def events(cluster: Cluster) -> Iterator[dict[str, Any]]:
    """The event stream from block 0 to the last recorded request."""
    connection = cluster.connect()
    connection.request("GET", "/v1/events?from=0", headers=authorization(cluster))
    cursor = ""
    for line in connection.getresponse():
        name, _, value = line.decode().rstrip().partition(": ")
        if name == "id":
            cursor = value
        # The greeting has no id.
        elif name == "data" and "id" in (event := json.loads(value)):
            yield {"cursor": cursor, "event": event}
            if event["id"] == "after-crash-2":
                break
    connection.close()


def metrics(cluster: Cluster) -> list[str]:
    """Each metric's `# TYPE` line, and its label names."""
    names = set()
    for line in fetch(cluster, "/metrics").splitlines():
        if line.startswith("# TYPE "):
            names.add(line)
        elif series := re.match(r"(\w+)\{(.*)\}", line):
            names.update(f"{series[1]} {label}" for label in re.findall(r'(\w+)="', series[2]))
    return sorted(names)


def fetch(cluster: Cluster, path: str) -> str:
    """The body of a GET request, as Prometheus asks for it."""
    connection = cluster.connect()
    connection.request("GET", path, headers={**authorization(cluster), "Accept": "application/openmetrics-text"})
    text = connection.getresponse().read().decode()
    connection.close()
    return text


def authorization(cluster: Cluster) -> dict[str, str]:
    """The header for the token that has every role."""
    return {"Authorization": f"Bearer {json.loads((cluster.dir / 'secrets.json').read_text())['admin']}"}


def flags(cluster: Cluster, command: list[str]) -> Iterator[str]:
    """A line `COMMAND…: FLAG…` for a command and each of its subcommands, from `--help`."""
    text = cluster.output(*command, "--help")
    found = re.findall(r"^ {2,6}(?:(-\w), )?(--[a-z-]+)", text, re.MULTILINE)
    yield f"{' '.join(command)}: {' '.join(sorted({flag for pair in found for flag in pair if flag}))}"
    if "COMMAND" not in text.partition("Usage:")[2].partition("\n\n")[0]:
        return
    for word in dict.fromkeys(re.findall(r"^  ([a-z][a-z-]*)(?:, |  |$)", text, re.MULTILINE)):
        usage = cluster.run(*command, word, "--help").stdout.partition("Usage:")[2].partition("\n")[0]
        if word != "help" and word in usage.split():
            yield from flags(cluster, [*command, word])
