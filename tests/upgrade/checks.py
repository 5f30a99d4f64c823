"""Assertions and progress lines shared by the upgrade tests."""

import json
import subprocess
from typing import Any

from cluster import Failure

# The highest feature level of this checkout, and the data format that comes with it.
LEVEL = 5
FORMAT = 12


def passed(what: str) -> None:
    """Reports a step that has held."""
    print(f"ok      {what}")


def expect(actual: object, expected: object, what: str) -> None:
    """Fails unless the two are equal."""
    if actual != expected:
        raise Failure(f"{what}: expected {expected!r}, got {actual!r}")


def expect_error(result: subprocess.CompletedProcess[str], exit_code: int, code: str) -> Any:
    """Fails unless `bankctl -o json` ended with this error. Returns the error."""
    error = json.loads(result.stdout).get("error", {})
    expect((result.returncode, error.get("code")), (exit_code, code), f"{' '.join(result.args)}: {result.stdout}")
    return error


def expect_newer(result: subprocess.CompletedProcess[str]) -> None:
    """Fails unless a released program blamed a newer version, rather than a forgery or corruption."""
    said = result.stdout + result.stderr
    expect((result.returncode, "newer version" in said), (2, True), f"{' '.join(result.args)}: {said}")
