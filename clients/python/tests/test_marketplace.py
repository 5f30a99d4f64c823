"""The marketplace example on a real cluster that loses its leader, and the guide that describes it."""
import os
import re
import subprocess
import sys
import unittest

import hledger
from cluster import ROOT, Cluster, needs_programs
from examples import buyer, marketplace
from raftbank import Bank

GUIDE = (ROOT / "docs/guide/marketplace.md").read_text()
PRINTED = re.search(r"```text\n(.*?)```", GUIDE, re.DOTALL)[1].splitlines()


class Marketplace(unittest.TestCase):
    def test_the_guide_quotes_the_program(self):
        program = (ROOT / "clients/python/examples/marketplace.py").read_text()
        quoted = "".join(re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)).splitlines()
        self.assertTrue(quoted)
        self.assertEqual([line for line in quoted if f"\n    {line}\n" not in program], [])

    @needs_programs
    def test_the_books_survive_a_killed_leader_and_agree_with_hledger(self):
        with Cluster("--asset", "EUR") as cluster:
            token, printed = cluster.add_token("finance", "--role", "approve"), []
            forcing = cluster.add_token("disputes", "--role", "pay,cash,force")
            with Bank(cluster.url, cluster.token, timeout=60) as bank, \
                    Bank(cluster.url, token, timeout=60) as approver, \
                    Bank(cluster.url, forcing, timeout=60) as disputes:
                for line in marketplace.month(bank, approver, disputes):
                    printed.append(line)
                    if line.startswith("hold"):
                        killed = cluster.kill_leader()
                self.assertEqual(printed, PRINTED)
                self.assertNotEqual(bank.status().leader, killed)
                books = {row.account: row.balance for row in bank.accounts() if row.balance}

            token_of_ada = cluster.add_token("ada", "--role", "spend", "--account", "buyer:ada", "--ids", "ada:")
            with Bank(cluster.url, token_of_ada, timeout=60) as ada:
                self.assertIn("".join(f"    {line}\n" for line in buyer.visit(ada)) + "\n", GUIDE + "\n")

            environment = {**os.environ, "PYTHONPATH": str(ROOT / "clients/python"), "APPROVER_TOKEN": token,
                           "DISPUTES_TOKEN": forcing}
            again = subprocess.check_output([sys.executable, marketplace.__file__], cwd=cluster.dir.parent,
                                            env=environment, text=True, timeout=120)
            self.assertEqual(again.splitlines(), PRINTED)
            self.assertEqual(hledger.balances(cluster.dir.parent / "november.journal"), books)
