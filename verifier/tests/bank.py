"""A small bank for the tests of verify.py, made from docs/reference/formats.md: chain, checkpoints, receipts, proofs.

Shares no code with verify.py. Everything is written the plain way - trees by their recursive definitions, points of the
curve as x and y - so that it can be compared with the page and with the RFCs line by line. For tests only: the signing
is neither fast nor safe.
"""
from base64 import b64encode
from functools import cache
from hashlib import sha256, sha512

VERBS = ["open", "transfer", "credit", "debit", "put", "linked", "pending", "post", "void", "member", "overdraft",
         "close", "asset", "reverse"]
OUTCOMES = ["committed", "insufficient_funds", "unknown_account", "account_exists", "same_account", "balance_overflow",
            "unknown_pending", "already_posted", "already_voided", "pending_expired", "exceeds_pending",
            "unknown_member", "key_in_use", "votes_already", "change_under_way", "last_voter", "too_many_members",
            "nothing_to_sign", "reserved_key", "asset_mismatch", "unknown_asset", "asset_exists", "no_assets",
            "too_many_assets", "account_closed", "not_empty", "unknown_request", "exceeds_original", "same_author",
            "date_ahead"]
NODES = ["n1", "n2", "n3"]


def H(data):
    return sha256(data).digest()


def u(size, n):
    return n.to_bytes(size, "big")


def b64(data):
    return b64encode(data).decode()


# ---- Ed25519, RFC 8032 section 5.1

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
BASE = (15112221349535400772501151409588531511454012693041857206046113283949847762202,
        46316835694926478169428394003475163141307993866256225615783033603165251855960)


def plus(p, q):
    product = D * p[0] * q[0] * p[1] * q[1] % P
    return ((p[0] * q[1] + p[1] * q[0]) * pow(1 + product, -1, P) % P,
            (p[1] * q[1] + p[0] * q[0]) * pow(1 - product, -1, P) % P)


def times(n, p):
    total = (0, 1)
    while n:
        total = plus(total, p) if n & 1 else total
        p, n = plus(p, p), n >> 1
    return total


def spell_point(p):
    return (p[1] | (p[0] & 1) << 255).to_bytes(32, "little")


def scalar(seed):
    return (int.from_bytes(sha512(seed).digest()[:32], "little") & ~7 & ~(1 << 255)) | 1 << 254


@cache
def public_key(seed):
    return spell_point(times(scalar(seed), BASE))


def sign(seed, message):
    number = int.from_bytes(sha512(sha512(seed).digest()[32:] + message).digest(), "little") % L
    r = spell_point(times(number, BASE))
    challenge = int.from_bytes(sha512(r + public_key(seed) + message).digest(), "little")
    return r + ((number + challenge * scalar(seed)) % L).to_bytes(32, "little")


# ---- RFC 6962 section 2.1

def leaf(data):
    return H(b"\x00" + data)


def split(leaves):
    k = 1
    while k * 2 < len(leaves):
        k *= 2
    return k


def tree(leaves):
    if not leaves:
        return H(b"")
    if len(leaves) == 1:
        return leaves[0]
    k = split(leaves)
    return H(b"\x01" + tree(leaves[:k]) + tree(leaves[k:]))


def path(m, leaves):
    if len(leaves) == 1:
        return []
    k = split(leaves)
    return path(m, leaves[:k]) + [tree(leaves[k:])] if m < k else path(m - k, leaves[k:]) + [tree(leaves[:k])]


def subproof(m, leaves, whole=True):
    if m == len(leaves):
        return [] if whole else [tree(leaves)]
    k = split(leaves)
    if m <= k:
        return subproof(m, leaves[:k], whole) + [tree(leaves[k:])]
    return subproof(m - k, leaves[k:], False) + [tree(leaves[:k])]


# ---- The state tree: {key: value}

def account_key(name):
    return H(b"raftbank/account/1\n" + name.encode())


def value_key(key):
    return H(b"raftbank/value/1\n" + key)


def bit(key, depth):
    return key[depth // 8] >> (7 - depth % 8) & 1


class Blinded(bytes):
    """A value whose leaf has a salt."""

    def __new__(cls, value, key, seed):
        self = super().__new__(cls, value)
        self.salt = H(b"state" + seed + key)[:16]
        return self

    def __deepcopy__(self, _):
        return self


def value_hash(value):
    return H(b"blinded" + value.salt + H(value)) if isinstance(value, Blinded) else H(value)


def salt_line(salt):
    return f"salt {b64(salt)}\n" if salt else ""


def state_root(leaves, depth=0):
    if not leaves:
        return bytes(32)
    if len(leaves) == 1:
        (key, value), = leaves.items()
        return leaf(key + value_hash(value))
    return H(b"\x01" + b"".join(state_root(side, depth + 1) for side in sides(leaves, depth)))


def sides(leaves, depth):
    return [{key: value for key, value in leaves.items() if bit(key, depth) == side} for side in (0, 1)]


def state_proof(leaves, key, depth=0):
    """The leaves where the key's place is (one or none), and the siblings from there up to the root."""
    if len(leaves) <= 1:
        return leaves, []
    both = sides(leaves, depth)
    found, siblings = state_proof(both[bit(key, depth)], key, depth + 1)
    return found, siblings + [state_root(both[1 - bit(key, depth)], depth + 1)]


# ---- Requests: as JSON objects and as bytes

def spell_string(text):
    short = {'"': '\\"', "\\": "\\\\", "\b": "\\b", "\f": "\\f", "\n": "\\n", "\r": "\\r", "\t": "\\t"}
    return '"' + "".join(short.get(c) or (f"\\u00{ord(c):02x}" if c < " " else c) for c in text) + '"'


def spell(value):
    if isinstance(value, str):
        return spell_string(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int):
        return str(value)
    if isinstance(value, list):
        return "[" + ",".join(map(spell, value)) + "]"
    return "{" + ",".join(f"{spell_string(key)}:{spell(value[key])}" for key in sorted(value)) + "}"


def text8(text):
    return u(1, len(text)) + text.encode()


def text16(text=""):
    return u(2, len(text.encode())) + text.encode()


# Keys in the JSON object, and bytes. A public key and an identity are given as hexadecimal digits.
CHANGES = {
    "add": (("member", "key", "votes"), lambda name, key, votes: text8(name) + bytes.fromhex(key) + u(1, votes)),
    "promote": (("number",), lambda number: u(2, number)),
    "remove": (("member",), text8),
    "rekey": (("member", "key"), lambda name, key: text8(name) + bytes.fromhex(key)),
    "signed": (("note",), text16),
    "refound": (("number", "identity"), lambda number, identity: u(2, number) + bytes.fromhex(identity)),
}


def asset(code, decimals):
    return text8(code) + u(1, decimals)


def money(amount):
    """Of 5 or "12.50 EUR": code, decimals and units; the keys in the JSON object."""
    number, _, code = str(amount).partition(" ")
    units, decimals = int(number.replace(".", "")), len(number.partition(".")[2])
    return (code, decimals, units), {"amount": number} | ({"asset": code} if code else {})


def money_bytes(amount):
    code, decimals, units = money(amount)[0]
    return asset(code, decimals) + u(8, units)


def asked(verb, *arguments, date="", by=None):
    """What a request asks for: (JSON object, bytes of verb, value date and arguments). Amounts are 5 or "12.50 EUR". The
    payment of a reverse is what this takes, as a tuple."""
    if arguments and isinstance(arguments[-1], dict):
        return asked(verb, *arguments[:-1], **arguments[-1])
    fields = {"verb": verb} | ({"date": date} if date else {})
    if verb in ("open", "overdraft"):
        account, code, decimals, overdraft = (*arguments, "", 0, 0)[:4] if len(arguments) == 1 else arguments
        digits = str(overdraft).zfill(decimals + 1)
        number = digits[:len(digits) - decimals] + ("." + digits[-decimals:] if decimals else "")
        fields |= {"account": account, "overdraft": "unlimited" if overdraft == 2**63 - 1 else number}
        fields |= {"asset": code, "decimals": decimals} if code else {}
        body = text8(account) + asset(code, decimals) + u(8, overdraft)
    elif verb in ("transfer", "pending"):
        source, target, amount, *memo = arguments
        more = b""
        if verb == "pending":
            memo, timeout, four_eyes = memo[:-2], *memo[-2:]
            fields |= {"timeout_ms": timeout, "four_eyes": four_eyes}
            more = u(8, timeout) + u(1, four_eyes)
        fields |= {"from": source, "to": target, "memo": "".join(memo)} | money(amount)[1]
        body = text8(source) + text8(target) + money_bytes(amount) + text16(*memo) + more
    elif verb == "linked":
        legs = [asked("transfer", *leg) for leg in arguments]
        fields["transfers"] = [{key: value for key, value in leg.items() if key != "verb"} for leg, _ in legs]
        body = u(2, len(legs)) + b"".join(encoded[5:] for _, encoded in legs)
    elif verb == "post":
        pending, *amount = arguments  # none for all of it
        fields |= {"pending": pending, "memo": ""} | (money(*amount)[1] if amount else {})
        body = text8(pending) + (money_bytes(*amount) if amount else bytes(10)) + text16()
    elif verb == "void":
        fields["pending"], body = arguments[0], text8(arguments[0])
    elif verb == "close":
        fields["account"], body = arguments[0], text8(arguments[0])
    elif verb == "asset":
        fields |= {"asset": arguments[0], "decimals": arguments[1]}
        body = asset(*arguments)
    elif verb == "reverse":
        payment, original, *amount = arguments  # none for linked transfers
        fields |= {"reverses": payment, "memo": "", "original": asked(*original)[0]}
        fields |= money(*amount)[1] if amount else {}
        body = text8(payment) + asked(*original)[1] + u(8, money(*amount)[0][2] if amount else 0) + text16()
    elif verb == "put":
        key, value = arguments
        fields |= {"key_base64": b64(key), "value_base64": b64(value)}
        try:
            fields["key"] = key.decode()
        except UnicodeDecodeError:
            pass
        body = u(2, len(key)) + key + u(4, len(value)) + value
    elif verb == "member":
        kind, *arguments = arguments
        names, encode = CHANGES[kind]
        fields |= {"change": kind} | dict(zip(names, arguments))
        body = u(1, list(CHANGES).index(kind) + 1) + encode(*arguments)
    else:
        account, amount, *memo = arguments
        fields |= {"account": account, "memo": "".join(memo)} | money(amount)[1]
        body = text8(account) + money_bytes(amount) + text16(*memo)
    return fields, u(1, VERBS.index(verb) + 1) + u(4, int(date.replace("-", "") or 0)) + body


def request(verb, id, *arguments):
    """(JSON object without the outcome, bytes). Behind the arguments may stand {"by": author, "date": value date}."""
    fields, encoded = asked(verb, *arguments)
    by = arguments[-1].get("by", "") if arguments and isinstance(arguments[-1], dict) else ""
    return fields | {"id": id, "by": by}, encoded[:1] + text8(id) + text8(by) + encoded[1:]


class Members:
    """The list of members. Does each change that it is told, be it allowed or not."""

    def __init__(self, names):
        self.version, self.next, self.unsigned, self.identity, self.all = 1, 1, 0, bytes(32), {}
        for name in names:
            self.enter(name, node_key(name), 1)

    def enter(self, name, key, role):
        self.all[self.next] = [name, key, role]
        self.next += 1

    def encode(self):
        out = u(8, self.version) + u(2, self.next) + u(8, self.unsigned) + self.identity + u(1, len(self.all))
        for number, (name, key, role) in self.all.items():
            out += u(2, number) + text8(name) + bytes.fromhex(key) + u(1, role)
        return out

    def voters(self):
        return [(number, name, key) for number, (name, key, role) in self.all.items() if role == 1]

    def change(self, height, kind, *arguments):
        before = self.voters()
        self.version += 1
        if kind in ("add", "remove"):
            self.all = {number: member for number, member in self.all.items() if member[0] != arguments[0]}
        if kind == "add":
            self.enter(*arguments[:2], 2 if arguments[2] else 3)
        elif kind == "promote":
            self.all[arguments[0]][2] = 1
        elif kind == "rekey":
            for member in self.all.values():
                if member[0] == arguments[0]:
                    member[1] = arguments[1]
        elif kind == "refound":
            name, key, _ = self.all[arguments[0]]
            self.all, self.identity = {arguments[0]: [name, key, 1]}, bytes.fromhex(arguments[1])
        if self.voters() != before:
            self.unsigned = height
        if kind in ("signed", "refound"):
            self.unsigned = 0


class Bank:
    """A chain. `requests` of a block: (outcome, verb, id, arguments...). Outcomes are given, not computed: if they are
    wrong, verify.py has to notice."""

    def __init__(self, name="test", salt="pepper", nodes=NODES, assets=(), level=1):
        """assets: codes and decimals, in order. With them, alice and bob have the first one."""
        self.first_seed, self.cursor = None, bytes(32)
        self.balances, self.values, self.blocks, self.members = {}, {}, [], Members(nodes)
        self.terms, self.pendings, self.returned = {}, {}, {}
        parameters = text8(name) + text8(salt) + u(1, 4) + u(8, 1000)
        self.block([("committed", "put", "genesis:0", b"raftbank/genesis", parameters),
                    ("committed", "put", "genesis:1", b"raftbank/members", self.members.encode()),
                    *self.first(assets, level)],
                   term=0, proposer="genesis", time=1000)
        self.cluster = self.blocks[0]["hash"]

    def first(self, assets, level):
        requests, terms, behind = [], (), ""
        if assets:
            requests = [("put", b"raftbank/assets", b"".join(asset(*each) for each in assets))]
            terms, behind = (*assets[0], 0), "." + "0" * assets[0][1] + " " + assets[0][0]
        if level > 1:
            requests.append(("put", b"raftbank/level", b"%d" % level))
        requests += [("open", "alice", *terms), ("open", "bob", *terms), ("credit", "alice", f"100{behind}"),
                     ("transfer", "alice", "bob", f"40{behind}")]
        return [("committed", verb, f"genesis:{n}", *rest) for n, (verb, *rest) in enumerate(requests, 2)]

    def move(self, source, target, amount):
        (code, decimals, units), _ = money(amount)
        world = f"world:{code}" if code else "world"
        for account, change in ((source or world, -units), (target or world, units)):
            self.balances[account] = self.balances.get(account, 0) + change
            self.terms.setdefault(account, (asset(code, decimals), 0))

    def movements(self, verb, *arguments):
        """From, to and amount; None is the world."""
        if verb == "linked":
            return [leg[:3] for leg in arguments]
        return [{"credit": (None, *arguments[:2]), "debit": (arguments[0], None, arguments[1])}.get(verb, arguments[:3])]

    def apply(self, verb, id, *arguments):
        by = ""
        if arguments and isinstance(arguments[-1], dict):
            arguments, by = arguments[:-1], arguments[-1].get("by", "")
        if verb in ("open", "overdraft"):
            account, code, decimals, overdraft = (*arguments, "", 0, 0) if len(arguments) == 1 else arguments
            self.balances.setdefault(account, 0)
            self.terms[account] = asset(code, decimals), overdraft
        elif verb == "close":
            self.terms[arguments[0]] = self.terms[arguments[0]][0], 2**64 - 1
        elif verb == "asset":
            known, new = self.values[b"raftbank/assets"], asset(*arguments)
            each = []
            while known:
                each, known = each + [known[:known[0] + 2]], known[known[0] + 2:]
            self.values[b"raftbank/assets"] = b"".join(sorted(each + [new], key=lambda one: one[1:-1]))
        elif verb == "put":
            self.values[arguments[0]] = arguments[1]
        elif verb == "member":
            self.members.change(len(self.blocks), *arguments)
            self.values[b"raftbank/members"] = self.members.encode()
        elif verb == "pending":
            end = min(self.now + arguments[-2], 2**64 - 1)
            self.pendings[id] = [0, end, *arguments[:3], 0, "", by if arguments[-1] else ""]
        elif verb in ("post", "void"):
            held = self.pendings[arguments[0]]
            held[0], held[6] = 1 if verb == "post" else 2, id
            if verb == "post":
                amount = arguments[1] if len(arguments) > 1 else held[4]
                held[5] = money(amount)[0][2]
                self.move(held[2], held[3], amount)
        elif verb == "reverse":
            payment, original, *amount = arguments
            movements = self.movements(*[each for each in original if not isinstance(each, dict)])
            for source, target, whole in reversed(movements):
                self.move(target, source, *amount or [whole])
            part = money(*amount)[0][2] if amount else len(movements)
            self.returned[payment] = self.returned.get(payment, (0, ""))[0] + part, id
        else:
            for movement in self.movements(verb, *arguments):
                self.move(*movement)

    def state(self):
        leaves = {value_key(key): value for key, value in self.values.items()}
        for name, n in self.balances.items():
            counts, overdraft = self.terms[name]
            leaves[account_key(name)] = n.to_bytes(16, "big", signed=True) + counts + u(8, overdraft)
        for id, (status, end, source, target, amount, posted, ended_by, not_by) in self.pendings.items():
            leaves[H(b"raftbank/pending/1\n" + id.encode())] = (
                u(1, status) + u(8, end) + text8(source) + text8(target) + money_bytes(amount) + u(8, posted)
                + text8(ended_by) + text8(not_by))
        for id, (part, by) in self.returned.items():
            leaves[H(b"raftbank/returned/1\n" + id.encode())] = u(8, part) + text8(by)
        return leaves

    def ended(self):
        return {H(b"raftbank/pending/1\n" + id.encode()) for id, held in self.pendings.items() if held[0]}

    def blind(self, seed, ended_before):
        """The leaves after a blinded block. Moves the cursor."""
        leaves, self.first_seed = dict(self.blocks[-1]["state"]), self.first_seed or seed
        if self.cursor is not None:
            ahead = sorted(key for key in leaves if key >= self.cursor)
            self.cursor = ahead[1024] if ahead[1024:] else None
            for key in ahead[:1024]:
                if key in ended_before:
                    del leaves[key]
                elif not isinstance(leaves[key], Blinded):
                    leaves[key] = Blinded(leaves[key], key, self.first_seed)
        ended = self.ended()
        for key in ended - ended_before:
            leaves.pop(key, None)
        return leaves | {key: Blinded(value, key, seed) for key, value in self.state().items()
                         if key not in ended and value != leaves.get(key)}

    def block(self, requests, **changes):
        """Appends a block; `changes` are header fields that are not to be what they should be, or `blinded`, `seed`
        and `cursor`."""
        entries, objects, ended = [], [], self.ended()
        blinded = changes.pop("blinded", int(self.values.get(b"raftbank/level", 1)) >= 3)
        self.now = changes.get("time", 1000 + 1000 * len(self.blocks))
        for held in self.pendings.values():
            if held[0] == 0 and held[1] <= self.now:
                held[0] = 3
        for outcome, *rest in requests:
            fields, encoded = request(*rest)
            objects.append(fields | {"outcome": outcome})
            entries.append(u(4, len(encoded)) + encoded + u(1, OUTCOMES.index(outcome)))
            if outcome == "committed":
                self.apply(*rest)
        height, zero = len(self.blocks), bytes(32)
        state, salts, blinding_hash, more = self.state(), [b""] * len(entries), b"", {}
        if blinded:
            seed = changes.pop("seed", H(b"a seed for tests only" + u(8, height))[:16])
            state = self.blind(seed, ended)
            salts = [H(b"entry" + seed + u(4, i // 2))[i % 2 * 16:][:16] for i in range(len(entries))]
            cursor = changes.pop("cursor", self.cursor)
            blinding_hash = H(b"raftbank/blinding/1\n" + seed + (b"\x01" + cursor if cursor else b"\x00"))
            more = {"seed": b64(seed)} | ({"backfill_cursor": cursor} if cursor else {})
        leaves = [leaf(salt + entry) for salt, entry in zip(salts, entries)]
        fields = {"version": 2 if blinded else 1, "cluster_id": self.cluster if height else zero, "height": height,
                  "previous": self.blocks[-1]["hash"] if height else zero, "term": 3, "proposer": "n2",
                  "time_ms": 1000 + 1000 * height, "transaction_root": tree(leaves),
                  "state_root": state_root(state), "difficulty": 4} | more
        fields |= {{"time": "time_ms"}.get(key, key): value for key, value in changes.items()}
        start = (u(4, fields["version"]) + fields["cluster_id"] + u(8, fields["height"]) + fields["previous"]
                 + u(8, fields["term"]) + text8(fields["proposer"]) + u(8, fields["time_ms"]) + u(4, len(entries))
                 + fields["transaction_root"] + fields["state_root"] + blinding_hash + u(1, fields["difficulty"]))
        nonce = fields.get("nonce", 0)
        while height and "nonce" not in changes and H(b"raftbank/block/1\n" + start + u(8, nonce))[0] >> 4:
            nonce += 1
        header = start + u(8, nonce)
        fields |= {"nonce": nonce, "schema": 1, "hash": H(b"raftbank/block/1\n" + header), "requests": objects}
        line = spell({key: value.hex() if isinstance(value, bytes) else value for key, value in fields.items()})
        self.blocks.append({"hash": fields["hash"], "header": header, "entries": entries, "objects": objects,
                            "line": line.encode() + b"\n", "state": state, "balances": dict(self.balances),
                            "terms": dict(self.terms), "salts": salts, "leaves": leaves})

    # What others get to see

    def origin(self):
        return "raftbank/" + (self.members.identity if any(self.members.identity) else self.cluster).hex()

    def export(self):
        return b"".join(block["line"] for block in self.blocks)

    def logged(self, size):
        return [leaf(block["hash"]) for block in self.blocks[:size]]

    def checkpoint_text(self, size):
        return f"{self.origin()}\n{size}\n{b64(tree(self.logged(size)))}\n"

    def signature(self, node, text):
        name, seed = f"{self.origin()}/{node}", node_seed(node)
        return f"\u2014 {name} {b64(key_id(name, 1, public_key(seed)) + sign(seed, text.encode()))}\n"

    def checkpoint(self, size, nodes=("n1", "n2"), witnesses=()):
        text = self.checkpoint_text(size)
        lines = [self.signature(node, text) for node in nodes] + [cosignature(name, text) for name in witnesses]
        return (text + "\n" + "".join(lines)).encode()

    def keys(self, nodes=NODES, witnesses=(), changes=()):
        lines = [verifier_key(f"{self.origin()}/{node}", 1, node_seed(node)) for node in nodes]
        lines += [verifier_key(name, 4, node_seed(name)) for name in witnesses]
        return "".join(lines + [f"change {b64(change)}\n" for change in changes]).encode()

    def change(self, height, checkpoint, size=None):
        """That others vote since a change that is not signed yet after the block at this height."""
        block, key = self.blocks[height], value_key(b"raftbank/members")
        return (f"raftbank voters v1\nmembers {b64(block['state'][key])}\nblock {b64(block['header'])}\n"
                f"{salt_line(getattr(block['state'][key], 'salt', None))}"
                f"{hash_lines(state_proof(block['state'], key)[1])}").encode() + self.block_proof(
                    height, size or height + 1, checkpoint)

    def block_proof(self, height, size, checkpoint):
        hashes = hash_lines(path(height, self.logged(size)))
        return f"\nc2sp.org/tlog-proof@v1\nindex {height}\n{hashes}\n".encode() + checkpoint

    def receipt(self, height, index, size, checkpoint):
        block = self.blocks[height]
        object_line = "request " + spell(block["objects"][index])
        if len(object_line.encode()) > (640 if block["salts"][index] else 700):
            object_line = "request-leaf " + b64(block["leaves"][index])
        hashes = salt_line(block["salts"][index]) + hash_lines(path(index, block["leaves"]))
        return (f"raftbank receipt v1\n{object_line}\nindex {index}\nblock {b64(block['header'])}\n{hashes}".encode()
                + self.block_proof(height, size, checkpoint))

    def balance_proof(self, account, height, size, checkpoint):
        block, key, other = self.blocks[height], account_key(account), ""
        found, siblings = state_proof(block["state"], key)
        if key not in found:
            other = "".join(f"other {b64(k + value_hash(value))}\n" for k, value in found.items())
        balance = block["balances"].get(account, "none")
        if balance != "none":
            counts, overdraft = block["terms"][account]
            code, decimals = counts[1:-1].decode(), counts[-1]

            def number(units):
                digits = str(abs(units)).zfill(decimals + 1)
                point = "." + digits[-decimals:] if decimals else ""
                return "-" * (units < 0) + digits[:len(digits) - decimals] + point

            limit = {2**64 - 1: "closed", 2**63 - 1: "unlimited"}.get(overdraft) or number(overdraft)
            balance = f"{number(balance)}{' ' * bool(code)}{code}\noverdraft {limit}"
        return (f"raftbank balance v1\naccount {account}\nkey {b64(key)}\nbalance {balance}\n"
                f"block {b64(block['header'])}\n{salt_line(getattr(found.get(key), 'salt', None))}{other}"
                f"{hash_lines(siblings)}").encode() + self.block_proof(height, size, checkpoint)

    def consistency(self, old, new, checkpoint):
        return f"old {old}\n{hash_lines(subproof(old, self.logged(new)))}\n".encode() + checkpoint


def hash_lines(hashes):
    return "".join(b64(hash_) + "\n" for hash_ in hashes)


def node_seed(name):
    """The nodes n1 to n9 have the keys of the page: 32 bytes of 1 to 9."""
    is_on_page = name in ("n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9")
    return bytes([int(name[1])]) * 32 if is_on_page else H(b"a key for tests only\n" + name.encode())


def node_key(name):
    return public_key(node_seed(name)).hex()


def key_id(name, kind, public):
    return H(name.encode() + b"\n" + u(1, kind) + public)[:4]


def verifier_key(name, kind, seed):
    public = public_key(seed)
    return f"{name}+{key_id(name, kind, public).hex()}+{b64(u(1, kind) + public)}\n"


def cosignature(name, text, time=1_700_000_000):
    seed = node_seed(name)
    signature = sign(seed, f"cosignature/v1\ntime {time}\n{text}".encode())
    return f"\u2014 {name} {b64(key_id(name, 4, public_key(seed)) + u(8, time) + signature)}\n"


def example():
    """Eight blocks: each verb, each outcome, and text that is awkward in JSON. Block 1 is that of the page."""
    bank = Bank()
    bank.block([("committed", "transfer", "r2", "alice", "bob", 5, "rent")])
    bank.block([("committed", "open", "o1", "carol"), ("account_exists", "open", "o2", "carol"),
                ("account_exists", "open", "o3", "world")])
    bank.block([("insufficient_funds", "transfer", "f1", "bob", "carol", 46), ("unknown_account", "credit", "f2", "dan", 1),
                ("same_account", "transfer", "f3", "dan", "dan", 1), ("unknown_account", "transfer", "f4", "dan", "bob", 1),
                ("balance_overflow", "credit", "f5", "alice", 2**63 - 1), ("same_account", "debit", "f6", "world", 1),
                ("insufficient_funds", "debit", "f7", "carol", 1)], term=4, time=9000)
    bank.block([("committed", "put", "p1", "é \"\\\x00\x1f\x7f\u2028\n".encode(), b""),
                ("committed", "put", "p2", b"\xff\xfe", b"\x00\xff binary")], proposer="n.3", term=4, time=9000)
    bank.block([("committed", "transfer", "A.b_c:d-1", "bob", "carol", 45, "\x01" * 160 + "\u2029😀")],
               term=9, time=9001)
    bank.block([("committed", "debit", "d1", "carol", 45, "at the counter \u20ac"), 
                ("reserved_key", "put", "p3", b"raftbank/genesis", b"other"),
                ("committed", "transfer", "t1", "world", "bob", 2**63 - 1),
                ("committed", "transfer", "t2", "bob", "world", 2**63 - 2)], term=9, time=9002)
    bank.block([("committed", "open", f"e{i}", f"e{i}") for i in range(5)], term=9, time=2**64 - 1)
    return bank
