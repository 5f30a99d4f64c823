"""Lets scenarios.py use the Python client that the argument names: `Bank` or `AsyncBank`.

Each line of input is a JSON array of a command and its arguments. Each line of output is the result, or an object with
the class and the id of an error.
"""

from __future__ import annotations

import asyncio
import inspect
import json
import logging.handlers
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest import mock

import raftbank

IS_ASYNC = sys.argv[1] == "AsyncBank"


async def result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def items(values: Any) -> list[Any]:
    return [each async for each in values] if IS_ASYNC else list(values)


class Impatience(BaseException):
    """Like a task queue's time limit, or Ctrl-C."""


def interrupt(*_: object) -> None:
    raise Impatience


async def impatiently(call: Callable[[], Any], seconds: float) -> None:
    with suppress(Impatience, asyncio.TimeoutError):
        if IS_ASYNC:
            await asyncio.wait_for(call(), seconds)
        else:
            signal.signal(signal.SIGALRM, interrupt)
            signal.setitimer(signal.ITIMER_REAL, seconds)
            call()
            signal.setitimer(signal.ITIMER_REAL, 0)


class Commands:
    bank: Any = None
    options: dict[str, str] | None = None

    async def expect_cluster(self, id: str) -> None:
        self.options = {"cluster": id}

    async def connect(self, urls: list[str], token: str, timeout_s: float) -> None:
        await self.close()
        self.new_client = lambda: getattr(raftbank, sys.argv[1])(urls, token, timeout=timeout_s, **self.options or {})
        self.bank = self.new_client()

    async def pay(self, id: str, to: str, amount: str) -> bool:
        return (await result(self.bank.transfer("payer", to, amount, id=id))).duplicate

    async def pay_many(self, ids: list[str], to: str) -> list[bool]:
        outcomes = await result(self.bank.transfers([raftbank.Transfer("payer", to, 1, id=id) for id in ids]))
        return [each.duplicate for each in outcomes]

    async def checkout(self, orders: list[str], shop: str, fees: str) -> None:
        for order in orders:
            await result(self.bank.hold("payer", shop, 10, 600, id=order))
            steps = [raftbank.Capture(order, 8), raftbank.Transfer(shop, fees, 1)]
            await result(self.bank.transaction(steps, id=f"{order}:capture"))
            await result(self.bank.refund(f"{order}:capture", 3, step=0, id=f"{order}:refund"))

    async def fail_batch(self, rows: list[dict[str, Any]]) -> dict[str, Any] | None:
        try:
            await result(self.bank.transfers([raftbank.Transfer("payer", **row) for row in rows]))
        except Exception as error:
            results = getattr(error, "results", None)
            return {"error": type(error).__name__, "id": getattr(error, "id", None), "message": str(error),
                    "results": results and [(each.id, type(each).__name__) for each in results]}
        return None

    async def overdraw(self, id: str, to: str) -> tuple[bool | None, str] | None:
        try:
            await self.pay(id, to, "999999")
        except raftbank.Refused as error:
            return getattr(error, "duplicate", None), str(error)
        return None

    async def pay_impatiently(self, id: str, to: str, seconds: float) -> None:
        await impatiently(lambda: self.bank.transfer("payer", to, 1, id=id), seconds)

    async def pay_while_polling(self, id: str, to: str, earlier: str) -> bool:
        """Asks for the receipt of an earlier payment every 50 ms, until this one has ended."""
        paying = self.pay(id, to, "1") if IS_ASYNC else asyncio.to_thread(asyncio.run, self.pay(id, to, "1"))
        payment = asyncio.ensure_future(paying)
        while not (await asyncio.wait([payment], timeout=0.05))[0]:
            await result(self.bank.receipt(earlier))
        return payment.result()

    async def listen_impatiently(self, seconds: float) -> None:
        events = self.bank.events()
        await impatiently(events.__anext__ if IS_ASYNC else events.__next__, seconds)

    async def read_concurrently(self, count: int) -> None:
        with ThreadPoolExecutor(count) as threads:
            await asyncio.gather(*map(result, list(threads.map(self.bank.balance, ["payer"] * count))))

    async def read_with_new_clients(self, count: int) -> None:
        for _ in range(count):
            await result(self.new_client().balance("payer"))

    async def resolve(self, addresses: list[str], seconds: float) -> None:
        def look_up(host: str, port: int, *_: object, **__: object) -> list[Any]:
            time.sleep(seconds if host == "localhost" else 0)
            found = addresses if host == "localhost" else [host]
            return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, port)) for address in found]

        mock.patch("socket.getaddrinfo", look_up).start()

    async def delay_connecting(self, far: str, seconds: float) -> None:
        def delayed(sock: socket.socket, address: tuple[str, int], connect: Any = socket.socket.connect) -> None:
            time.sleep(seconds if address[0] == far else 0)
            connect(sock, address)

        mock.patch("socket.socket.connect", delayed).start()

    async def skip_time(self, seconds: float) -> None:
        mock.patch("time.time", lambda now=time.time: now() + seconds).start()

    async def pay_after_freezing(self, file: str, *payment: str) -> bool:
        Path(file).touch()
        while Path(file).exists():
            time.sleep(0.01)
        return await self.pay(*payment)

    async def pay_with_headers(self, id: str, to: str, headers: dict[str, str]) -> str | None:
        with suppress(ValueError):
            return json.dumps((await result(self.bank.with_headers(headers).transfer("payer", to, 1, id=id))).raw)
        return None

    async def is_stale(self, id: str) -> bool:
        return (await result(self.bank.request(id))).stale

    async def record_log(self) -> None:
        self.log = logging.handlers.BufferingHandler(1_000)
        logging.getLogger("raftbank").addHandler(self.log)

    async def warnings(self) -> list[str]:
        return [record.getMessage() for record in self.log.buffer]

    async def statement(self, account: str) -> str:
        return str((await result(self.bank.statement(account))).closing)

    async def sweep(self, id: str, from_: str, to: str) -> None:
        await result(self.bank.sweep(from_, to, id=id))

    async def balance_at(self, account: str, height: int) -> str:
        return str((await result(self.bank.balance(account, at=height))).balance)

    async def holds_of(self, account: str) -> int | None:
        with suppress(ValueError):
            return len(await items(self.bank.holds(account)))
        return None

    async def poll(self, account: str, cursor: str | None) -> tuple[list[str], str]:
        events = self.bank.events(cursor, account=account, follow=False)
        ids = [event.id for event in await items(events)]
        return ids, events.cursor

    async def facts(self, hold_id: str, payment: str) -> list[str]:
        hold = await result(self.bank.get_hold(hold_id))
        event = await self.events.__anext__() if IS_ASYNC else next(self.events)
        [refund] = (await result(self.bank.request(payment))).refunds
        return [hold.not_by, hold.metadata["order"], event.hold_metadata["order"], refund.id, str(refund.amount)]

    async def export(self) -> str:
        return await result(self.bank.export("csv"))

    async def subscribe(self, account: str, height: int) -> None:
        self.events = self.bank.events(account=account, from_=height)

    async def next_event(self) -> str | None:
        try:
            return (await self.events.__anext__() if IS_ASYNC else next(self.events)).id
        except (StopIteration, StopAsyncIteration):
            return None

    async def close_soon(self) -> None:
        if IS_ASYNC:
            asyncio.get_running_loop().call_later(0.1, asyncio.ensure_future, self.close())
        else:
            threading.Timer(0.1, self.bank.close).start()

    async def close(self) -> None:
        if self.bank:
            await result(self.bank.close())


async def main() -> None:
    commands = Commands()
    logging.getLogger("raftbank").addHandler(logging.NullHandler())
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *arguments = json.loads(line)
        try:
            reply = await getattr(commands, name)(*arguments)
        except raftbank.BankError as error:
            reply = {"error": type(error).__name__, "id": error.id}
        print(json.dumps(reply), flush=True)
    await commands.close()


asyncio.run(main())
