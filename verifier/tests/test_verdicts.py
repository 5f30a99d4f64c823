"""Why a proof is not accepted, and the notice of signers who have left, in verify.py and in JavaScript."""
import json
import shutil
import textwrap
import unittest

from common import VECTORS, verify
from test_javascript import results

DAMAGED, ALTERED, OTHER_KEYS = "damaged in transit", "altered or forged", "not checkable with these keys"
MESSAGES = """
import { verify } from "./js/verify.mjs";
const results = [];
for (const files of input) results.push(await verify(...files).then(() => "valid", error => error.message));
"""
CONTINUES = """
import { continues, keysOf } from "./js/keys.mjs";
const results = [];
for (const [newer, older, isSite] of input) results.push(continues(await keysOf(newer), await keysOf(older), isSite));
"""


def vector(name: str) -> str:
    return (VECTORS / f"{name}.txt").read_text("utf-8")


def rejections() -> list[tuple[str, str, str]]:
    """A proof, keys, and the words that the reason begins with."""
    keys = vector("keys")
    cases = [(vector("bad-retired-receipt"), vector("retired-keys"), ALTERED),
             (vector("bad-retired-long-receipt"), vector("retired-keys"), ALTERED),
             (vector("retired-receipt-before"), vector("retired-keys-today"), OTHER_KEYS),
             (vector("retired-receipt-after"), keys, OTHER_KEYS),
             (vector("receipt-r1"), vector("keys-other"), OTHER_KEYS),
             (vector("receipt-r1"), vector("keys-witness"), OTHER_KEYS),
             (vector("receipt-r1").replace('"5"', '"50"'), keys, ALTERED)]
    # The memo of the receipt is not ASCII.
    for text in map(vector, ("receipt-r4", "balance-alice-1")):
        lines = text.split("\n")
        damaged = ["\n".join(textwrap.fill(line, 76) for line in lines), "\n".join(f"> {line}" for line in lines),
                   f"{text}\nKind regards", f"Dear Ada,\n\n{text}", text[:-20], json.dumps({"receipt": text}),
                   text.encode().decode("cp437"), text.encode().decode("cp1252", "replace")]
        cases += [(each, keys, DAMAGED) for each in damaged]
    return cases


class Verdicts(unittest.TestCase):
    def test_a_rejection_names_its_kind(self) -> None:
        for proof, keys, words in rejections():
            with self.subTest(proof), self.assertRaisesRegex(verify.Invalid, f"^{words}"):
                verify.verify(proof, keys)

    def test_an_old_receipt_names_the_signers_who_have_left(self) -> None:
        keys = vector("retired-keys")
        before, during, after = (verify.verify(vector(f"retired-receipt-{when}"), keys)
                                 for when in ("before", "during", "after"))
        self.assertEqual(before["notice"], "Signed by members who have since left: n1 on 2 January 1970, n2 on "
                         "3 January 1970. A fresh receipt or proof rules out backdating.")
        self.assertEqual(during["signers_left"], ["n2"])
        self.assertNotIn("notice", after)


@unittest.skipUnless(shutil.which("node"), "node is missing")
class JavaScript(unittest.TestCase):
    def test_a_rejection_names_its_kind(self) -> None:
        cases = rejections()
        messages = results(MESSAGES, [case[:2] for case in cases])
        self.assertEqual(len(messages), len(cases))
        for (proof, _, words), message in zip(cases, messages):
            self.assertTrue(message.startswith(words), f"{message}\n{proof}")

    def test_keys_are_continued_only_by_changes_that_they_prove(self) -> None:
        cases = [("retired-keys", "keys", False, True), ("keys", "retired-keys", True, False),
                 ("retired-keys", "retired-keys-today", True, False), ("retired-keys", "members-keys", True, False),
                 ("keys-other", "keys", True, False), ("keys", "keys-witness", True, False),
                 ("keys-witness", "keys", True, True), ("keys-witness", "keys", False, False)]
        found = results(CONTINUES, [[vector(newer), vector(older), is_site] for newer, older, is_site, _ in cases])
        self.assertEqual(found, [case[3] for case in cases])
