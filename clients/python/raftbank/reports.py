"""The reads of `Bank`: balances, histories, searches, exports and the chain."""
import time
from collections.abc import Callable, Iterator, Mapping
from decimal import Context, Decimal
from typing import Any, Literal, Optional, TypeVar, overload

from .answers import (
    Account,
    Balance,
    Event,
    Hold,
    Match,
    Page,
    Posting,
    Request,
    Statement,
    StatementPage,
    Status,
    Total,
    TrialBalance,
    read,
)
from .client import Client, segment, target
from .errors import WrongUsage
from .events import follow as stream_events
from .inputs import Amount, Metadata, When, amount_text, metadata_json, when_text

T = TypeVar("T")
PAGE_MAX = 1_000
# A key ID, a time and an Ed25519 signature, in base64.
_COSIGNATURE_CHARS = 104
# Sums must not be rounded to the caller's precision.
_EXACT = Context(prec=80)


class Reports(Client):
    """Reads. `at`, `from_` and `to` take a value date, a time or a block height; ranges include both ends."""

    # Accounts

    @overload
    def balance(self, account: str) -> Balance: ...

    @overload
    def balance(self, account: str, *, at: When) -> Account: ...

    def balance(self, account: str, *, at: Optional[When] = None) -> Account:
        """Returns an account's balance, reflecting every write acknowledged before the call, or as it was `at`."""
        if at is None:
            return read(Balance, self._ask(f"accounts/{segment(account)}"))
        answer = self._ask(f"accounts/{segment(account)}", {"at": when_text(at)})
        if "available" in answer:  # a 0.2.0 gateway ignores `at`, and answers with the current balance
            raise WrongUsage("this gateway is too old to report past balances", "unsupported")
        return read(Account, answer)

    def accounts(self, *, prefix: Optional[str] = None, at: Optional[When] = None) -> Iterator[Account]:
        """Iterates over all accounts, or those whose names start with `prefix`, ordered by name."""
        query = {"prefix": prefix, "at": when_text(at), "limit": PAGE_MAX}
        return _items(lambda after: self._page(Account, "accounts", "accounts", {"after": after, **query}))

    def trial_balance(self, at: Optional[When] = None) -> TrialBalance:
        """Returns all accounts as of one point, with the sum of each asset."""
        height = self._ask("accounts", {"at": when_text(at), "limit": 1})["height"]
        # Pages of the present could come from different blocks, and would not add up.
        accounts = list(self.accounts(at=height if at is None else at))
        sums: dict[Optional[str], Decimal] = {}
        for each in accounts:
            sums[each.asset] = _EXACT.add(sums.get(each.asset, Decimal(0)), each.balance)
        return TrialBalance(height, accounts, sums)

    def totals(self, prefix: str, *, at: Optional[When] = None) -> list[Total]:
        """Sums the positive and the negative balances of the accounts whose names start with `prefix`, by asset."""
        return [read(Total, each) for each in self._ask("totals", {"prefix": prefix, "at": when_text(at)})["totals"]]

    def assets(self) -> dict[str, int]:
        """Returns the number of decimals of each asset. Empty if the ledger counts whole units."""
        return {each["asset"]: each["decimals"] for each in self._ask("assets")["assets"]}

    def holds(self, account: Optional[str] = None) -> Iterator[Hold]:
        """Iterates over the open holds, or those from or to an account, earliest expiry first. They have no memos."""
        return _items(lambda after: self._page(Hold, "holds", "pending", {"account": account, "after": after}))

    # Reports

    def history(self, account: str, *, newest_first: bool = False) -> Iterator[Posting]:
        """Iterates over an account's history, oldest first by default, including refused requests."""
        return _items(lambda after: self.history_page(account, after=after, limit=PAGE_MAX, newest_first=newest_first))

    def history_page(self, account: str, *, after: Optional[str] = None, limit: int = 100,
                     newest_first: bool = False) -> Page[Posting]:
        """Returns one page of `history`. It ends with a whole request, so it can exceed `limit`."""
        query = {"after": after, "limit": limit, "order": "desc" if newest_first else None}
        return self._page(Posting, f"accounts/{segment(account)}/history", "postings", query)

    def statement(self, account: str, from_: Optional[When] = None, to: Optional[When] = None) -> Statement:
        """Returns a whole account statement. `from_` and `to` are inclusive dates such as "2026-11-30".

        For more than about 200,000 postings, use `statement_pages`.
        """
        query = {"from": when_text(from_), "to": when_text(to)}
        return read(Statement, self._ask(f"accounts/{segment(account)}/statement", query))

    def statement_pages(self, account: str, from_: Optional[When] = None, to: Optional[When] = None, *,
                        after: Optional[str] = None, limit: int = PAGE_MAX) -> Iterator[StatementPage]:
        """Iterates over a statement of any length, one page of about `limit` postings at a time.

        There is at least one page. To resume later, pass the `next` of the last page you processed as `after`.
        """
        query = {"from": when_text(from_), "to": when_text(to), "limit": limit}
        while True:
            page = read(StatementPage, self._ask(f"accounts/{segment(account)}/statement", {**query, "after": after}))
            yield page
            after = page.next
            if after is None:
                return

    def search(self, text: Optional[str] = None, *, account: Optional[str] = None, amount: Optional[Amount] = None,
               by: Optional[str] = None, metadata: Optional[Metadata] = None, from_: Optional[When] = None,
               to: Optional[When] = None) -> Iterator[Match]:
        """Iterates over the requests that match every criterion, newest first, including refused ones.

        `text` is part of an id, account, memo or metadata value, in any letter case. `metadata` and `account` are found
        by index; without either, the chain is scanned as far as you iterate.
        """
        return _items(lambda after: self.search_page(text, account=account, amount=amount, by=by, metadata=metadata,
                                                     from_=from_, to=to, after=after))

    def search_page(self, text: Optional[str] = None, *, account: Optional[str] = None, amount: Optional[Amount] = None,
                    by: Optional[str] = None, metadata: Optional[Metadata] = None, from_: Optional[When] = None,
                    to: Optional[When] = None, after: Optional[str] = None, limit: int = 100) -> Page[Match]:
        """Returns one page of `search`. Its work is bounded, so a page can be empty and still have a `next`."""
        pairs = metadata_json(metadata) or {}
        if any(":" in key for key in pairs):
            raise ValueError("a metadata key cannot contain ':'")
        query = {"q": text, "account": account, "amount": amount_text(amount), "by": by, "from": when_text(from_),
                 "to": when_text(to), "meta": [f"{key}:{value}" for key, value in pairs.items()], "after": after,
                 "limit": limit}
        return self._page(Match, "search", "requests", query)

    def export(self, format: Literal["hledger", "beancount", "csv"], from_: Optional[When] = None,
               to: Optional[When] = None) -> str:
        """Returns the journal, exactly as `bankctl export` writes it."""
        query = {"format": format, "from": when_text(from_), "to": when_text(to)}
        return str(self._ask("export", query, is_file=True)["text"])

    def period(self) -> Optional[str]:
        """Returns the last closed day, such as "2026-11-30", or None if no day is closed."""
        day: Optional[str] = self._ask("period")["closed_through"]
        return day

    # The chain

    def request(self, id: str) -> Request:
        """Looks up a request and its outcome. To resolve an `Unknown`, retry the payment with the same id instead."""
        return read(Request, self._ask(f"requests/{segment(id)}"))

    def receipt(self, id: str, *, witnessed: bool = False) -> str:
        """Returns the text of a receipt: proof that the request is in the chain, verifiable offline.

        With `witnessed`, here and in the other proofs, its checkpoint is cosigned by the gateway's witnesses.
        """
        return self._proof(f"requests/{segment(id)}/receipt", "receipt", {}, witnessed)

    def proof(self, account: str, *, at: Optional[int] = None, witnessed: bool = False) -> str:
        """Returns the text of a proof of an account's balance, now or after the block `at`, verifiable offline."""
        return self._proof(f"accounts/{segment(account)}/proof", "proof", {"at": at}, witnessed)

    def checkpoint(self, *, witnessed: bool = False) -> str:
        """Returns the text of the latest checkpoint. Its second line is its size."""
        return self._proof("checkpoint", "note", {}, witnessed)

    def consistency(self, old_size: int, *, witnessed: bool = False) -> str:
        """Returns the text of a proof that the latest checkpoint extends the one of size `old_size`."""
        return self._proof("consistency", "proof", {"old": old_size}, witnessed)

    def status(self) -> Status:
        """Returns the status of the responding node, including its current leader."""
        return read(Status, self._ask("status"))

    def events(self, after: Optional[str] = None, *, from_: int = 0, silence: float = 30.0,
               account: Optional[str] = None, follow: bool = True) -> Iterator[Event]:
        """Streams events indefinitely, each once and in chain order, reconnecting as needed.

        `after` is the `cursor` of the last event you processed. If it is None, the stream starts at block `from_`. A
        connection that is idle for `silence` seconds is replaced; the gateway sends a keep-alive every 10 seconds.
        With `account`, only the events that concern it are sent.

        With `follow=False`, it stops once it has caught up: after a whole block, and after every write acknowledged
        before the iteration began. It then raises `NotExecuted` if reconnecting fails for the client's `timeout`.

        Raises `WrongUsage` with the code `unknown_cursor` if the cursor is not in this ledger, as after a restore
        from a backup.
        """
        if after == "":  # what a file has that was cut off: all events once more would be a bad surprise
            raise ValueError("`after` is empty: pass a cursor, or None to start at block `from_`")
        path = target("events", {"from": from_, "account": account, "follow": None if follow else "false"})
        events = stream_events(self._gateways, path, after, silence, None if follow else self._timeout)
        return (read(Event, {"date": _day(body), **body, "cursor": cursor}) for cursor, body in events)

    def _proof(self, path: str, field: str, query: Mapping[str, Any], witnessed: bool) -> str:
        text = str(self._ask(path, {**query, "witnessed": "true" if witnessed else None})[field])
        if witnessed and not _is_cosigned(text):  # a gateway up to 0.3.0 ignores the parameter
            raise WrongUsage("this gateway is too old to issue witnessed proofs", "unsupported")
        return text

    def _page(self, kind: type[T], path: str, rows: str, query: Mapping[str, Any]) -> Page[T]:
        page = self._ask(path, query)
        return Page([read(kind, row) for row in page[rows]], page["next"])


def _is_cosigned(proof: str) -> bool:
    """Whether a proof's last signature is a witness's, whose time makes it longer than a member's."""
    return len(proof.rstrip("\n").rpartition(" ")[2]) == _COSIGNATURE_CHARS


def _day(event: Mapping[str, Any]) -> str:
    """The value date of a request that states none: the day of its block, in UTC."""
    return time.strftime("%Y-%m-%d", time.gmtime(event.get("time_ms", 0) // 1000))


def _items(fetch: Callable[[Optional[str]], Page[T]]) -> Iterator[T]:
    after = None
    while True:
        page = fetch(after)
        yield from page.items
        after = page.next
        if after is None:
            return
