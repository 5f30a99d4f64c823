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
import signal
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import TypeVar

from raftbank import Bank, BankError, IdReused, Refused, Transfer

T = TypeVar("T")
# How often each day, account and amount occurs.
Postings = Counter[tuple[str, str, Decimal]]

BATCH_ROWS = 1_000
# The ledger's ids have at most 64 characters. These leave room for a prefix.
ACCOUNT_CHARS_MAX = 50
ID_CHARS_MAX = 42
UNITS_MAX = 2**63 - 1
MEMO_BYTES_MAX = 256
TOTALS = re.compile(r"(grand|sub)?[ ._-]?(total[es]?|totaal|suma?|summe|somme|gesamt(summe|ergebnis)?)([ ._:-].*)?",
                    re.IGNORECASE)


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
        line = 1
        try:
            if next(rows, None) != columns:
                raise ValueError(f"the header must be {','.join(columns)}")
            parsed = []
            line = 2
            for row in rows:
                if any(row):
                    parsed.append(parse(row))
                line = rows.line_num + 1
            return parsed
        except UnicodeDecodeError:
            raise Stop(f"{file} is not UTF-8") from None
        except (ValueError, csv.Error) as error:
            raise Stop(f"{file}, line {line}: {error}") from None


def totals_row(label: str) -> str:
    return f"{label!r} looks like a totals row. Remove the row or, if it is real, pass --not-a-total {label!r}"


def rows_that_sum_others(accounts: list[Account]) -> Iterator[Account]:
    """Finds totals and subtotals by their amounts.

    In a long file, some balances equal the sum of their neighbours by chance. So a row counts only if it sums all other
    rows, or the whole group beside it, or any of its neighbours while its name speaks of a total.
    """
    funded = [each for each in accounts if each.opening]
    for rows in funded, funded[::-1]:
        running = Decimal(0)
        sums_so_far: set[Decimal] = set()
        group: list[Decimal] = []
        group_prefix = ""
        for number, row in enumerate(rows, 1):
            prefix = row.name.rpartition(":")[0]
            sums_all = number == len(rows) > 2 and row.opening == running
            sums_group = not prefix and group_prefix and len(group) > 1 and row.opening == sum(group)
            sums_neighbours = TOTALS.search(row.name) and running - row.opening in sums_so_far
            if sums_all or sums_group or sums_neighbours:
                yield row
            if prefix != group_prefix:
                group = []
                group_prefix = prefix
            group.append(row.opening)
            sums_so_far.add(running)
            running += row.opening


def read_books(accounts_file: Path, history_file: Path, asset: str, decimals: int, opening_day: date,
               today: date, not_totals: Collection[str] = ()) -> Books:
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
        if any(TOTALS.fullmatch(part) for part in text.split(":")) and text not in not_totals:
            raise ValueError(totals_row(text))
        if re.fullmatch(r"[0-9]([.,][0-9]+[Ee]\+?|[Ee]\+)[0-9]+", text):
            raise ValueError(f"a spreadsheet has rounded {text}. Export the file again, with that column as text")
        if re.fullmatch(r"[0-9]{1,2}-(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)", text):
            raise ValueError(f"a spreadsheet has made a date of {text}. Export that column again, as text")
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
        if name.partition(":")[0] == "world":
            raise ValueError(f"{name} is reserved: the ledger books the other side of each opening balance there")
        if overdraft != "unlimited" and amount(overdraft) < 0:
            raise ValueError("an overdraft cannot be negative")
        return Account(new_name(name, names, ACCOUNT_CHARS_MAX), amount(opening), overdraft)

    def payment(row: list[str]) -> Transfer:
        id, day, payer, payee, units, memo = cells(row, 6)
        # Two stray quotes make valid CSV, in which the rows between them are one cell.
        if re.search(r"[\r\n](.*,){5}", memo):
            raise ValueError("a quote opens here and encloses another row. Close the quote on its own line")
        # Only the bare label counts here, because a real memo can start with such a word.
        if TOTALS.fullmatch(re.sub(r"[\W_]", "", memo)) and memo not in not_totals:
            raise ValueError(totals_row(memo))
        key = f"old-{asset}:{new_name(id, ids, ID_CHARS_MAX)}"
        if not {payer, payee} <= names or payer == payee:
            raise ValueError(f"{payer!r} and {payee!r} must be two accounts of {accounts_file}, or {world}")
        if not re.fullmatch(r"\d{4}-\d\d-\d\d", day) or not opening_day < date.fromisoformat(day) <= today:
            raise ValueError(f"{day!r} must be a date as YYYY-MM-DD, after {opening_day} and no later than {today}, "
                             "which is today in the ledger's time zone")
        if amount(units) <= 0 or len(memo.encode()) > MEMO_BYTES_MAX:
            raise ValueError(f"the amount must be positive, and the memo at most {MEMO_BYTES_MAX} bytes")
        return Transfer(payer, payee, amount(units), memo, id=key, asset=asset, date=day)

    accounts = read_rows(accounts_file, ["account", "opening", "overdraft"], account)
    for total in rows_that_sum_others(accounts):
        if total.name not in not_totals:
            raise Stop(f"{accounts_file}: other balances add up to {total.opening}, so {totals_row(total.name)}")
    payments = read_rows(history_file, ["id", "date", "from", "to", "amount", "memo"], payment)
    # The sort is stable, so the rows of one day keep the file's order.
    payments.sort(key=lambda transfer: str(transfer.date))
    return Books(asset, opening_day, accounts, payments)


def all_transfers(books: Books) -> Iterator[Transfer]:
    """The opening balances, and then the history."""
    world = f"world:{books.asset}"
    for account in books.accounts:
        payer, payee = (world, account.name) if account.opening > 0 else (account.name, world)
        if account.opening:
            yield Transfer(payer, payee, abs(account.opening), "opening balance", id=f"old-balance:{account.name}",
                           asset=books.asset, date=books.opening_day)
    yield from books.payments


def numbered(id: str, attempt: int) -> str:
    """A refusal is final for its id. So the second attempt of `old-EUR:1001` is `old2-EUR:1001`."""
    return id if attempt == 1 else id.replace("old", f"old{attempt}", 1)


def check_ledger(bank: Bank, books: Books, lifted: set[str]) -> None:
    """Finds what the ledger would refuse or book twice. Adds the accounts that an earlier run left to `lifted`."""
    names = {account.name for account in books.accounts}
    existing = [row for row in bank.accounts() if row.account in names]
    earlier = {re.sub("^old[0-9]+", "old", posting.id): (posting.date, abs(posting.change), posting.memo)
               for row in existing for posting in bank.history(row.account) if posting.outcome == "committed"}
    own = {row.account for row in existing if row.asset == books.asset and f"old-open:{row.account}" in earlier}
    lifted.update(row.account for row in existing if row.account in own and row.overdraft == "unlimited")
    for row in existing:
        if row.asset != books.asset or not (row.account in own or row.closed):
            raise Stop(f"the ledger already has an account {row.account}, in {row.asset}. Rename it in the files")

    transfers = {str(row.id): row for row in all_transfers(books)}
    for id in earlier:
        if id.startswith(f"old-{books.asset}:") and id not in transfers:
            raise Stop(f"an earlier run booked {id}, but the history no longer has that id. Restore the row. "
                       "A spreadsheet may have rewritten the ids, as from 0001 to 1")
    closed_through = bank.period() or ""
    frozen = {row.account for row in existing if row.frozen}
    closed = {row.account for row in existing if row.closed} & own
    for id, transfer in transfers.items():
        if id in earlier:
            if earlier[id] != (str(transfer.date), transfer.amount, transfer.memo):
                raise Stop(changed_row(id))
        elif str(transfer.date) <= closed_through:
            raise Stop(f"{id} is dated {transfer.date}, but the period is closed through {closed_through}. Reopen it")
        elif blocked := (frozen & {transfer.from_}) | (closed & {transfer.from_, transfer.to}):
            raise Stop(f"{id} cannot be booked while {min(blocked)} is frozen or closed")


def check_token(bank: Bank, books: Books) -> None:
    """Makes a dry run of each kind of write. The gateway checks the roles before the ledger misses the accounts."""
    world = f"world:{books.asset}"
    for row in {world in (row.from_, row.to): row for row in all_transfers(books)}.values():
        try:
            bank.transfer(row.from_, row.to, row.amount, asset=books.asset, date=row.date, dry_run=True)
        except BankError as error:
            if not isinstance(error, Refused) and error.code != "unknown_account":
                raise Stop(f"a dry run of {row.id} failed: {error}") from None
    for account in books.accounts[:1]:
        with suppress(Refused):
            bank.open(account.name, asset=books.asset, overdraft="unlimited", dry_run=True)


def changed_row(id: object) -> str:
    return f"the row of {id} has changed since an earlier run sent it. Undo that edit"


def open_account(bank: Bank, name: str, asset: str) -> bool:
    """Returns whether this run has opened the account."""
    for attempt in itertools.count(1):
        try:
            opened = bank.open(name, asset=asset, overdraft="unlimited", id=numbered(f"old-open:{name}", attempt))
        except Refused as refusal:
            if not refusal.duplicate:
                raise Stop(f"cannot open {name} ({refusal.code}). Rename it in the files, or close it") from None
        else:
            break
    return not opened.duplicate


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


def load(bank: Bank, books: Books, lifted: set[str]) -> Iterator[str]:
    """Books everything, and reports its progress. `lifted` has the accounts whose overdrafts may be unlimited."""
    for count, account in enumerate(books.accounts, 1):
        was_lifted = account.name in lifted
        lifted.add(account.name)  # first, because the reply may be lost
        if not open_account(bank, account.name, books.asset) and not was_lifted:
            lifted.remove(account.name)
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"opened {count} of {len(books.accounts)} accounts"

    transfers = list(all_transfers(books))
    for start in range(0, len(transfers), BATCH_ROWS):
        batch = transfers[start:start + BATCH_ROWS]
        book(bank, batch)
        yield f"booked {start + len(batch)} of {len(transfers)} payments"

    for count, account in enumerate(books.accounts, 1):
        bank.set_overdraft(account.name, account.overdraft, id=f"old-limit:{account.name}")
        lifted.discard(account.name)
        if count % BATCH_ROWS == 0 or count == len(books.accounts):
            yield f"limited {count} of {len(books.accounts)} accounts"


def postings(asset: str, file: Path, label: str) -> Postings:
    """Has hledger read a file."""
    command = ["hledger", f"--file={file}", "register", f"cur:{asset}", "--output-format=csv"]
    environment = {**os.environ, "LC_ALL": "C.UTF-8"}
    result = subprocess.run(command, capture_output=True, encoding="utf-8", env=environment, check=False)
    if result.returncode:
        raise Stop(f"hledger cannot read {label}:\n{result.stderr.replace(str(file), label).strip()}")
    rows = csv.DictReader(io.StringIO(result.stdout))
    found = Counter((row["date"], row["account"], Decimal(row["amount"].split()[0])) for row in rows)
    return Counter({posting: count for posting, count in found.items() if posting[2]})


def postings_in_files(books: Books, accounts_file: Path, history_file: Path) -> Postings:
    """Has hledger read the original files by itself, and checks that it reads them as this program does."""
    amounts = f'skip 1\ndecimal-mark .\namount %units "{books.asset}"\nif ^,*$\n  skip\n'
    rules = {
        accounts_file: f"fields account1, units\ndate {books.opening_day}\naccount2 world:{books.asset}\n{amounts}",
        history_file: f"fields code, date, account2, account1, units\n{amounts}",
    }
    found: Postings = Counter()
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, "original.csv")
        for file, text in rules.items():
            # This changes only the line ends and a byte order mark.
            copy.write_text(file.read_text(encoding="utf-8-sig"), encoding="utf-8")
            copy.with_suffix(".csv.rules").write_text(text)
            found += postings(books.asset, copy, str(file))
    own = Counter((str(row.date), account, sign * Decimal(row.amount))
                  for row in all_transfers(books) for account, sign in [(row.from_, -1), (row.to, 1)])
    compare(own, found, "as hledger reads them")
    return found


def postings_in_ledger(bank: Bank, asset: str) -> Postings:
    with tempfile.TemporaryDirectory() as folder:
        export = Path(folder, "export.journal")
        export.write_text(bank.export("hledger"), encoding="utf-8")
        return postings(asset, export, "the ledger's export")


def compare(files: Postings, other: Postings, where: str) -> None:
    if differences := (files - other) + (other - files):
        day, account, amount = first = min(differences)
        raise Stop(f"{amount} for {account} on {day}: {files[first]} in the files, {other[first]} {where}")


def check_result(bank: Bank, asset: str, files: Postings) -> str:
    compare(files, postings_in_ledger(bank, asset), "in the ledger")
    sums: defaultdict[str, Decimal] = defaultdict(Decimal)
    for _, account, amount in files.elements():
        sums[account] += amount
    expected = {account: total for account, total in sums.items() if total}
    booked = {row.account: row.balance for row in bank.accounts() if row.asset == asset and row.balance}
    if expected != booked:
        raise Stop(f"these balances differ: {sorted(expected.items() ^ booked.items())}")
    return f"hledger agrees on all {sum(files.values())} postings and {len(booked)} balances"


def run(bank: Bank, books: Books, accounts_file: Path, history_file: Path) -> None:
    lifted: set[str] = set()
    try:
        print("checking the files and the ledger", flush=True)
        check_ledger(bank, books, lifted)
        check_token(bank, books)
        files = postings_in_files(books, accounts_file, history_file)
        # The ledger may still lack rows, but it must have nothing else.
        compare(files, files | postings_in_ledger(bank, books.asset), "in the ledger")
        for line in load(bank, books, lifted):
            print(line, flush=True)
    finally:
        if names := [each.name for each in books.accounts if each.name in lifted and each.overdraft != "unlimited"]:
            print(f"warning: until a run finishes, these accounts have an UNLIMITED overdraft: {', '.join(names)}",
                  file=sys.stderr)
    print("checking with hledger", flush=True)
    print(check_result(bank, books.asset, files))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="The token is taken from RAFTBANK_TOKEN.")
    parser.add_argument("url", help="a gateway's URL")
    parser.add_argument("accounts", type=Path, help="a CSV file of account,opening,overdraft")
    parser.add_argument("history", type=Path, help="a CSV file of id,date,from,to,amount,memo")
    parser.add_argument("--asset", required=True, help="the currency of all amounts, such as EUR")
    parser.add_argument("--opening-day", required=True, type=date.fromisoformat, help="the day of the opening balances")
    parser.add_argument("--not-a-total", action="append", default=[], metavar="NAME",
                        help="an account, id or memo that only looks like a totals row")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if not os.environ.get("RAFTBANK_TOKEN") or not shutil.which("hledger"):
        parser.error("set RAFTBANK_TOKEN, and install hledger")
    try:
        with Bank(options.url, os.environ["RAFTBANK_TOKEN"], timeout=300) as bank:
            decimals = bank.assets().get(options.asset)
            if decimals is None:
                raise Stop(f"the ledger has no asset {options.asset}")
            books = read_books(options.accounts, options.history, options.asset, decimals, options.opening_day,
                               date.fromisoformat(bank.today()), options.not_a_total)
            run(bank, books, options.accounts, options.history)
    except KeyboardInterrupt:
        sys.exit("interrupted; run the same command again to continue")
    except IdReused as error:
        sys.exit(f"error: {changed_row(error.id)}")
    except BankError as error:
        sys.exit(f"error: {error.id or 'a read'}: {error}")
    except (Stop, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
