"""One set of faults for all three clients, against a real cluster. `run` starts it where the packages are installed."""

import sys
import unittest

from answers import Answers
from connections import Connections, IdleConnections
from harness import HERE, Harness


class TypeScript(Answers, Connections, unittest.TestCase):
    # The copy beside the installed package.
    command = ["node", "driver.mjs"]


class Workerd(Answers, unittest.TestCase):
    command = ["node", "workerd.mjs", "fetch"]


class WorkerdImitatingNode(Harness, unittest.TestCase):
    command = ["node", "workerd.mjs", "node"]

    test_lost_reply = Answers.test_lost_reply_pays_once
    test_no_response = Answers.test_request_without_a_response_is_unknown


class Bank(Answers, Connections, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "Bank"]


class AsyncBank(Answers, Connections, unittest.TestCase):
    command = [sys.executable, HERE / "driver.py", "AsyncBank"]


class Gateway(IdleConnections, unittest.TestCase):
    command = ["true"]


if __name__ == "__main__":
    unittest.main()
