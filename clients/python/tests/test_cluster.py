"""Against a real bank: the README, every verb, and 300 payments while everything dies that can."""
import http.server
import itertools
import json
import os
import pathlib
import queue
import re
import signal
import subprocess
import sys
import threading
import time
import unittest
from collections import Counter
from decimal import Decimal

from cluster import Cluster, needs_programs

from raftbank import Bank, IdReused, NotExecuted, Refused, Transfer, Unknown, WrongUsage

PACKAGE = pathlib.Path(__file__).resolve().parents[1]
README = (PACKAGE / "README.md").read_text()


def python(code, cluster):
    """Runs a program beside the folder of the bank, as the README has it."""
    return subprocess.Popen([sys.executable, "-c", code], cwd=cluster.dir.parent, stdout=subprocess.PIPE, text=True,
                            env={**os.environ, "PYTHONPATH": str(PACKAGE)})


@needs_programs
class Readme(unittest.TestCase):
    def test_the_webhook(self):
        webhook = re.findall(r"```python\n(.*?)```", README, re.DOTALL)[-1]
        heard = queue.Queue()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                heard.put(self.rfile.read(int(self.headers["Content-Length"])))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        flags = ("-n", "1", "--accounts", "alice:100,shop:0")
        with Cluster(*flags) as cluster, http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
            shop = f"import raftbank\nbank = raftbank.Bank({cluster.url!r}, {cluster.token!r})\n"
            cluster.bank.transfer("alice", "shop", 40, id="order-17")
            threading.Thread(target=server.serve_forever, daemon=True).start()

            def told_until(id):
                """Pays under this id, and kills the webhook as soon as it has told of it."""
                with Bank(cluster.url, cluster.token) as bank:
                    bank.transfer("alice", "shop", 1, id=id)
                program = python(shop + webhook.replace("8000", str(server.server_address[1])), cluster)
                try:
                    told = [json.loads(heard.get(timeout=60))]
                    while told[-1]["id"] != id:
                        told.append(json.loads(heard.get(timeout=60)))
                    return told
                finally:
                    program.kill()
                    program.communicate()

            first, last = told_until("order-19")
            self.assertEqual(first, {"key": "order-17/0", "id": "order-17", "from": "alice", "amount": "40"})
            self.assertEqual(last["id"], "order-19")
            # It goes on where it was, and may tell of its last payment once more.
            self.assertIn([each["id"] for each in told_until("order-20")], [["order-20"], ["order-19", "order-20"]])
            with Bank(cluster.url, cluster.token) as bank:
                bank.linked([Transfer("alice", "shop", 30), Transfer("alice", "shop", 5)], id="cart-1")
            booked = {each["key"]: each["amount"] for each in told_until("order-21") if each["id"] == "cart-1"}
            self.assertEqual(booked, {"cart-1/0": "30", "cart-1/1": "5"})
            server.shutdown()


@needs_programs
class Verbs(unittest.TestCase):
    def test_all_of_them(self):
        with Cluster("--asset", "EUR", "--accounts", "alice:100") as cluster, Bank(cluster.url, cluster.token) as bank:
            for name in ("shop", "fees"):
                bank.open(name)
            bank.open("house", overdraft="unlimited")
            self.assertEqual(bank.credit("alice", "50.00", "cash", id="in").balances["alice"], Decimal(150))
            bank.debit("alice", 50, id="out")
            paid = bank.transfer("alice", "shop", Decimal("12.50"), "2 cups", id="order-1")
            self.assertEqual((paid.duplicate, paid.balances["shop"]), (False, Decimal("12.50")))
            self.assertTrue(bank.transfer("alice", "shop", Decimal("12.50"), "2 cups", id="order-1").duplicate)
            bank.refund("order-1", "2.50", id="refund-1")
            bank.linked([Transfer("alice", "shop", 20), Transfer("shop", "fees", 1)], id="sale")
            bank.hold("alice", "shop", 30, 3600, "a room", id="room")
            self.assertEqual(bank.balance("alice").held, 30)
            bank.post("room", 25, id="room:post")
            bank.hold("alice", "shop", 1, 3600, id="room-2")
            bank.void("room-2", id="room-2:void")
            good, bad = bank.transfers([Transfer("shop", "fees", 1, id="a"), Transfer("shop", "fees", 1000, id="b")])
            self.assertEqual((good.id, bad.id, bad.code), ("a", "b", "insufficient_funds"))

            balances = {each.account: each.balance for each in bank.accounts()}
            self.assertEqual(balances, {"alice": 45, "fees": 2, "house": 0, "shop": 53, "world:EUR": -100})
            request = bank.request("order-1")
            self.assertEqual((request.amount, request.memo, request.returned), (Decimal("12.50"), "2 cups", "2.50"))
            self.assertEqual(bank.request("room").hold.status, "posted")
            self.assertIn("raftbank", bank.receipt("order-1"))
            statement, history = bank.statement("shop"), list(bank.history("shop"))
            self.assertEqual((statement.opening, statement.closing), (0, 53))
            self.assertEqual(statement.in_ - statement.out, 53)
            self.assertEqual(sum(each.change for each in history), 53)
            self.assertEqual({each.outcome for each in history}, {"committed", "insufficient_funds"})
            self.assertGreaterEqual(bank.status().height, paid.height)

            stranger = Bank(cluster.url, "wrong")
            self.addCleanup(stranger.close)
            for call, error, code in [
                (lambda: bank.transfer("alice", "shop", 1000), Refused, "insufficient_funds"),
                (lambda: bank.transfer("alice", "shop", 1, id="order-1"), IdReused, "id_reused"),
                (lambda: bank.transfer("alice", "shop", "1.234"), WrongUsage, "bad_amount"),
                (lambda: bank.refund("order-1", 100), Refused, "exceeds_original"),
                (lambda: bank.post("nothing"), WrongUsage, "unknown_pending"),
                (lambda: bank.balance("nobody"), WrongUsage, "unknown_account"),
                (lambda: bank.request("nothing"), WrongUsage, "unknown_request"),
                (lambda: stranger.status(), WrongUsage, "unauthorized"),
            ]:
                with self.subTest(code=code), self.assertRaises(error) as caught:
                    call()
                self.assertEqual(caught.exception.code, code)


@needs_programs
class Faults(unittest.TestCase):
    PAYMENTS, CLIENTS = 300, 6

    def test_300_payments_are_there_once_whatever_dies(self):
        accounts = ("--accounts", "alice:100000,shop:0")
        with Cluster(*accounts) as cluster, Bank(cluster.url, cluster.token, timeout=5) as bank:
            numbers, heard, faults = queue.Queue(), [], []
            for number in range(1, self.PAYMENTS + 1):
                numbers.put(number)

            def pay():
                while True:
                    try:
                        number = numbers.get_nowait()
                    except queue.Empty:
                        return
                    while True:
                        try:
                            bank.transfer("alice", "shop", number, id=f"order-{number}")
                            break
                        except (Unknown, NotExecuted):
                            pass  # the same id again
                    time.sleep(0.3)  # so that they meet every fault

            def listen():
                for event in bank.events(silence=15):
                    heard.append(event)
                    if event.id == "last":
                        return

            threads = [threading.Thread(target=pay, daemon=True) for _ in range(self.CLIENTS)]
            listener = threading.Thread(target=listen, daemon=True)
            for thread in [listener, *threads]:
                thread.start()
            while numbers.qsize() > self.CLIENTS:
                faults.append(self.harm(cluster, len(faults)))
            for thread in threads:
                thread.join(120)
                self.assertFalse(thread.is_alive(), "a payment is not decided")
            bank.transfer("alice", "shop", 1, id="last")
            listener.join(60)

            print(f"{self.PAYMENTS} payments through: {', '.join(faults)}")
            self.assertGreaterEqual(len(faults), 4)
            total = sum(range(1, self.PAYMENTS + 1)) + 1
            self.assertEqual((bank.balance("shop").balance, bank.balance("alice").balance), (total, 100_000 - total))
            paid = Counter((each.id, each.amount) for each in heard if each.verb == "transfer")
            wanted = Counter({(f"order-{number}", number): 1 for number in range(1, self.PAYMENTS + 1)})
            wanted["last", 1] = 1
            self.assertEqual((paid - wanted, wanted - paid), (Counter(), Counter()))
            again = itertools.islice(bank.events(), len(heard))
            self.assertEqual([each.cursor for each in heard], [each.cursor for each in again])

    def harm(self, cluster, turn):
        """Does something bad, and gives the bank a moment to get over it."""
        what = ["the leader", "a partition", "the gateway", "all nodes"][turn % 4]
        now = cluster.file
        pids = {node["id"]: node["pid"] for node in now["nodes"]}
        leader = json.loads(cluster.bankctl("-o", "json", "status"))["leader"] or "n1"
        if what == "a partition":
            rest = ",".join(sorted(pids.keys() - {leader}))
            cluster.bankctl("partition", "set", f"{leader}/{rest}", "--for", "3s")
        else:
            for pid in {"the leader": [pids[leader]], "the gateway": [now["http"]["pid"]]}.get(what, pids.values()):
                if pid:  # else it is down already
                    os.kill(pid, signal.SIGKILL)
        time.sleep(3)
        return what


if __name__ == "__main__":
    unittest.main()
