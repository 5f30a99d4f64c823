"""Feature level 4, the summary and the library call, on the published vectors.

tests/e2e/proofs/verbs/facts.rs checks that the other two verifiers give the same words and fields.
"""
from common import VECTORS, Case, check_export, verify

DAY = "on 5 March 2027"
TIME = f"{DAY} at 09:30 UTC"
SUMMARIES = {
    "rent-v1": f"12.50 EUR paid from alice to shop {DAY}",
    "purchase-cash-ada": f"30.00 EUR paid from cash:ada to shop {DAY}",
    "purchase-v1": f"30.00 EUR paid from cash:ada to shop and 0.90 EUR paid from shop to fees {DAY}; "
                   "net change for shop: +29.10 EUR",
    "dated-cash-ada": f"30.00 EUR paid from cash:ada to shop {TIME}, with the LATER value date 30 November 2027",
    "undone-cash-ada": "0.01 EUR net paid from cash:ada to shop "
                       f"(500.00 EUR less 499.99 EUR TAKEN BACK in the same request) {DAY}",
    "circle-cash-ada": f"500.00 EUR paid from cash:ada to shop and 500.00 EUR paid from alice to cash:ada {DAY}; "
                       "net change for cash:ada: 0.00 EUR",
    "circle-v1": f"No balance changed in 4 movements {DAY}",
    "wages-shop": f"8.00 EUR paid from shop to 4 accounts in 4 movements {DAY}",
    "funded-shop": f"1.00 EUR net paid from shop in 5 movements {DAY}",
    "funded-v1": f"8.00 EUR net paid from 2 accounts to 4 accounts in 5 movements {DAY}",
    "fine-alice": f"3.00 EUR paid from alice to fees {DAY}; FORCED, regardless of funds and freezes",
    "fine-cash-ada": f"1.00 EUR paid from cash:ada to shop {DAY}",
    "book-alice": f"500.00 EUR held from alice for shop {TIME}: a hold, not yet a payment",
    "capture": f"0.01 EUR paid from alice to shop {DAY}",
    "capture-v1": f"Hold bike captured {DAY}: no amount is proven, and no accounts",
    "arrive-alice": f"20.00 EUR paid from alice to shop and 70.00 EUR held from alice for shop {DAY}; "
                    "what is held is not yet paid",
    "shrunk-alice": f"0.02 EUR paid from alice to shop {DAY}",
    "dropped-alice": f"500.00 EUR no longer held from alice for shop {TIME}: not a payment",
    "back-purchase-cash-ada": f"30.00 EUR refunded from shop to cash:ada {DAY}",
}


def read(name: str) -> bytes:
    return (VECTORS / f"{name}.txt").read_bytes()


def verified(name: str) -> dict:
    return verify.verify(read(name), read(f"{name.split('-', maxsplit=1)[0]}-keys"))


def printed(data: bytes) -> list[str]:
    return verify.check_receipt(data, verify.check_keys(read("movement-keys"))).splitlines()


class Summary(Case):
    def test_movements(self) -> None:
        for name, summary in SUMMARIES.items():
            with self.subTest(name):
                self.assertEqual(verified(f"movement-receipt-{name}")["summary"], summary)

    def test_other_proofs(self) -> None:
        for name, summary in {
            "movement-balance": f"The balance of cash:ada was 779.99 EUR {TIME}",
            "money-balance-world-4": "There was no account world on 1 January 1970 at 00:00 UTC",
            "market-receipt-freeze": "Account alice frozen on 10 February 1970 at 00:00 UTC: not a payment",
            "wallet-receipt-sweep-nothing": "Request sweep-nothing moved no money on 1 January 1970 at 00:00 UTC: "
                                            "not a payment",
            "attested-receipt-owed": 'The balances of all accounts whose names start with "customer:" totalled 70.00 '
                                     "EUR and 2.50 USD on 1 January 1970 at 00:00 UTC, not counting negative "
                                     "balances of -5.00 EUR",
        }.items():
            self.assertEqual(verified(name)["summary"], summary)
        self.assertEqual(verify.verify(read("two-phase-receipt-part"), read("keys"))["summary"],
                         "15 of hold hold-5 captured on 1 January 1970: no accounts are proven")

    def test_rows(self) -> None:
        self.assertIn("state      committed: a hold, not yet a payment", printed(read("movement-receipt-book-alice")))
        self.assertIn("that alice had on hold for shop", "\n".join(printed(read("movement-receipt-void-alice"))))
        self.assertIn("captured   0.01 EUR from alice to shop", printed(read("movement-receipt-capture")))
        self.assertIn("refunded   0.01 EUR from shop to alice for capture (hold bike)",
                      printed(read("movement-receipt-back-capture-alice")))


class MovementTree(Case):
    def test_vectors_have_every_kind(self) -> None:
        receipts = [verified(path.stem) for path in VECTORS.glob("movement-receipt-*")]
        kinds = {each["kind"] for receipt in receipts if "account" in receipt for each in receipt["movements"]}
        self.assertEqual(kinds, set(verify.MOVEMENT_KINDS))

    def test_forged_roots(self) -> None:
        for name, why in [("wrong", "4: the movement root"), ("needless", "3: the movement root"),
                          ("early", "2: the movement root"), ("missing", '4: "hash"'), ("omitted", '4: "hash"')]:
            self.refused(f"line {why}", check_export, (VECTORS / f"bad-movement-root-{name}.jsonl").read_bytes())

    def test_flipped_bits(self) -> None:
        for name in ("dated-cash-ada", "capture"):
            leaf, rest = read(f"movement-receipt-{name}").split(b"\n\n", 1)
            self.all_flips_refused(leaf, lambda data, rest=rest: printed(data + b"\n\n" + rest))


class Library(Case):
    def test_fields_of_an_account(self) -> None:
        fields = verified("movement-receipt-dated-cash-ada")
        self.assertEqual(fields["account"], "cash:ada")
        self.assertEqual(fields["request"], {"id": "dated", "outcome": "committed", "date": "2027-11-30"})
        self.assertEqual(fields["movements"], [{"kind": "transfer", "from": "cash:ada", "to": "shop", "amount": "30.00",
                                                "asset": "EUR", "memo": 'Café "Müller"\n'}])

    def test_unproven_movements_are_not_listed(self) -> None:
        for name in ("market-receipt-short", "movement-receipt-capture-v1"):
            self.assertEqual(verified(name)["movements"], [])

    def test_texts_and_wrong_arguments(self) -> None:
        text, keys = read("movement-receipt-capture").decode(), read("movement-keys").decode()
        self.assertEqual(verify.verify(text.replace("\n", "\r\n"), keys), verified("movement-receipt-capture"))
        self.refused("not a receipt or balance proof", verify.verify, read("movement-checkpoint"), keys)
        self.refused("empty", verify.verify, text, "")
        self.assertRaises(TypeError, verify.verify, text, None)
        self.assertRaises(verify.Usage, verify.verify, read("movement-balance"), keys, "{}")
