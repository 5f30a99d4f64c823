"""Every call that the newest release accepted binds its arguments to the same parameters, except for the listed breaks.

To record a release, run this file with that release's package on the path:

    python3 tests/test_released.py > tests/released/VERSION.json
"""
import inspect
import json
import pathlib
import unittest
from typing import Any

import raftbank
from raftbank.testing import Ledger

RELEASED = sorted((pathlib.Path(__file__).parent / "released").glob("*.json"))
BREAKS = pathlib.Path(__file__).resolve().parents[3] / "tests/releases/breaks.txt"


def parameters(function: Any) -> dict[str, list[str]]:
    """Those that can be given by position, in order, and the others. Each is `name` or `name=default`."""
    found: dict[str, list[str]] = {"positional": [], "keyword": []}
    for each in inspect.signature(function).parameters.values():
        default = "" if each.default is each.empty else f"={each.default!r}"
        found["keyword" if each.kind is each.KEYWORD_ONLY else "positional"].append(each.name + default)
    return found


def interface() -> dict[str, dict[str, list[str]]]:
    """The exported names, with the constructors, exported base classes and public members of the classes."""
    found: dict[str, dict[str, list[str]]] = {name: {} for name in raftbank.__all__}
    classes = {name: kind for name in raftbank.__all__ if inspect.isclass(kind := getattr(raftbank, name))}
    classes["testing.Ledger"] = Ledger
    for name, kind in classes.items():
        bases = [other for other, base in classes.items() if base in kind.__mro__[1:]]
        found[name] = parameters(kind.__init__) | {"bases": bases}
        for member, value in inspect.getmembers(kind):
            if not member.startswith("_") and (inspect.isfunction(value) or isinstance(value, property)):
                found[f"{name}.{member}"] = parameters(value) if inspect.isfunction(value) else {}
    return found | {"verify": parameters(raftbank.verify)}


def changes(old: dict[str, list[str]], new: dict[str, list[str]]) -> list[str]:
    """The differences between two signatures that can break a caller."""
    if not old:
        return []
    found = []
    if new["positional"][:len(old["positional"])] != old["positional"]:
        found.append("has other positional parameters")
    before, now = ({*each["positional"], *each["keyword"]} for each in (old, new))
    found += [f"lost {parameter}" for parameter in before - now]
    found += [f"requires {parameter}" for parameter in now - before if "=" not in parameter]
    found += [f"lost the base {base}" for base in old.get("bases", []) if base not in new.get("bases", [])]
    return found


class Released(unittest.TestCase):
    def test_signatures_have_only_grown_at_their_ends(self) -> None:
        self.assertTrue(RELEASED)
        current = interface()
        broken = set()
        for file in RELEASED:
            for name, old in json.loads(file.read_text()).items():
                found = changes(old, current[name]) if name in current else ["was removed"]
                broken |= {f"python: {name} {change}" for change in found}
        intended = {line for line in BREAKS.read_text().splitlines() if line.startswith("python: ")}
        self.assertEqual(broken, intended, f"{BREAKS} must list exactly the breaks, which are the first set")


if __name__ == "__main__":
    rows = (f"{json.dumps(name)}: {json.dumps(value)}" for name, value in sorted(interface().items()))
    print("{\n" + ",\n".join(rows) + "\n}")
