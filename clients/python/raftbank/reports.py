"""The reads of both clients: balances, histories, searches, exports and the chain."""
import json
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from decimal import Context, Decimal
from typing import Any, Literal, Optional, TypeVar, overload

from .answers import (
    Account,
    Balance,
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
    TurnoverRow,
    read,
)
from .client import Client, segment, target
from .errors import NotExecuted, WrongUsage
from .events import AsyncEvents
from .inputs import OMITTED, Amount, Metadata, Sources, When, amount_text, given, metadata_json, sources_json, when_text

T = TypeVar("T")
PAGE_MAX = 1_000
# Sums must not be rounded to the caller's precision.
_EXACT = Context(prec=80)


class Reports(Client):
    """Reads. `at`, `from_` and `to` take a value date, a time or a block height; ranges include both ends.

    A filter such as `account` may be omitted, but must not be None or empty.
    """

    # Accounts

    @overload
    async def balance(self, account: str) -> Balance: ...

    @overload
    async def balance(self, account: str, *, at: When) -> Account: ...

    async def balance(self, account: str, *, at: Optional[When] = None) -> Account:
        """Returns an account's balance, reflecting every write acknowledged before the call, or as it was `at`."""
        if at is None:
            return read(Balance, await self._ask(f"accounts/{segment(account)}"))
        return read(Account, await self._ask(f"accounts/{segment(account)}", {"at": when_text(at)}))

    def accounts(self, *, prefix: str = OMITTED, at: Optional[When] = None, min_balance: Amount = OMITTED,
                 max_balance: Amount = OMITTED) -> AsyncIterator[Account]:
        """Iterates over all accounts, or those under `prefix`, ordered by name. The bounds are inclusive."""
        query = {"prefix": given("prefix", prefix), "at": when_text(at), "limit": PAGE_MAX,
                 "min_balance": amount_text(given("min_balance", min_balance)),
                 "max_balance": amount_text(given("max_balance", max_balance))}
        return _items(lambda after: self._page(Account, "accounts", "accounts", {"after": after, **query}))

    async def trial_balance(self, at: Optional[When] = None) -> TrialBalance:
        """Returns all accounts as of one point, with the sum of each asset."""
        height = (await self._ask("accounts", {"at": when_text(at), "limit": 1}))["height"]
        # Pages of the present could come from different blocks, and would not add up.
        accounts = [each async for each in self.accounts(at=height if at is None else at)]
        return TrialBalance(height, accounts, await self._convert(len(accounts), lambda: _sums(accounts)))

    async def totals(self, prefix: str = OMITTED, *, at: Optional[When] = None) -> list[Total]:
        """Sums the positive and the negative balances of all accounts, or of those under `prefix`, by asset."""
        answer = await self._ask("totals", {"prefix": given("prefix", prefix), "at": when_text(at)})
        return [read(Total, each) for each in answer["totals"]]

    async def assets(self) -> dict[str, int]:
        """Returns the number of decimals of each asset. Empty if the ledger counts whole units."""
        return {each["asset"]: each["decimals"] for each in (await self._ask("assets"))["assets"]}

    def holds(self, account: str = OMITTED) -> AsyncIterator[Hold]:
        """Iterates over the open holds, or those from or to an account, earliest expiry first. They have no memos."""
        query = {"account": given("account", account)}
        return _items(lambda after: self._page(Hold, "holds", "pending", {**query, "after": after}))

    async def get_hold(self, id: str) -> Hold:
        """Returns a hold, whether it is open or has ended. It has no memo."""
        return read(Hold, await self._ask(f"holds/{segment(id)}"))

    # Reports

    def history(self, account: str, *, newest_first: bool = False) -> AsyncIterator[Posting]:
        """Iterates over an account's history, oldest first by default, including refused requests."""
        return _items(lambda after: self.history_page(account, after=after, limit=PAGE_MAX, newest_first=newest_first))

    async def history_page(self, account: str, *, after: Optional[str] = None, limit: int = 100,
                           newest_first: bool = False) -> Page[Posting]:
        """Returns one page of `history`. It ends with a whole request, so it can exceed `limit`."""
        query = {"after": after, "limit": limit, "order": "desc" if newest_first else None}
        return await self._page(Posting, f"accounts/{segment(account)}/history", "postings", query)

    async def statement(self, account: str, from_: Optional[When] = None, to: Optional[When] = None) -> Statement:
        """Returns a whole account statement. `from_` and `to` are inclusive dates such as "2026-11-30".

        For more than about 200,000 postings, use `statement_pages`.
        """
        query = {"from": when_text(from_), "to": when_text(to)}
        return await self._statement(Statement, account, query)

    async def statement_pages(self, account: str, from_: Optional[When] = None, to: Optional[When] = None, *,
                              after: Optional[str] = None, limit: int = PAGE_MAX) -> AsyncIterator[StatementPage]:
        """Iterates over a statement of any length, one page of about `limit` postings at a time.

        There is at least one page. To resume later, pass the `next` of the last page you processed as `after`.
        """
        query = {"from": when_text(from_), "to": when_text(to), "limit": limit}
        while True:
            page = await self._statement(StatementPage, account, {**query, "after": after})
            yield page
            after = page.next
            if after is None:
                return

    def turnover(self, prefix: str = OMITTED, from_: Optional[When] = None, to: Optional[When] = None, *,
                 group: Literal["account", "day", "month", "counterpart"] = "account",
                 exact: bool = False, exclude: Sources = ()) -> AsyncIterator[TurnoverRow]:
        """Iterates over the money in and out of all accounts, or of those under `prefix`, by `group` and asset.

        `from_` and `to` are inclusive value dates such as "2026-11-30". Rows whose figures are all zero are left out.
        With `exact`, `prefix` is the whole name of one account: "shop" then leaves out "shop:eu". The movements to and
        from the account or accounts in `exclude` are left out, such as closing entries.
        """
        if exact and prefix is OMITTED:
            raise TypeError("exact=True needs the name of an account")
        query = {"account" if exact else "prefix": given("prefix", prefix), "from": when_text(from_),
                 "to": when_text(to), "group": group, "exclude": sources_json(exclude)}
        return _items(lambda after: self._page(TurnoverRow, "turnover", "rows", {"after": after, **query}))

    def search(self, text: str = OMITTED, *, account: str = OMITTED, amount: Amount = OMITTED, by: str = OMITTED,
               metadata: Metadata = OMITTED, from_: Optional[When] = None,
               to: Optional[When] = None) -> AsyncIterator[Match]:
        """Iterates over the requests that match every criterion, newest first, including refused ones.

        `text` is part of an id, account, memo or metadata value, in any letter case. `metadata` and `account` are found
        by index; without either, the chain is scanned as far as you iterate.
        """
        query = {**_criteria(text, account, amount, by, metadata), "from": when_text(from_), "to": when_text(to)}
        return _items(lambda after: self._page(Match, "search", "requests", {**query, "after": after, "limit": 100}))

    async def search_page(self, text: str = OMITTED, *, account: str = OMITTED, amount: Amount = OMITTED,
                          by: str = OMITTED, metadata: Metadata = OMITTED, from_: Optional[When] = None,
                          to: Optional[When] = None, after: Optional[str] = None, limit: int = 100) -> Page[Match]:
        """Returns one page of `search`. Its work is bounded, so a page can be empty and still have a `next`."""
        query = {**_criteria(text, account, amount, by, metadata), "from": when_text(from_), "to": when_text(to)}
        return await self._page(Match, "search", "requests", {**query, "after": after, "limit": limit})

    async def export(self, format: Literal["hledger", "beancount", "csv", "chain"], from_: Optional[When] = None,
                     to: Optional[When] = None, *, account_types: Optional[Mapping[str, str]] = None) -> str:
        """Returns the journal, exactly as `bankctl export` writes it.

        `account_types` maps prefixes to types for hledger and beancount, as in {"sales": "income"}.
        "chain" is the input of a full audit. It needs the role `audit`, and a token that sees all accounts.
        """
        rules = [f"{prefix}={kind}" for prefix, kind in (account_types or {}).items()]
        query = {"format": format, "from": when_text(from_), "to": when_text(to), "account_type": rules,
                 "framed": "true"}
        return str((await self._ask("export", query, is_file=True))["text"])

    async def period(self) -> Optional[str]:
        """Returns the last closed day, such as "2026-11-30", or None if no day is closed."""
        day: Optional[str] = (await self._ask("period"))["closed_through"]
        return day

    async def today(self) -> str:
        """Returns the date in the ledger's time zone, such as "2026-11-30"."""
        return str((await self._ask("period"))["today"])

    # The chain

    async def request(self, id: str) -> Request:
        """Looks up a request and its outcome. To resolve an `Unknown`, retry the payment with the same id instead."""
        return read(Request, await self._ask(f"requests/{segment(id)}"))

    async def receipt(self, id: str, *, witnessed: bool = False, account: str = OMITTED) -> str:
        """Returns the text of a receipt: proof that the request is in the chain, verifiable offline.

        With `account`, it proves all of that account's movements in the request, and discloses no others.
        With `witnessed`, here and in the other proofs, its checkpoint is cosigned by the gateway's witnesses.
        """
        query = {"account": given("account", account)}
        return await self._proof(f"requests/{segment(id)}/receipt", "receipt", query, witnessed)

    async def receipt_link(self, id: str, *, witnessed: bool = False, account: str = OMITTED) -> str:
        """Returns a link that shows the receipt verified, without a login. The arguments are those of `receipt`.

        It is relative to the gateway unless its `http.public_url` is set.
        """
        query = {"account": given("account", account), "witnessed": "true" if witnessed else None}
        body = await self._ask(f"requests/{segment(id)}/receipt", query)
        if body["link"] is None:
            raise WrongUsage("this receipt is too long for a link: send it as a file", "reply_too_long")
        return str(body["link"])

    async def receipt_request(self, id: str) -> str:
        """Returns the `request` that `verify` needs if a receipt has only the hash of a long request."""
        request = (await self._ask(f"requests/{segment(id)}/receipt"))["request"]
        return json.dumps(request, ensure_ascii=False, sort_keys=True, separators=(",", ":")) + "\n"

    async def keys(self, *, history: bool = False) -> str:
        """Returns the members' public keys for `verify`. Confirm them over a channel that you trust, and store them.

        With `history`, they also verify proofs from before a change of members, and require the gateway's witnesses.
        """
        body = await self._ask("keys")
        if history and body["history"] is None:
            raise NotExecuted("the gateway does not have the history of its keys yet; retry", "lagging")
        return str(body["history" if history else "keys"])

    async def proof(self, account: str, *, at: Optional[int] = None, witnessed: bool = False) -> str:
        """Returns the text of a proof of an account's balance, now or after the block `at`, verifiable offline."""
        return await self._proof(f"accounts/{segment(account)}/proof", "proof", {"at": at}, witnessed)

    async def checkpoint(self, *, witnessed: bool = False) -> str:
        """Returns the text of the latest checkpoint. Its second line is its size."""
        return await self._proof("checkpoint", "note", {}, witnessed)

    async def consistency(self, old_size: int, *, witnessed: bool = False) -> str:
        """Returns the text of a proof that the latest checkpoint extends the one of size `old_size`."""
        return await self._proof("consistency", "proof", {"old": old_size}, witnessed)

    async def status(self) -> Status:
        """Returns the status of the responding node, including its current leader."""
        return read(Status, await self._ask("status"))

    def events(self, after: Optional[str] = None, *, from_: int = 0, silence: float = 30.0,
               account: str = OMITTED, follow: bool = True) -> AsyncEvents:
        """Streams events, each once and in chain order, reconnecting until the stream or the client is closed.

        `after` is the `cursor` of the last event you processed. If it is None, the stream starts at block `from_`. A
        connection that is idle for `silence` seconds is replaced; the gateway sends a keep-alive every 10 seconds.
        With `account`, only the events that concern it are sent. The stream's own `cursor` says where to resume.

        With `follow=False`, it stops once it has caught up: after a whole block, and after every write acknowledged
        before the iteration began. It then raises `NotExecuted` if reconnecting fails for the client's `timeout`.

        Raises `WrongUsage` with the code `unknown_cursor` if the cursor is not in this ledger, as after a restore
        from a backup. A client that was running before the restore raises `NotExecuted` with the code `other_cluster`.
        """
        if after == "":  # what a file has that was cut off: all events once more would be a bad surprise
            raise ValueError("`after` is empty: pass a cursor, or None to start at block `from_`")
        query = {"from": from_, "account": given("account", account), "follow": None if follow else "false"}
        path = target("events", query)
        events = AsyncEvents(self._gateways, path, after, silence, None if follow else self._timeout, self._headers,
                             rejection_timeout=self._timeout if follow else None)
        if follow:  # the end of the other kind must mean that it has caught up
            self._streams.add(weakref.ref(events, self._streams.discard))
        return events

    async def _statement(self, kind: type[T], account: str, query: Mapping[str, Any]) -> T:
        answer = await self._ask(f"accounts/{segment(account)}/statement", query)
        return await self._convert(len(answer.get("postings", ())), lambda: read(kind, answer))

    async def _proof(self, path: str, field: str, query: Mapping[str, Any], witnessed: bool) -> str:
        return str((await self._ask(path, {**query, "witnessed": "true" if witnessed else None}))[field])

    async def _page(self, kind: type[T], path: str, rows: str, query: Mapping[str, Any]) -> Page[T]:
        page = await self._ask(path, query)
        return Page(await self._convert(len(page[rows]), lambda: [read(kind, row) for row in page[rows]]), page["next"])


def _criteria(text: str, account: str, amount: Amount, by: str, metadata: Metadata) -> dict[str, Any]:
    pairs = metadata_json(given("metadata", metadata)) or {}
    for key, value in pairs.items():
        if ":" in key:
            raise ValueError("a metadata key cannot contain ':'")
        given(f"metadata[{key!r}]", value)
    return {"q": given("text", text), "account": given("account", account), "by": given("by", by),
            "amount": amount_text(given("amount", amount)), "meta": [f"{key}:{value}" for key, value in pairs.items()]}


def _sums(accounts: list[Account]) -> dict[Optional[str], Decimal]:
    sums: dict[Optional[str], Decimal] = {}
    for each in accounts:
        sums[each.asset] = _EXACT.add(sums.get(each.asset, Decimal(0)), each.balance)
    return sums


async def _items(fetch: Callable[[Optional[str]], Awaitable[Page[T]]]) -> AsyncIterator[T]:
    after = None
    while True:
        page = await fetch(after)
        for item in page.items:
            yield item
        after = page.next
        if after is None:
            return
