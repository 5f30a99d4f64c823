"""Moves an existing ledger in: accounts, opening balances and dated history. docs/guide/import.md explains it.

Every write has a fixed id, so the program can be interrupted and run again: nothing is booked twice.
"""
import argparse
import csv
import io
import itertools
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import TypeVar

from raftbank import Bank, BankError, IdReused, Refused, Transfer

T = TypeVar("T")

BATCH_ROWS = 1_000
# The ledger's ids have at most 64 characters. These leave room for a prefix.
ACCOUNT_CHARS_MAX = 50
ID_CHARS_MAX = 42
UNITS_MAX = 2**63 - 1
MEMO_BYTES_MAX = 256


class Stop(Exception):
    """The import cannot go on until a person has acted."""


@dataclass(frozen=True)
class Account:
    name: str
    opening: Decimal
    overdraft: str


@dataclass(frozen=True)
class Books:
    asset: str
    opening_day: date
    accounts: list[Account]
    payments: list[Transfer]


def read_rows(file: Path, columns: list[str], parse: Callable[[list[str]], T]) -> list[T]:
    with file.open(encoding="utf-8-sig", newline="") as text:
        rows = csv.reader(text, strict=True)
        try:
            if next(rows, None) != columns:
                raise ValueError(f"the header must be {','.join(columns)}")
            return [parse(row) for row in rows if row]
        except UnicodeDecodeError:
            raise Stop(f"{file} is not UTF-8") from None
        except (ValueError, csv.Error) as error:
            raise Stop(f"{file}, line {rows.line_num}: {error}") from None


def read_books(accounts_file: Path, history_file: Path, asset: str, decimals: int, opening_day: date,
               today: date) -> Books:
    """Checks every row before anything is sent, because a refusal would use up its id."""
    world = f"world:{asset}"
    names = {world}
    ids: set[str] = set()

    def amount(text: str) -> Decimal:
        if not re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", text) or len(text.partition(".")[2]) > decimals:
            raise ValueError(f"{text!r} is not an amount with a decimal point and at most {decimals} decimals")
        if abs(Decimal(text)).scaleb(decimals) > UNITS_MAX:
            raise ValueError(f"{text} is above the ledger's largest amount")
        return Decimal(text)

    def new_name(text: str, used: set[str], chars_max: int) -> str:
        if not re.fullmatch(r"[A-Za-z0-9._:-]+", text) or len(text) > chars_max:
            raise ValueError(f"{text!r} must be 1 to {chars_max} characters of a-z A-Z 0-9 . _ : -")
        if text in used:
            raise ValueError(f"{text} is used twice")
        used.add(text)
        return text

    def cells(row: list[str], count: int) -> list[str]:
        if len(row) != count:
            raise ValueError(f"expected {count} cells, but found {len(row)}")
        return row

    def account(row: list[str]) -> Account:
        name, opening, overdraft = cells(row, 3)
        if overdraft != "unlimited" and amount(overdraft) < 0:
            raise ValueError("an overdraft cannot be negative")
        return Account(new_name(name, names, ACCOUNT_CHARS_MAX), amount(opening), overdraft)

    def payment(row: list[str]) -> Transfer:
        id, day, payer, payee, units, memo = cells(row, 6)
        if not {payer, payee} <= names or payer == payee:
            raise ValueError(f"{payer!r} and {payee!r} must be two accounts of {accounts_file}, or {world}")
        if not re.fullmatch(r"\d{4}-\d\d-\d\d", day) or not opening_day < date.fromisoformat(day) <= today:
            raise ValueError(f"{day!r} must be a date as YYYY-MM-DD, after {opening_day} and no later than {today}, "
                             "which is today in the ledger's time zone")
        if amount(units) <= 0 or len(memo.encode()) > MEMO_BYTES_MAX:
            raise ValueError(f"the amount must be positive, and the memo at most {MEMO_BYTES_MAX} bytes")
        key = f"old-{asset}:{new_name(id, ids, ID_CHARS_MAX)}"
        return Transfer(payer, payee, amount(units), memo, id=key, asset=asset, date=day)

    accounts = read_rows(accounts_file, ["account", "opening", "overdraft"], account)
    payments = read_rows(history_file, ["id", "date", "from", "to", "amount", "memo"], payment)
    # The sort is stable, so the rows of one day keep the file's order.
    payments.sort(key=lambda transfer: str(transfer.date))
    return Books(asset, opening_day, accounts, payments)


def opening_balances(books: Books) -> Iterator[Transfer]:
    world = f"world:{books.asset}"
    for account in books.accounts:
        payer, payee = (world, account.name) if account.opening > 0 else (account.name, world)
        if account.opening:
            yield Transfer(payer, payee, abs(account.opening), "opening balance", id=f"old-balance:{account.name}",
                           asset=books.asset, date=books.opening_day)


def numbered(id: str, attempt: int) -> str:
    """A refusal is final for its id. So the second attempt of `old-EUR:1001` is `old2-EUR:1001`."""
    return id if attempt == 1 else id.replace("old", f"old{attempt}", 1)


def open_account(bank: Bank, name: str, asset: str) -> None:
    for attempt in itertools.count(1):
        try:
            bank.open(name, asset=asset, overdraft="unlimited", id=numbered(f"old-open:{name}", attempt))
        except Refused as refusal:
            if not refusal.duplicate:
                raise Stop(f"cannot open {name} ({refusal.code}). Rename it in the files, or close it") from None
        else:
            return


def book(bank: Bank, transfers: list[Transfer]) -> None:
    """Gives each row that an earlier run saw refused one new attempt. At most one attempt of a row ever commits."""
    for attempt in itertools.count(1):
        results = bank.transfers([replace(row, id=numbered(str(row.id), attempt)) for row in transfers])
        refusals = [result for result in results if isinstance(result, Refused)]
        new = [f"{refusal.id} ({refusal.code})" for refusal in refusals if not refusal.duplicate]
        if new:
            raise Stop(f"refused: {', '.join(new)}. Remove the cause, and run this again")
        transfers = [row for row, result in zip(transfers, results) if isinstance(result, Refused)]
        if not transfers:
            return


def load(bank: Bank, books: Books) -> Iterator[str]:
    """Books everything, and reports its progress."""
    for count, account in enumerate(books.accounts, 1):
        open_account(bank, account.name, books.asset)
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"opened {count} of {len(books.accounts)} accounts"

    transfers = [*opening_balances(books), *books.payments]
    for start in range(0, len(transfers), BATCH_ROWS):
        batch = transfers[start:start + BATCH_ROWS]
        book(bank, batch)
        yield f"booked {start + len(batch)} of {len(transfers)} payments"

    for count, account in enumerate(books.accounts, 1):
        bank.set_overdraft(account.name, account.overdraft, id=f"old-limit:{account.name}")
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"limited {count} of {len(books.accounts)} accounts"


def hledger(report: list[str], asset: str, files: list[Path]) -> list[dict[str, str]]:
    command = ["hledger", *(f"--file={file}" for file in files), *report, f"cur:{asset}", "--output-format=csv"]
    output = subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout
    return list(csv.DictReader(io.StringIO(output)))


def postings(asset: str, *files: Path) -> Counter[tuple[str, str, Decimal]]:
    """How often each day, account and amount occurs."""
    rows = hledger(["register"], asset, list(files))
    found = Counter((row["date"], row["account"], Decimal(row["amount"].split()[0])) for row in rows)
    return Counter({posting: count for posting, count in found.items() if posting[2]})


def check(bank: Bank, books: Books, accounts_file: Path, history_file: Path) -> str:
    """Has hledger read the original files, and compares them with the ledger's export and with its balances."""
    amounts = f'skip 1\ndecimal-mark .\namount %units "{books.asset}"\n'
    rules = {
        accounts_file: f"fields account1, units\ndate {books.opening_day}\naccount2 world:{books.asset}\n{amounts}",
        history_file: f"fields code, date, account2, account1, units\n{amounts}",
    }
    with tempfile.TemporaryDirectory() as folder:
        originals = [Path(folder, f"{number}.csv") for number in range(len(rules))]
        for link, (file, text) in zip(originals, rules.items()):
            link.symlink_to(file.resolve())
            link.with_suffix(".csv.rules").write_text(text)
        export = Path(folder, "export.journal")
        export.write_text(bank.export("hledger"), encoding="utf-8")
        old = postings(books.asset, *originals)
        new = postings(books.asset, export)
        balances = hledger(["balance", "--no-total"], books.asset, originals)
    if differences := (old - new) + (new - old):
        day, account, amount = first = min(differences)
        raise Stop(f"{amount} for {account} on {day}: {old[first]} in the files, {new[first]} in the ledger")
    expected = {row["account"]: Decimal(row["balance"].split()[0]) for row in balances}
    booked = {row.account: row.balance for row in bank.accounts() if row.asset == books.asset and row.balance}
    if expected != booked:
        raise Stop(f"these balances differ: {sorted(expected.items() ^ booked.items())}")
    return f"hledger agrees on all {sum(old.values())} postings and {len(booked)} balances"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="The token is taken from RAFTBANK_TOKEN.")
    parser.add_argument("url", help="a gateway's URL")
    parser.add_argument("accounts", type=Path, help="a CSV file of account,opening,overdraft")
    parser.add_argument("history", type=Path, help="a CSV file of id,date,from,to,amount,memo")
    parser.add_argument("--asset", required=True, help="the currency of all amounts, such as EUR")
    parser.add_argument("--opening-day", required=True, type=date.fromisoformat, help="the day of the opening balances")
    options = parser.parse_args()
    if not os.environ.get("RAFTBANK_TOKEN") or not shutil.which("hledger"):
        parser.error("set RAFTBANK_TOKEN, and install hledger")
    try:
        with Bank(options.url, os.environ["RAFTBANK_TOKEN"], timeout=300) as bank:
            decimals = bank.assets().get(options.asset)
            if decimals is None:
                raise Stop(f"the ledger has no asset {options.asset}")
            today = bank.today()
            if today is None:
                raise Stop("the gateway does not tell the ledger's date; upgrade it")
            books = read_books(options.accounts, options.history, options.asset, decimals, options.opening_day,
                               date.fromisoformat(today))
            for line in load(bank, books):
                print(line, flush=True)
            print("checking with hledger", flush=True)
            print(check(bank, books, options.accounts, options.history))
    except KeyboardInterrupt:
        sys.exit("interrupted; run the same command again to continue")
    except IdReused as error:
        sys.exit(f"error: the row of {error.id} has changed since an earlier run sent it. Undo that edit")
    except BankError as error:
        sys.exit(f"error: {error.id or 'a read'}: {error}")
    except (Stop, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
