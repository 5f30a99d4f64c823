#!/usr/bin/env python3
"""Verifies raftbank chain exports, receipts, balance proofs, checkpoints and consistency proofs offline.

An independent implementation of docs/reference/formats.md: it shares no code with raftbank, so each exposes the
other's mistakes. Requires only Python 3.9. Its sections are named after those of the specification.

Exit codes: 0 valid (prints what was proven); 6 invalid (prints why); 2 usage error, unreadable file, or a file
written by a newer version of raftbank. As a library, call verify().
"""
from __future__ import annotations

import argparse
import base64
import json
import re
import struct
import sys
from bisect import insort
from collections import namedtuple
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from copy import copy
from datetime import date, datetime, timedelta
from functools import reduce
from hashlib import sha256, sha512
from itertools import islice

U16, U32, I63, U64 = 2**16 - 1, 2**32 - 1, 2**63 - 1, 2**64 - 1
MAX_TIMEOUT = 366 * 24 * 60 * 60 * 1000  # milliseconds that a pending transfer may hold its money
MAX_EXPIRED = 4_096  # pending transfers that expire at the start of a block
MAX_FILE = 4 << 20  # bytes of any file but an export
MAX_LINE = 64 << 20  # bytes of a line of an export: a block of 4 MiB can take 34 as JSON
MAX_BLOCK = 4 << 20
MAX_REQUESTS = 16_384
MAX_ASSETS = 256
MAX_VERSION = 255  # of a header or schema: a higher number is damage, not a newer version
MAX_LEVEL = 6  # the highest feature level whose rules are known here
BLINDED = 2  # the header version of a blinded block, and the highest that is known here
BACKFILL = 1_024  # leaves that the backfill visits in a block

class Invalid(Exception):
    """What was to be checked does not hold; the text says why."""

class Damaged(Invalid):
    """The proof's lines were wrapped, quoted, cut off or decoded wrongly, or other text surrounds it."""

    def __init__(self) -> None:
        super().__init__("damaged in transit, it seems: its lines are not laid out as they were issued, or other text "
                         "surrounds them. Ask for the original file as an attachment")

class OtherKeys(Invalid):
    """Too few of the given keys have signed the proof."""

    def __init__(self, why: str) -> None:
        super().__init__(f"not checkable with these keys: {why}")

class Usage(Exception):
    """Nothing was checked: the arguments or a file cannot be used."""

class Newer(Usage):
    """Nothing was checked: a later version may have added this."""

    def __init__(self, what: str) -> None:
        super().__init__(f"written by a newer version of raftbank, or altered: this one does not know {what}")

def need_known(table: Collection[str], text: str, what: str) -> None:
    """Verbs, outcomes and changes are append-only, so an unknown name may be a new one. A known one with one
    letter changed is not."""
    is_near = (len(known) == len(text) and sum(a != b for a, b in zip(known, text)) == 1 for known in table)
    if text not in table and not any(is_near) and re.fullmatch("[a-z_]{1,32}", text):
        raise Newer(f"{what} {show(text)}")
    need(text in table, f"no {what} {show(text)}")

def need_version(data: bytes, kind: str, newest: int = 1) -> None:
    """Before anything else is read: a later format may have other parts."""
    version = re.match(rb"raftbank %b v([1-9][0-9]{0,18})\n" % kind.encode(), data)
    if version and int(version[1]) > newest:
        raise Newer(f"{kind} format v{version[1].decode()}")

def need(holds, why):
    if not holds:
        raise Invalid(why)

def show(text):
    """Text from a file under check, for a message: nothing in it reaches the terminal unescaped."""
    return ascii(text if len(text) <= 80 else text[:80] + "...")

# ---- Conventions; base64, and exact spelling

ACCOUNT, NODE = re.compile(r"[a-zA-Z0-9._:-]{1,64}"), re.compile(r"[a-zA-Z0-9._-]{1,32}")
CODE = re.compile(r"[A-Z][A-Z0-9]{1,14}")
KEY_NAME = re.compile(r"[!-*,-~]{1,128}")  # printable ASCII without space and +
ZEROS = bytes(32)

def H(data):
    return sha256(data).digest()

def name(pattern, text, what):
    need(pattern.fullmatch(text), f"{show(text)} is not a valid {what}")
    return text

def decimal(text, low, high, what):
    # Not int(): that takes spaces, signs, underscores, leading zeros and the digits of any script.
    need(re.fullmatch(r"0|-?[1-9][0-9]{0,38}", text), f"{what} {show(text)} is not a decimal number")
    need(low <= int(text) <= high, f"{what} {text} is not in {low} to {high}")
    return int(text)

class Asset(namedtuple("Asset", "code decimals")):
    def __str__(self):
        return self.code

    def encode(self):
        return sized("B", self.code) + bytes([self.decimals])

    def json(self):
        return {"asset": self.code, "decimals": self.decimals} if self.code else {}

    def spell(self, units):
        digits = f"{abs(units):0{self.decimals + 1}}"
        whole, part = digits[:len(digits) - self.decimals], digits[len(digits) - self.decimals:]
        return "-" * (units < 0) + whole + "." * bool(part) + part

    def world(self):
        """The account that its cash comes from and goes to."""
        return f"world:{self.code}" if self.code else "world"

NO_ASSET = Asset("", 0)

def asset_of(code, decimals):
    if (code, decimals) == NO_ASSET:
        return NO_ASSET
    need(decimals <= 18, f"{decimals} decimals, more than 18")
    return Asset(name(CODE, code, "asset code"), decimals)

class Money(namedtuple("Money", "units asset")):
    def __str__(self):
        return f"{self.asset.spell(self.units)} {self.asset.code}".rstrip()

    def encode(self):
        return self.asset.encode() + struct.pack(">Q", self.units)

    def json(self):
        code = {"asset": self.asset.code} if self.asset.code else {}
        return {"amount": self.asset.spell(self.units)} | code

def money_of(text, code, low, high, what):
    """What a number with all decimals of its asset says."""
    number = re.fullmatch(r"(-?)(0|[1-9][0-9]{0,38})(?:\.([0-9]{1,18}))?", text)
    need(number, f"{what} {show(text)} is not a valid number")
    sign, whole, part = number.groups(default="")
    money = Money(int(sign + whole + part), asset_of(code, len(part)))
    need(low <= money.units <= high, f"{what} {text} is out of range")
    need(money.asset.spell(money.units) == text, f"{what} {text} is not in canonical form")
    return money

def spell_overdraft(overdraft, asset):
    return "unlimited" if overdraft == I63 else asset.spell(overdraft)

def overdraft_of(text, asset):
    if text == "unlimited":
        return I63
    overdraft = money_of(text, asset.code, 0, I63 - 1, "the overdraft")
    need(overdraft.asset == asset, f"the overdraft {text} does not have its asset's decimal places")
    return overdraft.units

class Fields:
    """Canonical bytes, from which one field after the other is taken."""

    def __init__(self, data, what):
        self.left, self.what = data, what

    def take(self, size):
        need(len(self.left) >= size, f"{self.what} are too short")
        taken, self.left = self.left[:size], self.left[size:]
        return taken

    def number(self, size):
        return int.from_bytes(self.take(size), "big")

    def text8(self):
        return self.take(self.number(1))

    def node(self):
        return name(NODE, self.text8().decode("latin-1"), "node name")

    def end(self):
        need(not self.left, f"{self.what} are too long")

def sized(code, data):
    """Bytes or text behind its length."""
    data = data if isinstance(data, bytes) else data.encode()
    return struct.pack(">" + code, len(data)) + data

def b64(data):
    return base64.b64encode(data).decode()

def unb64(text, what, size=None):
    try:
        data = base64.b64decode(text, validate=True)
    except ValueError:
        raise Invalid(f"{what}: {show(text)} is not base64") from None
    need(b64(data) == text, f"{what}: {show(text)} is not canonical base64")
    need(size is None or len(data) == size, f"{what} has {len(data)} bytes, not {size}")
    return data

def normalize(data: bytes) -> bytes:
    """Undoes what e-mail and editors do to a file: its encoding, its line ends, blanks around lines and text."""
    need(len(data) <= 4 * MAX_FILE, f"a file has more than {MAX_FILE} bytes")
    encoding = "UTF-16" if data[:2] in (b"\xff\xfe", b"\xfe\xff") else "UTF-8"
    try:
        text = data.decode(encoding)
    except ValueError:
        raise Invalid(f"a file is not valid {encoding}; use the original file, or save it as UTF-8") from None
    need(text.strip(), "a file is empty")
    lines = (part for line in text.lstrip("\ufeff").split("\n") for part in line.rstrip("\r").split("\r"))
    return ("\n".join(line.strip(" \t\xa0") for line in lines).strip("\n") + "\n").encode()

def parts_of(data, what, count=1):
    """The lines of each part of a file; an empty line stands between two parts. Lines end at a line feed only."""
    need(len(data) <= MAX_FILE, f"{what} has more than {MAX_FILE} bytes")
    try:
        text = data.decode("utf-8")
    except ValueError:
        raise Invalid(f"{what} is not UTF-8") from None
    need(text.endswith("\n"), f"the last line of {what} does not end with a line feed")
    parts = text[:-1].split("\n\n") if count > 1 else [text[:-1]]
    need(len(parts) == count, f"{what} has {len(parts)} blank-line-separated parts, not {count}")
    return [part.split("\n") for part in parts]

def field(lines, label):
    """Takes the line `label rest` from the front and returns the rest."""
    start = label + " "
    need(lines and lines[0].startswith(start), f"missing a line that begins with {show(start)}")
    return lines.pop(0)[len(start):]

def same_spelling(spelled, data, what):
    need(spelled.encode() == data, f"{what} is not in canonical form")

# ---- Ed25519 (RFC 8032), strict: one spelling of each point and number, no points of small order

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
IDENTITY = (0, 1, 1, 0)  # points are (X, Y, Z, T) with x = X/Z, y = Y/Z, xy = T/Z

def point_add(p, q):
    a, b = (p[1] - p[0]) * (q[1] - q[0]) % P, (p[1] + p[0]) * (q[1] + q[0]) % P
    c, d = 2 * p[3] * q[3] * D % P, 2 * p[2] * q[2] % P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % P, g * h % P, f * g % P, e * h % P

def point_decode(data):
    """The point, or None: not on the curve, not the one spelling, or of small order (its eightfold is the identity)."""
    y, sign = int.from_bytes(data, "little") & 2**255 - 1, data[31] >> 7
    xx = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(xx, (P + 3) // 8, P)
    x = x if x * x % P == xx else x * pow(2, (P - 1) // 4, P) % P
    if y >= P or x * x % P != xx or (x == 0 and sign):
        return None
    x = P - x if x & 1 != sign else x
    point = eightfold = (x, y, 1, x * y % P)
    for _ in range(3):
        eightfold = point_add(eightfold, eightfold)
    return point if eightfold[0] else None  # of the multiples of 8, the identity alone has x = 0

def point_combine(m, p, n, q):
    """m·p + n·q"""
    choice, sum_ = (None, p, q, point_add(p, q)), IDENTITY
    for bit in range(255, -1, -1):
        sum_ = point_add(sum_, sum_)
        chosen = choice[(m >> bit & 1) + 2 * (n >> bit & 1)]
        sum_ = point_add(sum_, chosen) if chosen else sum_
    return sum_

BASE = point_decode((4 * pow(5, -1, P) % P).to_bytes(32, "little"))

def ed25519_verify(public_key, message, signature):
    if len(signature) != 64:
        return False
    a, r, s = point_decode(public_key), point_decode(signature[:32]), int.from_bytes(signature[32:], "little")
    if a is None or r is None or s >= L:
        return False
    k = int.from_bytes(sha512(signature[:32] + public_key + message).digest(), "little") % L
    x, y, z, _ = point_combine(s, BASE, k, (-a[0] % P, a[1], 1, -a[3] % P))  # must be r = s·B - k·A
    return (x - r[0] * z) % P == 0 and (y - r[1] * z) % P == 0

# ---- Transaction root, and the log tree (RFC 6962)

def leaf(data):
    return H(b"\x00" + data)

def join(left, right):
    return H(b"\x01" + left + right)

class Tree:
    """A tree that grows: keeps the roots of its complete subtrees only, the largest first."""

    def __init__(self):
        self.size, self.complete = 0, []

    def append(self, leaf_hash):
        self.size += 1
        self.complete.append(leaf_hash)
        for _ in range((self.size & -self.size).bit_length() - 1):  # one for each zero bit at the end of the size
            right = self.complete.pop()
            self.complete.append(join(self.complete.pop(), right))

    def root(self):
        if not self.complete:
            return H(b"")
        root = self.complete[-1]
        for left in self.complete[-2::-1]:
            root = join(left, root)
        return root

def split(size):
    """The size of the left part: the largest power of two below."""
    return 1 << (size - 1).bit_length() - 1

def inclusion(leaf_hash, index, size, path):
    """The root that the path leads to from this leaf: RFC 6962 section 2.1.1, read backwards."""
    need(index < size and (size > 1 or not path), "a proof has too many hashes, or an index outside its tree")
    if size == 1:
        return leaf_hash
    need(path, "a proof has too few hashes")
    left = split(size)
    if index < left:
        return join(inclusion(leaf_hash, index, left, path[:-1]), path[-1])
    return join(path[-1], inclusion(leaf_hash, index - left, size - left, path[:-1]))

def consistency(old, new, path, old_root):
    """The roots of both sizes that the path leads to: RFC 6962 section 2.1.2, read backwards. old_root is None if the
    complete old tree is not one of the subtrees in question: then its root is in the path."""
    if old == new:
        need(len(path) == (old_root is None), "a proof has too many or too few hashes")
        return (old_root or path[0],) * 2
    need(path and old < new, "a proof has too few hashes, or the newer tree is the smaller one")
    left, last = split(new), path[-1]
    if old <= left:
        old_part, new_part = consistency(old, left, path[:-1], old_root)
        return old_part, join(new_part, last)
    old_part, new_part = consistency(old - left, new - left, path[:-1], None)
    return join(last, old_part), join(last, new_part)

# ---- State root: a subtree is None, a Leaf, or a branch [hash or None if not yet known, left, right]

# digest: SHA-256 of the value. salt: empty unless it is blinded. has_ended: it is of a hold that is no longer pending.
Leaf = namedtuple("Leaf", "hash key digest salt has_ended")

def account_key(account):
    return H(b"raftbank/account/1\n" + account.encode())

def value_key(key):
    return H(b"raftbank/value/1\n" + key)

def pending_key(id_):
    return H(b"raftbank/pending/1\n" + id_.encode())

def returned_key(id_):
    return H(b"raftbank/returned/1\n" + id_.encode())

def bit_of(key, depth):
    return key[depth >> 3] >> (7 - (depth & 7)) & 1

def state_put(tree, new, depth=0):
    """The subtree at this depth with a new leaf, or another value in an old one."""
    if tree is None or (isinstance(tree, tuple) and tree[1] == new[1]):
        return new
    if isinstance(tree, tuple):  # two leaves where one was: a branch
        branch = [None, None, None]
        branch[1 + bit_of(tree[1], depth)] = tree
        tree = branch
    side = 1 + bit_of(new[1], depth)
    tree[0], tree[side] = None, state_put(tree[side], new, depth + 1)
    return tree

def state_root(tree):
    if tree is None:
        return ZEROS
    if tree[0] is None:  # only what was touched since the last time
        tree[0] = join(state_root(tree[1]), state_root(tree[2]))
    return tree[0]

def state_remove(tree: list | Leaf | None, key: bytes, depth: int = 0) -> list | Leaf | None:
    """The subtree at this depth without the key. A leaf that is left alone moves up."""
    if not isinstance(tree, list):
        return None if tree and tree.key == key else tree
    side = 1 + bit_of(key, depth)
    tree[0], tree[side] = None, state_remove(tree[side], key, depth + 1)
    children = [child for child in tree[1:] if child]
    return children[0] if len(children) == 1 and isinstance(children[0], Leaf) else tree

def state_leaves(tree: list | Leaf | None, first: bytes, depth: int = 0) -> Iterator[Leaf]:
    """The leaves of the subtree at this depth whose keys are not below `first`, in key order."""
    if isinstance(tree, list):
        side = 1 + bit_of(first, depth)
        yield from state_leaves(tree[side], first, depth + 1)
        if side == 1:
            yield from state_leaves(tree[2], ZEROS, depth + 1)
    elif tree and tree.key >= first:
        yield tree

def state_leaf(key, value):
    digest = H(value)
    return Leaf(leaf(key + digest), key, digest, b"", False)

def salted(plain: Leaf, salt: bytes) -> Leaf:
    """The leaf blinded with this salt; unchanged if the salt is empty."""
    return plain._replace(hash=leaf(plain.key + H(b"blinded" + salt + plain.digest)), salt=salt) if salt else plain

def state_root_by(root, key, path):
    """The state root that the path leads to, from the root of the subtree where the key has its place."""
    need(len(path) <= 256, f"{len(path)} hashes, more than 256")
    for depth, sibling in zip(range(len(path) - 1, -1, -1), path):
        root = join(sibling, root) if bit_of(key, depth) else join(root, sibling)
    return root

# ---- Blinding

class Blinding(namedtuple("Blinding", "seed cursor")):
    """cursor: where the backfill stands after the block; None once it is done."""

    def encode(self) -> bytes:
        return self.seed + (b"\x00" if self.cursor is None else b"\x01" + self.cursor)

    def hash(self) -> bytes:
        return H(b"raftbank/blinding/1\n" + self.encode())

    def json(self) -> dict:
        return {"seed": b64(self.seed)} | ({} if self.cursor is None else {"backfill_cursor": self.cursor.hex()})

def entry_salt(seed: bytes, index: int) -> bytes:
    both = H(b"entry" + seed + struct.pack(">I", index // 2))
    return both[16:] if index % 2 else both[:16]

def blind(plain: Leaf, seed: bytes) -> Leaf:
    return salted(plain, H(b"state" + seed + plain.key)[:16])

def salt_of(lines: list[str], header: "Header") -> bytes:
    """Takes a proof's salt line from the front, if it has one."""
    if not lines or not lines[0].startswith("salt "):
        return b""
    need(header.version == BLINDED, "a salt is given, but the block is not blinded")
    return unb64(field(lines, "salt"), "the salt", 16)

def spell_salt(salt: bytes) -> str:
    return f"salt {b64(salt)}\n" if salt else ""

class State:
    """The state tree, changed a block at a time."""

    def __init__(self) -> None:
        self.tree, self.digests = None, {}  # digests: of the values in the tree, by key
        self.first_seed, self.cursor = None, ZEROS

    def put(self, new: Leaf) -> None:
        self.tree, self.digests[new.key] = state_put(self.tree, new), new.digest

    def remove(self, key: bytes) -> None:
        if self.digests.pop(key, None):
            self.tree = state_remove(self.tree, key)

    def backfill(self, seed: bytes) -> None:
        """The first step of a blinded block, while the backfill is not done."""
        self.first_seed = self.first_seed or seed
        leaves = list(islice(state_leaves(self.tree, self.cursor), BACKFILL + 1))
        self.cursor = leaves.pop().key if len(leaves) > BACKFILL else None
        for visited in leaves:
            if visited.has_ended:
                self.remove(visited.key)
            elif not visited.salt:
                self.put(blind(visited, self.first_seed))

    def write(self, new: Leaf, seed: bytes | None) -> None:
        """Writes a leaf as it is at the end of a block. The seed is None unless the block is blinded."""
        if seed is None:
            self.put(new)
        elif new.has_ended:
            self.remove(new.key)
        elif new.digest != self.digests.get(new.key):
            self.put(blind(new, seed))

# ---- Request and entry; JSON lines

OUTCOMES = ["committed", "insufficient_funds", "unknown_account", "account_exists", "same_account", "balance_overflow",
            "unknown_pending", "already_posted", "already_voided", "pending_expired", "exceeds_pending",
            "unknown_member", "key_in_use", "votes_already", "change_under_way", "last_voter", "too_many_members",
            "nothing_to_sign", "reserved_key", "asset_mismatch", "unknown_asset", "asset_exists", "no_assets",
            "too_many_assets", "account_closed", "not_empty", "unknown_request", "exceeds_original", "same_author",
            "date_ahead", "account_frozen", "period_closed", "period_not_past", "hold_id_taken", "four_eyes_hold",
            "exceeds_limit", "too_many_effects"]
DATED = ["transfer", "credit", "debit", "linked", "post", "reverse", "draw"]  # only these can have a value date
REVERSIBLE = ["transfer", "credit", "debit", "linked", "pending"]
# The arguments of each kind of change of the members. The kinds are numbered from 1, in this order.
CHANGES = {"add": ["member", "key", "votes"], "promote": ["number"], "remove": ["member"], "rekey": ["member", "key"],
           "signed": ["note"], "refound": ["number", "identity"]}

class Operation(namedtuple("Operation", "verb arguments encoded json")):
    """What a request asks for. encoded: verb, value date and arguments as canonical bytes. json: its object, made anew
    from what it means. arguments: of open, overdraft account, asset, overdraft; of transfer, credit, debit from, to,
    amount; of put key, value; of linked the number of transfers and these; of pending from, to, amount, timeout, and
    whether it takes four eyes; of post id, amount or None; of void id; of member the kind of change and its arguments;
    of close account; of asset the asset; of reverse the payment's id, the payment, amount or None; of transaction the
    number of steps and a Transaction; of freeze, unfreeze, annotate account; of close_period, reopen_period the day;
    of attest the prefix, the height and the totals."""

    def digest(self):
        return H(b"raftbank/request/1\n" + self.encoded)

class Entry(namedtuple("Entry", "id by operation outcome encoded json")):
    """encoded: the entry's canonical bytes. json: its object, made anew from what it means."""

    @property
    def verb(self):
        return self.operation.verb

    @property
    def arguments(self):
        return self.operation.arguments

    def says(self):
        words = {"put": "of key {}", "linked": "of {} transfers",
                 "member": "{}" if self.arguments[0] == "signed" else "{} {}"}
        words |= dict.fromkeys(["transfer", "credit", "debit", "pending"], "from {} to {} {}")
        words["overdraft"] = f"of {{}} to {self.operation.json.get('overdraft')}"
        words["reverse"] = "of {0} by {2}" if self.arguments[-1] else "of {}"
        words |= {"transaction": "of {} steps", "close_period": "through {}", "reopen_period": "from {}"}
        words["attest"] = "of {}* as of block {}"
        words = words.get(self.verb, "of {}")
        arguments = [show(a.decode("utf-8", "replace")) if isinstance(a, bytes) else a for a in self.arguments]
        by = f" by {self.by}" if self.by else ""
        return f'"{self.verb}" {self.id}{by} {words.format(*arguments)}, {self.outcome}'

def parse_json(text):
    def no_number(text):
        raise Invalid(f"{show(text)} is not a valid number")

    # Parsed JSON can take thirty times the memory of its text. A block spends a byte on each value, or nearly.
    need(sum(map(text.count, "{[,")) <= MAX_BLOCK + 16 * MAX_REQUESTS, "it has more JSON values than a block can hold")
    try:  # What this takes too much - a key twice, spaces, other escapes - shows when the spelling is compared.
        return json.loads(text, parse_int=lambda text: decimal(text, 0, U64, "the number"), parse_float=no_number,
                          parse_constant=no_number)
    except (ValueError, RecursionError):
        raise Invalid(f"not JSON: {show(text)}") from None

def spell_json(value):
    # sort_keys: by code point, which for our keys is by byte. Without ensure_ascii, it escapes only what has to be.
    return json.dumps(value, sort_keys=True, ensure_ascii=False, separators=(",", ":"))

def item(source, key, kind=str):
    need(isinstance(source, dict), "an object is missing")
    value = source.get(key)
    need(type(value) is kind, f'"{key}" is missing or of the wrong type')  # type(): a bool is an int as well
    return value

def text_of(source, key, most):
    text = item(source, key)
    need(not re.search("[\ud800-\udfff]", text), f"a {key} has an unpaired surrogate")
    need(len(text.encode()) <= most, f"a {key} is too long")
    return text

def memo_of(source):
    return text_of(source, "memo", 256)

def hash_of(source, key):
    need(re.fullmatch("[0-9a-f]{64}", item(source, key)), f'"{key}" is not 64 lower-case hex digits')
    return bytes.fromhex(source[key])

def account_of(source, key="account"):
    return name(ACCOUNT, item(source, key), "account name")

def amount_of(source):
    return money_of(item(source, "amount"), item(source, "asset") if "asset" in source else "", 1, I63, "the amount")

def day_of(source):
    """The value date as a number, 0 without one; and its keys in the object."""
    if "date" not in source:
        return 0, {}
    text = item(source, "date")
    need(re.fullmatch("[0-9]{4}-[0-9]{2}-[0-9]{2}", text), f"{show(text)} is not a valid date")
    try:
        day = date(*map(int, text.split("-")))
    except ValueError:
        raise Invalid(f"{text} is not a valid date") from None
    need(day.year >= 1970, f"{text} is before 1970")
    return int(text.replace("-", "")), {"date": text}

def transfer_of(source):
    """From, to and amount of a transfer; its canonical bytes; and its keys in the object, made anew."""
    accounts, amount, memo = [account_of(source, key) for key in ("from", "to")], amount_of(source), memo_of(source)
    body = b"".join(sized("B", account) for account in accounts) + amount.encode() + sized("H", memo)
    return (*accounts, amount), body, {"from": accounts[0], "to": accounts[1], "memo": memo} | amount.json()

def change_of(source):
    """Kind and arguments of a change of the members; its canonical bytes; and its keys in the object, made anew."""
    kind = item(source, "change")
    need_known(CHANGES, kind, "change")
    arguments, body, spelled = [kind], bytes([1 + list(CHANGES).index(kind)]), {"change": kind}
    for key in CHANGES[kind]:
        if key == "member":
            value = name(NODE, item(source, key), "node name")
            body += sized("B", value)
        elif key == "votes":
            value = item(source, key, bool)
            body += bytes([value])
        elif key == "number":
            value = item(source, key, int)
            need(value <= U16, f"no member has the number {value}")
            body += struct.pack(">H", value)
        elif key == "note":
            value = text_of(source, key, 4_096)
            body += sized("H", value)
        else:
            value = hash_of(source, key)
            need(key == "key" or value != ZEROS, "an identity cannot be all zeros")
            body += value
        arguments.append(value)
        spelled[key] = value.hex() if isinstance(value, bytes) else value
    return arguments, body, spelled

def terms_of(source):
    """Account, asset and overdraft, as transfer_of."""
    account = account_of(source)
    asset = asset_of(item(source, "asset"), item(source, "decimals", int)) if "asset" in source else NO_ASSET
    overdraft = overdraft_of(item(source, "overdraft"), asset)
    spelled = {"account": account, "overdraft": spell_overdraft(overdraft, asset)}
    body = sized("B", account) + asset.encode() + struct.pack(">Q", overdraft)
    return (account, asset, overdraft), body, spelled | asset.json()

def put_of(source):
    key, value = (unb64(item(source, key), key) for key in ("key_base64", "value_base64"))
    need(1 <= len(key) <= 256 and len(value) <= 65_536, "a key or value is too long, or a key is empty")
    spelled = {"key_base64": b64(key), "value_base64": b64(value)}
    with suppress(ValueError):
        spelled["key"] = key.decode("utf-8")
    return (key, value), sized("H", key) + sized("I", value), spelled

def cash_of(source):
    account, amount, memo = account_of(source), amount_of(source), memo_of(source)
    world = amount.asset.world()
    arguments = (*((world, account) if item(source, "verb") == "credit" else (account, world)), amount)
    return (arguments, sized("B", account) + amount.encode() + sized("H", memo),
            {"account": account, "memo": memo} | amount.json())

def linked_of(source):
    legs = [transfer_of(leg) for leg in item(source, "transfers", list)]
    need(2 <= len(legs) <= 128, f"{len(legs)} linked transfers, not 2 to 128")
    arguments, bodies, spelled = zip(*legs)
    return (len(legs), arguments), struct.pack(">H", len(legs)) + b"".join(bodies), {"transfers": list(spelled)}

def timeout_of(source: dict) -> int:
    timeout = item(source, "timeout_ms", int)
    need(1 <= timeout <= MAX_TIMEOUT, f"a timeout of {timeout} ms is not in 1 to {MAX_TIMEOUT}")
    return timeout

def pending_of(source):
    arguments, body, spelled = transfer_of(source)
    timeout, four_eyes = timeout_of(source), item(source, "four_eyes", bool)
    return ((*arguments, timeout, four_eyes), body + struct.pack(">QB", timeout, four_eyes),
            spelled | {"timeout_ms": timeout, "four_eyes": four_eyes})

def post_of(source):
    pending, memo = name(ACCOUNT, item(source, "pending"), "request id"), memo_of(source)
    amount = amount_of(source) if "amount" in source else None
    return ((pending, amount), sized("B", pending) + (amount.encode() if amount else bytes(10)) + sized("H", memo),
            {"pending": pending, "memo": memo} | (amount.json() if amount else {}))

def void_of(source):
    pending = name(ACCOUNT, item(source, "pending"), "request id")
    return (pending,), sized("B", pending), {"pending": pending}

def close_of(source):
    account = account_of(source)
    return (account,), sized("B", account), {"account": account}

def new_asset_of(source):
    asset = asset_of(name(CODE, item(source, "asset"), "asset code"), item(source, "decimals", int))
    return (asset,), asset.encode(), asset.json()

def reverse_of(source):
    id_, memo = name(ACCOUNT, item(source, "reverses"), "request id"), memo_of(source)
    original = item(source, "original", dict)
    need_known(READ, item(original, "verb"), "verb")
    need(item(original, "verb") in REVERSIBLE, f"a {show(original['verb'])} request cannot be refunded")
    payment, amount = operation_of(original), None
    need(("amount" in source) == (payment.verb != "linked"), "only refunds of linked transfers omit the amount")
    if "amount" in source:
        amount = amount_of(source)
        need(amount.asset == payment.arguments[2].asset, "the payment is in a different asset")
    return ((id_, payment, amount),
            sized("B", id_) + payment.encoded + struct.pack(">Q", amount.units if amount else 0) + sized("H", memo),
            {"reverses": id_, "original": payment.json, "memo": memo} | (amount.json() if amount else {}))

def period_of(source: dict) -> tuple:
    day = item(source, "day")
    return (day,), struct.pack(">I", day_of({"date": day})[0]), {"day": day}

def total_of(source: dict) -> tuple[int, Money, Money]:
    """How many accounts of an asset an attestation counts, and their positive and negative sums."""
    count, code = item(source, "accounts", int), item(source, "asset") if "asset" in source else ""
    need(1 <= count <= U32, f"a total of {count} accounts")
    positive = money_of(item(source, "positive"), code, 0, 2**96 - 1, "the positive sum")
    negative = money_of(item(source, "negative"), code, 1 - 2**96, 0, "the negative sum")
    need(positive.asset == negative.asset, "the sums of an asset have different decimals")
    return count, positive, negative

def attestation_of(source: dict) -> tuple:
    prefix, as_of = item(source, "prefix"), item(source, "as_of", int)
    need(not prefix or ACCOUNT.fullmatch(prefix), f"{show(prefix)} is not a valid prefix")
    totals = [total_of(total) for total in item(source, "totals", list)]
    codes = [positive.asset.code for _, positive, _ in totals]
    need(len(codes) <= MAX_ASSETS and codes == sorted(set(codes)), "the totals are not in order of asset code")
    spelled = [{"accounts": count, "positive": positive.json()["amount"], "negative": negative.json()["amount"]}
               | ({"asset": code} if code else {}) for code, (count, positive, negative) in zip(codes, totals)]
    return (prefix, as_of, totals), sized("B", prefix), {"prefix": prefix, "as_of": as_of, "totals": spelled}

def metadata_of(source: dict) -> tuple[bytes, dict]:
    """The metadata's canonical bytes, and its key in the object; neither if there is none."""
    if "metadata" not in source:
        return b"", {}
    pairs = item(source, "metadata", dict)
    need(1 <= len(pairs) <= 16, f"{len(pairs)} pairs of metadata, not 1 to 16")
    need(source["verb"] not in ("member", "asset", "put"), f"a {source['verb']} request cannot have metadata")
    body = bytes([len(pairs)])
    for key in sorted(pairs):
        need(re.fullmatch("[^=:\x00-\x1f\x7f-\x9f]+", key), f"{show(key)} is not a valid metadata key")
        both = {"metadata key": key, "metadata value": pairs[key]}
        body += sized("B", text_of(both, "metadata key", 64)) + sized("H", text_of(both, "metadata value", 512))
    return body, {"metadata": pairs}

MAX_STEPS, MAX_SOURCES, MAX_TRANSACTION, NO_STEP = 128, 8, 192 << 10, 255
KINDS = {"open": 1, "transfer": 2, "hold": 7, "post": 8, "void": 9, "reverse": 14, "draw": 66, "adjust": 68}
# The steps that a flag turns into another kind: the flag, the only value that it can have, and that kind.
FLAGGED = {"transfer": ("force", True, 64), "reverse": ("force", True, 65), "post": ("final", False, 67)}

SEVERAL = 69  # the kind of a hold on several accounts
RELEASED = 2  # the part of an effect by which a post or an adjust gives up all of one payer's money

# steps: Operations named after the single verbs; a hold's arguments start with its id and the list of its sources,
# and a refund's are the payment's id, the step or None, and the amount or None. An adjust has the hold's id, the
# amount or None, and the timeout or 0. originals: Operations by id. result: the effects and the failure as JSON.
# trailer: the canonical bytes of originals and result. quoted: the size of the originals. expected: the number of
# effects if every hold has one payer.
Transaction = namedtuple("Transaction", "steps originals result trailer quoted expected")
Draw = namedtuple("Draw", "sources target amount")  # the arguments of a draw; a sweep's amount is None
Capture = namedtuple("Capture", "hold amount")  # a post that is refunded; the amount is None unless it was partial

def id_of(source: dict, key: str) -> str:
    return name(ACCOUNT, item(source, key), "request id")

def step_number(source: dict, key: str = "step", steps: int = MAX_STEPS) -> int:
    need(item(source, key, int) < steps, f"there is no {key} {source[key]}")
    return source[key]

def draw_of(source: dict, op: str = "draw", least: int = 1) -> tuple[Draw, bytes, dict]:
    sources = [account_of({"source": each}, "source") for each in item(source, "sources", list)]
    target, amount, memo = account_of(source, "to"), amount_of(source) if "amount" in source else None, memo_of(source)
    need(least <= len(sources) <= MAX_SOURCES, f"a {op} must have {least} to {MAX_SOURCES} sources")
    need(len({*sources, target}) == len(sources) + 1, f"a {op} names an account twice")
    need(not any(map(is_world, sources[:-1] if amount else sources)), f"a {op} would empty a world account")
    body = (bytes([len(sources)]) + b"".join(sized("B", account) for account in (*sources, target))
            + (amount.encode() if amount else bytes(10)) + sized("H", memo))
    spelled = {"sources": sources, "to": target, "memo": memo} | (amount.json() if amount else {})
    return Draw(sources, target, amount), body, spelled

def hold_of(source: dict) -> tuple[tuple, bytes, dict]:
    id_ = id_of(source, "id")
    if "sources" in source:
        amount_of(source)  # only a draw may lack one
        draw, body, spelled = draw_of(source, "hold", 2)
        terms = {"timeout_ms": timeout_of(source), "four_eyes": item(source, "four_eyes", bool)}
        arguments, body, spelled = (*draw, *terms.values()), body + struct.pack(">QB", *terms.values()), spelled | terms
    else:
        (payer, *rest), body, spelled = pending_of(source)
        arguments = [payer], *rest
    return (id_, *arguments), sized("B", id_) + body, spelled | {"id": id_}

def adjust_of(source: dict) -> tuple[tuple, bytes, dict]:
    hold, amount = id_of(source, "hold"), amount_of(source) if "amount" in source else None
    timeout = timeout_of(source) if "timeout_ms" in source else 0
    need(amount or timeout, "an adjust step has neither an amount nor a timeout")
    body = sized("B", hold) + (amount.encode() if amount else bytes(10)) + struct.pack(">Q", timeout)
    spelled = {"hold": hold} | (amount.json() if amount else {}) | ({"timeout_ms": timeout} if timeout else {})
    return (hold, amount, timeout), body, spelled

def step_of(source: dict) -> Operation:
    verb = op = item(source, "op")
    need_known(KINDS, op, "op")
    if read := {"open": terms_of, "transfer": transfer_of, "draw": draw_of, "adjust": adjust_of}.get(op):
        arguments, body, spelled = read(source)
    elif op == "hold":
        verb, (arguments, body, spelled) = "pending", hold_of(source)
    elif op in ("post", "void"):
        arguments, body, spelled = READ[op](source | {"pending": item(source, "hold")})
        spelled["hold"] = spelled.pop("pending")
    else:
        id_, memo = id_of(source, "request"), memo_of(source)
        step = step_number(source) if "step" in source else None
        amount = amount_of(source) if "amount" in source else None
        arguments, spelled = (id_, step, amount), {"request": id_, "memo": memo} | (amount.json() if amount else {})
        spelled |= {} if step is None else {"step": step}
        body = (sized("B", id_) + bytes([NO_STEP if step is None else step])
                + (amount.encode() if amount else bytes(10)) + sized("H", memo))
    kind = SEVERAL if op == "hold" and "sources" in source else KINDS[op]
    if op in FLAGGED and FLAGGED[op][0] in source:
        flag, value, kind = FLAGGED[op]
        need(source[flag] is value, f'"{flag}" must be {spell_json(value)} or absent')
        need(op != "post" or arguments[1], "a partial post has no amount")
        spelled[flag] = value
    return Operation(verb, arguments, bytes([kind]) + body, spelled | {"op": op})

def part_of(step: Operation, settled: set[str]) -> str | tuple | None:
    """What can be refunded of a step or a single payment. Holds that are `settled` are left to their captures."""
    if step.verb == "post":
        return Capture(step.arguments[0], step.arguments[1] if "final" in step.json else None)
    if step.verb == "pending":
        return None if step.arguments[0] in settled else step.arguments[0]
    return step.arguments if step.verb in ("transfer", "credit", "debit", "draw") else None

def parts_refunded(id_: str, payment: Operation | None, only: int | None) -> list[tuple[int, str | tuple]]:
    """What a refund step covers, the last one first: numbers with from, to and amount, with the id of a hold, with a
    Capture or with a Draw."""
    if payment is None or payment.verb == "pending":
        parts = [id_]
    elif payment.verb == "linked":
        parts = payment.arguments[1]
    elif payment.verb == "transaction":
        steps = payment.arguments[1].steps
        settled = {step.arguments[0] for step in steps if step.verb in ("post", "void") and only is None}
        parts = [part_of(step, settled) for step in steps]
    else:
        parts = [part_of(payment, set())]
    return [(number, part) for number, part in enumerate(parts) if part and only in (None, number)][::-1]

def originals_of(source: dict, steps: list[Operation]) -> dict[str, Operation]:
    originals, refunded = {}, {step.arguments[0] for step in steps if step.verb == "reverse"}
    for original in item(source, "originals", list) if "originals" in source else []:
        id_, verb = id_of(original, "id"), item(original, "verb")
        need(id_ in refunded and max(originals, default="") < id_, "the originals are not sorted, or not all refunded")
        need_known(READ, verb, "verb")
        need(verb in [*REVERSIBLE, "post", "transaction"], f"a {show(verb)} request cannot be refunded")
        need(original.keys().isdisjoint(["originals", "effects", "failure"]), "an original has more than its steps")
        originals[id_] = operation_of(original)
    return originals

def result_of(source: dict, steps: int, most: int) -> tuple[bytes, dict]:
    """The canonical bytes of a transaction's effects and failure, and their keys in the object."""
    effects = item(source, "effects", list) if "effects" in source else []
    need(len(effects) <= most, "a transaction has more effects than its steps can have")
    body, spelled = struct.pack(">H", len(effects)), {}
    for effect in effects:
        place = {"step": step_number(effect, steps=steps), "part": step_number(effect, "part", 256)}
        accounts, amount = {key: account_of(effect, key) for key in ("from", "to")}, amount_of(effect)
        body += bytes(place.values()) + b"".join(sized("B", account) for account in accounts.values()) + amount.encode()
        spelled.setdefault("effects", []).append(place | accounts | amount.json())
    need(effects == sorted(effects, key=lambda effect: effect["step"]), "the effects are not in the order of the steps")
    if "failure" not in source:
        return body + bytes([NO_STEP]), spelled
    need(not effects, "a refused transaction has effects")
    failure = item(source, "failure", dict)
    step, account = step_number(failure, steps=steps), account_of(failure) if "account" in failure else ""
    spelled = {"step": step} | ({"account": account} if account else {})
    return body + bytes([step]) + sized("B", account), {"failure": spelled}

def transaction_of(source: dict) -> tuple:
    need(1 <= len(item(source, "steps", list)) <= MAX_STEPS, f"a transaction must have 1 to {MAX_STEPS} steps")
    steps = [step_of(step) for step in source["steps"]]
    originals, of_holds = originals_of(source, steps), sum(step.verb in ("post", "void", "adjust") for step in steps)
    others = sum(len(step.json.get("sources", [])) for step in steps)
    for id_, only, amount in (step.arguments for step in steps if step.verb == "reverse"):
        parts = parts_refunded(id_, originals.get(id_), only)
        need(parts or id_ not in originals, f"{id_} has no such part that can be refunded")
        need(len(parts) <= 1 or not amount, f"a partial refund of {id_} must name its step or leg")
        for _, part in parts:
            if isinstance(part, (str, Capture)):
                of_holds += 1
            else:
                others += len(part.sources) if isinstance(part, Draw) else 1
    quoted = b"".join(sized("B", id_) + original.encoded for id_, original in originals.items())
    recorded, result = result_of(source, len(steps), max(MAX_SOURCES * of_holds + others, 1))
    spelled = {"steps": [step.json for step in steps]} | result
    if originals:
        spelled["originals"] = [original.json | {"id": id_} for id_, original in originals.items()]
    trailer = bytes([len(originals)]) + quoted + recorded
    return ((len(steps), Transaction(steps, originals, result, trailer, len(quoted), max(of_holds + others, 1))),
            bytes([len(steps)]) + b"".join(step.encoded for step in steps), spelled)

def limit_of(source: dict) -> list[Money] | None:
    """The amounts of a request's limit, if it has one."""
    if "limit" not in source:
        return None
    need(source["verb"] in ("post", "transaction"), f"a {source['verb']} request cannot have a limit")
    amounts = [amount_of(each) for each in item(source, "limit", list)]
    codes = [amount.asset.code for amount in amounts]
    need(len(codes) <= 255 and codes == sorted(set(codes)), "the limit is too long, or not in order of asset code")
    return amounts

def has_room(operation: Operation, limit: int, effects: int) -> bool:
    """Whether a transaction with a limit of this size can record so many effects."""
    transaction = operation.arguments[1]
    result = 164 * max(effects, transaction.expected)
    return 256 + len(operation.encoded) + transaction.quoted + limit + result <= MAX_TRANSACTION

def trailer_of(id_: str, operation: Operation, limit: bytes) -> bytes:
    """What stands between the arguments and the limit in a request, and is not in its digest."""
    if operation.verb == "attest":
        _, as_of, totals = operation.arguments
        return struct.pack(">QH", as_of, len(totals)) + b"".join(
            sums[0].asset.encode() + struct.pack(">Q", count)
            + b"".join(each.units.to_bytes(16, "big", signed=True) for each in sums) for count, *sums in totals)
    if operation.verb != "transaction":
        return b""
    transaction = operation.arguments[1]
    need(has_room(operation, len(limit), len(transaction.result.get("effects", []))), "the transaction is too large")
    holds = [step.arguments[0] for step in transaction.steps if step.verb == "pending"]
    is_lone = [step.encoded[0] for step in transaction.steps] == [SEVERAL]
    need(is_lone or id_ not in holds, "a hold has the id of its own transaction")
    return transaction.trailer

# Each returns the arguments; their canonical bytes; and their keys in the object, made anew.
READ = {"open": terms_of, "transfer": transfer_of, "credit": cash_of, "debit": cash_of, "put": put_of,
        "linked": linked_of, "pending": pending_of, "post": post_of, "void": void_of, "member": change_of,
        "overdraft": terms_of, "close": close_of, "asset": new_asset_of, "reverse": reverse_of,
        "transaction": transaction_of, "freeze": close_of, "unfreeze": close_of, "close_period": period_of,
        "reopen_period": period_of, "attest": attestation_of, "annotate": close_of}

def operation_of(source):
    verb = item(source, "verb")
    need_known(READ, verb, "verb")
    (day, dated), (arguments, body, spelled) = day_of(source), READ[verb](source)
    verbs = [step.verb for step in arguments[1].steps] if verb == "transaction" else [verb]
    need(not day or any(each in DATED for each in verbs), f"a {verb} request cannot have a value date")
    metadata, tagged = metadata_of(source)
    first = 1 + list(READ).index(verb) + (0x80 if metadata else 0)
    return Operation(verb, arguments, struct.pack(">BI", first, day) + metadata + body,
                     {"verb": verb} | dated | tagged | spelled)

def entry_of(source):
    """An entry from its JSON object. Members that are none of ours are not seen here: the spelling shows them."""
    outcome, id_, by = item(source, "outcome"), name(ACCOUNT, item(source, "id"), "request id"), item(source, "by")
    need_known(OUTCOMES, outcome, "outcome")
    need(not by or ACCOUNT.fullmatch(by), f"{show(by)} is not a valid author")
    operation = operation_of(source)
    verb, asked = operation.encoded[:1], operation.encoded[1:]
    amounts, limit, limited = limit_of(source), b"", {}
    if amounts is not None:
        limit = bytes([len(amounts)]) + b"".join(amount.encode() for amount in amounts)
        limited = {"limit": [amount.json() for amount in amounts]}
    request = verb + sized("B", id_) + sized("B", by) + asked + trailer_of(id_, operation, limit) + limit
    return Entry(id_, by, operation, outcome, sized("I", request) + bytes([OUTCOMES.index(outcome)]),
                 operation.json | limited | {"id": id_, "outcome": outcome, "by": by})

# ---- Format 3 (release 9810521): no authors, value dates, assets or overdrafts

FORMAT_3_VERBS, FORMAT_3_OUTCOMES = list(READ)[:9], OUTCOMES[:11]

def units_of(source: dict, low: int = 1) -> int:
    return decimal(item(source, "amount"), low, I63, "the amount")

def format_3_transfer(source: dict) -> tuple[tuple, bytes, bytes, dict]:
    """As transfer_of, but the memo's bytes come separately: a hold has its timeout before them."""
    payer, payee, units, memo = account_of(source, "from"), account_of(source, "to"), units_of(source), memo_of(source)
    return ((payer, payee, Money(units, NO_ASSET)), sized("B", payer) + sized("B", payee) + struct.pack(">Q", units),
            sized("H", memo), {"from": payer, "to": payee, "amount": str(units), "memo": memo})

def format_3_arguments(verb: str, source: dict) -> tuple[tuple, bytes, dict]:
    """The arguments as an Operation has them, their canonical bytes, and their keys in the object."""
    if verb in ("put", "void"):
        return READ[verb](source)
    if verb == "open":
        account = account_of(source)
        return (account, NO_ASSET, 0), sized("B", account), {"account": account}
    if verb in ("credit", "debit"):
        account, units = account_of(source), units_of(source)
        return ((*(("world", account) if verb == "credit" else (account, "world")), Money(units, NO_ASSET)),
                sized("B", account) + struct.pack(">Q", units), {"account": account, "amount": str(units)})
    if verb == "post":
        (pending,), body, spelled = void_of(source)
        units = units_of(source, 0)  # 0 posts all of it
        amount = Money(units, NO_ASSET) if units else None
        return (pending, amount), body + struct.pack(">Q", units), spelled | {"amount": str(units)}
    if verb == "linked":
        legs = [format_3_transfer(leg) for leg in item(source, "transfers", list)]
        need(2 <= len(legs) <= 128, f"{len(legs)} linked transfers, not 2 to 128")
        body = struct.pack(">H", len(legs)) + b"".join(leg[1] + leg[2] for leg in legs)
        return (len(legs), [leg[0] for leg in legs]), body, {"transfers": [leg[3] for leg in legs]}
    arguments, body, memo, spelled = format_3_transfer(source)
    if verb == "transfer":
        return arguments, body + memo, spelled
    timeout = timeout_of(source)
    return (*arguments, timeout, False), body + struct.pack(">Q", timeout) + memo, spelled | {"timeout_ms": timeout}

def is_current_transfer(data: bytes) -> bool:
    """Whether a transfer's arguments also decode in the current format. A receipt does not name its format, and the
    author and value date of a crafted transfer can pass for the accounts of format 3. No other verb allows that."""
    fields = Fields(data, "the bytes")
    try:
        fields.text8()  # the author
        day = f"{fields.number(4):08}"
        day_of({"date": f"{day[:-4]}-{day[-4:-2]}-{day[-2:]}"})
        for _ in ("from", "to"):
            name(ACCOUNT, fields.text8().decode("latin-1"), "account name")
        asset_of(fields.text8().decode("latin-1"), fields.number(1))
        fields.take(8)
        fields.take(fields.number(2))
        fields.end()
    except Invalid:
        return False
    return True

def format_3_entry(source: dict) -> Entry:
    verb, outcome = item(source, "verb"), item(source, "outcome")
    need(verb in FORMAT_3_VERBS and outcome in FORMAT_3_OUTCOMES, '"by" is missing')
    id_, code = name(ACCOUNT, item(source, "id"), "request id"), bytes([1 + FORMAT_3_VERBS.index(verb)])
    arguments, body, spelled = format_3_arguments(verb, source)
    operation = Operation(verb, arguments, code + body, {"verb": verb} | spelled)
    encoded = sized("I", code + sized("B", id_) + body) + bytes([OUTCOMES.index(outcome)])
    return Entry(id_, "", operation, outcome, encoded, operation.json | {"id": id_, "outcome": outcome})

def is_format_3(source: object) -> bool:
    """Whether a request's object is of format 3. Every later one has "by", if only an empty one."""
    return isinstance(source, dict) and "by" not in source

# ---- Movement tree

MOVEMENT_KINDS = {"transfer": 0, "hold": 3, "capture": 4, "void": 5, "refund": 6, "draw": 7, "partial_capture": 8,
                  "adjust": 9}
COMPOUND = ["linked", "post", "void", "reverse", "transaction"]  # the verbs whose entries have leaves

class Movement(namedtuple("Movement", "kind source target amount memo hold refunds force", defaults=["", "", False])):
    def encode(self) -> bytes:
        return (bytes([MOVEMENT_KINDS[self.kind] + 0x80 * self.force]) + sized("B", self.source)
                + sized("B", self.target) + self.amount.encode() + sized("H", self.memo) + sized("B", self.hold)
                + sized("B", self.refunds))

    def json(self) -> dict:
        optional = {"hold": self.hold, "refunds": self.refunds, "force": self.force}
        return ({"kind": self.kind, "from": self.source, "to": self.target, "memo": self.memo} | self.amount.json()
                | {key: value for key, value in optional.items() if value})

def movement_of(source: dict) -> Movement:
    need(item(source, "kind") in MOVEMENT_KINDS, f"no kind of movement {show(source['kind'])}")
    ids = [id_of(source, key) if key in source else "" for key in ("hold", "refunds")]
    return Movement(source["kind"], *transfer_of(source)[0], source["memo"], *ids, "force" in source)

def is_release(step: Operation, effect: dict) -> bool:
    """Whether an effect of this step gives up all of one payer's part of a hold."""
    may_release = step.verb in ("post", "adjust") and "final" not in step.json
    return step.verb == "void" or may_release and effect["part"] == RELEASED

def step_movements(step: Operation, effects: list[dict], originals: dict[str, Operation]) -> Iterator[Movement]:
    verb, first, memo, force = step.verb, step.arguments[0], step.json.get("memo", ""), "force" in step.json
    if verb == "transfer":
        yield Movement("transfer", *step.arguments, memo, force=force)
    elif verb == "pending" and "from" in step.json:
        yield Movement("hold", step.json["from"], *step.arguments[2:4], memo, first)
    parts = dict(parts_refunded(first, originals.get(first), step.arguments[1])) if verb == "reverse" else {}
    for effect in effects:
        leg = effect["from"], effect["to"], amount_of(effect), memo
        if verb == "reverse":
            part = parts.get(effect["part"])
            hold = part.hold if isinstance(part, Capture) else part if isinstance(part, str) else ""
            yield Movement("refund", *leg, hold, first, force)
        elif is_release(step, effect):
            yield Movement("void", *leg, first)
        elif verb == "pending":
            yield Movement("hold", *leg, first)
        elif verb == "post":
            yield Movement("partial_capture" if "final" in step.json and not effect["part"] else "capture", *leg, first)
        elif verb in ("draw", "adjust"):
            yield Movement(verb, *leg, "" if verb == "draw" else first)

def movements_of(entry: Entry, holds: dict[str, "Held"] | None = None) -> list[Movement]:
    """What an entry moved. That of a single post or void is known only with the holds after it."""
    verb, arguments, memo = entry.verb, entry.arguments, entry.json.get("memo", "")
    if entry.outcome != "committed":
        return []
    if verb in ("transfer", "credit", "debit"):
        return [Movement("transfer", *arguments, memo)]
    if verb == "pending":
        return [Movement("hold", *arguments[:3], memo, entry.id)]
    if verb == "linked":
        return [Movement("transfer", *leg, each["memo"]) for leg, each in zip(arguments[1], entry.json["transfers"])]
    if verb in ("post", "void") and holds:
        held = holds[arguments[0]]
        kind, amount = ("capture", arguments[1]) if verb == "post" else ("void", None)
        return [Movement(kind, held.sources[0], held.target, amount or held.amount, memo, arguments[0])]
    if verb == "reverse":
        id_, payment, amount = arguments
        legs = payment.arguments[1][::-1] if payment.verb == "linked" else [(*payment.arguments[:2], amount)]
        hold = id_ if payment.verb == "pending" else ""
        return [Movement("refund", target, source, amount, memo, hold, id_) for source, target, amount in legs]
    movements = []
    for number, step in enumerate(arguments[1].steps if verb == "transaction" else []):
        effects = [effect for effect in entry.json.get("effects", []) if effect["step"] == number]
        movements += step_movements(step, effects, arguments[1].originals)
    return movements

def capture_leaf(index: int, entry: Entry, capture: Movement) -> bytes:
    return struct.pack(">IB", index, 0) + sized("I", entry.encoded) + capture.encode()

def account_leaf(index: int, account: str, request: dict, movements: list[Movement]) -> bytes:
    return (struct.pack(">I", index) + sized("B", account) + sized("B", request["id"])
            + struct.pack(">I", day_of(request)[0]) + b"".join(each.encode() for each in movements))

def movement_leaves(entries: list[Entry], holds: dict[str, "Held"]) -> Iterator[bytes]:
    for index, entry in enumerate(entries):
        movements, by_account = movements_of(entry, holds) if entry.verb in COMPOUND else [], {}
        if movements and entry.verb == "post":
            yield capture_leaf(index, entry, *movements)
        for each in movements:
            for account in (each.source, each.target):
                by_account.setdefault(account, []).append(each)
        yield from (account_leaf(index, account, entry.json, by_account[account]) for account in sorted(by_account))

def movement_node(one: bytes, other: bytes) -> bytes:
    return H(b"\x03" + min(one, other) + max(one, other))

def movement_root(leaves: Iterator[bytes], blinding: Blinding) -> bytes | None:
    seed, depth = H(b"movements" + blinding.seed)[:16], 0
    level = [H(b"\x02" + entry_salt(seed, number) + data) for number, data in enumerate(leaves)]
    while len(level) > 1 or depth < 3:
        level += [H(b"padding" + seed + bytes([depth]))] * (len(level) % 2)
        level, depth = list(map(movement_node, level[::2], level[1::2])), depth + 1
    return movement_node(level[0], blinding.hash()) if level else None

# ---- Header, block

FIELDS = {"version": "I", "cluster_id": "32s", "height": "Q", "previous": "32s", "term": "Q", "proposer": "text8",
          "time_ms": "Q", "request_count": "I", "transaction_root": "32s", "state_root": "32s", "difficulty": "B",
          "nonce": "Q"}

class Header(namedtuple("Header", [*FIELDS, "blinding_hash"], defaults=[b""])):
    def encode(self):
        parts = [sized("B", value) if code == "text8" else struct.pack(">" + code, value)
                 for value, code in zip(self, FIELDS.values())]
        return b"".join([*parts[:-2], self.blinding_hash, *parts[-2:]])

    def hash(self):
        return H(b"raftbank/block/1\n" + self.encode())

    def check(self):
        """Returns itself if each field is possible by itself."""
        need(self.version in (1, BLINDED), f"version {self.version} of the header is unknown")
        need(self.request_count <= MAX_REQUESTS, f"{self.request_count} requests in a block")
        name(NODE, self.proposer, "node name")
        return self

def header_decode(data):
    version = int.from_bytes(data[:4], "big")
    if len(data) >= 4 and BLINDED < version <= MAX_VERSION:
        raise Newer(f"block version {version}")
    tail = struct.Struct(f">QI32s32s{32 if version == BLINDED else 0}sBQ")
    need(len(data) > 84 and len(data) == 85 + data[84] + tail.size, f"{len(data)} bytes is not a valid header length")
    start = struct.unpack(">I32sQ32sQ", data[:84])
    *end, blinding_hash, difficulty, nonce = tail.unpack(data[-tail.size:])
    return Header(*start, data[85:-tail.size].decode("latin-1"), *end, difficulty, nonce, blinding_hash).check()

def block_of(line, read_entry=None):
    """Header, entries, blinding (or None) and stated hash of a line of an export; the line is what they are spelled
    as. Without read_entry, its first request decides the format. The header lacks a movement root that the line
    omits."""
    try:
        source = parse_json(line.decode("utf-8"))
    except UnicodeDecodeError:
        raise Invalid("not UTF-8") from None
    for key, newest in (("schema", 1), ("version", BLINDED)):
        if isinstance(source, dict) and type(source.get(key)) is int and newest < source[key] <= MAX_VERSION:
            raise Newer(f"block {key} {source[key]}")
    requests = item(source, "requests", list)
    need(len(requests) <= MAX_REQUESTS, f"more than {MAX_REQUESTS} requests in a block")
    read_entry = read_entry or (format_3_entry if requests and is_format_3(requests[0]) else entry_of)
    entries = [read_entry(request) for request in requests]

    def value(key, code):
        if key == "request_count":
            return len(entries)
        if code == "32s":
            return hash_of(source, key)
        need(code == "text8" or item(source, key, int) < 256 ** struct.calcsize(code), f'"{key}" is too large')
        return source[key] if code != "text8" else item(source, key)

    header, blinding = Header(*(value(key, code) for key, code in FIELDS.items())).check(), None
    stated, root = hash_of(source, "hash"), None
    if header.version == BLINDED:
        cursor = hash_of(source, "backfill_cursor") if "backfill_cursor" in source else None
        blinding = Blinding(unb64(item(source, "seed"), "the seed", 16), cursor)
        root = hash_of(source, "movement_root") if "movement_root" in source else None
        need(root != blinding.hash(), '"movement_root" is the blinding hash')
        header = header._replace(blinding_hash=root or blinding.hash())
    may_lack_root = blinding and not root and any(entry.verb in COMPOUND for entry in entries)
    need(may_lack_root or stated == header.hash(), '"hash" is not the hash of the block')
    spelled = {key: value.hex() if isinstance(value, bytes) else value for key, value in header._asdict().items()}
    del spelled["request_count"], spelled["blinding_hash"]
    spelled |= blinding.json() if blinding else {}
    spelled |= {"movement_root": root.hex()} if root else {}
    spelled |= {"hash": stated.hex(), "requests": [entry.json for entry in entries], "schema": 1}
    same_spelling(spell_json(spelled) + "\n", line, "the line")
    return header, entries, blinding, stated

# ---- Members

MEMBERS, ASSETS = b"raftbank/members", b"raftbank/assets"  # the keys whose values are these lists
LEVEL = b"raftbank/level"
SETTINGS = b"raftbank/settings/"  # from level 5 on, keys that start with this can be written
TIME_ZONE = SETTINGS + b"time-zone"
VOTER, JOINING, LEARNER = 1, 2, 3

Member = namedtuple("Member", "name key role")

class Members(namedtuple("Members", "version next unsigned identity all")):
    """all: the members by their numbers."""

    def encode(self):
        return struct.pack(">QHQ32sB", *self[:4], len(self.all)) + b"".join(
            struct.pack(">H", number) + sized("B", node) + key + bytes([role])
            for number, (node, key, role) in self.all.items())

    def voters(self):
        return {number: member for number, member in self.all.items() if member.role == VOTER}

    def are_too_many(self):
        return len(self.voters()) > 7 or len(self.all) - len(self.voters()) > 32

    def origin(self, cluster_id):
        return f"raftbank/{(cluster_id if self.identity == ZEROS else self.identity).hex()}"

    def change(self, height, kind, who, *more):
        """The list after this change in the block at this height, or why it is refused."""
        after, all_ = self._replace(version=self.version + 1), dict(self.all)
        if kind == "signed":
            return after._replace(unsigned=0) if 0 < self.unsigned < height else "nothing_to_sign"
        number = next((number for number, member in all_.items() if who in (number, member.name)), None)
        if kind in ("add", "rekey") and any(member.key == more[0] and member.name != who for member in all_.values()):
            return "key_in_use"
        if kind != "add" and number is None:
            return "unknown_member"
        if kind == "promote" and all_[number].role == VOTER:
            return "votes_already"
        if kind == "add" and self.next == U16:
            return "too_many_members"
        if kind == "add":
            all_.pop(number, None)
            all_[self.next] = Member(who, more[0], JOINING if more[1] else LEARNER)
            after = after._replace(next=self.next + 1)
        elif kind == "promote":
            all_[number] = all_[number]._replace(role=VOTER)
        elif kind == "remove":
            del all_[number]
        elif kind == "rekey":
            all_[number] = all_[number]._replace(key=more[0])
        else:  # refound
            return after._replace(unsigned=0, identity=more[0], all={number: all_[number]._replace(role=VOTER)})
        after = after._replace(all=all_)
        if after.voters() != self.voters():
            if self.unsigned:
                return "change_under_way"
            if not after.voters():
                return "last_voter"
            after = after._replace(unsigned=height)
        return "too_many_members" if after.are_too_many() else after

def members_decode(data):
    fields, all_ = Fields(data, "the members"), {}
    version, next_, unsigned, identity = fields.number(8), fields.number(2), fields.number(8), fields.take(32)
    for _ in range(fields.number(1)):
        number = fields.number(2)
        need(max(all_, default=0) < number < next_, "the members are not sorted by number")
        all_[number] = Member(fields.node(), fields.take(32), fields.number(1))
        need(all_[number].role in (VOTER, JOINING, LEARNER), "a member has an unknown role")
    fields.end()
    for what in ("name", "key"):
        need(len({getattr(member, what) for member in all_.values()}) == len(all_), f"two members have the same {what}")
    members = Members(version, next_, unsigned, identity, all_)
    need(members.voters() and not members.are_too_many(), "there are too few or too many members")
    return members

# ---- Feature level

def level_of(entry: Entry) -> int:
    """The level that a put of its key without an author asks for; 0 for any other request."""
    if entry.verb != "put" or entry.by or entry.arguments[0] != LEVEL:
        return 0
    value = entry.arguments[1]
    return int(value) if re.fullmatch(rb"[1-9][0-9]{0,9}", value) and 1 < int(value) <= U32 else 0

def need_level(entry: Entry) -> None:
    if entry.outcome == "committed" and level_of(entry) > MAX_LEVEL:
        raise Newer(f"feature level {level_of(entry)}")

def step_kinds(operation: Operation) -> set[int]:
    """The kinds of its steps, and of those of the payments that it quotes."""
    if operation.verb != "transaction":
        return set()
    transaction = operation.arguments[1]
    return {step.encoded[0] for step in transaction.steps}.union(*map(step_kinds, transaction.originals.values()))

def level_needed(entry: Entry) -> int:
    """The lowest level at which a chain may contain the request."""
    has_metadata = "metadata" in entry.json or "metadata" in entry.json.get("original", {})
    kinds = step_kinds(entry.operation)
    if SEVERAL in kinds:
        return 6
    if entry.verb in ("attest", "annotate") or "limit" in entry.json or kinds & {KINDS["open"], *range(64, SEVERAL)}:
        return 3
    return 2 if has_metadata or entry.operation.encoded[0] > 14 else 1

# ---- What a request does

CLOSED = U64  # in the place of the overdraft

class Account(namedtuple("Account", "balance asset overdraft")):
    def encode(self):
        return self.balance.to_bytes(16, "big", signed=True) + self.asset.encode() + struct.pack(">Q", self.overdraft)

def is_world(account):
    return account == "world" or account.startswith("world:")

def known(author):
    """The author, or nobody: a number without a name is no person."""
    return "" if author.startswith("uid:") else author

def last_date(time):
    """The last value date that a payment in a block of this time can have."""
    return str(date.fromordinal(min(date(1970, 1, 1).toordinal() + time // 86_400_000 + 366, date.max.toordinal())))

class Held:
    """A pending transfer."""
    CODES = {"pending": 0, "posted": 1, "voided": 2, "expired": 3}
    TOO_LATE = {"posted": "already_posted", "voided": "already_voided", "expired": "pending_expired"}

    def __init__(self, sources, parts, target, amount, expires, not_by):
        self.sources, self.target, self.amount, self.expires, self.not_by = sources, target, amount, expires, not_by
        self.status, self.posted, self.partial, self.ended_by = "pending", 0, 0, ""
        # For each source: the units that are held, and those that were captured. A list is replaced, never changed.
        self.parts, self.captured = parts, [0] * len(sources)

    def legs(self, shares: list[int]) -> list[tuple[str, str, Money]]:
        """From, to and amount for each of these shares that is not 0."""
        return [(source, self.target, self.amount._replace(units=units))
                for source, units in zip(self.sources, shares) if units]

    def encode(self):
        payers = sized("B", self.sources[0])
        if len(self.sources) > 1:
            payers = bytes([0, len(self.sources)]) + b"".join(
                sized("B", source) + struct.pack(">QQ", *units)
                for source, *units in zip(self.sources, self.parts, self.captured))
        return (struct.pack(">BQ", self.CODES[self.status], self.expires) + payers
                + sized("B", self.target) + self.amount.encode() + struct.pack(">Q", self.posted)
                + sized("B", self.ended_by) + sized("B", self.not_by)
                + (struct.pack(">Q", self.partial) if self.partial else b""))

def front(units: int, amounts: list[int]) -> list[int]:
    """So many units of these amounts, each used up before the next."""
    return [max(min(amount, units - sum(amounts[:at])), 0) for at, amount in enumerate(amounts)]

def back(units: int, amounts: list[int]) -> list[int]:
    """Likewise, the last one first."""
    return front(units, amounts[::-1])[::-1]

def plus(one: list[int], other: list[int], sign: int = 1) -> list[int]:
    return [a + sign * b for a, b in zip(one, other)]

def exceeds(limit: list[Money] | None, amounts: list[Money]) -> bool:
    """Whether these amounts together are more than a request's limit allows."""
    left = {most.asset: most.units for most in limit or []}
    for units, asset in amounts:
        left[asset] = left.get(asset, 0) - units
    return limit is not None and any(units < 0 for units in left.values())

def assets_decode(data):
    fields, assets = Fields(data, "the assets"), {}
    while fields.left:
        code, decimals = fields.text8().decode("latin-1"), fields.number(1)
        need(max(assets, default="") < code, "the assets are not sorted by code")
        assets[code] = asset_of(code, decimals)
    need(1 <= len(assets) <= MAX_ASSETS, f"{len(assets)} assets, not 1 to {MAX_ASSETS}")
    return assets

class Bank:
    """What each request does. Those that can be refused return why, or None."""
    is_world = staticmethod(is_world)

    def __init__(self):
        # By name; by code (a bank without assets has the empty one).
        self.accounts, self.assets, self.members, self.state = {}, {"": NO_ASSET}, None, State()
        # By id: the digest of each request, None if it was refused; pending transfers; what went back, and by which id.
        self.requests, self.pendings, self.returned = {}, {}, {}
        self.drawn = {}  # by the id of a transaction: step, position of the source and amount of each share
        # By the id of a hold with partial posts: start, end and remainder of the captures that refunds by its id cover,
        # and the last such refund. The offsets of partial posts are in self.drawn.
        self.covered = {}
        self.repaid = {}  # by the id of a hold on several accounts: what each of them got back
        # (end, id) of those pending transfers whose money is held, in order; and how much that is, by account.
        self.due, self.held = [], {}
        self.level = self.block_level = 1
        self.frozen, self.closed_through = set(), ""
        self.saved = []  # in a transaction: (table, key, value before or None) of what it may have changed
        self.touched = set()  # in this block: accounts, and ids of pending transfers and of payments that went back
        self.written = {}  # in this block: the last value of each key

    def account(self, account):
        """The account, or None. A world is there before its first use."""
        if account in self.accounts or not self.is_world(account):
            return self.accounts.get(account)
        asset = self.assets.get(account[len("world:"):])
        return Account(0, asset, 0) if asset and asset.world() == account else None

    def set(self, account, state):
        self.accounts[account] = state
        self.touched.add(("account", account))

    def mismatch(self, source: str, target: str, asset: Asset) -> str | None:
        """Why no amount of this asset can move between two accounts, if none can."""
        payer, payee = self.account(source), self.account(target)
        if source == target:
            return "same_account"
        if payer is None or payee is None:
            return "unknown_account"
        if CLOSED in (payer.overdraft, payee.overdraft):
            return "account_closed"
        return None if payer.asset == payee.asset == asset else "asset_mismatch"

    def refusal(self, source, target, amount, force=False):
        """Why a transfer cannot be made, if it cannot."""
        if mismatch := self.mismatch(source, target, amount.asset):
            return mismatch
        payer, payee = self.account(source), self.account(target)
        if source in self.frozen and not force:
            return "account_frozen"
        overdraft = I63 if force else payer.overdraft
        if not self.is_world(source) and payer.balance + overdraft - self.held.get(source, 0) < amount.units:
            return "balance_overflow" if force else "insufficient_funds"
        return "balance_overflow" if payee.balance + amount.units > I63 else None

    def move(self, source, target, units):
        for account, change in ((source, -units), (target, units)):
            state = self.account(account)
            self.set(account, state._replace(balance=state.balance + change))

    def transfers(self, legs, force=False):
        """All of them, each on what those before it left, or none."""
        before = {}
        for leg in legs:
            refusal = self.refusal(*leg, force)
            if refusal:
                self.accounts |= before
                for world in [account for account, state in before.items() if state is None]:  # it was not used before
                    del self.accounts[world]
                    self.touched.remove(("account", world))
                return refusal
            for account in leg[:2]:
                before.setdefault(account, self.accounts.get(account))
            self.move(*leg[:2], leg[2].units)

    def cash(self, account, leg):
        state = self.account(account)
        return "asset_mismatch" if state and state.asset != leg[2].asset else self.transfers([leg])

    def open(self, account, asset, overdraft):
        state = self.account(account)
        if state and state.overdraft != CLOSED:
            return "account_exists"
        if state and state.asset != asset:
            return "asset_mismatch"
        if self.is_world(account) or self.assets.get(asset.code) != asset:
            return "unknown_asset"
        self.set(account, Account(0, asset, overdraft))

    def own(self, account):
        """Why somebody's account cannot be changed, if it cannot."""
        if self.is_world(account) or account not in self.accounts:
            return "unknown_account"
        return "account_closed" if self.accounts[account].overdraft == CLOSED else None

    def overdraft(self, account, asset, overdraft):
        refusal = self.own(account)
        if refusal or self.accounts[account].asset != asset:
            return refusal or "asset_mismatch"
        self.set(account, self.accounts[account]._replace(overdraft=overdraft))

    def close(self, account):
        refusal = self.own(account)
        if refusal or self.accounts[account].balance or self.held.get(account):
            return refusal or "not_empty"
        self.set(account, self.accounts[account]._replace(overdraft=CLOSED))

    def put(self, key, value):
        self.written[key] = value

    def add_asset(self, asset):
        if "" in self.assets:
            return "no_assets"
        if asset.code in self.assets:
            return "asset_exists"
        if len(self.assets) == MAX_ASSETS:
            return "too_many_assets"
        self.assets[asset.code] = asset
        self.put(ASSETS, b"".join(self.assets[code].encode() for code in sorted(self.assets)))

    def change_members(self, height, change):
        after = self.members.change(height, *change)
        if isinstance(after, str):
            return after
        self.members = after
        self.put(MEMBERS, after.encode())

    def divide(self, sources: list[str], target: str, amount: Money) -> list[int] | dict:
        """What a hold or a raise reserves of each source; or else its refusal, as blame has it."""
        shares = []
        for source in sources:
            if mismatch := self.mismatch(source, target, amount.asset):
                return self.blame(mismatch, source, target, amount)
            missing = amount.units - sum(shares)
            available = max(self.account(source).balance - self.held.get(source, 0), 0)
            share = amount._replace(units=missing if source == sources[-1] else min(available, missing))
            if share.units and (refusal := self.refusal(source, target, share)):
                return self.blame(refusal, source, target, share)
            shares.append(share.units)
        return shares

    def hold(self, by: str, time: int, id_: str, sources: list[str], target: str, amount: Money, timeout: int,
             four_eyes: bool) -> dict | None:
        parts = {"refusal": "same_author"} if four_eyes and not known(by) else self.divide(sources, target, amount)
        if isinstance(parts, dict):
            return parts
        held = Held(sources, parts, target, amount, min(time + timeout, U64), by if four_eyes else "")
        self.pendings[id_] = held
        insort(self.due, (held.expires, id_))
        self.reserve(held, 1)
        self.touched.add(("pending", id_))
        return None

    def reserve(self, held: Held, sign: int) -> None:
        for source, units in zip(held.sources, held.parts):
            self.held[source] = self.held.get(source, 0) + sign * units

    def end(self, id_, status, by=""):
        """The pending transfer holds its money no more, because of this request or its time."""
        held = self.pendings[id_]
        self.due.remove((held.expires, id_))
        self.reserve(held, -1)
        held.status, held.ended_by = status, by
        self.touched.add(("pending", id_))

    def expire(self, time):
        """What a block's time alone does."""
        for end, id_ in self.due[:MAX_EXPIRED]:
            if end <= time:
                self.end(id_, "expired")

    def unusable(self, id_: str, time: int) -> str | None:
        """Why a hold cannot be posted, voided or adjusted, if it cannot."""
        held = self.pendings.get(id_)
        if held is None:
            return "unknown_pending"
        if held.status != "pending" or held.expires <= time:
            return Held.TOO_LATE.get(held.status, "pending_expired")
        return None

    def resize(self, id_: str, parts: list[int], expires: int) -> None:
        """The hold stays pending, with these parts and this expiry time."""
        held = self.pendings[id_]
        self.due.remove((held.expires, id_))
        insort(self.due, (expires, id_))
        self.reserve(held, -1)
        held.parts, held.amount, held.expires = parts, held.amount._replace(units=sum(parts)), expires
        self.reserve(held, 1)
        self.touched.add(("pending", id_))

    def adjust(self, id_: str, amount: Money | None, timeout: int, time: int) -> dict | None:
        """Adjusts a usable hold. Returns the refusal, as blame does."""
        held = self.pendings[id_]
        amount, expires = amount or held.amount, min(time + timeout, U64) if timeout else held.expires
        more, parts = amount._replace(units=amount.units - held.amount.units), front(amount.units, held.parts)
        grows = more.units > 0 or expires > held.expires
        if amount.asset != held.amount.asset:
            return self.blame("asset_mismatch", held.sources[0], held.target, amount)
        if grows and held.not_by:
            return {"refusal": "four_eyes_hold"}
        if grows and (frozen := [leg for leg in held.legs(parts) if leg[0] in self.frozen]):
            return self.blame("account_frozen", *frozen[0])
        if more.units > 0:
            if isinstance(raises := self.divide(held.sources, held.target, more), dict):
                return raises
            parts = plus(parts, raises)
        if held.posted + amount.units > I63:
            return {"refusal": "balance_overflow", "account": held.target}
        return self.resize(id_, parts, expires)

    def capture(self, entry: Entry, id_: str, amount: Money | None, is_partial: bool) -> dict | None:
        """Posts a usable hold. Returns the refusal, as blame does."""
        held = self.pendings[id_]
        amount = amount or held.amount
        if held.not_by and known(entry.by) in ("", held.not_by):
            return {"refusal": "same_author"}
        if amount.asset != held.amount.asset:
            return self.blame("asset_mismatch", held.sources[0], held.target, amount)
        if amount.units > held.amount.units:
            return {"refusal": "exceeds_pending"}
        shares = front(amount.units, held.parts)
        for source, target, share in held.legs(shares):
            payee = self.account(target)
            refusal = ("account_closed" if payee.overdraft == CLOSED else "account_frozen" if source in self.frozen
                       else "balance_overflow" if payee.balance + share.units > I63 else None)
            if refusal:
                return self.blame(refusal, source, target, share)
            self.move(source, target, share.units)
        if is_partial and amount.units < held.amount.units:
            self.resize(id_, plus(held.parts, shares, -1), held.expires)
        else:
            self.end(id_, "posted", entry.id)
        held.posted, held.captured = held.posted + amount.units, plus(held.captured, shares)
        held.partial += amount.units if is_partial else 0
        return None

    def settle(self, entry, time, limit=None):
        """A post or a void that is a single verb."""
        id_, *amount = entry.arguments
        held = self.pendings.get(id_)
        if refusal := "unknown_pending" if held and len(held.sources) > 1 else self.unusable(id_, time):
            return refusal
        if entry.verb == "void":
            return self.end(id_, "voided", entry.id)
        if not amount[0] and exceeds(limit, [held.amount]):
            return "exceeds_limit"
        return (self.capture(entry, id_, amount[0], False) or {}).get("refusal")

    def reverse(self, by, id_, payment, amount):
        if self.requests.get(id_) != payment.digest():
            return "unknown_request"
        if payment.verb == "linked":
            went, legs = payment.arguments
            part, legs = went, [(target, source, amount) for source, target, amount in reversed(legs)]
        else:
            source, target, whole = payment.arguments[:3]
            went = self.pendings[id_].posted if payment.verb == "pending" else whole.units
            part, legs = amount.units, [(target, source, amount)]
        before, _, *by_leg = self.returned.get(id_, (0, ""))
        part += before
        refusal = "exceeds_original" if part > went or by_leg else self.transfers(legs)
        if refusal:
            return refusal
        self.returned[id_] = part, by
        self.touched.add(("returned", id_))
        if payment.verb == "pending":
            self.cover(id_, amount.units, by)

    def cover(self, hold: str, units: int, by: str) -> None:
        """Charges a refund by a hold's id, which its total already counts, to its oldest captures."""
        held, (start, end, left, _) = self.pendings[hold], self.covered.get(hold, (0, 0, 0, ""))
        if held.partial and units <= left:
            self.covered[hold] = start + units, end, left - units, by
        elif held.partial:
            self.covered[hold] = end + units - left, held.posted, held.posted - self.returned[hold][0], by

    def freeze(self, account: str, is_frozen: bool) -> str | None:
        if refusal := self.own(account):
            return refusal
        (self.frozen.add if is_frozen else self.frozen.discard)(account)
        return self.put(b"raftbank/frozen/" + account.encode(), b"1" if is_frozen else b"")

    def period(self, day: str, closes: bool, time: int) -> str | None:
        number, first = date.fromisoformat(day).toordinal(), date(1970, 1, 1).toordinal()
        if number >= min(first + time // 86_400_000, date.max.toordinal()):
            return "period_not_past"
        before = str(date.fromordinal(number - 1)) if number > first else ""
        self.closed_through = max(self.closed_through, day) if closes else min(self.closed_through, before)
        return self.put(b"raftbank/period", self.closed_through.encode())

    def totals(self, prefix: str) -> list[tuple[int, Money, Money]]:
        balances = {}
        for account, state in self.accounts.items():
            if account.startswith(prefix):
                balances.setdefault(state.asset, []).append(state.balance)
        return [(len(each), Money(sum(units for units in each if units > 0), asset),
                 Money(sum(units for units in each if units < 0), asset)) for asset, each in sorted(balances.items())]

    def check_attestation(self, entries: list[Entry], height: int) -> None:
        """An attestation describes the state before its block."""
        attestations = [entry for entry in entries if entry.verb == "attest"]
        need(len(attestations) <= 1, "the block has more than one attestation")
        for entry in attestations:
            prefix, as_of, totals = entry.arguments
            is_true = (as_of, totals) == (height - 1, self.totals(prefix))
            need(is_true, f"the totals that {entry.id} attests are not those of the state before the block")

    def save(self, table: dict, *keys: str) -> None:
        self.saved += [(table, key, copy(table.get(key))) for key in keys]

    def undo(self) -> None:
        for table, key, before in reversed(self.saved):
            now = table.pop(key, None)
            if before is not None:
                table[key] = before
            if table is self.pendings and now and now.status == "pending":
                self.due.remove((now.expires, key))
            if table is self.pendings and before and before.status == "pending":
                insort(self.due, (before.expires, key))

    def blame(self, refusal: str | None, source: str, target: str, amount: Money) -> dict | None:
        """The refusal of a step, if there is one, with the account that it is about."""
        if not refusal:
            return None
        payer = self.account(source)
        is_payer = {"insufficient_funds": True, "account_frozen": True, "same_account": True, "balance_overflow": False,
                    "unknown_account": payer is None, "account_closed": payer and payer.overdraft == CLOSED,
                    "asset_mismatch": payer and payer.asset != amount.asset}
        account = {"account": source if is_payer[refusal] else target} if refusal in is_payer else {}
        return {"refusal": refusal} | account

    def pay(self, source: str, target: str, amount: Money, force: bool = False) -> dict | None:
        """A transfer that a step makes. Returns its refusal, as blame does."""
        self.save(self.accounts, source, target)
        refusal = self.transfers([(source, target, amount)], force)
        if force and refusal == "balance_overflow" and self.is_too_deep(source, amount):
            return {"refusal": refusal, "account": source}
        return self.blame(refusal, source, target, amount)

    def is_too_deep(self, source: str, amount: Money) -> bool:
        debt = amount.units + self.held.get(source, 0) - self.account(source).balance
        return debt > I63 and not self.is_world(source)

    def draw(self, sources: list[str], target: str, amount: Money | None, effects: list[tuple]) -> dict | None:
        asset, taken = (amount or self.account(target) or Money(0, NO_ASSET)).asset, 0
        for position, source in enumerate(sources):
            if mismatch := self.mismatch(source, target, asset):
                return self.blame(mismatch, source, target, Money(0, asset))
            share = max(self.account(source).balance - self.held.get(source, 0), 0)
            if amount:
                missing = amount.units - taken
                share = missing if source == sources[-1] else min(share, missing)
            if share:
                if failure := self.pay(source, target, Money(share, asset)):
                    return failure
                effects.append((position, source, target, Money(share, asset)))
                taken += share
        return {"refusal": "balance_overflow", "account": target} if taken > I63 else None

    def step(self, entry: Entry, number: int, time: int, effects: list[tuple]) -> dict | None:
        """Executes a step. Appends part, from, to and amount of its effects; returns its refusal, as blame does."""
        *earlier, step = entry.arguments[1].steps[:number + 1]
        if step.verb == "reverse":
            return self.refund(entry, *step.arguments, "force" in step.json, effects)
        if step.verb == "transfer":
            return self.pay(*step.arguments, "force" in step.json)
        if step.verb == "draw":
            return self.draw(*step.arguments, effects)
        id_, *arguments = step.arguments
        if step.verb == "open":
            self.save(self.accounts, id_)
            refusal = self.open(*step.arguments)
            return refusal and {"refusal": refusal} | ({} if refusal == "unknown_asset" else {"account": id_})
        self.save(self.pendings, id_)
        if step.verb == "pending":
            if id_ in self.requests or id_ in self.pendings:
                return {"refusal": "hold_id_taken"}
            self.save(self.held, *arguments[0])
            failure = self.hold(entry.by, time, *step.arguments)
            if not failure and "sources" in step.json:
                effects += [(0, *leg) for leg in self.pendings[id_].legs(self.pendings[id_].parts)]
            return failure
        if refusal := self.unusable(id_, time):
            return {"refusal": refusal}
        held = self.pendings[id_]
        self.save(self.held, *held.sources)
        self.save(self.accounts, *held.sources, held.target)
        before, captured, is_partial = held.parts, held.captured, "final" in step.json
        if step.verb == "void":
            failure, used = self.end(id_, "voided", entry.id), before
        elif step.verb == "adjust":
            failure, used = self.adjust(*step.arguments, time), held.parts
        else:
            failure, used = self.capture(entry, *step.arguments, is_partial), plus(held.captured, captured, -1)
        effects += [(int(is_partial and held.status == "posted"), *leg) for leg in held.legs(used)]
        if not is_partial and any(each.verb in ("pending", "adjust") and each.arguments[0] == id_ for each in earlier):
            effects += [(RELEASED, *leg) for leg in held.legs([part * (not use) for part, use in zip(before, used)])]
        return failure

    def offset(self, id_: str, number: int, part: str | tuple) -> int | None:
        """The sum of the captures before this part, if it is a capture of a hold with partial posts."""
        if not isinstance(part, Capture) or not self.pendings[part.hold].partial:
            return None
        if not part.amount:
            return self.pendings[part.hold].partial
        return sum(before.units for step, at, before in self.drawn.get(id_, []) if (step, at) == (number, 0))

    def paid(self, id_: str, number: int, part: str | tuple, place: int | None) -> tuple[str, list, list]:
        """The payee of a part; its payers with their amounts; and key, place and ceiling of each of its totals.
        place: the part's number if its payment's total is kept by part."""
        if isinstance(part, Draw):
            shares = [(part.sources[at], share) for step, at, share in self.drawn.get(id_, []) if step == number]
            return part.target, shares, [(id_, place, sum(share.units for _, share in shares))]
        if not isinstance(part, (str, Capture)):
            source, target, amount = part
            return target, [(source, amount)], [(id_, place, amount.units)]
        hold = part if isinstance(part, str) else part.hold
        held = self.pendings[hold]
        shares, totals = held.captured, [(hold, None, held.posted)]
        if (offset := self.offset(id_, number, part)) is not None:
            if not part.amount:
                shares = front(held.posted - held.partial, held.parts)
            elif len(held.sources) == 1:
                shares = [part.amount.units]
            else:
                taken = {at: share.units for step, at, share in self.drawn[id_] if step == number}
                shares = [taken.get(1 + at, 0) for at in range(len(held.sources))]
            start = self.covered.get(hold, (0,))[0]
            totals.append((id_, place, offset + sum(shares) - max(offset, start)))
        paid = [(source, held.amount._replace(units=units)) for source, units in zip(held.sources, shares)]
        return held.target, paid, totals

    def repay(self, hold: str, own: list[int] | None, units: int) -> list[int]:
        """Divides a refund among a hold's several payers. own: what is left of each share of the capture it names."""
        repaid = self.repaid.get(hold, [0] * len(self.pendings[hold].sources))
        owed = plus(self.pendings[hold].captured, repaid, -1)
        shares = back(units, list(map(min, own or owed, owed)))
        shares = plus(shares, back(units - sum(shares), plus(owed, shares, -1)))
        self.save(self.repaid, hold)
        self.repaid[hold] = plus(repaid, shares)
        return shares

    def remainder(self, key: str, place: int | None, ceiling: int) -> int:
        total, _, *by_part = self.returned.get(key, (0, ""))
        if place is None:
            return ceiling - total
        return 0 if total else ceiling - sum(by_part[place:place + 1])

    def count_refund(self, key: str, place: int | None, units: int, by: str) -> None:
        self.save(self.returned, key)
        total, _, *by_part = self.returned.get(key, (0, ""))
        if place is None:
            total += units
        else:
            by_part += [0] * (place + 1 - len(by_part))
            by_part[place] += units
        self.returned[key] = (total, by, *by_part)
        self.touched.add(("returned", key))

    def refund(self, entry: Entry, id_: str, only: int | None, asked: Money | None, force: bool,
               effects: list[tuple]) -> dict | None:
        payment = entry.arguments[1].originals.get(id_)
        parts = parts_refunded(id_, payment, only)
        if not (self.requests.get(id_) == payment.digest() if payment else parts and id_ in self.pendings):
            return {"refusal": "unknown_request"}
        for number, part in parts:
            is_by_part = payment and payment.verb in ("linked", "transaction")
            target, shares, totals = self.paid(id_, number, part, number if is_by_part else None)
            left = max(min(self.remainder(*total) for total in totals), 0)
            hold = totals[0][0] if isinstance(part, (str, Capture)) else None
            offset, (start, end_covered, shared, last) = self.offset(id_, number, part), self.covered.get(hold, [0] * 4)
            is_covered = offset is not None and offset < end_covered
            left = min(left, shared) if is_covered else left
            if not shares or not (asked or left):
                continue
            if asked and asked.asset != shares[0][1].asset:
                return self.blame("asset_mismatch", target, shares[0][0], asked)
            units = asked.units if asked else left
            if units > left:
                return {"refusal": "exceeds_original"}
            # The last payer is repaid first, so what is left belongs to the first ones.
            own = front(left, [share.units for _, share in shares])
            is_divided = hold and len(shares) > 1
            divided = self.repay(hold, None if offset is None else own, units) if is_divided else back(units, own)
            for (source, share), part_units in reversed(list(zip(shares, divided))):
                if part_units:
                    if failure := self.pay(target, source, share._replace(units=part_units), force):
                        return failure
                    effects.append((number, target, source, share._replace(units=part_units)))
            for key, place, _ in totals:
                self.count_refund(key, place, units, entry.id)
            self.save(self.covered, hold)
            if is_covered:
                self.covered[hold] = start, end_covered, shared - units, last
            elif hold and offset is None:
                self.cover(hold, units, entry.id)
        return None if effects else {"refusal": "exceeds_original"}

    def transaction(self, entry: Entry, time: int) -> tuple[str | None, dict]:
        """All steps or none. Returns the refusal, and the result as it must be recorded."""
        touched, self.touched, self.saved, result = self.touched, set(), [], {}
        limit, unstated, drawn = limit_of(entry.json), [], []
        for number, step in enumerate(entry.arguments[1].steps):
            effects = []
            if "final" in step.json and (held := self.pendings.get(step.arguments[0])) and held.posted:
                drawn.append((number, 0, held.amount._replace(units=held.posted)))
            failure = self.step(entry, number, time, effects)
            if not failure and step.verb in ("post", "reverse", "draw") and "amount" not in step.json:
                unstated += [amount for part, *_, amount in effects if not is_release(step, {"part": part})]
                failure = {"refusal": "exceeds_limit"} if exceeds(limit, unstated) else None
            if failure:
                self.undo()
                self.touched = touched
                return failure.pop("refusal"), {"failure": failure | {"step": number}}
            for part, source, target, amount in effects:
                effect = {"step": number, "part": part, "from": source, "to": target}
                result.setdefault("effects", []).append(effect | amount.json())
                drawn += [(number, part, amount)] if step.verb == "draw" else []
                if "final" in step.json and len(held.sources) > 1:
                    drawn.append((number, 1 + held.sources.index(source), amount))
        limit_size = 0 if limit is None else 1 + sum(len(most.encode()) for most in limit)
        if not has_room(entry.operation, limit_size, len(result.get("effects", []))):
            self.undo()
            self.touched = touched
            return "too_many_effects", {}
        if drawn:
            self.drawn[entry.id] = drawn
        touched |= self.touched
        self.touched = touched
        return None, result

    def execute(self, entry, height, time, index=0):
        """Executes the request at this index in a block of this height and time. Returns its outcome."""
        verb, arguments = entry.verb, entry.arguments
        day, refusal, result = entry.json.get("date", ""), None, {}
        if day > last_date(time):
            refusal = "date_ahead"
        elif day and day <= self.closed_through:
            refusal = "period_closed"
        elif verb == "transaction":
            refusal, result = self.transaction(entry, time)
        elif verb == "attest":
            pass  # see check_attestation
        elif verb == "annotate":
            refusal = "unknown_account" if self.own(*arguments) == "unknown_account" else None
        elif verb in ("freeze", "unfreeze"):
            refusal = self.freeze(*arguments, verb == "freeze")
        elif verb in ("close_period", "reopen_period"):
            refusal = self.period(*arguments, verb == "close_period", time)
        elif level_of(entry) > self.level and (index == 0 or height == 0):
            need_level(entry)
            self.level, refusal = level_of(entry), self.put(*arguments)
        elif verb == "put":
            is_setting = self.block_level >= 5 and arguments[0].startswith(SETTINGS)
            is_reserved = height > 0 and arguments[0].startswith(b"raftbank/") and not is_setting
            refusal = "reserved_key" if is_reserved else self.put(*arguments)
        elif verb in ("credit", "debit"):
            refusal = self.cash(arguments[verb == "credit"], arguments)
        elif verb in ("transfer", "linked"):
            refusal = self.transfers([arguments] if verb == "transfer" else arguments[1])
        elif verb == "pending":
            failure = self.hold(entry.by, time, entry.id, [arguments[0]], *arguments[1:])
            refusal = failure and failure["refusal"]
        elif verb in ("post", "void"):
            refusal = self.settle(entry, time, limit_of(entry.json))
        elif verb == "member":
            refusal = self.change_members(height, arguments)
        elif verb == "reverse":
            refusal = self.reverse(entry.id, *arguments)
        else:
            does = {"open": self.open, "overdraft": self.overdraft, "close": self.close, "asset": self.add_asset}
            refusal = does[verb](*arguments)
        if verb == "transaction" and (refusal or "committed") == entry.outcome:
            need(result == arguments[1].result, f"request {index} ({entry.id}) does not record what its steps did")
        return refusal or "committed"

    def leaf(self, kind, of):
        if kind == "account":
            return state_leaf(account_key(of), self.accounts[of].encode())
        if kind == "pending":
            held = self.pendings[of]
            return state_leaf(pending_key(of), held.encode())._replace(has_ended=held.status != "pending")
        part, by, *parts = self.returned[of]
        value = struct.pack(">Q", part) + sized("B", by) + struct.pack(f">{len(parts)}Q", *parts)
        if covered := self.covered.get(of):
            value += struct.pack(">QQQ", *covered[:3]) + sized("B", covered[3])
        if drawn := self.drawn.get(of):
            shares = b"".join(bytes([step, position]) + share.encode() for step, position, share in drawn)
            value = struct.pack(">QH", U64, len(drawn)) + shares + value
        if repaid := self.repaid.get(of):
            value = b"\xfe" * 8 + struct.pack(f">B{len(repaid)}Q", len(repaid), *repaid) + value
        return state_leaf(returned_key(of), value)

    def root_after(self, entries, height, time, blinding=None):
        """The state root after a block with these, each of which must have its outcome."""
        level = self.block_level = self.level  # a level record applies from the next block on
        need(bool(blinding) == (level >= 3), f"the block is {'' if blinding else 'not '}blinded at level {level}")
        backfills = blinding and self.state.cursor is not None
        if backfills:
            self.state.backfill(blinding.seed)
        need(not blinding or blinding.cursor == self.state.cursor, "the backfill cursor does not match the state")
        self.check_attestation(entries, height)
        self.expire(time)
        need(entries or self.touched or backfills, "the block has no requests, and nothing expires in it")
        for index, entry in enumerate(entries):
            need(level_needed(entry) <= level, f"request {index} ({entry.id}) needs a feature level above {level}")
            is_new = entry.id not in self.requests and entry.id not in self.pendings
            need(is_new, f"the id {entry.id} is in the chain twice")
            outcome = self.execute(entry, height, time, index)
            need(outcome == entry.outcome, f"request {index} ({entry.id}) is {outcome}, not {entry.outcome} as it says")
            self.requests[entry.id] = entry.operation.digest() if outcome == "committed" else None
        values = [state_leaf(value_key(key), value) for key, value in self.written.items()]
        for new in values + [self.leaf(kind, of) for kind, of in self.touched]:
            self.state.write(new, blinding and blinding.seed)
        self.touched, self.written = set(), {}
        return state_root(self.state.tree)

class Format3Bank(Bank):
    """The same rules, but no reserved keys, one world, no empty blocks and shorter leaves."""

    @staticmethod
    def is_world(account: str) -> bool:
        return account == "world"

    def execute(self, entry: Entry, height: int, time: int, index: int = 0) -> str:
        if entry.verb != "put":
            return super().execute(entry, height, time, index)
        self.put(*entry.arguments)
        return "committed"

    def leaf(self, kind: str, of: str) -> Leaf:
        if kind == "account":
            return state_leaf(account_key(of), self.accounts[of].balance.to_bytes(16, "big", signed=True))
        held = self.pendings[of]
        value = (struct.pack(">BQ", Held.CODES[held.status], held.expires) + sized("B", held.sources[0])
                 + sized("B", held.target) + struct.pack(">QQ", held.amount.units, held.posted))
        return state_leaf(pending_key(of), value)

    def root_after(self, entries: list[Entry], height: int, time: int, blinding: Blinding | None = None) -> bytes:
        need(entries, "the block has no requests")
        return super().root_after(entries, height, time, blinding)

# ---- Block 0

def genesis_puts(header: Header, entries: list[Entry], counts: tuple[int, ...]) -> list[Entry]:
    """Checks what block 0 has in every format. Returns its puts up to the level record: one of `counts` many."""
    need((header.cluster_id, header.previous) == (ZEROS, ZEROS) and (header.term, header.nonce) == (0, 0)
         and header.proposer == "genesis", "cluster id, previous, term, nonce or proposer is wrong for block 0")
    for entry in entries:
        need_level(entry)
    verbs = [entry.verb for entry in entries]
    puts = entries[:verbs.count("put")]
    if len(puts) > 1 and puts[-1].arguments[0] == TIME_ZONE and (level_of(puts[-2]) or 0) >= 5:
        puts.pop()
    if puts and level_of(puts[-1]):
        puts.pop()
    known = ["put", "open", "credit", "transfer"]
    need(set(verbs) <= set(known) and verbs == sorted(verbs, key=known.index) and len(puts) in counts,
         "the requests are not valid for block 0")
    for index, entry in enumerate(entries):
        need(entry.id == f"genesis:{index}" and entry.outcome == "committed", f"request {index} is invalid in block 0")
        need(entry.json.get("memo", "") == "", "a credit or transfer of block 0 has a memo")
        need(not entry.by and "date" not in entry.json, "a request of block 0 has an author or a value date")
    opened = [entry.arguments[0] for entry in entries if entry.verb == "open"]
    credited = [entry.arguments[1] for entry in entries if entry.verb == "credit"]
    need(credited == [account for account in opened if account in set(credited)],
         "the credits are not one per account, in account order")
    return puts

def check_format_3_genesis(header: Header, entries: list[Entry]) -> Members:
    """As check_genesis. The members have no keys: format 3 kept them outside the chain."""
    key, parameters = genesis_puts(header, entries, (1,))[0].arguments
    need(key == b"raftbank/genesis" and not any(map(level_of, entries)), "the parameters have the wrong key")
    fields = Fields(parameters, "the parameters")
    for text in (fields.text8(), fields.text8()):
        need(1 <= len(text) <= 128, "the cluster name or salt is not 1 to 128 bytes")
        need(text.decode("utf-8", "ignore").encode() == text, "the cluster name or salt is not UTF-8")
    nodes = [fields.node() for _ in range(fields.number(1))]
    need(1 <= len(set(nodes)) == len(nodes) <= 7, "the initial member list is invalid")
    difficulty, time = fields.number(1), fields.number(8)
    fields.end()
    need(difficulty <= 24, "the difficulty is above 24")
    need((header.difficulty, header.time_ms) == (difficulty, time), "difficulty or time does not match the parameters")
    return Members(1, len(nodes) + 1, 0, ZEROS, {n: Member(node, None, VOTER) for n, node in enumerate(nodes, 1)})

def check_genesis(header, entries):
    """Whether it is as a genesis file makes it. Returns the members and the assets."""
    (first, parameters), (second, members), *assets = (put.arguments for put in genesis_puts(header, entries, (2, 3)))
    need((first, second) == (b"raftbank/genesis", MEMBERS), "the parameters or the members have the wrong key")
    need(not assets or assets[0][0] == ASSETS, "the assets have the wrong key")
    fields = Fields(parameters, "the parameters")
    for text in (fields.text8(), fields.text8()):
        need(1 <= len(text) <= 128, "the cluster name or salt is not 1 to 128 bytes")
        need(text.decode("utf-8", "ignore").encode() == text, "the cluster name or salt is not UTF-8")
        need(not re.search("[\x00-\x1f\x7f-\x9f]", text.decode()), "the cluster name or salt has control characters")
    difficulty, time = fields.number(1), fields.number(8)
    if fields.left == b"\x01":  # the members agree by Paxos
        fields.take(1)
    fields.end()
    need(difficulty <= 24, "the difficulty is above 24")
    need((header.difficulty, header.time_ms) == (difficulty, time), "difficulty or time does not match the parameters")
    members = members_decode(members)
    founders = dict(enumerate(sorted(member._replace(role=VOTER) for member in members.all.values()), 1))
    need(members == Members(1, len(founders) + 1, 0, ZEROS, founders), "the initial member list is invalid")
    return members, assets_decode(assets[0][1]) if assets else {"": NO_ASSET}

# ---- Checkpoints

Key = namedtuple("Key", "name id kind public")  # kind 1 is a node, 4 a witness

class Keys(namedtuple("Keys", "origin first witnesses changes threshold", defaults=[(), (), None])):
    """first: the keys of those who vote at first. changes: a height, the keys of those who vote since, and a time.
    threshold: how many witnesses must sign, or None for all."""

    def voters_of(self, size):
        """The keys of those who voted before the last block of a head of this size."""
        return next((voters for height, voters, _ in reversed(self.changes) if height < size - 1), self.first)

    def former_voters(self, size: int) -> list[tuple[Key, ...]]:
        """Each set of voters before the one that counts for a head of this size."""
        return [self.first, *(voters for height, voters, _ in self.changes if height < size - 1)][:-1]

    def need_in_office(self, size: int, time: int) -> None:
        """The keys of former voters may survive on old disks, and would otherwise sign new payments on a fork."""
        height, _, end = next((change for change in self.changes if change[0] >= size - 1), (0, (), U64))
        need(time <= end, f"its block is dated after the voters who signed it were replaced, in block {height}")

    def left_at(self, key: Key) -> int | None:
        """The time of the change after which a voter's key never voted again."""
        terms = [self.first, *(voters for _, voters, _ in self.changes)]
        last = max(at for at, voters in enumerate(terms) if key in voters)
        return self.changes[last][2] if last < len(self.changes) else None

class Checkpoint(namedtuple("Checkpoint", "origin size root signers witnesses spelled names left")):
    """names: of signers and witnesses, unescaped and in the order of their lines. left: when signers left, by name."""

    def says(self):
        seen = f", witnessed by {', '.join(self.witnesses)}" if self.witnesses else ""
        return f"head of size {self.size} signed by {', '.join(self.signers)}{seen}"

CUT_OFF = ". Its last lines may also have been cut off"

def check_checkpoint(text, signatures, keys):
    """The checkpoint with these lines of text and of signatures; it counts."""
    need(len(text) == 3, f"a checkpoint's text must have 3 lines, not {len(text)}")
    if text[0] != keys.origin:
        raise OtherKeys(f"the checkpoint is for {show(text[0])}, but the keys are for {keys.origin}")
    size, root = decimal(text[1], 1, U64, "the tree size"), unb64(text[2], "the root", 32)
    body = f"{text[0]}\n{size}\n{b64(root)}\n"
    spelled, signers, witnesses, voters = body + "\n", [], [], keys.voters_of(size)
    known, seen = {(key.name, key.id): key for key in (*voters, *keys.witnesses)}, []
    ids: set[tuple[str, bytes]] = set()
    need(len(signatures) <= 32, "a checkpoint has more than 32 signatures")
    for line in signatures:
        words = line.split(" ")
        need(len(words) == 3 and words[0] == "\u2014" and words[1], f"{show(line)} is not a signature line")
        data = unb64(words[2], "a signature")
        need(len(data) >= 4, f"the signature of {show(words[1])} has no key ID")
        spelled += f"\u2014 {words[1]} {b64(data)}\n"
        ids.add((words[1], data[:4]))
        key = known.get((words[1], data[:4]))
        if key is None:  # C2SP: signatures of unknown keys must be ignored
            continue
        need(key not in seen, f"{show(key.name)} has signed twice")
        seen.append(key)
        message, signature = body.encode(), data[4:]
        if key.kind == 4:
            need(len(signature) == 8 + 64, "a cosignature is not 76 bytes")
            time, signature = int.from_bytes(signature[:8], "big"), signature[8:]
            need(time <= I63, "the time of a cosignature is above 2^63 - 1")
            message = f"cosignature/v1\ntime {time}\n".encode() + message
        need(ed25519_verify(key.public, message, signature), f"the signature of {show(key.name)} is invalid")
        (witnesses if key.kind == 4 else signers).append(show(key.name)[1:-1].removeprefix(keys.origin + "/"))
    nodes, missing = len(voters), [key.name for key in keys.witnesses if key not in seen]
    hint = (". Other signatures are from keys that are not valid for this head. Get the keys with their history: "
            "bankctl keys --history, or /keys.txt of a gateway") if len(seen) < len(signatures) else CUT_OFF
    if len(signers) <= nodes // 2:
        for former in keys.former_voters(size):
            signed = {key for key in former if (key.name, key.id) in ids}
            is_quorum = len(signed) > len(former) // 2
            need(not is_quorum or signed <= set(voters), "it is signed by voters who had been replaced at its height")
        raise OtherKeys(f"signed by {len(signers)} of {nodes} nodes: no quorum{hint}")
    if keys.threshold is None and missing:
        raise OtherKeys(f"the cosignature of {show(missing[0])} is missing")
    if len(witnesses) < (keys.threshold or 0):
        raise OtherKeys(f"cosigned by {len(witnesses)} of {len(keys.witnesses)} witnesses: the keys file requires "
                        f"{keys.threshold}")
    names = [re.sub("^raftbank/[^/]*/", "", key.name) for key in seen]
    times = ((short, keys.left_at(key)) for short, key in zip(names, seen) if key.kind == 1)
    left = {short: time for short, time in times if time is not None}
    return Checkpoint(keys.origin, size, root, signers, witnesses, spelled, names, left)

def checkpoint_file(data, keys):
    checkpoint = check_checkpoint(*parts_of(data, "the checkpoint", 2), keys)
    same_spelling(checkpoint.spelled, data, "the checkpoint")
    return checkpoint

def hash_lines(lines):
    return [unb64(line, "a hash of a proof", 32) for line in lines]

def spell_hashes(hashes):
    return "".join(b64(hash_) + "\n" for hash_ in hashes)

# ---- Keys file

def key_of(key_name, kind, public):
    name(KEY_NAME, key_name, "key name")
    need(point_decode(public), f"the key of {show(key_name)} is not a point, or a weak one")
    return Key(key_name, H(key_name.encode() + b"\n" + bytes([kind]) + public)[:4], kind, public)

def check_keys(data):
    nodes, witnesses, changes, threshold = [], [], [], None
    for line in parts_of(data, "the keys file")[0]:
        if line.startswith("change "):
            changes.append(unb64(line.removeprefix("change "), "a voter change"))
        elif line.startswith("witnesses "):
            need(threshold is None, "the keys file has more than one line `witnesses N`")
            threshold = decimal(line.removeprefix("witnesses "), 0, U64, "the number of witnesses")
        elif line and not line.startswith("#"):
            need(line.count("+") >= 2, f"the line {show(line)} of the keys file is not a verifier key")
            key_name, id_, public = line.split("+", 2)
            kind, *public = unb64(public, "a key of the keys file", 33)
            need(kind in (1, 4), f"the key of {show(key_name)} is of type {kind}, neither node nor witness")
            key = key_of(key_name, kind, bytes(public))
            need(id_ == key.id.hex(), f"{show(key_name)} has the key ID {key.id.hex()}, not {show(id_)}")
            for other in nodes + witnesses:
                need(key.name != other.name and key.public != other.public, f"name or key twice: {show(key_name)}")
            (nodes if kind == 1 else witnesses).append(key)
    need(1 <= len(nodes) <= 7, f"the keys file has {len(nodes)} nodes, not 1 to 7")
    need(len(witnesses) <= 16, f"the keys file has {len(witnesses)} witnesses, more than 16")
    need((threshold or 0) <= len(witnesses), f"the keys file requires {threshold} witnesses, but lists {len(witnesses)}")
    origin = nodes[0].name.rpartition("/")[0]
    need(re.fullmatch("raftbank/[0-9a-f]{64}", origin), f"{show(nodes[0].name)} is not the key name of a node")
    for key in nodes:
        need(key.name.startswith(origin + "/"), "the nodes of the keys file belong to different clusters")
        name(NODE, key.name.removeprefix(origin + "/"), "node name")
    keys = Keys(origin, tuple(nodes), tuple(witnesses), threshold=threshold)
    for change in changes:
        keys = keys._replace(changes=(*keys.changes, check_change(change, keys)))
    return keys

def check_change(data, keys):
    """A change of the voters, signed by those before it. Returns its height, the new voters' keys, and its time."""
    need_version(data, "voters")
    lines, *proof = parts_of(data, "the voter change", 4)
    need(lines.pop(0) == "raftbank voters v1", "the first line does not identify a voter change")
    members = members_decode(unb64(field(lines, "members"), "the members"))
    header = header_decode(unb64(field(lines, "block"), "the header"))
    salt, path = salt_of(lines, header), hash_lines(lines)
    key, value = value_key(MEMBERS), members.encode()
    root = state_root_by(salted(state_leaf(key, value), salt).hash, key, path)
    need(root == header.state_root, "the members do not match the block")
    before = Keys(keys.origin, keys.voters_of(U64))
    rest, checkpoint = check_block_proof(header, *proof, before)
    # Here an unknown signer is not ignored: it shows that the keys file lacks an earlier change.
    need(len(checkpoint.signers) == len(proof[2]), "a voter change is signed by a key that is not valid for it")
    spelled = f"raftbank voters v1\nmembers {b64(value)}\nblock {b64(header.encode())}\n{spell_salt(salt)}"
    same_spelling(spelled + spell_hashes(path) + rest, data, "the voter change")
    last = keys.changes[-1][0] if keys.changes else 0
    need(members.unsigned > last, f"this is not a voter change after block {last}")
    voters = members.voters().values()
    since = tuple(key_of(f"{keys.origin}/{voter.name}", 1, voter.key) for voter in voters)
    return members.unsigned, since, header.time_ms

# ---- What a proof proves, in words for a customer. bankctl and the web UI print the same rows.

Facts = list[tuple[str, str]]  # labels and texts

# The refusals whose code is not plain English once its underscores are spaces.
REASONS = {"unknown_pending": "unknown hold", "already_posted": "the hold was already captured",
           "already_voided": "the hold was already voided", "pending_expired": "the hold had expired",
           "exceeds_pending": "more than the amount held", "not_empty": "the account is not empty",
           "unknown_request": "unknown payment", "exceeds_original": "more than is left to refund",
           "same_author": "a second person must approve", "date_ahead": "the value date is too far ahead",
           "four_eyes_hold": "a hold that needs approval cannot be raised or extended",
           "exceeds_limit": "more than the request's limit"}
FORCED = "committed: FORCED, regardless of funds and freezes"
ONLY_HELD = "a hold, not yet a payment"
LATER_REFUNDS = "whether it was refunded later"
LATER_CHANGES = "whether a hold was later adjusted, captured, voided or expired"
# By verb, or by the kind of a change of the members. The fields are those of the JSON object.
ACTIONS = {"open": "open {named} with overdraft limit {overdraft}", "close": "close account {account}",
           "overdraft": "set the overdraft limit of {named} to {overdraft}",
           "linked": "make these transfers, all or none", "transaction": "run these steps, all or none",
           "asset": "add asset {asset} with {decimals} decimals",
           "freeze": "freeze account {account}", "unfreeze": "unfreeze account {account}",
           "annotate": "change the metadata of account {account}; an empty value removes its key",
           "close_period": "close the books through {day}", "reopen_period": "reopen the books from {day}",
           "add": "add member {member} as a {role} with key {key}", "promote": "make member number {number} a voter",
           "remove": "remove member {member}", "rekey": "change the key of member {member} to {key}",
           "signed": "record the checkpoint of the last voter change: {note}",
           "refound": "force a new cluster of member number {number} alone, with identity {identity}"}
INVISIBLE = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]")
MAX_TIME = 253_402_300_799_999  # the end of the year 9999

def quoted(text: str | bytes) -> str:
    """A user's text, which can neither close its quotes, nor start a line, nor control a terminal."""
    try:
        text = text if isinstance(text, str) else text.decode()
    except ValueError:
        return f"hex {text.hex()}"
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return '"' + INVISIBLE.sub(lambda found: f"\\u{{{ord(found[0]):x}}}", escaped) + '"'

def utc(time: int) -> str:
    if time > MAX_TIME:
        return f"{time} ms after 1970"
    return (datetime(1970, 1, 1) + timedelta(milliseconds=time)).isoformat(" ", "milliseconds") + " UTC"

def movement(source: str, target: str, amount: Money) -> str:
    return f"{amount} from {source} to {target}"

def release(source: str, target: str, amount: Money) -> str:
    return f"{amount} that {source} had on hold for {target}"

def action_of(operation: Operation) -> str:
    """What a request or a step asks for, without its legs or steps."""
    verb, arguments, fields = operation.verb, operation.arguments, operation.json
    if fields.get("op") == "hold":
        id_, sources, target, amount = arguments[:4]
        several = f"{amount} for {target} from {', then '.join(sources)}"
        return f"hold {several if len(sources) > 1 else movement(sources[0], target, amount)} as {id_}"
    if word := {"transfer": "transfer", "credit": "deposit", "debit": "withdraw", "pending": "hold"}.get(verb):
        return f"{word} {movement(*arguments[:3])}"
    if verb == "post":
        partial = " as a partial capture, keeping the rest held" if "final" in fields else ""
        return f"capture {arguments[1] or 'all'} of hold {arguments[0]}{partial}"
    if verb == "adjust":
        id_, amount, _ = arguments
        return f"adjust hold {id_} to {amount}" if amount else f"adjust the expiry of hold {id_}"
    if verb == "draw":
        what = f"draw {arguments.amount}" if arguments.amount else "sweep all that is available"
        return f"{what} to {arguments.target} from {', then '.join(arguments.sources)}"
    if verb == "void":
        return f"void hold {arguments[0]}"
    if fields.get("op") == "reverse":
        id_, step, amount = arguments
        return f"refund {amount or 'the rest'} of {'' if step is None else f'step {step} of '}{id_}"
    if verb == "reverse":
        id_, payment, amount = arguments
        if amount is None:
            return f"refund all of {id_}"
        return f"refund {movement(payment.arguments[1], payment.arguments[0], amount)} for {id_}"
    if verb == "attest":
        named = f' whose names start with "{arguments[0]}"' if arguments[0] else ""
        return f"sum the balances of all accounts{named}"
    if verb == "put":
        return f"set key {quoted(arguments[0])} to {quoted(arguments[1])}"
    named = f"account {fields.get('account')}" + (f" in {fields['asset']}" if "asset" in fields else "")
    more = {"named": named, "role": "voter" if fields.get("votes") else "learner",
            "note": quoted(fields.get("note", "")), "overdraft": fields.get("overdraft", 0)}  # format 3 has none
    return ACTIONS[fields.get("change", verb)].format_map(fields | more)

def action_facts(label: str, text: str, fields: dict, executed: int | None) -> Facts:
    """An action, and the fields that its text leaves out. executed: its time, if the receipt proves that."""
    facts = [(label, text)]
    if timeout := fields.get("timeout_ms"):
        facts += [("timeout", f"{timeout} ms") if executed is None else ("expires", utc(min(executed + timeout, U64)))]
    if fields.get("four_eyes"):
        facts += [("approval", "a second person must capture the hold")]
    return facts + ([("memo", quoted(fields["memo"]))] if fields.get("memo") else [])

def effect_fact(step: Operation, effect: dict) -> tuple[str, str]:
    text = movement(effect["from"], effect["to"], amount_of(effect))
    if step.verb == "reverse":
        return "refunded", f"{text} (part {effect['part']} of {step.arguments[0]})"
    if is_release(step, effect):
        return "released", release(effect["from"], effect["to"], amount_of(effect))
    if "final" in step.json:
        text += " (nothing is left: the hold has ended)" if effect["part"] else " (the hold stays open)"
    return {"draw": "drawn", "pending": "held", "adjust": "now held"}.get(step.verb, "captured"), text

def operation_facts(operation: Operation, prefix: str = "", executed: int | None = None) -> Facts:
    """A request or an original, with its legs, steps and metadata. The prefix stands before each action."""
    verb, arguments, fields = operation.verb, operation.arguments, operation.json
    facts = action_facts("action", prefix + action_of(operation), fields, executed)
    if verb == "linked":
        for number, (leg, source) in enumerate(zip(arguments[1], fields["transfers"])):
            facts += action_facts(f"leg {number}", f"{prefix}transfer {movement(*leg)}", source, executed)
    elif verb == "reverse" and arguments[1].verb == "linked":
        facts += [(f"leg {number}", f"{prefix}refund {movement(target, source, amount)}")
                  for number, (source, target, amount) in enumerate(arguments[1].arguments[1])][::-1]
    elif verb == "transaction":
        for number, step in enumerate(arguments[1].steps):
            forced = "FORCED " if "force" in step.json else ""
            facts += action_facts(f"step {number}", prefix + forced + action_of(step), step.json, executed)
            effects = [effect_fact(step, effect) for effect in fields.get("effects", []) if effect["step"] == number]
            facts += effects or ([("drawn", "nothing")] if step.verb == "draw" and executed is not None else [])
    elif verb == "attest":
        facts += [("as of", f"block {arguments[1]}; a balance proof at that height shows what was counted")]
        facts += [("total", f"{count} account{'s' * (count != 1)}: {positive} positive, {negative} negative")
                  for count, positive, negative in arguments[2]] or [("total", "no such accounts")]
    pairs = sorted(fields.get("metadata", {}).items())
    return facts + [("metadata", f"{quoted(key)} = {quoted(value)}") for key, value in pairs]

def payments_of(movements: list[Movement]) -> list[Movement]:
    """Those that change balances."""
    return [each for each in movements if each.kind not in ("hold", "adjust", "void")]

def still_held(movements: list[Movement]) -> list[Movement]:
    """The holds that these movements create or adjust and do not end, with what is left of each payer's part."""
    holds = {}
    for each in movements:
        part = each.hold, each.source
        if each.kind in ("hold", "adjust"):
            holds[part] = each
        elif each.kind in ("capture", "void"):
            holds.pop(part, None)
        elif each.kind == "partial_capture" and (held := holds.get(part)):
            holds[part] = held._replace(amount=Money(held.amount.units - each.amount.units, held.amount.asset))
    return [each for each in holds.values() if each.amount.units > 0]

def reason_of(outcome: str) -> str:
    return REASONS.get(outcome, outcome.replace("_", " "))

def state_of(outcome: str, movements: list[Movement]) -> str:
    if outcome != "committed":
        return f"refused: {reason_of(outcome)}"
    if any(each.force for each in movements):
        return FORCED
    return f"committed: {ONLY_HELD}" if still_held(movements) and not payments_of(movements) else "committed"

def is_local_date(day: str, time: int) -> bool:
    """Whether this was the current date somewhere, from UTC-12 to UTC+14. A receipt does not prove the time zone."""
    first, last = (utc(min(max(time + hours * 3_600_000, 0), MAX_TIME))[:10] for hours in (-12, 14))
    return first <= day <= last

def value_date(day: str | None, time: int) -> str:
    recorded = utc(min(time, MAX_TIME))[:10]
    if day is None or day == recorded:
        return f"{recorded}, the day it was recorded (UTC)"
    if is_local_date(day, time):
        return f"{day}, the day it was recorded (in a time zone {'east' if day > recorded else 'west'} of UTC)"
    return f"{day}, {'LATER' if day > recorded else 'EARLIER'} than the day it was recorded ({recorded} UTC)"

def entry_facts(entry: Entry, movements: list[Movement], time: int) -> Facts:
    """The facts of a request with these proven movements, in a block of this time. The state comes first."""
    verb, arguments, is_committed = entry.verb, entry.arguments, entry.outcome == "committed"
    verbs, originals = {verb}, {arguments[0]: arguments[1]} if verb == "reverse" else {}
    if verb == "transaction":
        verbs, originals = {step.verb for step in arguments[1].steps}, arguments[1].originals
    facts = [("state", state_of(entry.outcome, movements))]
    if failure := entry.json.get("failure"):
        account = f", account {failure['account']}" if "account" in failure else ""
        facts += [("refused at", f"step {failure['step']}{account}")]
    if verbs & set(DATED):
        facts += [("value date", value_date(entry.json.get("date"), time))]
    facts += operation_facts(entry.operation, *(("", time) if is_committed else ("not executed: ", None)))
    if verb == "post":
        facts += [("captured", movement(each.source, each.target, each.amount)) for each in movements]
    if (limit := limit_of(entry.json)) is not None:
        most = f"at most {' and '.join(map(str, limit))}" if limit else "nothing"
        facts += [("limit", f"{most} may move where no amount is stated")]
    for id_, original in originals.items():
        dated = [("value date", original.json["date"])] if "date" in original.json else []
        facts += [("original", f"{id_}, {label}: {text}") for label, text in dated + operation_facts(original)]
    facts += [("request id", entry.id), ("author", entry.by or "not recorded"), ("recorded", utc(time))]
    if verb in ("post", "void") and not movements:  # in a transaction, the effects say the rest
        what = "the accounts" if verb == "post" and arguments[1] else "the amount and the accounts"
        facts += [("not shown", f"{what}: see the receipts that created and changed hold {arguments[0]}")]
    if is_committed and verbs & set(DATED) - {"reverse"}:
        facts += [("not shown", LATER_REFUNDS)]
    is_partial = any("final" in step for step in entry.json.get("steps", []))
    if is_committed and (is_partial or verbs & {"pending", "adjust"}):
        facts += [("not shown", LATER_CHANGES)]
    if verb == "attest":
        facts += [("not shown", "accounts under other names, and whether reserves back these balances"),
                  ("not shown", "totals by value date: a payment counts from when it is recorded")]
    if originals and not is_committed:
        facts += [("not shown", "whether the original is in the ledger as quoted")]
    return facts

MOVEMENT_LABELS = {"transfer": "paid", "hold": "held", "capture": "captured", "void": "released", "refund": "refunded",
                   "draw": "drawn", "partial_capture": "captured", "adjust": "now held"}

def account_facts(account: str, request: dict, movements: list[Movement], time: int) -> Facts:
    """The facts of one account's movements in a request."""
    facts, kinds = [("state", state_of("committed", movements))], {each.kind for each in movements}
    if payments_of(movements) or "date" in request:
        facts += [("value date", value_date(request.get("date"), time))]
    facts += [("account", f"{account}: these are all of its movements in the request")]
    for each in movements:
        words = release if each.kind == "void" else movement
        text = "FORCED " * each.force + words(each.source, each.target, each.amount)
        text += f" for {each.refunds}" if each.refunds else ""
        text += f" (hold {each.hold}{' stays open' * (each.kind == 'partial_capture')})" if each.hold else ""
        facts += action_facts(MOVEMENT_LABELS[each.kind], text, {"memo": each.memo}, time)
    facts += [("request id", request["id"]), ("recorded", utc(time)),
              ("not shown", "what the request moved between other accounts, its author and its metadata")]
    if kinds & {"transfer", "draw", "capture", "partial_capture"}:
        facts += [("not shown", LATER_REFUNDS)]
    if kinds & {"hold", "adjust", "partial_capture"}:
        facts += [("not shown", LATER_CHANGES)]
    return facts

def balance_facts(account: str, balance: str, overdraft: str, time: int) -> Facts:
    """The facts of an account, from the lines of its proof, after a block of this time."""
    named, as_of = ("account", account), ("as of", utc(time))
    if balance == "none":
        return [("state", "no such account"), named, as_of]
    if overdraft == "closed":
        return [("state", "closed"), named, ("balance", balance), as_of]
    return [("state", "open"), named, ("balance", balance), ("overdraft", overdraft), as_of,
            ("not shown", "holds and freezes, which reduce what can be spent"),
            ("not shown", "the balance by value date: a payment counts from when it is recorded")]

# ---- The summary: one sentence for a customer. It quotes no memo, and never starts with a name that a user chose.

MONTHS = "January February March April May June July August September October November December".split()
MAX_LISTED = 3  # pairs of accounts, or assets, that a summary names one by one
# The requests that have no movements, by verb. The fields are those of the JSON object.
EVENTS = {"open": "Account {account} opened", "close": "Account {account} closed", "freeze": "Account {account} frozen",
          "unfreeze": "Account {account} unfrozen", "overdraft": "Overdraft limit of {account} set to {overdraft}",
          "annotate": "Metadata of account {account} changed", "asset": "Asset {asset} added",
          "close_period": "Books closed through {day}", "reopen_period": "Books reopened from {day}",
          "put": "A value stored", "member": "A membership change recorded", "void": "Hold {pending} released",
          "transaction": "Request {id} moved no money"}

def long_date(day: str) -> str:
    return f"{int(day[8:10])} {MONTHS[int(day[5:7]) - 1]} {day[:4]}"

def on_day(time: int, dated: str | None = None) -> str:
    """The UTC day of a block's time, and a value date that differs from it. One that was current somewhere is first."""
    day = utc(min(time, MAX_TIME))[:10]
    if dated is None or dated == day:
        return f"on {long_date(day)}"
    if is_local_date(dated, time):
        return f"on {long_date(dated)} (recorded {at_minute(time)})"
    return f"{at_minute(time)}, with the {'LATER' if dated > day else 'EARLIER'} value date {long_date(dated)}"

def when_of(time: int, dated: str | None, is_payment: bool) -> str:
    """What moves no money has no value date, and its day in the ledger's zone is not proven: it gets its UTC time."""
    return on_day(time, dated) if is_payment or dated else at_minute(time)

def at_minute(time: int) -> str:
    return f"{on_day(time)} at {utc(min(time, MAX_TIME))[11:16]} UTC"

def listed(texts: list[str]) -> str:
    return " and ".join(filter(None, [", ".join(texts[:-1]), texts[-1]]))

def summed(amounts: list[Money]) -> str:
    """The sum in each asset, in the order of their codes."""
    assets = sorted({amount.asset for amount in amounts})
    if len(assets) > MAX_LISTED:
        return f"amounts in {len(assets)} assets"
    return listed([str(Money(sum(units for units, of in amounts if of == asset), asset)) for asset in assets])

def parties(accounts: list[str]) -> str:
    return accounts[0] if len(set(accounts)) == 1 else f"{len(set(accounts))} accounts"

def net_changes(payments: list[Movement]) -> dict[str, Money]:
    changes = {}
    for each in payments:
        for account, units in ((each.source, -each.amount.units), (each.target, each.amount.units)):
            changes[account] = Money(changes.get(account, (0,))[0] + units, each.amount.asset)
    return changes

def paid_word(payments: list[Movement]) -> str:
    if all(each.kind == "refund" for each in payments):
        return "refunded"
    if all(each.source == each.amount.asset.world() for each in payments):
        return "deposited"
    return "withdrawn" if all(each.target == each.amount.asset.world() for each in payments) else "paid"

def pair_clause(payments: list[Movement]) -> tuple[str, str, str]:
    """Net payer, net payee and the words for all payments between two accounts."""
    source, target, asset = payments[0].source, payments[0].target, payments[0].amount.asset
    forth, back = (sum(each.amount.units for each in payments if each.source == payer) for payer in (source, target))
    if back > forth:
        source, target, forth, back = target, source, back, forth
    if not back:
        return source, target, f"{Money(forth, asset)} {paid_word(payments)} from {source} to {target}"
    gross = f"{Money(forth, asset)} less {Money(back, asset)} TAKEN BACK in the same request"
    return source, target, f"{Money(forth - back, asset)} net paid from {source} to {target} ({gross})"

def bulk_clause(payments: list[Movement], account: str | None) -> str:
    """The net result of payments between many accounts; that for `account` if they are only its own."""
    changes, count = net_changes(payments), f"in {len(payments)} movements"
    is_net = not {each.source for each in payments}.isdisjoint(each.target for each in payments)
    if account and is_net:
        units, asset = changes[account]
        return f"{Money(abs(units), asset)} net paid {'to' if units > 0 else 'from'} {account} {count}"
    payers, payees = ([each for each in changes if sign * changes[each].units > 0] for sign in (-1, 1))
    if not payees:
        return f"no balance changed {count}"
    total, word = summed([changes[each] for each in payees]), "net paid" if is_net else paid_word(payments)
    return f"{total} {word} from {parties(payers)} to {parties(payees)} {count}"

def hold_clause(holds: list[Movement], word: str) -> str:
    _, sources, targets, amounts, *_ = zip(*holds)
    return f"{summed(amounts)} {word} from {parties(sources)} for {parties(targets)}"

def movements_summary(movements: list[Movement], account: str | None, when: str) -> str:
    """States net amounts, so that no step can be shown off while another one undoes it."""
    payments, held, pairs, clauses, notes = payments_of(movements), still_held(movements), {}, [], []
    for each in payments:
        pairs.setdefault(frozenset([each.source, each.target]), []).append(each)
    if len(pairs) > MAX_LISTED:
        clauses = [bulk_clause(payments, account)]
        if any(each.source != pair[0].source for pair in pairs.values() for each in pair):
            notes = ["; money was TAKEN BACK in the same request"]
    elif pairs:
        payers, payees, clauses = map(list, zip(*map(pair_clause, pairs.values())))
        notes = [f"; net change for {each}: {'+' * (change.units > 0)}{change}"
                 for each, change in sorted(net_changes(payments).items()) if each in payers and each in payees]
    if held:
        clauses += [hold_clause(held, "held")]
    if released := [each for each in movements if each.kind == "void"]:
        clauses += [hold_clause(released, "no longer held")]
    if not payments:
        notes += [f": {ONLY_HELD}" if held else ": not a payment"]
    elif held:
        notes += ["; what is held is not yet paid"]
    if any(each.force for each in movements):
        notes += ["; FORCED, regardless of funds and freezes"]
    text = f"{listed(clauses)} {when}{''.join(notes)}"
    return text[0].upper() + text[1:]

def attestation_summary(prefix: str, totals: list[tuple[int, Money, Money]], when: str) -> str:
    named = f' whose names start with "{prefix}"' if prefix else ""
    if not totals:
        return f"There were no accounts{named} {when}"
    owed = [negative for _, _, negative in totals if negative.units]
    text = f"The balances of all accounts{named} totalled {summed([positive for _, positive, _ in totals])} {when}"
    return text + (f", not counting negative balances of {summed(owed)}" if owed else "")

def entry_summary(entry: Entry, movements: list[Movement], time: int) -> str:
    verb, arguments = entry.verb, entry.arguments
    when = when_of(time, entry.json.get("date"), bool(payments_of(movements)) if movements else verb == "post")
    if entry.outcome != "committed":
        return f"No money moved: request {entry.id} was refused {at_minute(time)} ({reason_of(entry.outcome)})"
    if movements:
        return movements_summary(movements, None, when)
    if verb == "post" and arguments[1]:
        return f"{arguments[1]} of hold {arguments[0]} captured {when}: no accounts are proven"
    if verb == "post":
        return f"Hold {arguments[0]} captured {when}: no amount is proven, and no accounts"
    if verb == "attest":
        return attestation_summary(arguments[0], arguments[2], when)
    return f"{EVENTS[verb].format_map(entry.json)} {when}: not a payment"

def balance_summary(account: str, balance: str, overdraft: str, time: int) -> str:
    when = at_minute(time)
    if balance == "none":
        return f"There was no account {account} {when}"
    return f"The balance of {account} was {balance} {when}" + ": the account was closed" * (overdraft == "closed")

# ---- Receipts, balance proofs, consistency proofs

class Verdict(namedtuple("Verdict", "summary result facts fields header checkpoint")):
    """What a valid receipt or balance proof proves. fields: the JSON fields that depend on its kind."""

    def text(self) -> str:
        """A refusal or force has the first line to itself: scripts look for it there."""
        state = self.facts[0][1]
        warning = [state] if state.startswith(("refused", FORCED)) else []
        rows = (f"{label:<10} {text}" for label, text in self.facts)
        result = f"ok: {self.result}; {self.checkpoint.says()}"
        return "\n".join([*warning, self.summary, result, *filter(None, [self.notice()]), "", *rows])

    def notice(self) -> str:
        """Empty while all signers are voters."""
        left = ", ".join(f"{signer} {on_day(time)}" for signer, time in self.checkpoint.left.items())
        return left and f"Signed by members who have since left: {left}. A fresh receipt or proof rules out backdating."

    def json(self) -> dict:
        head = self.checkpoint
        left = {"notice": self.notice(), "signers_left": list(head.left)} if head.left else {}
        return self.fields | left | {
            "schema": 1, "ok": True, "summary": self.summary, "height": self.header.height,
            "time_ms": self.header.time_ms, "origin": head.origin, "size": head.size, "root": head.root.hex(),
            "signers": head.names}

LABELS = "raftbank|request-leaf|account|id|date|index|block|salt|key|balance|overdraft|other"
FIELD_LINE = re.compile(rf"(request|movement) .*\}}|({LABELS}) .*|[^ ]{{43}}=|[0-9]*|(raftbank|c2sp\.org)/[^ ]*")
PROOF_START = re.compile(rb"raftbank (receipt|balance)")
SIGNATURE_LINE = re.compile("\u2014 [^ ]* [^ ]{92,}")

def has_proof_layout(data: bytes) -> bool:
    """It only words a failure, and accepts nothing."""
    *parts, signatures = (part.split("\n") for part in data[:-1].decode(errors="replace").split("\n\n"))
    has_fields = len(parts) == 3 and all(FIELD_LINE.fullmatch(line) for part in parts for line in part)
    return data.startswith(b"raftbank ") and has_fields and all(map(SIGNATURE_LINE.fullmatch, signatures))

@contextmanager
def explained(data: bytes) -> Iterator[None]:
    """Says whether a proof was damaged in transit, was altered, or needs other keys."""
    try:
        yield
    except Invalid as error:
        if not PROOF_START.search(data):
            raise Invalid("this is not a receipt or balance proof") from error
        if not has_proof_layout(data):
            raise Damaged() from error
        if isinstance(error, OtherKeys):
            raise
        raise Invalid(f"altered or forged: {error}") from None

def receipt_fields(request: dict, movements: list[Movement], index: int) -> dict:
    return {"kind": "receipt", "index": index, "request": request, "movements": [each.json() for each in movements]}

def entry_verdict(entry: Entry, movements: list[Movement], index: int, header: Header, head: Checkpoint) -> Verdict:
    result = f"block {header.height} of {head.origin} holds {entry.says()}, as request {index}"
    summary, facts = entry_summary(entry, movements, header.time_ms), entry_facts(entry, movements, header.time_ms)
    return Verdict(summary, result, facts, receipt_fields(entry.json, movements, index), header, head)

def account_verdict(account: str, request: dict, movements: list[Movement], index: int, header: Header,
                    head: Checkpoint) -> Verdict:
    what = f"{len(movements)} movement{'s' * (len(movements) != 1)} of {account} in {request['id']}"
    when = when_of(header.time_ms, request.get("date"), bool(payments_of(movements)))
    return Verdict(movements_summary(movements, account, when),
                   f"block {header.height} of {head.origin} holds {what}, committed, as request {index}",
                   account_facts(account, request, movements, header.time_ms),
                   receipt_fields(request, movements, index) | {"account": account}, header, head)

def check_block_proof(header, proof, text, signatures, keys):
    """Whether the header is of a block in the log; the tlog-proof spelled anew, and its checkpoint."""
    need(proof.pop(0) == "c2sp.org/tlog-proof@v1", "the second part is not a tlog-proof")
    index, path = decimal(field(proof, "index"), 0, U64, "the index"), hash_lines(proof)
    need(index == header.height, f"the proof is for block {index}, but the header is for block {header.height}")
    checkpoint = check_checkpoint(text, signatures, keys)
    root = inclusion(leaf(header.hash()), index, checkpoint.size, path)
    need(root == checkpoint.root, "the proof of the block does not lead to the root of the checkpoint")
    keys.need_in_office(checkpoint.size, header.time_ms)
    return f"\nc2sp.org/tlog-proof@v1\nindex {index}\n{spell_hashes(path)}\n{checkpoint.spelled}", checkpoint

def request_of(text):
    source = parse_json(text)
    entry = format_3_entry(source) if is_format_3(source) else entry_of(source)
    is_ambiguous = is_format_3(source) and entry.verb == "transfer" and is_current_transfer(entry.operation.encoded[1:])
    need(not is_ambiguous, "the request's bytes are those of a transfer with an author and a value date")
    need(spell_json(entry.json) == text, "the request is not in canonical form")
    return entry

def movement_verdict(data: bytes, keys: Keys, given: Entry | None) -> Verdict:
    (_, *lines), *proof = parts_of(data, "the receipt", 4)
    entry, movements = None, []
    if lines and lines[0].startswith("request "):
        entry = entry_of(parse_json(field(lines, "request")))
        spelled = f"request {spell_json(entry.json)}\n"
    else:
        account = name(ACCOUNT, field(lines, "account"), "account name")
        request = {"id": name(ACCOUNT, field(lines, "id"), "request id"), "outcome": "committed"}
        spelled = f"account {account}\nid {request['id']}\n"
        if lines and lines[0].startswith("date "):
            request["date"] = field(lines, "date")
            spelled += f"date {request['date']}\n"
    while not movements or lines and lines[0].startswith("movement "):
        movements.append(movement_of(parse_json(field(lines, "movement"))))
    index = decimal(field(lines, "index"), 0, U32, "the index")
    header = header_decode(unb64(field(lines, "block"), "the header"))
    salt, path = salt_of(lines, header), hash_lines(lines)
    need(salt, "the receipt has no salt")
    need(len(path) <= 32, f"{len(path)} hashes, more than 32")
    if entry:
        need((entry.verb, entry.outcome, len(movements)) == ("post", "committed", 1), "it is not of a single capture")
        proven = capture_leaf(index, entry, *movements)
    else:
        need(all(account in (each.source, each.target) for each in movements), f"a movement is not of {account}")
        proven = account_leaf(index, account, request, movements)
    root = reduce(movement_node, path, H(b"\x02" + salt + proven))
    need(root == header.blinding_hash, "the proof of the movements does not lead to the movement root of the block")
    rest, checkpoint = check_block_proof(header, *proof, keys)
    spelled += "".join(f"movement {spell_json(each.json())}\n" for each in movements)
    spelled = f"raftbank receipt v2\n{spelled}index {index}\nblock {b64(header.encode())}\n{spell_salt(salt)}"
    same_spelling(spelled + spell_hashes(path) + rest, data, "the receipt")
    if entry:
        need(given is None or given.json == entry.json, "the receipt is for another request than the one given")
        return entry_verdict(entry, movements, index, header, checkpoint)
    if given:
        raise Usage("this receipt proves one account's movements, not a whole request: verify it without the request")
    return account_verdict(account, request, movements, index, header, checkpoint)

def receipt_verdict(data: bytes, keys: Keys, request: bytes | None) -> Verdict:
    need_version(data, "receipt", 2)
    given = None if request is None else request_of("\n".join(parts_of(request, "the request")[0]))
    if data.startswith(b"raftbank receipt v2\n"):
        return movement_verdict(data, keys, given)
    lines, *proof = parts_of(data, "the receipt", 4)
    need(lines.pop(0) == "raftbank receipt v1", "the first line does not identify a receipt")
    if lines and lines[0].startswith("request-leaf "):
        entry, leaf_hash = given, unb64(field(lines, "request-leaf"), "the leaf", 32)
        spelled = f"request-leaf {b64(leaf_hash)}\n"
    else:
        entry = request_of(field(lines, "request"))
        leaf_hash, spelled = None, f"request {spell_json(entry.json)}\n"
    index = decimal(field(lines, "index"), 0, U32, "the index")
    header = header_decode(unb64(field(lines, "block"), "the header"))
    salt, path = salt_of(lines, header), hash_lines(lines)
    need(salt or header.version != BLINDED, "the block is blinded, but the receipt has no salt")
    leaf_hash = leaf_hash or leaf(salt + entry.encoded)
    is_given = given is None or leaf(salt + given.encoded) == leaf_hash
    need(is_given, "the receipt is for another request than the one given")
    if entry is not None:
        need(not salt or not is_format_3(entry.json), "a request of format 3 cannot be in a blinded block")
        most = 640 if salt else 700
        is_short = len(f"request {spell_json(entry.json)}".encode()) <= most
        need(is_short == spelled.startswith("request "), f"requests up to {most} bytes must be inlined, others not")
    root = inclusion(leaf_hash, index, header.request_count, path)
    need(root == header.transaction_root, "the proof of the request does not lead to the transaction root of the block")
    rest, checkpoint = check_block_proof(header, *proof, keys)
    spelled = f"raftbank receipt v1\n{spelled}index {index}\nblock {b64(header.encode())}\n{spell_salt(salt)}"
    same_spelling(spelled + spell_hashes(path) + rest, data, "the receipt")
    if entry is None:
        raise Usage("this receipt contains only a hash of its request: pass the request with --request")
    return entry_verdict(entry, movements_of(entry), index, header, checkpoint)

def check_receipt(data, keys, request=None):
    return receipt_verdict(data, keys, request).text()

def balance_verdict(data: bytes, keys: Keys) -> Verdict:
    need_version(data, "balance")
    lines, *proof = parts_of(data, "the balance proof", 4)
    need(lines.pop(0) == "raftbank balance v1", "the first line does not identify a balance proof")
    account = name(ACCOUNT, field(lines, "account"), "account name")
    key, other, text = unb64(field(lines, "key"), "the key", 32), None, "0"  # text: the overdraft
    need(key == account_key(account), "the key does not match the account")
    balance = field(lines, "balance")
    is_old = balance != "none" and lines and lines[0].startswith("block ")
    if balance == "none":
        value, state, said = None, "none", f"there was no account {account}"
    elif is_old:
        # Format 3. Its value has 16 bytes and a current one more, so neither passes for the other.
        units = decimal(balance, -2**127 if account == "world" else 0, I63, "the balance")
        value, state, said = units.to_bytes(16, "big", signed=True), units, f"{account} had {units}"
    else:
        number, _, code = balance.partition(" ")
        money = money_of(number, code, -2**127 if is_world(account) else -I63, I63, "the balance")
        text = field(lines, "overdraft")
        overdraft = CLOSED if text == "closed" else overdraft_of(text, money.asset)
        value = Account(*money, overdraft).encode()
        text = text if overdraft == CLOSED else spell_overdraft(overdraft, money.asset)
        state, said = f"{money}\noverdraft {text}", f"{account} had {money}"
        said += {0: "", CLOSED: " and was closed"}.get(overdraft, f" and an overdraft of {text}")
    header = header_decode(unb64(field(lines, "block"), "the header"))
    need(not is_old or header.version != BLINDED, "a balance of format 3 cannot be in a blinded block")
    salt = salt_of(lines, header)
    need(value or not salt, "a salt is given for an account that does not exist")
    root = salted(state_leaf(key, value), salt).hash if value else ZEROS
    spelled = (f"raftbank balance v1\naccount {account}\nkey {b64(key)}\nbalance {state}\n"
               f"block {b64(header.encode())}\n{spell_salt(salt)}")
    if balance == "none" and lines and lines[0].startswith("other "):
        other = unb64(field(lines, "other"), "the other leaf", 64)
        root, spelled = leaf(other), spelled + f"other {b64(other)}\n"
    path = hash_lines(lines)
    need(len(path) <= 256, f"{len(path)} hashes, more than 256")
    if other is not None:
        shares = all(bit_of(other, depth) == bit_of(key, depth) for depth in range(len(path)))
        need(other[:32] != key and shares, "the other leaf is the account's, or is not on its path")
    need(state_root_by(root, key, path) == header.state_root, "the proof does not lead to the state root of the block")
    rest, checkpoint = check_block_proof(header, *proof, keys)
    same_spelling(spelled + spell_hashes(path) + rest, data, "the balance proof")
    number, _, code = balance.partition(" ")
    fields = {"kind": "balance", "account": account, "balance": value and number} | ({"asset": code} if code else {})
    shown = account, balance, text, header.time_ms
    result = f"after block {header.height} of {checkpoint.origin} {said}"
    return Verdict(balance_summary(*shown), result, balance_facts(*shown), fields, header, checkpoint)

def check_balance(data, keys):
    return balance_verdict(data, keys).text()

def need_one_identity(old_data: bytes, data: bytes, keys: Keys) -> None:
    """A restore or --refound gives a cluster a new identity, and a keys file covers only one. The hashes still show
    whether the history was kept."""
    older, (lines, *newer) = parts_of(old_data, "the checkpoint", 2), parts_of(data, "the consistency proof", 3)
    texts = older[0], newer[0]
    origins = [text[0] for text in texts if len(text) == 3 and re.fullmatch("raftbank/[0-9a-f]{64}", text[0])]
    if len(set(origins)) < 2 or keys.origin not in origins:
        return
    check_checkpoint(*(older if origins[0] == keys.origin else newer), keys)
    sizes = [decimal(text[1], 1, U64, "the tree size") for text in texts]
    roots = tuple(unb64(text[2], "the root", 32) for text in texts)
    found = (f"The proof does not show that its chain begins with the {sizes[0]} blocks of the older checkpoint: it is "
             "another cluster, or blocks were lost or changed")
    with suppress(Invalid):
        if field(lines, "old") == str(sizes[0]) and consistency(*sizes, hash_lines(lines), roots[0]) == roots:
            found = (f"Its chain begins with all {sizes[0]} blocks of the older checkpoint, unchanged, but the former "
                     "members have not signed for the new identity")
    raise Invalid(f"the newer checkpoint has another identity, as after a restore or --refound. {found} "
                  f"(older: {origins[0]}, newer: {origins[1]})")

def check_consistency(old_data, data, keys):
    need_one_identity(old_data, data, keys)
    old = checkpoint_file(old_data, keys)
    lines, *newer = parts_of(data, "the consistency proof", 3)
    size, path = decimal(field(lines, "old"), 1, U64, "the old size"), hash_lines(lines)
    new = check_checkpoint(*newer, keys)
    same_spelling(f"old {size}\n{spell_hashes(path)}\n{new.spelled}", data, "the consistency proof")
    need(size == old.size, f"the proof is for an old size of {size}, the older checkpoint has {old.size}")
    roots = consistency(old.size, new.size, path, old.root)
    need(roots == (old.root, new.root), "the newer log does not begin with the older one")
    return f"ok: the log of {new.origin} at size {new.size} begins with all of the {old.says()}; newer {new.says()}"

# ---- To check a chain

def check_export(stream, cluster=None, keys=None, checkpoint=None):
    """Executes all of the chain again; with a checkpoint and its keys, the chain has to contain its head."""
    bank, log, last, refused, read_entry = Bank(), Tree(), None, 0, None
    while line := stream.readline(MAX_LINE + 1):
        try:
            need(line.endswith(b"\n"), f"the line is unterminated or has more than {MAX_LINE} bytes")
            header, entries, blinding, stated = block_of(line, read_entry)
            if last is None:
                # Block 0 decides the format of the whole chain.
                if entries and is_format_3(entries[0].json):
                    bank, read_entry = Format3Bank(), format_3_entry
                    bank.members = check_format_3_genesis(header, entries)
                else:
                    (bank.members, bank.assets), read_entry = check_genesis(header, entries), entry_of
                id_ = header.hash()
                need(cluster in (None, id_.hex()), f"the cluster id is {id_.hex()}, not {cluster}")
            before = bank.members
            header = check_block(last, header, entries, blinding, stated, bank)
            # Those before the block sign a head that ends with it, unless they were lost.
            voters = (before if before.identity == bank.members.identity else bank.members).voters().values()
        except Invalid as error:
            raise Invalid(f"line {log.size + 1}: {error}") from None
        log.append(leaf(header.hash()))
        origin = bank.members.origin(id_)
        if checkpoint and checkpoint.size == log.size:
            need(checkpoint.origin == origin, f"the checkpoint is for {checkpoint.origin}, but the chain is {origin}")
            need(checkpoint.root == log.root(), f"the first {log.size} blocks do not match the checkpoint")
            need({(key.name, key.public if read_entry is entry_of else None) for key in keys.voters_of(log.size)}
                 == {(f"{origin}/{voter.name}", voter.key) for voter in voters},
                 f"the keys do not match the full set of voters before block {header.height}")
            keys.need_in_office(log.size, header.time_ms)
        refused += sum(entry.outcome != "committed" for entry in entries)
        last = header
    need(last, "the export is empty")
    need(not checkpoint or checkpoint.size <= log.size, "the export ends before the head of the checkpoint")
    for asset in bank.assets.values():
        sum_ = sum(account.balance for account in bank.accounts.values() if account.asset == asset)
        need(sum_ == 0, f"the sum of all balances is not 0 {asset.code}")
    sums = "" if "" in bank.assets else f" in {', '.join(sorted(bank.assets))}"
    compared = "compared with the one given" if cluster else "NOT compared with one given from outside"
    contains = f"contains the {checkpoint.says()}" if checkpoint else "NOT compared with one: a cut end would not show"
    return f"""ok: each block follows from the one before
cluster id  {id_.hex()} ({'proven by the checkpoint' if checkpoint else compared})
origin      {origin}
blocks      {log.size}
requests    {len(bank.requests)} ({len(bank.requests) - refused} committed, {refused} refused)
accounts    {len(bank.accounts)}, the sum of their balances is 0{sums}
height      {last.height}
head        {last.hash().hex()}
log root    {log.root().hex()}
checkpoint  {contains}"""

def check_block(last, header, entries, blinding, stated, bank):
    """Whether a block with this stated hash may follow the last one; executes it. Returns its complete header."""
    size = len(header.encode() + (blinding.encode() if blinding else b""))
    size += sum(4 + len(entry.encoded) for entry in entries)
    need(size <= MAX_BLOCK, f"the block has {size} bytes")
    need(header.height == (last.height + 1 if last else 0), f"height {header.height} is not next")
    if last:
        need(header.previous == last.hash(), '"previous" is not the hash of the previous block')
        cluster_id = last.cluster_id if last.height else last.hash()
        need(header.cluster_id == cluster_id, "the cluster id is not the hash of block 0")
        need(header.term >= last.term and header.time_ms >= last.time_ms, "term or time is below the last block's")
        need(header.difficulty == last.difficulty, "the difficulty differs from that of block 0")
        need(int.from_bytes(stated, "big") >> 256 - header.difficulty == 0, "the hash lacks the proof-of-work")
    tree = Tree()
    for index, entry in enumerate(entries):
        tree.append(leaf((entry_salt(blinding.seed, index) if blinding else b"") + entry.encoded))
    need(tree.root() == header.transaction_root, "the transaction root does not match the requests")
    level = bank.level
    root = bank.root_after(entries, header.height, header.time_ms, blinding)
    need(root == header.state_root, "the state root does not match the state after the block")
    if blinding:
        root = movement_root(movement_leaves(entries, bank.pendings), blinding) if level >= 4 else None
        need(header.blinding_hash in (root, blinding.hash()), "the movement root does not match the block's movements")
        header = header._replace(blinding_hash=root or blinding.hash())
    need(stated == header.hash(), '"hash" is not the hash of the block')
    return header

# ---- The library call

def verify(proof: str | bytes, keys: str | bytes, request: str | bytes | None = None) -> dict:
    """Verifies a receipt or balance proof, and returns the fields of `bankctl -o json verify-receipt`.

    The arguments are the files' contents; `request` is needed if the receipt has only its hash. Raises Invalid if the
    proof is not valid, and Usage (or its subclass Newer) if it cannot be checked. A refused request has a valid receipt
    too: "movements" has what is proven to have moved or been held.
    """
    def contents(text: str | bytes) -> bytes:
        if not isinstance(text, (str, bytes)):
            raise TypeError(f"expected a file's contents as str or bytes, not {type(text).__name__}")
        return normalize(text.encode("utf-8", "surrogatepass") if isinstance(text, str) else text)

    data, trusted = contents(proof), check_keys(contents(keys))
    with explained(data):
        if data.startswith(b"raftbank receipt"):
            return receipt_verdict(data, trusted, None if request is None else contents(request)).json()
        verdict = balance_verdict(data, trusted)
    if request is not None:
        raise Usage("a request applies only to receipts, and this is a balance proof")
    return verdict.json()

# ---- Commands

def read(path):
    with (sys.stdin.buffer if path == "-" else open(path, "rb")) as file:
        return normalize(file.read(4 * MAX_FILE + 1))

def run(args):
    keys = check_keys(read(args.keys)) if args.keys else None
    if args.command == "export":
        checkpoint = checkpoint_file(read(args.checkpoint), keys) if args.checkpoint else None
        with (sys.stdin.buffer if args.file == "-" else open(args.file, "rb")) as stream:
            return check_export(stream, args.cluster, keys, checkpoint)
    if args.command == "checkpoint":
        checkpoint = checkpoint_file(read(args.file), keys)
        return f"ok: {checkpoint.origin} has a {checkpoint.says()}; log root {checkpoint.root.hex()}"
    if args.command in ("receipt", "balance"):
        data = read(args.file)
        request = read(args.request) if args.command == "receipt" and args.request else None
        if data.startswith((b"raftbank receipt", b"raftbank balance")):
            kind = data[9:16].decode()
            need(kind == args.command, f"this file takes the command `{kind}`")
        with explained(data):
            return check_receipt(data, keys, request) if args.command == "receipt" else check_balance(data, keys)
    return check_consistency(read(args.old), read(args.proof), keys)

def arguments(words=None):
    def cluster(text):
        return text if re.fullmatch("[0-9a-f]{64}", text) else parser.error("--cluster takes 64 lower-case hex digits")

    parser = argparse.ArgumentParser(description="Verify raftbank exports and proofs offline. Use - to read stdin.")
    commands = parser.add_subparsers(dest="command", required=True)
    for command in ("export", "receipt", "balance", "checkpoint", "consistency"):
        sub = commands.add_parser(command, allow_abbrev=False)
        for file in ("old", "proof") if command == "consistency" else ("file",):
            sub.add_argument(file, metavar=file.upper())
        sub.add_argument("--keys", metavar="FILE", required=command != "export")
        if command == "receipt":
            sub.add_argument("--request", metavar="FILE", help="the request as JSON, if the receipt has only its hash")
        if command == "export":
            sub.add_argument("--checkpoint", metavar="FILE", help="a signed checkpoint that the chain must contain")
            sub.add_argument("--cluster", metavar="HEX", type=cluster, help="the expected cluster id")
    args = parser.parse_args(words)
    if args.command == "export" and bool(args.checkpoint) != bool(args.keys):
        parser.error("--checkpoint and --keys must be used together")
    return args

def main():
    args = arguments()
    sys.stdout.reconfigure(errors="backslashreplace")  # a memo may have characters that the terminal's encoding lacks
    try:
        print(run(args), flush=True)
        return 0
    except (Usage, OSError) as error:
        print(f"verify.py: {error}", file=sys.stderr)
        return 2
    except (Damaged, OtherKeys) as error:
        print(f"verify.py: not verified: {error}", file=sys.stderr)
    except Invalid as error:
        print(f"verify.py: not valid: {error}", file=sys.stderr)
    except Exception as error:  # no file should lead here; if one does, it is not accepted
        print(f"verify.py: not valid: it cannot be checked ({type(error).__name__})", file=sys.stderr)
    return 6

if __name__ == "__main__":
    sys.exit(main())
