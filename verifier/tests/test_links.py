"""What the page says about a link that a mail or chat app has changed."""
import shutil
import textwrap
import unittest
from urllib.parse import quote, urlencode

import bank as made
from common import VECTORS
from test_javascript import JUDGE, results

BROKEN = "The link is incomplete or damaged."
START = "https://bank.example/check#"


def vector(name: str) -> str:
    return (VECTORS / name).read_text("utf-8")


def link(**fields: str) -> str:
    return START + urlencode(fields)


def judge(texts: list[str], keys: str) -> list[dict]:
    return results(JUDGE, [[text, keys] for text in texts])


def long_link() -> str:
    """The link of a receipt that has only the hash of its request."""
    receipt = next(text for path in sorted(VECTORS.glob("receipt-r*.txt"))
                   if "\nrequest-leaf " in (text := vector(path.name)))
    return link(receipt=receipt, request=vector("request-long.json"))


@unittest.skipUnless(shutil.which("node"), "node is missing")
class Links(unittest.TestCase):
    def test_no_cut_is_taken_for_an_alteration(self) -> None:
        cosigned = link(receipt=vector("receipt-cosigned.txt"))
        long = long_link()
        for whole, first, keys in [(cosigned, len(f"{START}receipt="), "keys-witness.txt"),
                                   (long, long.index("&request="), "keys.txt")]:
            verdicts = judge([whole[:end] for end in range(first, len(whole) + 1)], vector(keys))
            self.assertEqual([each for each in verdicts if each["tone"] == "bad"], [])
            self.assertEqual(verdicts[-6]["title"], BROKEN)
            self.assertEqual({each["title"] for each in verdicts[-4:]}, {verdicts[-1]["title"]})
            self.assertIn("tables", verdicts[-1])

    def test_a_link_verifies_when_it_is_pasted_wrapped_or_encoded_again(self) -> None:
        for whole in (link(receipt=vector("receipt-r4.txt")), long_link()):
            texts = [whole, f"Dear Ada,\n\nyour receipt: {whole}.\nRegards\n", f"[receipt]({whole})",
                     f'<a href="{whole.replace("&", "&amp;")}">{whole}</a>', whole.replace("#", "%23"),
                     whole.replace("%", "%25"), whole.replace("+", "%20"), quote(whole, safe=""),
                     f"https://filter.example/?url={quote(quote(whole))}&data=1",
                     textwrap.indent(textwrap.fill(whole, 72), "> ")]
            for text, verdict in zip(texts, judge(texts, vector("keys.txt"))):
                self.assertIn("tables", verdict, text)

    def test_a_changed_link_is_refused_but_not_called_forged(self) -> None:
        bank = made.Bank()
        bank.block([("committed", "transfer", "t", "alice", "bob", 13, "*new*")])
        whole = link(receipt=bank.receipt(1, 0, 2, bank.checkpoint(2)).decode())
        texts = [whole.replace("%2A", ""), whole.replace("+", "%2B"), whole.replace("%0A", ""),
                 whole.replace("%2213%22", "%2231%22"), f"{whole}\n{link(receipt=vector('receipt-r1.txt'))}"]
        verdicts = judge(texts, bank.keys().decode())
        self.assertEqual([each["title"] for each in verdicts],
                         ["The receipt is not valid.", BROKEN, BROKEN, "The receipt is not valid.",
                          "Nothing was verified."])
        self.assertNotIn("forged", str(verdicts))
