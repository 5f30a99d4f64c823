"""Files written by release 9810521 (format 3) still verify, and neither format passes for the other."""
import json
import struct

import bank as made
from common import ROOT, Case, check_export, flips, verify

RELEASE = ROOT / "tests" / "releases" / "0.2.0-early"
# Where 11ab487 judges differently: it ignores line ends, trailing blank lines and signatures of unknown keys.
CHANGED = {"bad-checkpoint-crlf.txt": 0, "bad-checkpoint-end.txt": 0, "bad-receipt-crlf.txt": 0,
           "bad-receipt-more.txt": 0, "checkpoint-9-cosigned.txt": 0}


def read(name: str) -> bytes:
    return (RELEASE / name).read_bytes()


class Recorded(Case):
    def setUp(self) -> None:
        self.keys = verify.check_keys(read("keys.txt"))

    def test_receipts(self) -> None:
        verbs = set()
        for path in RELEASE.glob("receipt-*.txt"):
            request = RELEASE / (path.stem.replace("receipt-", "request-") + ".json")
            given = request.read_bytes() if request.exists() else None
            said = verify.check_receipt(path.read_bytes(), self.keys, given)
            verbs.add(said.split('"')[1])
        self.assertEqual(verbs, set(verify.FORMAT_3_VERBS))
        self.assertIn('"transfer" pay-1 from alice to bob 40, committed',
                      verify.check_receipt(read("receipt-pay-1.txt"), self.keys))

    def test_balance_proofs(self) -> None:
        accounts = json.loads(read("state.jsonl").splitlines()[0])["answer"]["output"][0]["accounts"]
        balances = {each["account"]: each["balance"] for each in accounts}
        for account in ("alice", "world", "world:EUR", "rich", "nobody", "mallory"):
            said = verify.check_balance(read(f"balance-{account.replace(':', '-')}.txt"), self.keys)
            self.assertIn(f"{account} had {balances[account]};" if account in balances else "no account", said)

    def test_the_export(self) -> None:
        head = verify.checkpoint_file(read("checkpoint.txt"), self.keys)
        lines = read("export.jsonl").splitlines(keepends=True)
        self.assertIn(f"blocks      {len(lines)}\n", check_export(b"".join(lines), keys=self.keys, checkpoint=head))
        self.refused("ends before", check_export, b"".join(lines[:-1]), keys=self.keys, checkpoint=head)

    def test_no_altered_bit_passes(self) -> None:
        checks = {"receipt-post-all.txt": verify.check_receipt, "balance-alice.txt": verify.check_balance}
        for name, check in checks.items():
            # The rest is the same in both formats.
            claim, separator, rest = read(name).partition(b"\nblock ")
            for altered in flips(claim):
                with self.assertRaises((verify.Invalid, verify.Newer), msg=altered):
                    check(altered + separator + rest, self.keys)

    def test_an_old_proof_does_not_pass_as_a_current_one(self) -> None:
        receipt = read("receipt-pay-1.txt").replace(b'"from"', b'"by":"","from"')
        self.refused("transaction root", verify.check_receipt, receipt, self.keys)
        balance = read("balance-alice.txt").replace(b"\nblock ", b"\noverdraft 0\nblock ")
        self.refused("state root", verify.check_balance, balance, self.keys)


class Vectors(Case):
    def test_the_published_vectors_of_the_release(self) -> None:
        folder = RELEASE / "vectors"
        cases = json.loads((folder / "manifest.json").read_text())
        self.assertGreater(len(cases), 100)
        for case in cases:
            with self.subTest(args=case["args"]):
                words = [str(folder / word) if (folder / word).exists() else word for word in case["args"]]
                try:
                    verify.run(verify.arguments(words))
                    code = 0
                except verify.Usage:
                    code = 2
                except verify.Invalid:
                    code = 6
                self.assertEqual(code, CHANGED.get(case["args"][1], case["exit"]))


class Reinterpretation(Case):
    def test_a_current_transfer_does_not_pass_as_an_old_one(self) -> None:
        # In format 3 the author reads as the payer, the date's first bytes as the payee "5", and the top two bytes of
        # the amount as the length of the memo.
        current = {"verb": "transfer", "id": "t", "outcome": "committed", "by": "carol", "date": "2026-01-05",
                   "from": "a", "to": "b", "amount": str(8 << 48), "memo": ""}
        amount = int.from_bytes(struct.pack(">I", 20260105)[2:] + b"\x01a\x01b\0\0", "big")
        old = {"verb": "transfer", "id": "t", "outcome": "committed", "from": "carol", "to": "5",
               "amount": str(amount), "memo": "\0" * 8}
        self.assertEqual(verify.format_3_entry(old).encoded, verify.entry_of(current).encoded)
        verify.request_of(made.spell(current))
        self.refused("author and a value date", verify.request_of, made.spell(old))

    def test_a_current_proof_does_not_pass_without_its_new_fields(self) -> None:
        folder = ROOT / "tests" / "releases" / "0.2.0" / "no-assets"
        its_keys = verify.check_keys((folder / "keys.txt").read_bytes())
        lines = (folder / "balance-alice.txt").read_bytes().splitlines(keepends=True)
        balance = b"".join(line for line in lines if not line.startswith(b"overdraft "))
        self.refused("state root", verify.check_balance, balance, its_keys)
