"""The asynchronous client, with its writes. Its reads are in `reports`. `Bank` runs the same methods."""
import json
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Optional, Union

from .answers import Committed, read
from .asking import ask_many
from .client import guarded, segment, write_target
from .errors import Refused
from .inputs import (
    Amount,
    Day,
    Draw,
    Metadata,
    Sources,
    Step,
    Sweep,
    Transfer,
    amount_text,
    flag_json,
    leg_json,
    step_json,
    transfer_json,
    unforced,
    when_text,
)
from .reports import Reports

# The most transfers in one request of a batch, and their size, which leaves room below the gateway's limit of 8 MiB.
BATCH_MAX = 1_000
BATCH_BYTES_MAX = 4 << 20


class AsyncBank(Reports):
    """`Bank` for asyncio, with the same arguments and methods. It needs the extra `async`.

    Await its methods, and use `async for` with those that iterate. Up to 256 calls run at once; others wait for their
    turn within their `timeout`. Event streams do not count.

    A cancelled write may still commit. Treat it like `Unknown`: pass your own `id`, and retry with it.
    """

    # Payments

    async def transfer(self, from_: str, to: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                       asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                       force: bool = False, dry_run: bool = False) -> Committed:
        """Transfers money between two accounts.

        With `force`, which needs the role `force`, it may overdraw the payer and ignores a freeze.
        """
        body = transfer_json(Transfer(from_, to, amount, memo, asset=asset, force=force))
        return await self._write("transfers", body, id, metadata, dry_run, date)

    async def draw(self, from_: Sources, to: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                   asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                   dry_run: bool = False) -> Committed:
        """Pays an amount from up to 8 accounts in order. The result's `effects` say what each of them gave.

        Only the last may use its overdraft. A refund goes to the last one first.
        """
        return await self.transaction([Draw(from_, to, amount, memo, asset)], id=id, date=date, metadata=metadata,
                                      dry_run=dry_run)

    async def sweep(self, from_: Sources, to: str, memo: str = "", *, id: Optional[str] = None,
                    asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                    dry_run: bool = False) -> Committed:
        """Moves whatever is available in up to 8 accounts, without their overdrafts.

        The result's `effects` say what moved, and are empty if there was nothing. A retry returns the same effects.
        """
        return await self.transaction([Sweep(from_, to, memo, asset)], id=id, date=date, metadata=metadata,
                                      dry_run=dry_run)

    async def transfers(self, transfers: Iterable[Transfer], *,
                        dry_run: bool = False) -> list[Union[Committed, Refused]]:
        """Submits a batch and returns each transfer's outcome, in order. Much faster than one call per transfer.

        Any error other than a refusal is raised, and the other transfers may have committed. Retry the whole batch;
        after a `WrongUsage`, first fix the transfer that it names. A dry run takes up to 128 transfers.
        """
        batch, path = list(transfers), write_target("transfers/batch", dry_run)
        answers = []
        for part in await self._convert(len(batch), lambda: _requests(batch, dry_run)):
            answers += await ask_many(self._gateways, self._timeout, path, part, dry_run=dry_run)
        return await self._convert(
            len(answers), lambda: [each if isinstance(each, Refused) else read(Committed, each) for each in answers])

    async def linked(self, transfers: Iterable[Transfer], *, id: Optional[str] = None, date: Optional[Day] = None,
                     metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Executes several transfers atomically. Each sees the balances left by the previous ones."""
        body = {"transfers": [leg_json(unforced(each), "linked") for each in transfers]}
        return await self._write("transfers/linked", body, id, metadata, dry_run, date)

    async def transaction(self, steps: Iterable[Step], *, id: Optional[str] = None, date: Optional[Day] = None,
                          metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Executes 1 to 128 steps in order, all or none.

        A step is a `Transfer`, `Draw`, `Sweep`, `NewHold`, `Adjust`, `Post`, `Void`, `Refund` or `Open`. An error names
        the `step` at fault, from 0.
        """
        body = {"steps": [step_json(each) for each in steps]}
        return await self._write("transactions", body, id, metadata, dry_run, date)

    async def refund(self, payment: str, amount: Optional[Amount] = None, memo: str = "", *, step: Optional[int] = None,
                     id: Optional[str] = None, asset: Optional[str] = None, date: Optional[Day] = None,
                     metadata: Optional[Metadata] = None, force: bool = False, dry_run: bool = False) -> Committed:
        """Refunds part of a payment or, if `amount` is omitted, all that has not been refunded yet.

        `step` selects one step of a transaction or one leg of linked transfers, from 0. Refunds can never total more
        than the original payment. `force` is for chargebacks, and works as in `transfer`.
        """
        body = {"amount": amount_text(amount), "memo": memo, "asset": asset, "step": step,
                "force": flag_json(force, False)}
        return await self._write(f"requests/{segment(payment)}/reverse", body, id, metadata, dry_run, date)

    reverse = refund

    async def credit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                     asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                     dry_run: bool = False) -> Committed:
        """Deposits money into an account from outside the ledger."""
        body = {"account": account, "amount": amount_text(amount), "memo": memo, "asset": asset}
        return await self._write("credits", body, id, metadata, dry_run, date)

    async def debit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                    asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                    dry_run: bool = False) -> Committed:
        """Withdraws money from an account to outside the ledger."""
        body = {"account": account, "amount": amount_text(amount), "memo": memo, "asset": asset}
        return await self._write("debits", body, id, metadata, dry_run, date)

    # Holds

    async def hold(self, from_: str, to: str, amount: Amount, seconds: int, memo: str = "", *, four_eyes: bool = False,
                   id: Optional[str] = None, asset: Optional[str] = None, metadata: Optional[Metadata] = None,
                   dry_run: bool = False) -> Committed:
        """Reserves money until the hold is posted, voided or expires. With `four_eyes`, someone else must post it."""
        body = {**transfer_json(Transfer(from_, to, amount, memo, asset=asset)), "expires_in_s": seconds,
                "four_eyes": four_eyes}
        return await self._write("holds", body, id, metadata, dry_run)

    async def post(self, hold: str, amount: Optional[Amount] = None, memo: str = "", *, id: Optional[str] = None,
                   asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                   final: bool = True, dry_run: bool = False) -> Committed:
        """Posts (captures) a hold in full or in part, and releases the remainder.

        With `final=False`, which needs an amount, the remainder stays held and can be posted later.
        """
        body = {"amount": amount_text(amount), "memo": memo, "asset": asset, "final": flag_json(final, True)}
        return await self._write(f"holds/{segment(hold)}/post", body, id, metadata, dry_run, date)

    async def adjust(self, hold: str, amount: Optional[Amount] = None, seconds: Optional[int] = None, *,
                     id: Optional[str] = None, asset: Optional[str] = None, metadata: Optional[Metadata] = None,
                     dry_run: bool = False) -> Committed:
        """Sets the amount that an open hold still reserves, the `seconds` from now until it expires, or both."""
        body = {"amount": amount_text(amount), "expires_in_s": seconds, "asset": asset}
        return await self._write(f"holds/{segment(hold)}/adjust", body, id, metadata, dry_run)

    async def void(self, hold: str, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                   dry_run: bool = False) -> Committed:
        """Voids a hold, releasing the reserved money."""
        return await self._write(f"holds/{segment(hold)}/void", {}, id, metadata, dry_run)

    # Accounts

    async def open(self, account: str, *, asset: Optional[str] = None, overdraft: Optional[Amount] = None,
                   id: Optional[str] = None, metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Opens an account. Pass `asset` if the ledger has several. `overdraft` is an amount or "unlimited"."""
        body = {"account": account, "asset": asset, "overdraft": amount_text(overdraft)}
        return await self._write("accounts", body, id, metadata, dry_run)

    async def annotate(self, account: str, metadata: Metadata, *, id: Optional[str] = None,
                       dry_run: bool = False) -> Committed:
        """Sets the given keys of an account's metadata. An empty value removes its key; other keys stay."""
        return await self._write(f"accounts/{segment(account)}/metadata", {}, id, metadata, dry_run)

    async def close_account(self, account: str, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                            dry_run: bool = False) -> Committed:
        """Closes an account that has no balance and no holds. `open` reopens it."""
        return await self._write(f"accounts/{segment(account)}/close", {}, id, metadata, dry_run)

    async def set_overdraft(self, account: str, overdraft: Amount, *, id: Optional[str] = None,
                            metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Sets how far an account may go below 0: an amount, 0 or "unlimited"."""
        body = {"overdraft": amount_text(overdraft)}
        return await self._write(f"accounts/{segment(account)}/overdraft", body, id, metadata, dry_run)

    async def freeze(self, account: str, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                     dry_run: bool = False) -> Committed:
        """Stops money from leaving an account. It can still receive money."""
        return await self._write(f"accounts/{segment(account)}/freeze", {}, id, metadata, dry_run)

    async def unfreeze(self, account: str, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                       dry_run: bool = False) -> Committed:
        """Lifts an account's freeze."""
        return await self._write(f"accounts/{segment(account)}/unfreeze", {}, id, metadata, dry_run)

    # The accounting period

    async def close_period(self, day: Day, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                           dry_run: bool = False) -> Committed:
        """Closes a past day and all days before it: no payment can have such a value date any more."""
        body = {"day": when_text(day)}
        return await self._write("period/close", body, id, metadata, dry_run)

    async def reopen_period(self, day: Day, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                            dry_run: bool = False) -> Committed:
        """Reopens a day and all days after it."""
        body = {"day": when_text(day)}
        return await self._write("period/reopen", body, id, metadata, dry_run)

    # Attestations

    async def attest(self, prefix: str, *, id: Optional[str] = None, metadata: Optional[Metadata] = None,
                     dry_run: bool = False) -> Committed:
        """Records the totals of the accounts whose names start with `prefix`. The result has `totals` and `as_of`.

        The receipt of its id is the quorum's statement of them, and `proof(account, at=as_of)` shows what was counted.
        """
        return await self._write("attestations", {"prefix": prefix}, id, metadata, dry_run)


def _requests(batch: Sequence[Transfer], dry_run: bool) -> list[list[dict[str, Any]]]:
    """The rows of each request of a batch."""
    rows = [guarded(transfer_json(unforced(each)), dry_run) for each in batch]
    if any("id" not in row for row in rows):
        raise ValueError("every transfer in a batch needs an id")
    # One part of a dry run would not see what the parts before it did.
    return [rows] if dry_run and rows else list(_parts(rows))


def _parts(rows: Sequence[dict[str, Any]]) -> Iterator[list[dict[str, Any]]]:
    """Splits a batch into requests that the gateway accepts."""
    part: list[dict[str, Any]] = []
    size = 0
    for row in rows:
        row_size = len(json.dumps(row))
        if part and (len(part) == BATCH_MAX or size + row_size > BATCH_BYTES_MAX):
            yield part
            part, size = [], 0
        part.append(row)
        size += row_size
    if part:
        yield part
