"""The asynchronous client, with its writes. Its reads are in `reports`. `Bank` runs the same methods."""
from collections.abc import Iterable
from typing import Optional, Union

from .answers import Committed
from .batch import Batch
from .client import segment
from .errors import Refused
from .inputs import (
    OMITTED,
    Amount,
    Day,
    Draw,
    Metadata,
    Sources,
    Step,
    Sweep,
    Transfer,
    amount_text,
    captured_amount,
    flag_json,
    given,
    leg_json,
    sources_json,
    step_json,
    transfer_json,
    unforced,
    when_text,
)
from .reports import Reports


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

        Any error other than a refusal is raised. Its class describes the row with its `id`, and its `results` has the
        outcome of every row: after a bad row, all the others have been executed. It is safe to retry the whole batch.
        A dry run takes up to 128 transfers.
        """
        rows = list(transfers)
        batch = await self._convert(len(rows), lambda: Batch(rows, dry_run, self._headers))
        await batch.send(self._gateways, self._timeout)
        return await self._convert(len(rows), batch.results)

    async def linked(self, transfers: Iterable[Transfer], *, id: Optional[str] = None, date: Optional[Day] = None,
                     metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Executes several transfers atomically. Each sees the balances left by the previous ones."""
        body = {"transfers": [leg_json(unforced(each), "linked") for each in transfers]}
        return await self._write("transfers/linked", body, id, metadata, dry_run, date)

    async def transaction(self, steps: Iterable[Step], *, id: Optional[str] = None, date: Optional[Day] = None,
                          metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Executes 1 to 128 steps in order, all or none.

        A step is a `Transfer`, `Draw`, `Sweep`, `NewHold`, `Adjust`, `Capture`, `CaptureAll`, `Void`, `Refund` or
        `Open`. An error names the `step` at fault, from 0.
        """
        body = {"steps": [step_json(each) for each in steps]}
        return await self._write("transactions", body, id, metadata, dry_run, date)

    async def refund(self, payment: str, amount: Amount = OMITTED, memo: str = "", *, step: int = OMITTED,
                     id: Optional[str] = None, asset: Optional[str] = None, date: Optional[Day] = None,
                     metadata: Optional[Metadata] = None, force: bool = False, dry_run: bool = False) -> Committed:
        """Refunds part of a payment or, if `amount` is omitted, all that has not been refunded yet.

        `step` selects one step of a transaction or one leg of linked transfers, from 0. Refunds can never total more
        than the original payment. `force` is for chargebacks, and works as in `transfer`.
        """
        body = {"amount": amount_text(given("amount", amount)), "memo": memo, "asset": asset,
                "step": given("step", step), "force": flag_json(force, False)}
        return await self._write(f"requests/{segment(payment)}/reverse", body, id, metadata, dry_run, date)

    reverse = refund

    async def deposit(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                      asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                      dry_run: bool = False) -> Committed:
        """Deposits money into an account from outside the ledger."""
        body = {"account": account, "amount": amount_text(amount), "memo": memo, "asset": asset}
        return await self._write("credits", body, id, metadata, dry_run, date)

    credit = deposit

    async def withdraw(self, account: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                       asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                       dry_run: bool = False) -> Committed:
        """Withdraws money from an account to outside the ledger."""
        body = {"account": account, "amount": amount_text(amount), "memo": memo, "asset": asset}
        return await self._write("debits", body, id, metadata, dry_run, date)

    debit = withdraw

    # Holds

    async def hold(self, from_: Sources, to: str, amount: Amount, seconds: int, memo: str = "", *,
                   four_eyes: bool = False, id: Optional[str] = None, asset: Optional[str] = None,
                   metadata: Optional[Metadata] = None, dry_run: bool = False) -> Committed:
        """Reserves money until the hold is captured, voided or expires. `four_eyes` lets only others capture it.

        `from_` may list up to 8 accounts, which give in order, as in `draw`.
        """
        body = {**transfer_json(Transfer("", to, amount, memo, asset=asset)), "from": sources_json(from_),
                "expires_in_s": seconds, "four_eyes": four_eyes}
        return await self._write("holds", body, id, metadata, dry_run)

    async def capture(self, hold: str, amount: Amount, memo: str = "", *, id: Optional[str] = None,
                      asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                      final: bool = True, dry_run: bool = False) -> Committed:
        """Pays an amount of a hold, and releases the remainder. With `final=False`, the remainder stays held."""
        return await self.post(hold, captured_amount(amount), memo, id=id, asset=asset, date=date, metadata=metadata,
                               final=final, dry_run=dry_run)

    async def capture_all(self, hold: str, *, memo: str = "", id: Optional[str] = None, asset: Optional[str] = None,
                          date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                          dry_run: bool = False) -> Committed:
        """Pays all that a hold still reserves."""
        return await self.post(hold, memo=memo, id=id, asset=asset, date=date, metadata=metadata, dry_run=dry_run)

    async def post(self, hold: str, amount: Amount = OMITTED, memo: str = "", *, id: Optional[str] = None,
                   asset: Optional[str] = None, date: Optional[Day] = None, metadata: Optional[Metadata] = None,
                   final: bool = True, dry_run: bool = False) -> Committed:
        """The older name of `capture`. Without an amount, it pays all that the hold still reserves."""
        body = {"amount": amount_text(given("amount", amount)), "memo": memo, "asset": asset,
                "final": flag_json(final, True)}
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
        """Records the totals of the accounts under `prefix`, or of all for "*". The result has `totals` and `as_of`.

        The receipt of its id is the quorum's statement of them, and `proof(account, at=as_of)` shows what was counted.
        """
        return await self._write("attestations", {"prefix": prefix}, id, metadata, dry_run)
