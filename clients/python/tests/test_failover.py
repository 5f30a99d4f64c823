"""Several gateways, and answers that are cut off."""
import itertools
import json
import math
import pathlib
import shutil
import ssl
import subprocess
import tempfile
import time
import unittest
import unittest.mock
from contextlib import suppress

from raftbank import Bank, Capture, CaptureAll, NotExecuted, Transfer, WrongUsage
from server import Server, answer, done, lose, problem
from test_events import event, stream


def export(text: bytes):
    return answer(200, b"; raftbank begin 7f\n" + text + b"; raftbank end 7f\n", Content_Type="text/csv")


class Failover(unittest.TestCase):
    def test_the_next_gateway_gets_the_same_id_and_is_kept(self):
        for failure in (lose, problem(503, "no_leader"), answer(502, b"<html>")):
            with Server(failure) as first, Server(done("a"), done("b")) as second:
                with Bank([first.url, second.url], "secret") as bank:
                    self.assertEqual([bank.credit("alice", 1, id=id).id for id in "ab"], ["a", "b"])
                self.assertEqual((first.keys(), second.keys()), (["a"], ["a", "b"]))

    def test_a_gateway_that_is_down_is_skipped(self):
        with Server(done("a")) as live:
            with Server(lose) as stopped:
                pass
            with Bank([stopped.url, live.url], "secret") as bank:
                self.assertEqual(bank.credit("alice", 1, id="a").id, "a")
        self.assertRaises(ValueError, Bank, [], "secret")

    def test_a_batch_leaves_a_gateway_without_a_quorum(self):
        failed = answer(200, {"results": [{"id": "a", "status": 503, "code": "no_leader"}]})
        paid = answer(200, {"results": [{"id": "a", "height": 7, "index": 0, "duplicate": False}]})
        with Server(failed) as first, Server(paid) as second, Bank([first.url, second.url], "secret") as bank:
            self.assertEqual(bank.transfers([Transfer("alice", "shop", 1, id="a")])[0].height, 7)

    def test_events_resume_at_the_next_gateway(self):
        with Server(stream(event(1))) as first, Server(stream(event(2))) as second:
            with Bank([first.url, second.url], "secret") as bank:
                heard = list(itertools.islice(bank.events(account="shop"), 2))
            _, path, headers, _ = second.seen[0]
            self.assertEqual((path, headers["Last-Event-ID"]), ("/v1/events?from=0&account=shop", heard[0].cursor))

    @unittest.skipUnless(shutil.which("openssl"), "openssl makes the certificate")
    def test_an_untrusted_certificate_is_an_error_only_if_every_gateway_has_one(self):
        with tempfile.TemporaryDirectory() as directory, Server(lose) as untrusted, \
                Server(done("a"), stream(event(1))) as healthy:
            for name, server in [("untrusted", untrusted), ("healthy", healthy)]:
                key, certificate = pathlib.Path(directory, f"{name}.key"), pathlib.Path(directory, f"{name}.crt")
                subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}",
                                "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                               check=True, capture_output=True)
                server.use_tls(certificate, key)
            tls = ssl.create_default_context(cafile=certificate)
            with self.assertLogs("raftbank", "WARNING"):
                with Bank([untrusted.url, healthy.url], "secret", tls=tls) as bank:
                    self.assertEqual(bank.credit("alice", 1, id="a").id, "a")
                    self.assertEqual(next(bank.events()).height, 1)
                with Bank([untrusted.url, untrusted.url], "secret", tls=tls) as bank:
                    for call in [lambda: bank.credit("alice", 1), lambda: next(bank.events())]:
                        with self.assertRaises(WrongUsage) as caught:
                            call()
                        self.assertEqual(caught.exception.code, "untrusted_certificate")
            self.assertEqual(untrusted.seen, [])

    def test_an_ipv6_url_without_a_port_uses_the_default_port(self):
        class Dialled(Exception):
            """Ends the call at its first connection. A short timeout could expire before that on a busy machine."""

        for url, address in [("https://[2001:db8::1]", ("2001:db8::1", 443)), ("http://[::1]", ("::1", 80)),
                             ("https://[2001:db8::a]:8645/", ("2001:db8::a", 8645))]:
            with unittest.mock.patch("socket.socket.connect", side_effect=Dialled) as connect:
                self.assertRaises(Dialled, Bank(url, "secret").balance, "alice")
            self.assertEqual(connect.call_args.args[0], address)


class Safety(unittest.TestCase):
    def test_only_capture_all_captures_everything(self):
        with Server(done("a")) as server, Bank(server.url, "secret") as bank:
            for mistake in [lambda: bank.capture("h"), lambda: bank.capture("h", None), lambda: CaptureAll("h", "5"),
                            lambda: bank.transaction([Capture("h", None)]), lambda: bank.capture_all("h", "5")]:
                self.assertRaises(TypeError, mistake)
            self.assertEqual(server.seen, [])

    def test_a_response_that_is_later_than_a_dead_connection_counts(self):
        def late(handler):
            time.sleep(0.25)
            with suppress(OSError):
                done("a")(handler)

        with Server(late) as server, Bank(server.url, "secret", timeout=600) as bank, \
                unittest.mock.patch.multiple("raftbank.watch", DEAD_S=0.1, SILENT_MAX_S=0.1):
            self.assertEqual(bank.deposit("alice", 1, id="a").height, 7)

    def test_an_export_that_takes_long_to_begin_is_requested_once(self):
        def late(handler):
            time.sleep(0.25)
            export(b"a\n")(handler)

        with Server(late) as server, Bank(server.url, "secret", timeout=600) as bank, \
                unittest.mock.patch.multiple("raftbank.watch", DEAD_S=0.05, SILENT_MAX_S=0.1):
            self.assertEqual((bank.export("csv"), len(server.seen)), ("a\n", 1))

    def test_a_view_has_a_timeout_of_its_own(self):
        with Server(lose, done("b")) as server, Bank(server.url, "secret", timeout=600) as bank:
            with bank.with_headers({"x": "y"}).with_timeout(1e-9) as impatient:
                self.assertRaises(NotExecuted, impatient.deposit, "alice", 1, id="a")
            self.assertEqual(bank.deposit("alice", 1, id="b").id, "b")
            for timeout in (0, -1, math.inf, math.nan, None):
                self.assertRaises(ValueError, bank.with_timeout, timeout)

    def test_a_lost_dry_run_is_not_unknown(self):
        with Server(lose) as server, Bank(server.url, "secret", timeout=0.3) as bank:
            self.assertRaises(NotExecuted, bank.credit, "alice", 1, dry_run=True)

    def test_an_export_that_is_cut_off_or_is_a_web_page_is_fetched_again(self):
        def cut_off(handler):
            handler.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/csv\r\nContent-Length: 9\r\n\r\na,b\n")
            handler.close_connection = True
        pages = [answer(200, b"welcome\n", Content_Type=kind) for kind in ("text/html", "text/plain")]
        with Server(cut_off, *pages, export(b"a\nb\n")) as server, Bank(server.url, "secret") as bank:
            self.assertEqual(bank.export("csv"), "a\nb\n")

    def test_a_cut_is_noticed_although_a_proxy_ends_the_response_regularly(self) -> None:
        text = b'a,"\n; raftbank end 00\n"\n'
        whole = b"; raftbank begin 7f\n" + text + b"; raftbank end 7f\n"
        for length in [0, 5, 18, 20, 42, 44, len(whole) - 1]:
            steps = [answer(200, body, Content_Type="text/csv") for body in (whole[:length], whole)]
            with Server(*steps) as server, Bank(server.url, "secret") as bank:
                self.assertEqual((bank.export("csv"), len(server.seen)), (text.decode(), 2), length)
        cut_off = answer(200, b'{"postings":[', Content_Type="application/json")
        with Server(cut_off) as server, Bank(server.url, "secret", timeout=0.3) as bank:
            self.assertRaises(NotExecuted, bank.statement, "shop")

    def test_a_stream_without_its_last_chunk_raises(self):
        def aborted(kind, body):
            def step(handler):
                head = f"HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nTransfer-Encoding: chunked\r\n\r\n"
                handler.wfile.write(f"{head}{len(body):x}\r\n{body}\r\n".encode())
                handler.close_connection = True
            return step
        for step, call in [(aborted("text/csv", "a,b\n"), lambda bank: bank.export("csv")),
                           (aborted("application/json", '{"postings":['), lambda bank: bank.statement("shop"))]:
            with Server(step) as server, Bank(server.url, "secret", timeout=1) as bank:
                with self.assertRaises(NotExecuted) as caught:
                    call(bank)
                self.assertEqual(caught.exception.code, "connection_lost")

    def test_a_batch_with_much_metadata_is_split_by_size(self):
        def each(handler):
            rows = json.loads(server.seen[-1][3])["transfers"]
            answer(200, {"results": [{"id": row["id"]} for row in rows]})(handler)
        metadata = {str(key): "x" * 512 for key in range(16)}
        with Server(each) as server, Bank(server.url, "secret") as bank:
            paid = bank.transfers(Transfer("a", "b", 1, id=str(id), metadata=metadata) for id in range(1_000))
            self.assertEqual(len(paid), 1_000)
            self.assertLess(max(len(body) for *_, body in server.seen), 8 << 20)
