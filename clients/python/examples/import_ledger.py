"""Moves an existing ledger in: accounts, opening balances and dated history. docs/guide/import.md explains it.

Every write has a fixed id, so the program can be interrupted and run again: nothing is booked twice.
"""
import argparse
import csv
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import TypeVar

from raftbank import Bank, BankError, Refused, Transfer

T = TypeVar("T")

BATCH_ROWS = 1_000
# Ids have at most 64 characters, and these leave room for a prefix.
NAME = re.compile(r"[A-Za-z0-9._:-]{1,52}")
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


def read_books(accounts_file: Path, history_file: Path, asset: str, decimals: int, opening_day: date) -> Books:
    """Checks every row before anything is sent, because a refusal would use up its id."""
    world = f"world:{asset}"
    names = {world}
    ids: set[str] = set()

    def amount(text: str) -> Decimal:
        if not re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", text) or len(text.partition(".")[2]) > decimals:
            raise ValueError(f"{text!r} is not an amount with a decimal point and at most {decimals} decimals")
        return Decimal(text)

    def new_name(text: str, used: set[str]) -> str:
        if not NAME.fullmatch(text):
            raise ValueError(f"{text!r} must be 1 to 52 characters of a-z A-Z 0-9 . _ : -")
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
        return Account(new_name(name, names), amount(opening), overdraft)

    def payment(row: list[str]) -> Transfer:
        id, day, payer, payee, units, memo = cells(row, 6)
        if not {payer, payee} <= names or payer == payee:
            raise ValueError(f"{payer!r} and {payee!r} must be two accounts of {accounts_file}, or {world}")
        if not re.fullmatch(r"\d{4}-\d\d-\d\d", day) or not opening_day < date.fromisoformat(day) <= date.today():
            raise ValueError(f"{day!r} must be a date as YYYY-MM-DD, after {opening_day} and not in the future")
        if amount(units) <= 0 or len(memo.encode()) > MEMO_BYTES_MAX:
            raise ValueError(f"the amount must be positive, and the memo at most {MEMO_BYTES_MAX} bytes")
        return Transfer(payer, payee, amount(units), memo, id=f"old:{new_name(id, ids)}", asset=asset, date=day)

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


def load(bank: Bank, books: Books) -> Iterator[str]:
    """Books everything, and reports its progress."""
    for count, account in enumerate(books.accounts, 1):
        bank.open(account.name, asset=books.asset, overdraft="unlimited", id=f"old-open:{account.name}")
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"opened {count} of {len(books.accounts)} accounts"

    transfers = [*opening_balances(books), *books.payments]
    for start in range(0, len(transfers), BATCH_ROWS):
        batch = transfers[start:start + BATCH_ROWS]
        refusals = [result for result in bank.transfers(batch) if isinstance(result, Refused)]
        if refusals:
            listed = ", ".join(f"{refusal.id} ({refusal.code})" for refusal in refusals)
            raise Stop(f"refused: {listed}. Remove the cause, give these rows new ids, and run this again")
        yield f"booked {start + len(batch)} of {len(transfers)} payments"

    for count, account in enumerate(books.accounts, 1):
        bank.set_overdraft(account.name, account.overdraft, id=f"old-limit:{account.name}")
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"limited {count} of {len(books.accounts)} accounts"


def month_ends(asset: str, *files: Path) -> dict[tuple[str, str], Decimal]:
    """By account and month, the closing balances that hledger computes. Those of zero are left out."""
    command = ["hledger", *(f"--file={file}" for file in files), "balance", f"cur:{asset}", "--monthly", "--historical",
               "--no-total", "--output-format=csv"]
    report = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    header, *rows = csv.reader(report.splitlines())
    cells = (((row[0], month), cell) for row in rows for month, cell in zip(header[1:], row[1:]))
    return {key: Decimal(cell.split()[0]) for key, cell in cells if cell != "0"}


def check(bank: Bank, books: Books, accounts_file: Path, history_file: Path) -> str:
    """Has hledger read the original files and the ledger's export, and compares their balances month by month."""
    amounts = f"skip 1\ndecimal-mark .\namount %units {books.asset}\n"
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
        old = month_ends(books.asset, *originals)
        new = month_ends(books.asset, export)
    for key in sorted(old.keys() | new.keys(), key=lambda key: key[::-1]):
        if old.get(key) != new.get(key):
            raise Stop(f"{key[0]} at the end of {key[1]}: {old.get(key, 0)} in the files, {new.get(key, 0)} booked")
    return f"hledger agrees on all {len(old)} month-end balances"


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
            books = read_books(options.accounts, options.history, options.asset, decimals, options.opening_day)
            for line in load(bank, books):
                print(line, flush=True)
            print(check(bank, books, options.accounts, options.history))
    except BankError as error:
        sys.exit(f"error: {error.id or 'a read'}: {error}")
    except (Stop, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
