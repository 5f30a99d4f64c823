"""The blocking client. It has no rules of its own: it runs the methods of `AsyncBank` on blocking sockets."""
import copy
import ssl
from collections.abc import Mapping, Sequence
from typing import Optional, TypeVar, Union, overload

from .answers import Account, Balance
from .async_bank import AsyncBank
from .blocking import blocking, iterating, streaming
from .blocking_transport import BlockingTransport, finish
from .inputs import Amount, Transfer, When
from .transport import Transport

__all__ = ["Amount", "Bank", "Transfer"]

Self = TypeVar("Self", bound="Bank")


class Bank:
    """A client for a raftbank gateway. Given a list of URLs of one cluster, it fails over between them.

    Every write takes an `id`, its idempotency key: the ledger executes each id at most once, and ids never expire. If
    you omit it, a random one is generated and included in the result and in every error. A call retries with the same
    id for up to `timeout` seconds, then returns a result or raises a `BankError`.

    Every write also takes `metadata`, up to 16 pairs of text, and `dry_run`. A dry run returns or raises what the write
    would, but records nothing and leaves the id free.

    Methods that move money take a value `date`, and an `asset` such as "EUR". If the amount would be in a different
    asset, nothing is executed.

    `cluster` is the id that `bankctl status` shows. Gateways of any other cluster execute nothing for this client.
    Without it, the client stays with the first cluster that it reaches, and refuses to write if its gateways serve
    different clusters.

    `insecure_plaintext` allows http:// beyond loopback, for a development ledger in another container.

    A Bank is thread-safe. It keeps one connection for each concurrent call.
    """

    def __init__(self, url: Union[str, Sequence[str]], token: str, *, timeout: float = 30.0,
                 tls: Optional[ssl.SSLContext] = None, insecure_plaintext: bool = False,
                 cluster: Optional[str] = None) -> None:
        self._core = _Core(url, token, timeout=timeout, tls=tls, insecure_plaintext=insecure_plaintext, cluster=cluster)

    def with_headers(self: Self, headers: Mapping[str, str]) -> Self:
        """Returns a view of this client whose calls also send these HTTP headers, such as `traceparent`.

        A view is cheap, because it shares the client's connections. Closing a view does nothing.
        """
        view = copy.copy(self)
        view._core = self._core.with_headers(headers)
        return view

    def with_timeout(self: Self, timeout: float) -> Self:
        """Returns a view of this client, like `with_headers`, whose calls retry for up to `timeout` seconds."""
        view = copy.copy(self)
        view._core = self._core.with_timeout(timeout)
        return view

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = blocking(AsyncBank.close)

    # Writes

    transfer = blocking(AsyncBank.transfer)
    draw = blocking(AsyncBank.draw)
    sweep = blocking(AsyncBank.sweep)
    transfers = blocking(AsyncBank.transfers)
    linked = blocking(AsyncBank.linked)
    transaction = blocking(AsyncBank.transaction)
    refund = blocking(AsyncBank.refund)
    reverse = refund
    deposit = blocking(AsyncBank.deposit)
    credit = deposit
    withdraw = blocking(AsyncBank.withdraw)
    debit = withdraw
    hold = blocking(AsyncBank.hold)
    capture = blocking(AsyncBank.capture)
    capture_all = blocking(AsyncBank.capture_all)
    post = blocking(AsyncBank.post)
    adjust = blocking(AsyncBank.adjust)
    void = blocking(AsyncBank.void)
    open = blocking(AsyncBank.open)
    annotate = blocking(AsyncBank.annotate)
    close_account = blocking(AsyncBank.close_account)
    set_overdraft = blocking(AsyncBank.set_overdraft)
    freeze = blocking(AsyncBank.freeze)
    unfreeze = blocking(AsyncBank.unfreeze)
    close_period = blocking(AsyncBank.close_period)
    reopen_period = blocking(AsyncBank.reopen_period)
    attest = blocking(AsyncBank.attest)

    # Reads

    @overload
    def balance(self, account: str) -> Balance: ...

    @overload
    def balance(self, account: str, *, at: When) -> Account: ...

    def balance(self, account: str, *, at: Optional[When] = None) -> Account:
        """Returns an account's balance, reflecting every write acknowledged before the call, or as it was `at`."""
        # Spelled out, because `blocking` would lose the overloads.
        return finish(self._core.balance(account) if at is None else self._core.balance(account, at=at))

    accounts = iterating(AsyncBank.accounts)
    trial_balance = blocking(AsyncBank.trial_balance)
    totals = blocking(AsyncBank.totals)
    assets = blocking(AsyncBank.assets)
    holds = iterating(AsyncBank.holds)
    get_hold = blocking(AsyncBank.get_hold)
    history = iterating(AsyncBank.history)
    history_page = blocking(AsyncBank.history_page)
    statement = blocking(AsyncBank.statement)
    statement_pages = iterating(AsyncBank.statement_pages)
    turnover = iterating(AsyncBank.turnover)
    search = iterating(AsyncBank.search)
    search_page = blocking(AsyncBank.search_page)
    export = blocking(AsyncBank.export)
    period = blocking(AsyncBank.period)
    today = blocking(AsyncBank.today)
    request = blocking(AsyncBank.request)
    receipt = blocking(AsyncBank.receipt)
    receipt_link = blocking(AsyncBank.receipt_link)
    receipt_request = blocking(AsyncBank.receipt_request)
    keys = blocking(AsyncBank.keys)
    proof = blocking(AsyncBank.proof)
    checkpoint = blocking(AsyncBank.checkpoint)
    consistency = blocking(AsyncBank.consistency)
    status = blocking(AsyncBank.status)
    events = streaming(AsyncBank.events)


class _Core(AsyncBank):
    def _new_transport(self, tls: Optional[ssl.SSLContext]) -> Transport:
        return BlockingTransport(tls)
