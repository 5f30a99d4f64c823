"""Ids, stated assets, refusals, proxies and cursors."""
import itertools
import json
import pathlib
import pickle
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from decimal import Decimal
from unittest import mock

from cluster import Cluster, needs_programs
from raftbank import Bank, Refused, Transfer, WrongUsage
from raftbank.blocking_transport import _Stream
from server import Server, answer, done, problem
from test_events import event, stream, take

HASH = "ab" * 32


def cursors(server: Server) -> list[str]:
    return [headers.get("Last-Event-ID") for _, _, headers, _ in server.seen]


class Sending(unittest.TestCase):
    def test_an_id_that_would_change_on_the_way_is_not_sent(self) -> None:
        with Server(done("17")) as server, Bank(server.url, "secret") as bank:
            for id in [17, b"17", 0]:
                with self.subTest(id=id):
                    self.assertRaises(TypeError, bank.transfer, "alice", "shop", 1, id=id)
                    self.assertRaises(TypeError, bank.transfers, [Transfer("alice", "shop", 1, id=id)])
            for id in ["17 ", " 17", "17\n", '"17"', "", "größe", "€", "x" * 65]:
                with self.subTest(id=id), self.assertRaises(WrongUsage) as caught:
                    bank.void("room", id=id)
                self.assertEqual(caught.exception.code, "bad_id")
            self.assertEqual(server.seen, [])

    def test_the_rate_limit_of_a_proxy_is_waited_out(self) -> None:
        with Server(answer(429, b"<html>nginx</html>"), done("x")) as server, Bank(server.url, "secret") as bank:
            self.assertEqual(bank.transfer("alice", "shop", 1, id="x").height, 7)
            self.assertEqual(server.keys(), ["x", "x"])

    @unittest.skipUnless(shutil.which("openssl"), "openssl makes the certificate")
    def test_an_early_answer_over_tls_is_read(self) -> None:
        def refuse(listener: socket.socket) -> None:
            with listener.accept()[0] as client:
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                client.recv(4096)
                body = json.dumps({"status": 413, "code": "bad_body", "detail": "too long"}).encode()
                head = f"HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
                client.sendall(head.encode() + body)

        with tempfile.TemporaryDirectory() as folder:
            key, certificate = pathlib.Path(folder, "key.pem"), pathlib.Path(folder, "certificate.pem")
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bank", "-addext",
                            "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                           check=True, capture_output=True)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, key)
            trusted = ssl.create_default_context(cafile=certificate)
        with context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener:
            for _request in ("status", "transfer"):
                threading.Thread(target=refuse, args=(listener,), daemon=True).start()
            bank = Bank(f"https://127.0.0.1:{listener.getsockname()[1]}", "secret", tls=trusted, timeout=10)
            with self.assertRaises(WrongUsage) as caught:
                bank.transfer("alice", "shop", 1, "x" * 20_000_000)
        self.assertEqual(caught.exception.code, "bad_body")

    def test_an_answer_is_read_after_a_plain_tls_error_while_sending(self) -> None:
        send = _Stream.send_collected

        async def send_and_fail(*arguments) -> None:
            await send(*arguments)
            raise ssl.SSLError(5, "[SYS] unknown error")

        with Server(done("x")) as server, Bank(server.url, "secret", timeout=10) as bank:
            with mock.patch.object(_Stream, "send_collected", send_and_fail):
                self.assertEqual(bank.transfer("alice", "shop", 1, id="x").height, 7)
            self.assertEqual(server.keys(), ["x"])


class Cursors(unittest.TestCase):
    def test_the_greeting_moves_the_cursor_and_is_no_event(self) -> None:
        ready = f'id: 7-0-{HASH}\nevent: ready\ndata: {{"height":7}}\n\n'.encode()
        gone = b'event: unavailable\ndata: {"detail":"no quorum"}\n\n'
        with Server(stream(ready, gone), stream(gone), stream(event(8))) as server:
            self.assertEqual([each.id for each in take(server, 1, after="7-0")], ["order-8"])
            self.assertEqual(cursors(server), ["7-0", f"7-0-{HASH}", f"7-0-{HASH}"])

    def test_the_hash_is_never_dropped(self) -> None:
        for code in ("bad_cursor", "unknown_cursor"):
            with Server(problem(400, code), stream(event(8))) as server, self.assertRaises(WrongUsage):
                take(server, 1, after=f"7-0-{HASH}")


@needs_programs
class RealBank(unittest.TestCase):
    def test_assets_refusals_refunds_and_cursors(self) -> None:
        flags = ("-n", "1", "--asset", "EUR", "--accounts", "alice:100,shop:0")
        with Cluster(*flags) as cluster, Bank(cluster.url, cluster.token) as bank:
            fee = bank.transfer("alice", "shop", Decimal("19.90") * Decimal("0.10"), id="fee", asset="EUR")
            self.assertEqual(fee.balances["shop"], Decimal("1.99"))
            bank.hold("alice", "shop", 1, 60, id="room", asset="EUR")
            dollars = Transfer("alice", "shop", 1, asset="USD")
            for call in [
                lambda: bank.transfer("alice", "shop", 1, asset="USD"),
                lambda: bank.credit("alice", 1, asset="USD"),
                lambda: bank.debit("alice", 1, asset="USD"),
                lambda: bank.hold("alice", "shop", 1, 60, asset="USD"),
                lambda: bank.post("room", asset="USD"),
                lambda: bank.refund("fee", asset="USD"),
                lambda: bank.linked([dollars, dollars]),
            ]:
                with self.assertRaises(WrongUsage) as wrong:
                    call()
                self.assertEqual(wrong.exception.code, "wrong_asset")

            with self.assertRaises(Refused) as refused:
                bank.linked([Transfer("alice", "shop", 1), Transfer("shop", "typo", 1)])
            copy = pickle.loads(pickle.dumps(refused.exception))
            self.assertEqual((copy.leg, copy.account), (1, "typo"))

            bank.linked([Transfer("alice", "shop", 30), Transfer("alice", "shop", 5)], id="cart")
            bank.refund("cart")
            self.assertEqual([bank.request(id).returned_amount for id in ("cart", "fee")], [Decimal(35), None])

            first, second = itertools.islice(bank.events(from_=fee.height), 2)
            self.assertRegex(first.cursor, rf"^{fee.height}-0-[0-9a-f]{{64}}$")
            self.assertEqual(next(bank.events(first.cursor)), second)
            with self.assertRaises(WrongUsage) as foreign:
                next(bank.events(f"{fee.height}-0-{HASH}"))
            self.assertEqual(foreign.exception.code, "unknown_cursor")


if __name__ == "__main__":
    unittest.main()
