"""Every call that a released client accepted must still bind its arguments to the same parameters.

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


class Released(unittest.TestCase):
    def test_signatures_have_only_grown_at_their_ends(self) -> None:
        self.assertTrue(RELEASED)
        current = interface()
        for file in RELEASED:
            for name, old in json.loads(file.read_text()).items():
                with self.subTest(release=file.stem, name=name):
                    self.assertIn(name, current)
                    if old:
                        self.check(old, current[name])

    def check(self, old: dict[str, list[str]], new: dict[str, list[str]]) -> None:
        self.assertEqual(new["positional"][:len(old["positional"])], old["positional"])
        before, now = ({*each["positional"], *each["keyword"]} for each in (old, new))
        self.assertEqual(before - now, set(), "removed, or given another default")
        self.assertEqual([added for added in now - before if "=" not in added], [], "added without a default")
        self.assertLessEqual(set(old.get("bases", [])), set(new.get("bases", [])))


if __name__ == "__main__":
    rows = (f"{json.dumps(name)}: {json.dumps(value)}" for name, value in sorted(interface().items()))
    print("{\n" + ",\n".join(rows) + "\n}")
