"""Batches of transfers. They travel in parts, and a bad row does not keep the others from being paid."""
import json
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, Optional, Union

from .answers import Committed, read
from .asking import Asked
from .client import write_target
from .errors import BankError, NotExecuted, Refused, Unknown
from .gateways import Gateways
from .inputs import Transfer, transfer_json, unforced
from .messages import Json, Request, Response
from .retry import Retries

# The most transfers in one request of a batch, and their size, which leaves room below the gateway's limit of 8 MiB.
BATCH_MAX = 1_000
BATCH_BYTES_MAX = 4 << 20
# A batch that exceeds a token's rate limit takes this share of it, so that the token's other calls do not starve.
RATE_SHARE = 0.9


class _Row(NamedTuple):
    asked: Asked
    body: Json
    size: int


class _SplitError(Exception):
    """The gateway has rejected a part as a whole, and may take smaller ones."""

    def __init__(self, rows_max: int) -> None:
        self.rows_max = rows_max


class Batch:
    """One call of `transfers`. Creating it checks the rows, and sends nothing."""

    def __init__(self, transfers: Sequence[Transfer], dry_run: bool, headers: Mapping[str, str]) -> None:
        self._rows = [_row(at, transfer, dry_run) for at, transfer in enumerate(transfers)]
        self._dry_run = dry_run
        self._headers = headers
        self._rows_per_s: Optional[int] = None
        # A row of the part at which the batch stopped, if the gateway has rejected that part for no row's fault.
        self._bystander: Optional[Asked] = None

    async def send(self, gateways: Gateways, timeout: float) -> None:
        """Each part has the whole `timeout`, so that a rate limit can slow a long batch down."""
        # One part of a dry run would not see what the parts before it did.
        parts = deque([self._rows] if self._dry_run and self._rows else _parts(self._rows, BATCH_MAX))
        while parts and self._bystander is None:
            part = parts.popleft()
            try:
                await self._send_part(gateways, timeout, part)
            except _SplitError as split:
                parts.extendleft(reversed(list(_parts(_open(part), split.rows_max))))
                continue
            if _open(part):
                break
            if parts and self._rows_per_s:
                await gateways.transport.sleep(len(part) / self._rows_per_s)
        for part in parts:
            for row in part:
                row.asked.skipped()

    def results(self) -> list[Union[Committed, Refused]]:
        """Raises an error with all `results`, unless every row was committed or refused."""
        outcomes = [row.asked.outcome for row in self._rows]
        results = [each if isinstance(each, BankError) else read(Committed, each) for each in outcomes]
        decided = [each for each in results if isinstance(each, (Committed, Refused))]
        if len(decided) < len(results):
            raise self._error(results)
        return decided

    async def _send_part(self, gateways: Gateways, timeout: float, part: Sequence[_Row]) -> None:
        bodies = {row.asked: row.body for row in part}
        path = write_target("transfers/batch", self._dry_run)

        def build(rows: Sequence[Asked]) -> Request:
            return Request(path, self._headers, {"transfers": [bodies[row] for row in rows]})

        await Retries(gateways, timeout, build, self._split_if_needed).settle(list(bodies))
        failed = (row for row in bodies if row.is_settled and isinstance(row.outcome, BankError))
        self._bystander = next((row for row in failed if not row.has_own_result), None)

    def _split_if_needed(self, rows: Sequence[Asked], answer: Response) -> None:
        # The gateway does not say which row it cannot parse, so halving finds it.
        blames_content = answer.status == 413 or answer.body.get("code") == "bad_json"
        if blames_content and len(rows) > 1 and not self._dry_run:
            limit = answer.body.get("transfers_max", 0)
            if not 0 < limit < len(rows):
                raise _SplitError((len(rows) + 1) // 2)
            self._rows_per_s = max(int(limit * RATE_SHARE), 1)
            raise _SplitError(self._rows_per_s)
        rows[0].has_own_result |= blames_content and len(rows) == 1

    def _error(self, results: list[Union[Committed, BankError]]) -> BankError:
        """A bad row is named only once every good one is decided."""
        errors = {at: each for at, each in enumerate(results)
                  if isinstance(each, BankError) and not isinstance(each, Refused)}

        def urgency(at: int) -> tuple[bool, bool, bool]:
            error = errors[at]
            return isinstance(error, Unknown), self._rows[at].asked is self._bystander, isinstance(error, NotExecuted)

        at = max(errors, key=urgency)
        cause = errors[at]
        if self._rows[at].asked is self._bystander and not isinstance(cause, Unknown):
            error = type(cause)(cause.message, cause.code)
        else:
            error = type(cause)(f"transfer {at} ({cause.id}): {cause.message}", cause.code, cause.id)
            error.account = cause.account
        was_sent = any(row.asked.has_made_contact for row in self._rows)
        if was_sent:
            error.results = results
        if was_sent and not self._dry_run:
            committed = sum(isinstance(each, Committed) for each in results)
            unknown = sum(isinstance(each, Unknown) for each in results)
            error.message += (f". In the whole batch, {committed} of the {len(results)} transfers are committed"
                              f"{f' and {unknown} more may be' if unknown else ''}; see `results`")
        return error


def _row(at: int, transfer: Transfer, dry_run: bool) -> _Row:
    try:
        body = transfer_json(unforced(transfer))
        if "id" not in body:
            raise ValueError("every transfer in a batch needs an id")
        size = len(json.dumps(body))
    except (TypeError, ValueError) as error:
        error.args = (f"transfer {at} ({transfer.id}): {error}",)
        raise
    return _Row(Asked(body["id"], dry_run), body, size)


def _open(rows: Sequence[_Row]) -> list[_Row]:
    return [row for row in rows if not row.asked.is_settled]


def _parts(rows: Sequence[_Row], rows_max: int) -> Iterator[list[_Row]]:
    part: list[_Row] = []
    size = 0
    for row in rows:
        if part and (len(part) == rows_max or size + row.size > BATCH_BYTES_MAX):
            yield part
            part = []
            size = 0
        part.append(row)
        size += row.size
    if part:
        yield part
