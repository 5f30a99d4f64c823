"""What only `AsyncBank` does: its HTTP, concurrency and cancellation. Its rules are those that `Bank` is tested for."""
import asyncio
import importlib.util
import inspect
import subprocess
import sys
import threading
import unittest
from collections.abc import Awaitable, Callable
from typing import Any
from unittest import mock

import test_asking
import test_edges
import test_events
import test_failover
from cluster import ROOT, TIMEOUT_S, Cluster, needs_programs
from raftbank import AsyncBank, Bank, NotExecuted
from server import Server, answer, done
from test_events import event, stream

needs_extra = unittest.skipUnless(importlib.util.find_spec("h11"), "needs the extra `async`: pip install h11")


async def until(is_met: Callable[[], object]) -> None:
    for _ in range(TIMEOUT_S * 100):
        if is_met():
            return
        await asyncio.sleep(0.01)
    raise TimeoutError


class Silence:
    """A step that sends `start`, and then nothing until the client hangs up."""

    def __init__(self, start: Callable[[Any], None] = lambda _: None) -> None:
        self._start, self.begun, self.ended = start, threading.Event(), threading.Event()

    def __call__(self, handler: Any) -> None:
        self._start(handler)
        self.begun.set()
        try:
            handler.rfile.read()
        except ConnectionError:
            handler.close_connection = True
        self.ended.set()


class Interface(unittest.TestCase):
    def test_both_clients_have_the_same_methods_and_arguments(self) -> None:
        def methods(kind: type) -> dict[str, object]:
            return {name: list(inspect.signature(method).parameters.values())[1:]
                    for name, method in inspect.getmembers(kind) if name == "__init__" or not name.startswith("_")}
        self.assertEqual(methods(AsyncBank), methods(Bank))
        self.assertNotIsInstance(mock.create_autospec(Bank).transfer, mock.AsyncMock)

    def test_only_the_async_client_needs_the_extra(self) -> None:
        code = "from raftbank import *; Bank('http://localhost', 't').close(); AsyncBank('http://localhost', 't')"
        result = subprocess.run([sys.executable, "-S", "-c", code], cwd=ROOT / "clients/python", text=True,
                                capture_output=True, timeout=TIMEOUT_S)
        self.assertRegex(result.stderr, r"ImportError: AsyncBank needs .*raftbank\[async\]")

    def test_a_blocking_iterator_outlives_the_loop_that_it_began_in(self) -> None:
        page = answer(200, {"accounts": [{"account": name, "balance": "0"} for name in "ab"], "next": None})
        with Server(page) as server, Bank(server.url, "secret") as bank:
            accounts = bank.accounts()

            async def begin() -> None:
                next(accounts)
            asyncio.run(begin())
            self.assertEqual([each.account for each in accounts], ["b"])


@needs_extra
class Http(unittest.TestCase):
    """Runs the tests of `Bank` that depend on the transport, with an `AsyncBank` inside."""

    def setUp(self) -> None:
        loop = asyncio.new_event_loop()
        self.addCleanup(loop.close)
        self.addCleanup(loop.run_until_complete, asyncio.sleep(0))

        def finish(call: Awaitable[object]) -> object:
            return loop.run_until_complete(call)

        for patch in [mock.patch("raftbank.bank._Core", AsyncBank), mock.patch("raftbank.blocking.finish", finish)]:
            patch.start()
            self.addCleanup(patch.stop)

    test_drip = test_asking.Asking.test_an_answer_that_drips_ends_in_time
    test_unreachable = test_asking.Asking.test_nobody_there_is_not_executed
    test_lost = test_asking.Asking.test_only_a_decision_settles_what_is_unknown
    test_stale = test_asking.Connections.test_a_connection_that_the_server_closed_makes_nothing_unknown
    test_tls = test_asking.Connections.test_a_certificate_that_is_not_trusted_is_told_at_once
    test_early_answer = test_edges.Sending.test_an_early_answer_over_tls_is_read
    test_cut_file = test_failover.Safety.test_an_export_that_is_cut_off_or_is_a_web_page_is_fetched_again
    test_cut_stream = test_events.Events.test_whatever_breaks_each_comes_once


@needs_extra
class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)

    async def test_a_cancelled_call_frees_its_connection_and_its_turn(self) -> None:
        silence = Silence()
        with Server(silence, done("c")) as server, mock.patch("raftbank.asyncio_transport.CALLS_MAX", 1):
            async with AsyncBank(server.url, "secret") as bank:
                sent, queued = (asyncio.create_task(bank.credit("ada", 1, id=id)) for id in "ab")
                await until(silence.begun.is_set)
                with mock.patch.object(bank, "_timeout", 0.01), self.assertRaises(NotExecuted):
                    await bank.credit("ada", 1, id="late")
                sent.cancel()
                queued.cancel()
                await until(silence.ended.is_set)
                for _ in range(2):
                    await bank.credit("ada", 1, id="c")
                self.assertTrue(sent.cancelled() and queued.cancelled())
                self.assertEqual((server.keys(), server.connections), (["a", "c", "c"], 2))

    async def test_a_cancelled_wait_loses_no_event_and_a_break_hangs_up(self) -> None:
        first, second = Silence(stream(event(1), event(2)[:50])), Silence(stream(event(2)))
        with Server(first, second) as server:
            async with AsyncBank(server.url, "secret") as bank:
                events = bank.events()
                await events.__anext__()
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(events.__anext__(), 0.01)
                await until(first.ended.is_set)
                self.assertEqual(((await events.__anext__()).height, server.seen[1][2]["Last-Event-ID"]), (2, "1-0"))
                second.ended.clear()
                async for _ in bank.events():
                    break
                await until(second.ended.is_set)

    @needs_programs
    async def test_hundreds_of_calls_beside_idle_streams(self) -> None:
        with Cluster("-n", "1", "--accounts", "ada:600,shop:0,idle:0") as cluster:
            async with AsyncBank(cluster.url, cluster.token, timeout=TIMEOUT_S) as bank:
                async def listen() -> list[str]:
                    return [each.id async for each in bank.events(account="idle") if each.movements]

                listeners = asyncio.gather(*(listen() for _ in range(100)))
                await asyncio.gather(*(bank.transfer("ada", "shop", 1) for _ in range(600)))
                self.assertEqual(sum([each.change async for each in bank.history("shop")]), 600)
            self.assertEqual(await asyncio.wait_for(listeners, TIMEOUT_S), [[]] * 100)
