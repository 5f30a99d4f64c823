"""The JavaScript verifier as a library, against verify.py, and the page that is generated from it."""
import json
import shutil
import subprocess
import unittest

from common import ROOT, VECTORS, flips, verify
from test_facts import VALUE_DATES, dated_receipt

VERIFY_ALL = """
import { Invalid, Usage, verify } from "./js/verify.mjs";
const results = [];
for (const files of input) {
  results.push(await verify(...files.map(file => Buffer.from(file, "hex")))
    .catch(error => error instanceof Invalid ? 6 : error instanceof Usage ? 2 : error.stack));
}
"""
JUDGE = """
import { standsOut, verdictOf } from "./page/verdict.mjs";
const results = [];
for (const [receipt, keys] of input) {
  const verdict = await verdictOf({ receipt, keys, attestation: "", request: "" });
  const rows = verdict.tables?.[0].rows ?? [];
  results.push({ ...verdict, rows: Object.fromEntries(rows), marked: rows.filter(row => standsOut(...row)) });
}
"""
# Only dishonest signers produce such pairs, so the results of valid proofs are changed instead.
COUNT = """
import { keysOf } from "./js/keys.mjs";
import { checkProof } from "./js/proof.mjs";
import { counted } from "./page/counted.mjs";
const keys = await keysOf(input.keys);
const [balance, total] = await Promise.all(input.proofs.map(it => checkProof(it, keys)));
const results = input.changes.map(change => counted({ ...balance, ...change }, total).title);
results.push(counted({ ...balance, header: { ...balance.header, hash: new Uint8Array(32) } }, total).title);
"""


def node(*arguments: str, stdin: str = "") -> str:
    ran = subprocess.run(["node", *arguments], cwd=ROOT / "verifier", input=stdin, capture_output=True, text=True,
                         check=False)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def results(script: str, given: object) -> list:
    code = f"""import {{ json }} from "node:stream/consumers"; const input = await json(process.stdin);
        {script} console.log(JSON.stringify(results));"""
    return json.loads(node("--input-type=module", "-e", code, stdin=json.dumps(given)))


def verify_all(calls: list[list[bytes]]) -> list:
    """For each call its result, or the exit code that verify.py would have."""
    return results(VERIFY_ALL, [[file.hex() for file in call] for call in calls])


def vectors() -> list[tuple[dict, list[bytes]]]:
    cases = [case for case in json.loads((VECTORS / "manifest.json").read_bytes())
             if case["args"][0] in ("receipt", "balance")]
    return [(case, [(VECTORS / name).read_bytes() for name in case["args"][1::2]]) for case in cases]


@unittest.skipUnless(shutil.which("node"), "node is missing")
class JavaScript(unittest.TestCase):
    def test_the_committed_page_is_current(self) -> None:
        node("page/build.mjs", "--check")

    def test_every_vector_has_the_result_of_the_python_verifier(self) -> None:
        cases = vectors()
        self.assertGreater(len(cases), 150)
        verdicts = verify_all([files for _, files in cases])
        self.assertEqual(len(verdicts), len(cases))
        for (case, files), found in zip(cases, verdicts):
            with self.subTest(case["args"]):
                self.assertEqual(found, case["exit"] or verify.verify(*files))

    def test_value_date_stands_out_unless_it_was_current_somewhere(self) -> None:
        calls = [[file.decode() for file in dated_receipt(time, day)] for time, day, _, _ in VALUE_DATES]
        for (_, day, _, row), verdict in zip(VALUE_DATES, results(JUDGE, calls)):
            self.assertEqual((verdict["total"], verdict["title"]), ("13", "paid from alice to bob"))
            self.assertEqual("dateWarning" in verdict["receipt"], " than " in row)
            self.assertEqual(verdict["rows"]["value date"], f"{day}, {row}")
            self.assertEqual(bool(verdict["marked"]), " than " in row)
        proven = verify_all([dated_receipt(time, day) for time, day, _, _ in VALUE_DATES])
        self.assertEqual([each["summary"] for each in proven],
                         [f"13 paid from alice to bob {headline}" for _, _, headline, _ in VALUE_DATES])

    def test_no_flipped_bit_passes(self) -> None:
        valid = [files for case, files in vectors() if case["exit"] == 0]
        for mark in (b"\noverdraft closed", b"\nother ", b"\ndate ", b"v2\nrequest "):
            proof, keys = min((files[:2] for files in valid if mark in files[0]), key=lambda files: len(files[0]))
            # The endings of all proofs share their code, which the vectors cover.
            end = proof.index(b"\nblock ")
            found = verify_all([[flipped + proof[end:], keys] for flipped in flips(proof[:end])])
            self.assertEqual([each for each in found if each not in (2, 6)], [], mark)

    def test_files_are_read_by_their_byte_order_mark(self) -> None:
        texts = [(VECTORS / name).read_text("utf-8").replace("\n", " \r\n") for name in ("receipt-r1.txt", "keys.txt")]
        calls = [[f"\ufeff{text}".encode(encoding) for text in texts]
                 for encoding in ("utf-8", "utf-16-le", "utf-16-be")]
        self.assertEqual(verify_all(calls), [verify.verify(*texts)] * len(calls))
        unmarked = [[text.encode(encoding) for text in texts] for encoding in ("utf-16-le", "cp1252")]
        self.assertEqual(verify_all(unmarked), [6, 6])

    def test_a_balance_is_counted_only_if_the_total_can_include_it(self) -> None:
        keys, *proofs = ((VECTORS / f"attested-{name}.txt").read_text("utf-8")
                         for name in ("keys", "balance", "receipt-owed"))
        states = [{"amount": amount, "asset": asset}
                  for amount, asset in [("-5.00", "EUR"), ("-5.01", "EUR"), ("70.01", "EUR"), ("0.00", "GBP")]]
        changes = [{"state": state} for state in [None, *states]]
        absent, debtor, *others = results(COUNT, {"keys": keys, "proofs": proofs, "changes": changes})
        self.assertIn("No: customer:1 was not counted", absent)
        self.assertIn("Yes: customer:1 was counted with -5.00 EUR in the negative balances of -5.00 EUR", debtor)
        self.assertEqual(others, ["The two proofs contradict each other"] * 4)
