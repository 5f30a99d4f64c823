"""The same as go/load, for the Python client that the first argument names: `Bank` or `AsyncBank`."""

from __future__ import annotations

import asyncio
import random
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import raftbank

KIND, URLS, TOKEN = sys.argv[1:4]
CALLERS, ACCOUNTS, TIMEOUT_MS = map(int, sys.argv[4:])
BANK = getattr(raftbank, KIND)(URLS.split(","), TOKEN, timeout=TIMEOUT_MS / 1000)
TIMED_OUT = raftbank.Unknown, raftbank.NotExecuted


def pay() -> Any:
    payer = random.randrange(ACCOUNTS)
    payee = (payer + 4 + 2 * random.randrange(1000)) % ACCOUNTS
    return BANK.transfer(f"user:{payer:06}", f"user:{payee:06}", "10.00", id=f"{random.getrandbits(128):032x}")


def blocking_caller(until: float) -> Counter[str]:
    counts: Counter[str] = Counter()
    while time.monotonic() < until:
        try:
            pay()
            counts["paid"] += 1
        except TIMED_OUT:
            counts["failed"] += 1
    return counts


async def async_caller(until: float) -> Counter[str]:
    counts: Counter[str] = Counter()
    while time.monotonic() < until:
        try:
            await pay()
            counts["paid"] += 1
        except TIMED_OUT:
            counts["failed"] += 1
    return counts


async def main() -> None:
    with ThreadPoolExecutor(CALLERS) as threads:
        for line in sys.stdin:
            start = time.monotonic()
            cpu_before = time.process_time()
            deadlines = [start + int(line)] * CALLERS
            is_async = KIND == "AsyncBank"
            each = await asyncio.gather(*map(async_caller, deadlines)) if is_async else threads.map(
                blocking_caller, deadlines)
            counts = sum(each, Counter())
            cpu_us = 1e6 * (time.process_time() - cpu_before)
            print(counts["paid"], counts["failed"], time.monotonic() - start, cpu_us, flush=True)


asyncio.run(main())
