"""The wallet example on a real cluster that loses its leader, and the guide that describes it."""
import os
import re
import subprocess
import sys
import unittest
from unittest import mock

import hledger
from cluster import ROOT, TIMEOUT_S, Cluster, needs_programs
from examples import wallet
from raftbank import Bank

GUIDE = (ROOT / "docs/guide/wallets.md").read_text()
PRINTED = re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1].splitlines()


class Wallet(unittest.TestCase):
    def test_the_guide_quotes_the_program(self) -> None:
        program = (ROOT / "clients/python/examples/wallet.py").read_text()
        quoted = "".join(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)).splitlines()
        self.assertTrue(quoted)
        self.assertEqual([line for line in quoted if f"\n    {line}\n" not in program], [])

    @needs_programs
    def test_the_books_survive_a_leader_killed_during_the_sweep_and_agree_with_hledger(self) -> None:
        with Cluster("--asset", "EUR") as cluster:
            token, killed = cluster.add_token("disputes", "--role", "pay,cash,force"), []
            ada_token = cluster.add_token("customer:ada", "--role", "spend", "--account", "promo:ada",
                                          "--account", "cash:ada", "--payee", "merchant:*", "--ids", "ada:")
            expire_credit = wallet.expire_credit

            def expire_and_kill(bank: Bank, name: str) -> object:
                if name == wallet.SHOPPERS[3] and not killed:
                    killed.append(cluster.kill_leader())
                return expire_credit(bank, name)

            secrets = (cluster.token, token, ada_token)
            bank, disputes, ada = (Bank(cluster.url, secret, timeout=TIMEOUT_S) for secret in secrets)
            with bank, disputes, ada, mock.patch.object(wallet, "expire_credit", expire_and_kill):
                self.assertEqual(list(wallet.run(bank, disputes, ada)), PRINTED)
                self.assertNotEqual([bank.status().leader], killed)
                self.assertEqual(len(killed), 1)
                books = {row.account: row.balance for row in bank.accounts() if row.balance}

            # The journal is that of the second run, so it also shows that this one moved nothing.
            environment = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python"), "DISPUTES_TOKEN": token,
                           "ADA_TOKEN": ada_token}
            again = subprocess.check_output([sys.executable, wallet.__file__], cwd=cluster.dir.parent,
                                            env=environment, text=True, timeout=TIMEOUT_S)
            self.assertEqual(again.splitlines(), PRINTED)
            self.assertEqual(hledger.balances(cluster.dir.parent / "wallet.journal"), books)
