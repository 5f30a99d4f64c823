"""What is asked again, and what may be said in the end."""
import multiprocessing
import pathlib
import pickle
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
from contextlib import suppress

from server import Server, answer, done, lose, problem

from raftbank import Bank, IdReused, NotExecuted, Refused, Unknown, WrongUsage


def pay(server, timeout=5.0, id="order-1"):
    with Bank(server.url, "secret", timeout=timeout) as bank:
        return bank.transfer("alice", "shop", 40, id=id)


class Asking(unittest.TestCase):
    def test_a_payment_is_repeated_under_its_id_until_it_is_made(self):
        steps = [lose, problem(503, "no_leader"), problem(504, "outcome_unknown"), problem(429, "too_many"),
                 answer(502, b"<html>"), done("order-1", duplicate=True)]
        with Server(*steps) as server:
            paid = pay(server)
            self.assertEqual(server.keys(), ["order-1"] * 6)
            self.assertEqual(len({body for *_, body in server.seen}), 1)
        self.assertEqual((paid.id, paid.height), ("order-1", 7))
        self.assertFalse(paid.duplicate, "an earlier attempt of this call may have done it")

    def test_a_repeat_of_the_caller_is_told(self):
        with Server(problem(503, "no_leader"), done("order-1", duplicate=True)) as server:
            self.assertTrue(pay(server).duplicate)

    def test_not_executed_is_said_only_if_no_attempt_may_have_been(self):
        nothing, unknown = problem(503, "no_leader"), problem(504, "outcome_unknown")
        for steps, error in [([nothing], NotExecuted), ([unknown], Unknown), ([lose, nothing], Unknown),
                             ([unknown, nothing], Unknown), ([nothing, unknown, nothing], Unknown),
                             ([answer(503, b"a proxy")], Unknown), ([answer(200, {"id": "order-2"})], Unknown),
                             ([answer(200, b"welcome to the hotel")], Unknown)]:
            with self.subTest(error=error), Server(*steps) as server:
                with self.assertRaises(error) as caught:
                    pay(server, timeout=1)
                self.assertEqual(caught.exception.id, "order-1")
                self.assertGreater(len(server.seen), 2)

    def test_only_a_decision_settles_what_is_unknown(self):
        for last, error in [(problem(422, "insufficient_funds"), Refused), (problem(409, "id_reused"), IdReused),
                            (problem(401, "no_token"), Unknown), (problem(403, "not_permitted"), Unknown),
                            (problem(404, "unknown_request"), Unknown), (answer(409, b"a proxy"), Unknown)]:
            with self.subTest(error=error), Server(lose, last) as server, self.assertRaises(error):
                pay(server)
        for only, error in [(problem(401, "no_token"), WrongUsage), (problem(400, "bad_amount"), WrongUsage),
                            (problem(404, "unknown_pending"), WrongUsage), (problem(422, "not_empty"), Refused)]:
            with self.subTest(error=error), Server(only) as server:
                with self.assertRaises(error) as caught:
                    pay(server)
                self.assertEqual(len(server.seen), 1)
                self.assertIn("because of", str(caught.exception))

    def test_an_id_that_was_used_for_something_else_is_a_mistake_and_no_refusal(self):
        with Server(problem(409, "id_reused")) as server:
            with self.assertRaises(IdReused) as caught:
                pay(server)
            self.assertEqual(len(server.seen), 1)
        self.assertNotIsInstance(caught.exception, Refused)
        self.assertIn("because of id_reused", str(caught.exception))

    def test_nobody_there_is_not_executed(self):
        with socket.create_server(("127.0.0.1", 0)) as free:
            url = f"http://127.0.0.1:{free.getsockname()[1]}"
        with self.assertRaises(NotExecuted) as caught:
            Bank(url, "secret", timeout=0.2).transfer("alice", "shop", 40)
        self.assertEqual(caught.exception.code, "unreachable")
        self.assertEqual(len(caught.exception.id), 32, "a random id is told, so that the caller can go on with it")

    def test_a_wait_that_is_too_long_is_not_begun(self):
        with Server(problem(429, "too_many", Retry_After="3600")) as server:
            begun = time.monotonic()
            with self.assertRaises(NotExecuted):
                pay(server, timeout=60)
            self.assertLess(time.monotonic() - begun, 30)
        with Server(problem(503, "no_leader", Retry_After="1"), done("order-1")) as server:
            begun = time.monotonic()
            pay(server)
            self.assertGreaterEqual(time.monotonic() - begun, 1)

    def test_an_answer_that_drips_ends_in_time(self):
        def drip(handler):
            handler.wfile.write(b"HTTP/1.1 201 Created\r\nX: ")
            with suppress(OSError):
                for _ in range(1500):
                    time.sleep(0.02)
                    handler.wfile.write(b"x")
        with Server(drip) as server:
            begun = time.monotonic()
            with self.assertRaises(Unknown):
                pay(server, timeout=1)
            self.assertLess(time.monotonic() - begun, 15)

    def test_errors_survive_a_way_to_another_process(self):
        error = pickle.loads(pickle.dumps(Refused("too little", "insufficient_funds", "order-1")))
        self.assertEqual((str(error), error.code, error.id), ("too little", "insufficient_funds", "order-1"))


class Connections(unittest.TestCase):
    def test_a_redirect_is_not_followed_and_the_token_stays_here(self):
        with Server(done("order-1")) as other, Server(answer(307, Location=other.url)) as server:
            server.has_status = False
            with self.assertRaises(WrongUsage) as caught:
                pay(server)
            self.assertIn(other.url, str(caught.exception))
            self.assertEqual(other.seen, [])

    def test_the_token_is_not_shown_to_the_network(self):
        for url in ["http://bank.example", "ftp://localhost", "localhost:8645", "https://me@bank.example", "https://"]:
            with self.subTest(url=url), self.assertRaises(ValueError):
                Bank(url, "secret")
        Bank("http://bank.example", "secret", insecure_plaintext=True)
        for token in ["", "a\r\nHost: b", "é"]:
            with self.subTest(token=token), self.assertRaises(ValueError):
                Bank("http://localhost", token)
        self.assertNotIn("secret", repr(Bank("http://localhost", "secret").__dict__))

    @unittest.skipUnless(shutil.which("openssl"), "openssl makes the certificate")
    def test_a_certificate_that_is_not_trusted_is_told_at_once(self):
        with tempfile.TemporaryDirectory() as folder, Server(done("order-1")) as server:
            file = pathlib.Path(folder, "bank.pem")
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bank", "-addext",
                            "subjectAltName=IP:127.0.0.1", "-keyout", file, "-out", file.with_suffix(".crt")],
                           check=True, capture_output=True)
            server.use_tls(file.with_suffix(".crt"), file)
            with Bank(server.url, "secret", timeout=60) as bank:
                begun = time.monotonic()
                for call in [lambda: bank.transfer("alice", "shop", 40), lambda: next(bank.events())]:
                    with self.assertRaises(WrongUsage) as caught:
                        call()
                    self.assertEqual(caught.exception.code, "untrusted_certificate")
                self.assertLess(time.monotonic() - begun, 30)
            self.assertEqual(server.seen, [])
            trusted = ssl.create_default_context(cafile=file.with_suffix(".crt"))
            with Bank(server.url, "secret", tls=trusted) as bank:
                self.assertEqual(bank.transfer("alice", "shop", 40, id="order-1").height, 7)

    @unittest.skipUnless(shutil.which("openssl"), "openssl makes the certificates")
    def test_a_ca_that_fails_the_strict_checks_of_python_3_13_gets_advice_that_works(self):
        with tempfile.TemporaryDirectory() as folder, Server(done("order-1")) as server:
            request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
            for arguments in ["-subj /CN=ca -keyout ca.key -out ca.crt",
                              "-subj /CN=bank -CA ca.crt -CAkey ca.key -keyout bank.key -out bank.crt "
                              "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false"]:
                subprocess.run(f"{request} {arguments}".split(), cwd=folder, check=True, capture_output=True)
            server.use_tls(f"{folder}/bank.crt", f"{folder}/bank.key")
            context = ssl.create_default_context(cafile=f"{folder}/ca.crt")
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            with Bank(server.url, "secret", tls=context) as bank:
                with self.assertRaisesRegex(WrongUsage, "key usage.*clear ssl.VERIFY_X509_STRICT"):
                    bank.transfer("alice", "shop", 40)
                context.verify_flags &= ~ssl.VERIFY_X509_STRICT
                self.assertEqual(bank.transfer("alice", "shop", 40, id="order-1").height, 7)

    def test_an_interim_response_leaves_no_answer_for_the_next_call(self) -> None:
        def hint(handler) -> None:
            handler.wfile.write(b"HTTP/1.1 103 Early Hints\r\n\r\n")
            time.sleep(0.2)
            answer(200, {"account": handler.path.rpartition("/")[2], "balance": "1"})(handler)

        with Server(hint) as server, Bank(server.url, "secret") as bank:
            self.assertEqual([bank.balance(name).account for name in ("alice", "bob")], ["alice", "bob"])
            self.assertEqual((len(server.seen), server.connections), (2, 1))

    def test_connections_are_kept_and_shared_by_threads(self):
        with Server(done("order-1")) as server, Bank(server.url, "secret") as bank:
            for _ in range(5):
                bank.transfer("alice", "shop", 40, id="order-1")
            self.assertEqual(server.connections, 1)

            def pay():
                for _ in range(20):
                    bank.transfer("alice", "shop", 40, id="order-1")

            threads = [threading.Thread(target=pay) for _ in range(4)]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
            self.assertEqual(len(server.seen), 85)
            self.assertLessEqual(server.connections, 5)

    def test_a_connection_that_the_server_closed_makes_nothing_unknown(self):
        closed = threading.Event()

        def last(handler):
            done("order-1")(handler)
            handler.close_connection = True
            handler.connection.shutdown(socket.SHUT_WR)
            closed.set()
        with Server(last, problem(503, "no_leader")) as server, Bank(server.url, "secret", timeout=1) as bank:
            bank.transfer("alice", "shop", 40, id="order-1")
            self.assertTrue(closed.wait(30))
            with self.assertRaises(NotExecuted):
                bank.transfer("alice", "shop", 40, id="order-1")

    def test_a_forked_process_has_connections_of_its_own(self):
        with Server(done("order-1")) as server, Bank(server.url, "secret") as bank:
            bank.transfer("alice", "shop", 40, id="order-1")
            child = multiprocessing.get_context("fork").Process(
                target=bank.transfer, args=("alice", "shop", 40), kwargs={"id": "order-1"})
            child.start()
            child.join()
            bank.transfer("alice", "shop", 40, id="order-1")
            self.assertEqual((child.exitcode, server.connections, len(server.seen)), (0, 2, 3))


if __name__ == "__main__":
    unittest.main()
