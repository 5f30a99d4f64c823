"""Members that change: what the bank refuses, whose signatures count for which head, and keys files that follow."""
import copy
import functools
import itertools

import bank as made
from bank import node_key
from common import Case, check_export, flips, verify

IDENTITY = "07" * 32


def member(id, kind, *arguments, outcome="committed"):
    return outcome, "member", id, kind, *arguments


@functools.cache
def changed():
    """A bank to which n4 comes, and which n1 leaves; and both changes, signed by those who voted before."""
    bank = made.Bank()
    bank.block([member("add", "add", "n4", node_key("n4"), True)])
    changes = []
    for kind, who, signers in [("promote", 4, ("n1", "n3")), ("remove", "n1", ("n1", "n2", "n4"))]:
        bank.block([member(kind, kind, who)])
        height = len(bank.blocks) - 1
        head = bank.checkpoint(height + 1, signers)
        changes.append(bank.change(height, head))
        bank.block([member(f"{kind}-signed", "signed", head.decode())])
    bank.block([("committed", "transfer", "t", "alice", "bob", 1)])
    return bank, tuple(changes)


VOTERS = [None, "123", "123", "123", "1234", "1234", "234", "234"]  # by the size of the head


def followed(changes=None):
    bank, all_ = changed()
    return verify.check_keys(bank.keys(changes=all_ if changes is None else changes))


class Changes(Case):
    def test_what_is_refused(self):
        new = node_key("n4")
        add, remove = ("add", "n4", new, True), ("remove", "n1")
        for why, requests in [
            ("is key_in_use", [member("a", "add", "n4", node_key("n1"), True)]),
            ("is key_in_use", [member("a", "rekey", "n4", node_key("n1"))]),
            ("is unknown_member", [member("a", "rekey", "n4", new)]),
            ("is unknown_member", [member("a", "remove", "n4")]),
            ("is unknown_member", [member("a", "promote", 4)]),
            ("is unknown_member", [member("a", "refound", 4, IDENTITY)]),
            ("is votes_already", [member("a", "promote", 3)]),
            ("is nothing_to_sign", [member("a", "signed", "")]),
            ("is nothing_to_sign", [member("a", *remove), member("b", "signed", "")]),
            ("is change_under_way", [member("a", *remove), member("b", "remove", "n2")]),
            ("is change_under_way", [member("a", *remove), member("b", "rekey", "n2", new)]),
            ("is change_under_way", [member("a", *remove), member("b", "add", "n2", new, True)]),
            ("is change_under_way", [member("a", *add), member("b", *remove), member("c", "promote", 4)]),
            ("is committed", [member("a", *remove), member("b", *add, outcome="change_under_way")]),
            ("is committed", [member("a", "add", "n1", node_key("n1"), False, outcome="key_in_use")]),
            ("is last_voter", [member("a", "refound", 2, IDENTITY), member("b", "remove", "n2")]),
            ("is last_voter", [member("a", "refound", 2, IDENTITY), member("b", "add", "n2", new, True)]),
            ("is too_many_members", [member(f"a{n}", "add", f"l{n}", f"{n:064}", False) for n in range(33)]),
            ("is reserved_key", [("committed", "put", "a", b"raftbank/members", b"")]),
            ("is committed", [("reserved_key", "put", "a", b"raftbank", b"")]),
            ("not a valid node name", [member("a", "remove", "n 1")]),
            ("note is too long", [member("a", "signed", "x" * 4_097, outcome="nothing_to_sign")]),
            ("zeros", [member("a", "refound", 1, "0" * 64)]),
            ('"key" is not 64', [member("a", "rekey", "n1", "AB" * 32)]),
        ]:
            bank = made.Bank()
            bank.apply = lambda *_: None  # it is refused before its state is looked at
            bank.block(requests)
            self.refused(why, check_export, bank.export())
        seven = made.Bank(nodes=[f"n{n}" for n in range(1, 8)])
        seven.block([member("a", "add", "n8", node_key("n8"), True), member("b", "promote", 8)])
        self.refused("is too_many_members", check_export, seven.export())
        last = verify.Members(1, 65_535, 0, bytes(32), {1: verify.Member("n1", bytes(32), 1)})
        self.assertEqual(last.change(1, "add", "n2", b"2" * 32, True), "too_many_members")

    def test_what_is_no_change(self):
        bank = made.Bank()
        bank.block([member("a", "add", "n4", node_key("n4"), True), member("b", "promote", 4)])
        check_export(bank.export())
        for old, new in [(b'"votes":true', b'"votes":1'), (b'"votes":true', b'"votes":"true"'), (b',"votes":true', b""),
                         (b'"number":4', b'"number":"4"'), (b'"number":4', b'"number":65536'),
                         (b'"number":4', b'"number":true'), (b'"member":"n4"', b'"member":4'),
                         (b'"change":"add"', b'"change":"Add"'), (b'"change":"add",', b"")]:
            self.assertIn(old, bank.export())
            self.refused("missing|no change|no member|not spelled", check_export, bank.export().replace(old, new))

    def test_each_change_of_the_list(self):
        bank = copy.deepcopy(changed()[0])
        bank.block([member("x1", "rekey", "n4", node_key("n5")), member("x2", "add", "l", node_key("l"), False),
                    member("x3", "rekey", "l", node_key("m")), member("x4", "add", "l", node_key("l"), True)])
        bank.block([member("x5", "signed", "the members check it"), member("x6", "add", "n2", node_key("n2"), True)])
        bank.block([member("x7", "refound", 6, IDENTITY), member("x8", "add", "n2", node_key("n2"), True)])
        said = check_export(bank.export())
        self.assertIn(f"origin      raftbank/{IDENTITY}\n", said)
        self.assertEqual((bank.members.next, list(bank.members.all)), (9, [6, 8]))

    def test_the_list_has_one_spelling(self):
        data = changed()[0].blocks[4]["state"][made.value_key(b"raftbank/members")]
        read = 0
        for other in itertools.chain([data], flips(data, every=True), (data[:end] for end in range(len(data))), [data + b"\0"]):
            try:
                self.assertEqual(verify.members_decode(other).encode(), other)
                read += 1
            except verify.Invalid:
                pass
        self.assertTrue(800 < read < 1600, read)  # a flipped bit of a key makes another key


class Heads(Case):
    def test_who_may_sign(self):
        bank, keys = changed()[0], followed()
        for size, voters in enumerate(VOTERS[1:], 1):
            for count in range(1, 5):
                for signers in itertools.combinations("1234", count):
                    head = bank.checkpoint(size, [f"n{n}" for n in signers])
                    if len(set(signers) & set(voters)) <= len(voters) // 2:
                        self.refused("no quorum|had been replaced", verify.checkpoint_file, head, keys)
                    else:
                        verify.checkpoint_file(head, keys)

    def test_heads_of_an_export(self):
        bank = changed()[0]
        for size, voters in enumerate(VOTERS[1:], 1):
            signers = [f"n{n}" for n in voters]
            then = verify.check_keys(bank.keys(nodes=signers))
            for keys in (followed(), then):
                head = verify.checkpoint_file(bank.checkpoint(size, signers), keys)
                said = check_export(bank.export(), keys=keys, checkpoint=head)
                self.assertIn(f"contains the head of size {size} ", said)
            for fewer in range(len(signers)):
                some = verify.check_keys(bank.keys(nodes=signers[:fewer] + signers[fewer + 1:]))
                self.refused("do not match the full set of voters", check_export, bank.export(),
                             keys=some, checkpoint=head)
        # An old receipt holds by the new file
        for keys in (verify.check_keys(bank.keys()), followed()):
            verify.check_receipt(bank.receipt(1, 0, 3, bank.checkpoint(3, ("n1", "n2"))), keys)

    def test_founded_anew(self):
        bank = copy.deepcopy(changed()[0])
        old = verify.check_keys(bank.keys(nodes=["n2", "n3", "n4"]))
        bank.block([member("anew", "refound", 2, IDENTITY)])
        bank.block([("committed", "transfer", "more", "alice", "bob", 1)])
        alone = verify.check_keys(bank.keys(nodes=["n2"]))
        last, first = (verify.checkpoint_file(bank.checkpoint(size, ["n2"]), alone) for size in (8, 9))
        for head in (last, first):
            check_export(bank.export(), keys=alone, checkpoint=head)
        self.refused("the checkpoint is for", verify.checkpoint_file, bank.checkpoint(9, ["n2", "n3"]), old)
        # A receipt of an old request, from the bank as it is now
        verify.check_receipt(bank.receipt(7, 0, 9, bank.checkpoint(9, ["n2"])), alone)


class FollowedKeys(Case):
    def test_any_bit(self):
        bank, changes = changed()
        head = bank.checkpoint(7, ("n3", "n4"))  # counts by none of the lists before
        keys = bank.keys(changes=changes)
        self.all_flips_refused(keys, lambda data: verify.checkpoint_file(head, verify.check_keys(data)))

    def test_changes_that_do_not_follow(self):
        bank, (first, second) = changed()
        self.refused("not valid for", followed, [second, first])
        self.refused("not valid for", followed, [second])
        self.refused("no quorum", followed, [first, first])
        all_three = bank.change(2, bank.checkpoint(3, ("n1", "n2", "n3")))
        self.refused("not a voter change after block 2", followed, [all_three, all_three])
        self.refused("not a voter change after block 0", followed, [bank.change(3, bank.checkpoint(4))])
        self.refused("1 of 3", followed, [bank.change(2, bank.checkpoint(3, ["n2"]))])
        self.refused("not valid for", followed, [bank.change(2, bank.checkpoint(3, ["n1", "n2", "n4"]))])
        self.refused("not valid for", followed, [bank.change(2, bank.checkpoint(3, ("n1", "n2"), ("w",)))])
        # The head may cover more than the change.
        later = bank.change(2, bank.checkpoint(4, ("n1", "n2")), 4)
        self.assertEqual(followed([later]).changes, followed([first]).changes)
        # Each part belongs to the others.
        parts = {name: change.split(b"\n") for name, change in (("first", first), ("second", second))}
        for place in (1, 2):
            mixed = parts["first"][:place] + parts["second"][place:place + 1] + parts["first"][place + 1:]
            self.refused("members do not match", followed, [b"\n".join(mixed)])
        for other in (first + b"\n", first[:-1], first.replace(b"v1", b"v0", 1), first.replace(b"\n", b"\r\n"), b""):
            with self.assertRaises(verify.Invalid):
                followed([other])

    def test_the_same_members_in_another_bank(self):
        # A signature does not cover the name of its key: under names of this bank those of the other one hold.
        bank, other = changed()[0], made.Bank(salt="other")
        other.block([member("a", "remove", "n3")])
        text = other.checkpoint_text(2)
        head = (text + "\n" + bank.signature("n1", text) + bank.signature("n2", text)).encode()
        self.refused("the checkpoint is for", followed, [other.change(1, head)])

    def test_a_voter_with_a_weak_key(self):
        bank = made.Bank()
        bank.block([member("a", "rekey", "n3", "0" * 64)])
        keys = bank.keys(changes=[bank.change(1, bank.checkpoint(2))])
        self.refused("weak", verify.check_keys, keys)
