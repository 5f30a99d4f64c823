"""Keeps bankctl, the HTTP API and the Python client in step.

Each is asked what it offers: bankctl by its help, the gateway by its OpenAPI document, Python by its signatures. Every
command, route, method and option must be in the tables below, and everything in the tables must exist.
"""
import inspect
import json
import re
import subprocess
import unittest
import urllib.request

from cluster import PROGRAMS, Cluster, needs_programs
from raftbank import Bank

# Options, as (bankctl flag, HTTP parameter or field, Python keyword). A dash: it has no name on that surface, for
# example because it is positional there.
WRITE = "id idempotency-key id, meta metadata metadata, dry-run dry_run dry_run"
MONEY = f"{WRITE}, date date date, memo memo memo, asset asset asset"
DRAW = f"{WRITE}, date date date, memo - memo, asset - asset, - - from_, - - to"
SPAN = "from from from_, to to to"
PARTIES = "- from from_, - to to, - amount amount"
FORCE = "force force force"
ACCOUNT = "- account account"
WITNESSED = "- witnessed witnessed"  # the gateway has the cosignatures; bankctl takes them with --checkpoint

# (bankctl command, route, Python method, options)
ABILITIES = [
    ("open", "POST /accounts", "open", f"{WRITE}, {ACCOUNT}, asset asset asset, overdraft overdraft overdraft"),
    ("close", "POST /accounts/{account}/close", "close_account", f"{WRITE}, {ACCOUNT}"),
    ("overdraft", "POST /accounts/{account}/overdraft", "set_overdraft", f"{WRITE}, {ACCOUNT}, - overdraft overdraft"),
    ("freeze", "POST /accounts/{account}/freeze", "freeze", f"{WRITE}, {ACCOUNT}"),
    ("unfreeze", "POST /accounts/{account}/unfreeze", "unfreeze", f"{WRITE}, {ACCOUNT}"),
    ("annotate", "POST /accounts/{account}/metadata", "annotate", f"{WRITE}, {ACCOUNT}"),
    ("deposit", "POST /credits", "deposit", f"{MONEY}, {ACCOUNT}, - amount amount"),
    ("withdraw", "POST /debits", "withdraw", f"{MONEY}, {ACCOUNT}, - amount amount"),
    ("transfer", "POST /transfers", "transfer", f"{MONEY}, {PARTIES}, {FORCE}"),
    ("transfer", "POST /transfers/batch", "transfers",
     "batch transfers transfers, dry-run dry_run dry_run, from - -"),
    ("linked", "POST /transfers/linked", "linked",
     f"{WRITE}, date date date, - transfers transfers, memo - -, from - -"),
    ("transaction", "POST /transactions", "transaction", f"{WRITE}, date date date, - steps steps"),
    # Over HTTP, a draw is only a step.
    ("draw", "POST /transactions", "draw", f"{DRAW}, - - amount"),
    ("sweep", "POST /transactions", "sweep", DRAW),
    ("refund", "POST /requests/{id}/reverse", "refund",
     f"{MONEY}, - id payment, amount amount amount, step step step, {FORCE}"),
    *[(command, "POST /holds", "hold",
       f"{WRITE}, {PARTIES}, memo memo memo, asset asset asset, {expiry} expires_in_s seconds, "
       "four-eyes four_eyes four_eyes") for command, expiry in [("hold", "expires-in"), ("transfer", "pending")]],
    ("capture", "POST /holds/{id}/post", "capture", f"{MONEY}, - id hold, amount amount amount, partial final final"),
    ("capture", "POST /holds/{id}/post", "capture_all", f"{MONEY}, - id hold"),
    ("adjust", "POST /holds/{id}/adjust", "adjust",
     f"{WRITE}, - id hold, amount amount amount, asset asset asset, expires-in expires_in_s seconds"),
    ("void", "POST /holds/{id}/void", "void", f"{WRITE}, - id hold"),
    ("holds", "GET /holds", "holds", ACCOUNT),
    ("show", "GET /holds/{id}", "get_hold", "- id id"),
    ("period", "GET /period", "period", ""),
    ("period", "GET /period", "today", ""),
    ("period close", "POST /period/close", "close_period", f"{WRITE}, - day day"),
    ("period reopen", "POST /period/reopen", "reopen_period", f"{WRITE}, - day day"),
    ("balance", "GET /accounts/{account}", "balance", f"{ACCOUNT}, at at at"),
    ("balance", "GET /accounts/{account}/proof", "proof", f"{ACCOUNT}, proof - -, at at at, {WITNESSED}"),
    ("accounts", "GET /accounts", "accounts",
     "prefix prefix prefix, at at at, min-balance min_balance min_balance, max-balance max_balance max_balance"),
    ("accounts", "GET /accounts", "trial_balance", "at at at"),
    ("totals", "GET /totals", "totals", "- prefix prefix, at at at"),
    ("attest", "POST /attestations", "attest", f"{WRITE}, - prefix prefix"),
    ("asset list", "GET /assets", "assets", ""),
    ("show", "GET /requests/{id}", "request", "- id id"),
    ("receipt", "GET /requests/{id}/receipt", "receipt", f"- id id, account account account, {WITNESSED}"),
    ("receipt", "GET /requests/{id}/receipt", "receipt_link", f"- id id, account account account, {WITNESSED}"),
    ("receipt", "GET /requests/{id}/receipt", "receipt_request", "- id id"),
    ("checkpoint", "GET /checkpoint", "checkpoint", f"min-height - -, {WITNESSED}"),
    ("consistency", "GET /consistency", "consistency", f"- old old_size, keys - -, {WITNESSED}"),
    # HTTP pages through a history with a cursor; for a range of dates, it has the statement and the search.
    ("history", "GET /accounts/{account}/history", "history", f"{ACCOUNT}, - order newest_first, from - -, to - -"),
    ("history", "GET /accounts/{account}/history", "history_page",
     f"{ACCOUNT}, - order newest_first, limit limit limit"),
    ("statement", "GET /accounts/{account}/statement", "statement", f"{ACCOUNT}, {SPAN}"),
    ("statement", "GET /accounts/{account}/statement", "statement_pages",
     f"{ACCOUNT}, {SPAN}, limit limit limit, after after after"),
    ("turnover", "GET /turnover", "turnover",
     f"- prefix prefix, account account exact, group group group, exclude exclude exclude, {SPAN}"),
    *[("find", "GET /search", method,
       f"- q text, account account account, amount amount amount, - by by, meta meta metadata, {SPAN}")
      for method in ("search", "search_page")],
    ("export", "GET /export", "export",
     f"format format format, account-type account_type account_types, - framed -, {SPAN}"),
    ("watch", "GET /events", "events", f"{ACCOUNT}, - from from_, - follow follow"),
    ("status", "GET /status", "status", "check - -, watch - -"),
]

# What is neither a payment nor a report: operating the cluster, the chain and its proofs, and the key-value store.
OTHER_COMMANDS = set("""
    put get shell block blocks member asset lead upgrade queue doctor debug verify diff backup restore import keys
    time-zone cluster verify-receipt verify-consistency witness partition link dev demo bench version help
""".split()) | {"asset add"}
OTHER_ROUTES = {"GET /blocks", "GET /blocks/{height}", "GET /keys"}
# About the connection; older names; see OTHER_ROUTES.
OTHER_METHODS = {"close", "with_headers", "with_timeout", "credit", "debit", "post", "reverse", "keys"}
# Options of the medium: local files and the local node; cursors and the event stream's protocol.
OTHER_OPTIONS = (
    set("""socket relay-socket output excel by timeout help local checkpoint request-out id-prefix columns delimiter
           node json decimal-mark date-order encoding skip-lines no-quotes allow ignore-column""".split()),
    {"after", "limit", "last-event-id", "event-stream-version"},
    {"self", "after", "limit", "silence"},
)


def commands(*path):
    """The commands of bankctl below `path`, with their flags."""
    text = subprocess.check_output([PROGRAMS / "bankctl", *path, "-h" if path else "--help"], text=True, timeout=60)
    found = {" ".join(path): set(re.findall(r"^ +(?:-\w, )?--([a-z-]+)", text, re.MULTILINE))} if path else {}
    # The top-level help has its commands in several groups.
    listed = re.search(r"\nCommands:\n(.*?)\n\n" if path else r"Usage:(.*?)\nGlobal options:", text, re.DOTALL)
    for name in re.findall(r"^  ([a-z-]+)(?:, |  )", listed[1] if listed else "", re.MULTILINE):
        if name == "asset" or not (name == "help" or " ".join((*path, name)) in OTHER_COMMANDS):
            found.update(commands(*path, name))
    return {name: flags for name, flags in found.items() if name not in OTHER_COMMANDS}


def routes():
    """The routes of a running gateway, with their parameters and the fields of their bodies."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with Cluster("-n", "1") as cluster, opener.open(f"{cluster.url}/openapi.json", timeout=60) as response:
        document = json.load(response)
    found = {}
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            names = {parameter["name"] for parameter in operation.get("parameters", [])}
            if "`?at=`" in operation.get("description", ""):  # only in prose, because it changes the response's schema
                names.add("at")
            if "requestBody" in operation:
                name = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].rpartition("/")[2]
                names.update(document["components"]["schemas"][name].get("properties", {}))
            found[f"{method.upper()} {path.removeprefix('/v1')}"] = names
    return {route: names for route, names in found.items() if route not in OTHER_ROUTES}


def methods():
    """The public methods of Bank, with their parameters."""
    return {name: set(inspect.signature(method).parameters) for name, method in inspect.getmembers(Bank, callable)
            if not name.startswith("_") and name not in OTHER_METHODS}


class Parity(unittest.TestCase):
    def compare(self, column, offered):
        listed = {}
        for row in ABILITIES:
            options = {option.split()[column] for option in row[3].split(",") if option}
            listed.setdefault(row[column], set()).update(options - {"-"})
        self.assertEqual(set(offered), set(listed), "the table and the surface list different abilities")
        for name, options in listed.items():
            with self.subTest(name):
                self.assertEqual(options - offered[name], set(), "in the table, but missing")
                self.assertEqual(offered[name] - options - OTHER_OPTIONS[column], set(), "not in the table")

    @needs_programs
    def test_bankctl(self):
        self.compare(0, commands())

    @needs_programs
    def test_http(self):
        self.compare(1, routes())

    def test_python(self):
        self.compare(2, methods())
