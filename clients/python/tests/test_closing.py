"""Closing a client or a stream ends `events()`, whatever that is waiting for."""
import asyncio
import socket
import ssl
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack
from unittest import mock

from cluster import TIMEOUT_S, wait_for
from raftbank import AsyncBank, Bank
from server import Server, problem
from test_async import Silence, needs_extra
from test_events import event, stream

FOREVER_S = 100 * TIMEOUT_S
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


class Closing(unittest.TestCase):
    def waits(self) -> Iterator[tuple[str, Callable[[], object]]]:
        """For an event, a response, a retry and a handshake: a URL, and a call that returns once the client waits."""
        for silence in [Silence(stream(b":\n\n")), Silence()]:
            with Server(silence) as server:
                yield server.url, lambda begun=silence.begun: begun.wait(TIMEOUT_S)
                self.assertTrue(silence.ended.wait(TIMEOUT_S))
        with Server(problem(503, "no_leader")) as server, mock.patch("raftbank.schedule.PAUSE_S", FOREVER_S), \
                self.assertLogs("raftbank") as logs:
            yield server.url, lambda: wait_for("the pause", lambda: logs.records)
        with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
            yield f"https://127.0.0.1:{listener.getsockname()[1]}", lambda: stack.enter_context(listener.accept()[0])

    def test_from_another_thread(self) -> None:
        for closes_client in (True, False):
            for url, wait in self.waits():
                bank, heard = Bank(url, "secret", tls=TLS), Future()
                events = bank.events(silence=FOREVER_S)
                threading.Thread(target=lambda to=heard, of=events: to.set_result(list(of)), daemon=True).start()
                wait()
                (bank if closes_client else events).close()
                self.assertEqual(heard.result(TIMEOUT_S), [])

    @needs_extra
    def test_from_another_task(self) -> None:
        async def close(url: str, wait: Callable[[], object]) -> None:
            async with AsyncBank(url, "secret", tls=TLS) as bank:
                waiting = asyncio.create_task(bank.events(silence=FOREVER_S).__anext__())
                await asyncio.to_thread(wait)
            with self.assertRaises(StopAsyncIteration):
                await asyncio.wait_for(waiting, TIMEOUT_S)

        for url, wait in self.waits():
            asyncio.run(close(url, wait))

    def test_later_streams_work_and_a_poll_is_not_cut_short(self) -> None:
        caught_up = b'event: caught_up\ndata: {"height":2}\n\n'
        with Server(stream(event(1) + event(2) + caught_up)) as server:
            with Bank(server.url, "secret") as bank:
                following, poll = bank.events(), bank.events(follow=False)
                self.assertEqual(next(following), next(poll))
            self.assertEqual((len(list(following)), len(list(poll)), next(bank.events()).height), (0, 1, 1))
