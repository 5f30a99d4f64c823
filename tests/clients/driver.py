"""Lets scenarios.py use the Python client that the argument names: `Bank` or `AsyncBank`.

Each line of input is a JSON array of a command and its arguments. Each line of output is the result, or an object with
the class and the id of an error.
"""

from __future__ import annotations

import asyncio
import inspect
import json
import sys
import threading
from typing import Any

import raftbank

IS_ASYNC = sys.argv[1] == "AsyncBank"


async def result(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


class Commands:
    bank: Any = None

    async def connect(self, urls: list[str], token: str, timeout_s: float) -> None:
        await self.close()
        self.bank = getattr(raftbank, sys.argv[1])(urls, token, timeout=timeout_s)

    async def pay(self, id: str, to: str, amount: str) -> bool:
        return (await result(self.bank.transfer("payer", to, amount, id=id))).duplicate

    async def pay_many(self, ids: list[str], to: str) -> list[bool]:
        outcomes = await result(self.bank.transfers([raftbank.Transfer("payer", to, 1, id=id) for id in ids]))
        return [each.duplicate for each in outcomes]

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
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *arguments = json.loads(line)
        try:
            reply = await getattr(commands, name)(*arguments)
        except raftbank.BankError as error:
            reply = {"error": type(error).__name__, "id": error.id}
        print(json.dumps(reply), flush=True)
    await commands.close()


asyncio.run(main())
