"""A real bank for a test: `bankctl dev up` in a folder of its own.

The programs are looked for in RAFTBANK_BIN, else in target/release. Without them these tests are skipped.
"""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAMS = pathlib.Path(os.environ.get("RAFTBANK_BIN", ROOT / "target/release")).resolve()
NEEDED = ("bankctl", "raftbankd", "raftbank-relayd", "raftbank-httpd")
MISSING = [name for name in NEEDED if not (PROGRAMS / name).exists()]

WHY = f"{', '.join(MISSING)} not in {PROGRAMS}: `cargo build --release` makes them, or RAFTBANK_BIN says where they are"
if MISSING:
    print(f"without a real bank: {WHY}", file=sys.stderr)
needs_programs = unittest.skipIf(MISSING, WHY)


class Cluster:
    """Three nodes, two relays and a gateway, until it is closed."""

    def __init__(self, *flags):
        self._folder = tempfile.TemporaryDirectory(prefix="raftbank-")
        self.dir = pathlib.Path(self._folder.name, "raftbank-dev")
        messages = pathlib.Path(self._folder.name, "messages")
        with messages.open("w") as stderr:
            self._process = subprocess.Popen([PROGRAMS / "bankctl", "dev", "up", "--dir", self.dir, *flags],
                                             stdout=subprocess.PIPE, stderr=stderr, text=True)
        for line in self._process.stdout:
            if line.startswith("ready"):
                return
        said = messages.read_text()
        self.close()
        raise RuntimeError(f"bankctl dev up ended: {said}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Stops all of it and removes the folder."""
        self._process.terminate()
        self._process.communicate(timeout=60)
        self._folder.cleanup()

    @property
    def file(self):
        """`cluster.json` as it is now."""
        return json.loads((self.dir / "cluster.json").read_text())

    @property
    def url(self):
        return self.file["http"]["url"]

    @property
    def token(self):
        return self.file["http"]["token"]

    def add_token(self, name, *flags):
        """Creates a token, and returns its secret."""
        command = [PROGRAMS / "raftbank-httpd", "--config", self.dir / "http.toml", "token", "add", name, *flags]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout.strip()

    def bankctl(self, *args):
        """Runs a command at whichever node answers, and returns what it prints."""
        environment = {**os.environ, "BANKCTL_SOCKET": ":".join(node["socket"] for node in self.file["nodes"])}
        return subprocess.run([PROGRAMS / "bankctl", *args], env=environment, check=True, stdout=subprocess.PIPE,
                              text=True, timeout=60).stdout
