"""Runs a ledger until standard input has a byte or ends, so that not even a killed test run leaves it behind."""
import json
import shutil
import subprocess
import sys
import threading
from typing import Optional

STOP_S = 60
EXITED = "the ledger exited with"


def supervise(start: list[str], stop: Optional[list[str]], folder: str) -> None:
    ledger = subprocess.Popen(start, stdin=subprocess.DEVNULL)
    threading.Thread(target=lambda: print(EXITED, ledger.wait(), flush=True)).start()
    try:
        sys.stdin.buffer.read(1)
        # A container that does not exist yet cannot be stopped.
        if stop is None or subprocess.run(stop, timeout=STOP_S, check=False).returncode != 0:
            ledger.terminate()
        ledger.wait(STOP_S)
    finally:
        ledger.kill()
        shutil.rmtree(folder, ignore_errors=True)  # on Windows, the log is still open


if __name__ == "__main__":
    supervise(*json.loads(sys.argv[1]))
