"""Feature level 3: salted leaves, the backfill, and finished holds that leave the state tree."""
import copy
import functools
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import bank as made
from common import ROOT, Case, check_export, verify

FINALIZE = ("committed", "put", "level", b"raftbank/level", b"3")


def done(*request):
    return "committed", *request


def hold(id, timeout=10**9):
    return done("pending", id, "alice", "bob", 1, timeout, False)


@functools.cache
def small():
    """Starts at level 3. Block 1 blinds block 0's leaves, and block 4 removes a voter."""
    bank = made.Bank(level=3)
    bank.block([done("transfer", "t1", "alice", "bob", 5), done("open", "o1", "carol"), hold("h1"), hold("h2", 1500),
                ("insufficient_funds", "transfer", "t2", "carol", "bob", 1), done("put", "p1", b"k", b"a")])
    # None of these leaves differs at the end of the block.
    bank.block([done("transfer", "t3", "alice", "carol", 1), done("transfer", "t4", "carol", "alice", 1),
                done("put", "p2", b"k", b"b"), done("put", "p3", b"k", b"a"), hold("h3"), done("void", "v3", "h3")])
    bank.block([done("post", "c1", "h1"), ("already_voided", "post", "c3", "h3"),
                ("pending_expired", "void", "v2", "h2"),
                done("reverse", "r1", "h1", ("pending", "alice", "bob", 1, 10**9, False), 1)])
    bank.block([done("member", "m1", "remove", "n3")])
    bank.block([done("transfer", "t5", "alice", "bob", 1)])
    return bank


@functools.cache
def finalized():
    """Has just reached level 3, with so many leaves that the backfill takes three blocks."""
    bank = made.Bank()
    bank.block([done("open", f"o{n}", f"a{n}") for n in range(2100)] + [hold(f"h{n}") for n in range(60)])
    bank.block([FINALIZE] + [done("void", f"v{n}", f"h{n}") for n in range(30)])
    return bank


def head(bank):
    return len(bank.blocks), bank.checkpoint(len(bank.blocks))


@functools.cache
def small_head():
    return head(small())


def small_keys():
    return verify.check_keys(small().keys())


def with_salt(data, salt):
    """The proof with this salt in place of its own, or with none."""
    return re.sub(rb"(\nblock .*\n)(salt .*\n)?", lambda found: found[1] + made.salt_line(salt).encode(), data)


def voter_change():
    return small().change(4, small().checkpoint(5))


class Exports(Case):
    def test_chain_that_starts_at_level_3(self):
        self.assertIn("blocks      6\n", check_export(small().export()))
        first, second = (small().blocks[height]["state"] for height in (1, 2))
        self.assertEqual(made.state_root(first), made.state_root(second))

    def test_backfill_over_several_blocks(self):
        bank = copy.deepcopy(finalized())
        bank.block([done("post", f"c{n}", f"h{n}") for n in range(30, 40)]
                   + [done("credit", f"d{n}", f"a{n}", 1) for n in range(20)])
        bank.block([])
        self.assertIsNotNone(bank.cursor)
        bank.block([])
        self.assertIsNone(bank.cursor)
        state = bank.blocks[-1]["state"]
        self.assertTrue(all(isinstance(value, made.Blinded) for value in state.values()))
        self.assertTrue(state.keys().isdisjoint(bank.ended()))
        self.assertIn("blocks      6\n", check_export(bank.export()))
        bank.block([])
        self.refused("line 7: the block has no requests", check_export, bank.export())

    def test_wrong_cursor(self):
        for start, cursor in [(finalized(), None), (finalized(), b"\x80" * 32), (small(), b"\x80" * 32)]:
            bank = copy.deepcopy(start)
            bank.block([done("open", "new", "new")], cursor=cursor)
            self.refused("backfill cursor", check_export, bank.export())

    def test_backfill_uses_the_first_seed(self):
        bank = copy.deepcopy(finalized())
        bank.block([])
        bank.first_seed = None
        bank.block([])
        self.refused("line 5: the state root", check_export, bank.export())

    def test_changed_seed_or_cursor(self):
        bank = copy.deepcopy(finalized())
        bank.block([], seed=bytes(16))
        for old, new in [(made.b64(bytes(16)), made.b64(b"\x01" * 16)), (bank.cursor.hex(), "0" * 64),
                         (f'"backfill_cursor":"{bank.cursor.hex()}",', "")]:
            changed = bank.export().replace(old.encode(), new.encode())
            self.refused('line 4: "hash" is not', check_export, changed)

    def test_any_bit_of_a_blinded_line(self):
        bank = made.Bank(level=3)
        bank.block([])
        self.all_flips_refused(bank.blocks[1]["line"], lambda line: check_export(bank.blocks[0]["line"] + line))

    def test_blinded_exactly_from_level_3(self):
        for level, requests, blinded in [(1, [], True), (2, [FINALIZE], True), (3, [done("open", "o", "o")], False)]:
            bank = made.Bank(level=level)
            bank.block(requests, blinded=blinded)
            self.refused(f"blinded at level {level}", check_export, bank.export())

    def test_newer_level_and_header(self):
        self.assertRaisesRegex(verify.Newer, "level 7", check_export, made.Bank(level=7).export())
        newer = small().export().replace(b'"version":2', b'"version":3')
        self.assertRaisesRegex(verify.Newer, "version 3", check_export, newer)


class Proofs(Case):
    def test_receipts(self):
        for height, block in enumerate(small().blocks):
            for index, entry in enumerate(block["objects"]):
                data = small().receipt(height, index, *small_head())
                self.assertEqual(b"\nsalt " in data, height > 0)
                self.assertIn(f'"{entry["verb"]}" {entry["id"]} ', verify.check_receipt(data, small_keys()))

    def test_receipt_with_another_salt(self):
        data = small().receipt(1, 0, *small_head())
        for why, salt in [("does not lead", small().blocks[1]["salts"][1]), ("no salt", None), ("not 16", bytes(15))]:
            self.refused(why, verify.check_receipt, with_salt(data, salt), small_keys())
        old = small().receipt(0, 0, *small_head())
        self.refused("not blinded", verify.check_receipt, with_salt(old, bytes(16)), small_keys())
        self.all_flips_refused(data, functools.partial(verify.check_receipt, keys=small_keys()))

    def test_requests_above_640_bytes_are_given_apart(self):
        bank = made.Bank(level=3)
        bank.block([done("put", "p" * length, b"k", bytes(375)) for length in range(20, 40)])
        signed, apart = head(bank), {}
        for index, entry in enumerate(bank.blocks[1]["objects"]):
            data, request = bank.receipt(1, index, *signed), made.spell(entry)
            verify.check_receipt(data, verify.check_keys(bank.keys()), f"{request}\n".encode())
            apart[len(f"request {request}")] = b"request-leaf" in data
        self.assertEqual((apart[640], apart[641]), (False, True))

    def test_balances(self):
        def proof(account, height=5):
            return small().balance_proof(account, height, *small_head())

        self.assertIn("alice had 54;", verify.check_balance(proof("alice"), small_keys()))
        absent = [proof(f"nobody{n}") for n in range(8)]
        self.assertTrue(any(b"\nother " in data for data in absent))
        for data in absent:
            self.assertIn("there was no account", verify.check_balance(data, small_keys()))
            self.refused("does not exist", verify.check_balance, with_salt(data, bytes(16)), small_keys())
        for why, data in [("does not lead", with_salt(proof("alice"), bytes(16))),
                          ("does not lead", with_salt(proof("alice"), None)),
                          ("not blinded", with_salt(proof("alice", 0), bytes(16))),
                          ("format 3", proof("alice").replace(b"overdraft 0\n", b""))]:
            self.refused(why, verify.check_balance, data, small_keys())

    def test_balance_that_the_backfill_has_not_reached(self):
        bank = copy.deepcopy(finalized())
        bank.block([])
        account = next(name for name in bank.balances if made.account_key(name) >= bank.cursor)
        data = bank.balance_proof(account, 3, *head(bank))
        self.assertNotIn(b"\nsalt ", data)
        self.assertIn(f"{account} had", verify.check_balance(data, verify.check_keys(bank.keys())))

    def test_format_3_request_in_a_blinded_block(self):
        data = small().receipt(1, 0, *small_head()).replace(b'"by":"",', b"")
        self.refused("format 3", verify.check_receipt, data, small_keys())

    def test_voter_change(self):
        self.assertIn(b"\nsalt ", voter_change())
        keys = verify.check_keys(small().keys(changes=[voter_change()]))
        self.assertEqual([key.name[-2:] for key in keys.voters_of(6)], ["n1", "n2"])
        for salt in (bytes(16), None):
            changed = small().keys(changes=[with_salt(voter_change(), salt)])
            self.refused("members do not match", verify.check_keys, changed)


@unittest.skipUnless(shutil.which("node"), "needs Node.js")
class WebUi(Case):
    def test_same_verdicts(self):
        data, keys = small().receipt(5, 0, *small_head()), small().keys(changes=[voter_change()])
        header = small().blocks[5]["header"]
        newer = data.replace(made.b64(header).encode(), made.b64(made.u(4, 3) + header[4:]).encode())
        for code, why, *texts in [
            (0, "", data, keys),
            (6, "was altered", with_salt(data, bytes(16)), keys),
            (6, "no salt", with_salt(data, None), keys),
            (6, "not blinded", with_salt(small().receipt(0, 0, *small_head()), bytes(16)), keys),
            (6, "format 3", data.replace(b'"by":"",', b""), keys),
            (6, "do not match", data, small().keys(changes=[with_salt(voter_change(), bytes(16))])),
            (2, "version 3", newer, keys),
        ]:
            with self.subTest(why=why), tempfile.TemporaryDirectory() as folder:
                paths = [pathlib.Path(folder, name) for name in ("receipt", "keys")]
                self.assertEqual(len(texts), len(paths))
                for path, text in zip(paths, texts):
                    path.write_bytes(text)
                script = ROOT / "tests" / "browser" / "check-receipt.mjs"
                ran = subprocess.run(["node", script, *paths], capture_output=True, text=True, check=False)
                self.assertEqual(ran.returncode, code, ran.stderr)
                self.assertIn(why, ran.stderr)
