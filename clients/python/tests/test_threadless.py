"""`Bank` starts no thread, so it works under gevent. Patching is global, so each case runs in a process of its own."""
import importlib.util
import itertools
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest

from cluster import ROOT, TIMEOUT_S
from server import Server, done
from test_async import Silence
from test_events import stream

NO_THREADS = """
import _thread, sys, threading
del _thread.start_new_thread, threading.Thread.start
from raftbank import Bank
assert Bank(sys.argv[1:], "secret", timeout=20).deposit("ada", 1, id="a").height == 7
"""
GEVENT = """
import sys
import gevent.monkey
url, moment, skipped = sys.argv[1:]

def reach(now):
    if now == moment:
        gevent.monkey.patch_all(**dict.fromkeys(skipped.split(), False))

reach("before the import")
from raftbank import Bank
bank = Bank(url, "secret")
reach("after the import")
bank.deposit("ada", 1, id="a")
reach("after a call")
gevent.joinall([gevent.spawn(bank.deposit, "ada", 1, id="a") for _ in range(3)], raise_error=True)
events = bank.events()
gevent.spawn_later(0.1, events.close)
assert list(events) == []
"""


class Threadless(unittest.TestCase):
    def run_script(self, *arguments: str) -> None:
        result = subprocess.run([sys.executable, "-c", *arguments], cwd=ROOT / "clients/python", text=True,
                                capture_output=True, timeout=TIMEOUT_S)
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_failover_by_name_starts_no_thread(self) -> None:
        with Server(Silence()) as silent, Server(done("a")) as healthy:
            silent.has_status = False
            self.run_script(NO_THREADS, *(each.url.replace("127.0.0.1", "localhost") for each in (silent, healthy)))

    @unittest.skipUnless(importlib.util.find_spec("gevent") and shutil.which("openssl"), "needs gevent and openssl")
    def test_greenlets_wait_at_the_same_time(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            key, certificate = pathlib.Path(folder, "key.pem"), pathlib.Path(folder, "certificate.pem")
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=bank", "-addext",
                            "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
                           check=True, capture_output=True)
            trusting = f"import os; os.environ['SSL_CERT_FILE'] = {str(certificate)!r}"
            # `import grequests` skips threads and select.
            cases = itertools.product(["before the import", "after the import", "after a call"], ["", "thread select"],
                                      [False, True])
            for moment, skipped, is_tls in cases:
                together = threading.Barrier(3, timeout=TIMEOUT_S)

                def meet(handler, together=together):
                    together.wait()
                    done("a")(handler)

                with self.subTest(moment=moment, skipped=skipped, is_tls=is_tls), \
                        Server(done("a"), meet, meet, meet, Silence(stream(b":\n\n"))) as server:
                    if is_tls:
                        server.use_tls(certificate, key)
                    self.run_script(trusting + GEVENT, server.url, moment, skipped)
