"""`verifier/verify.html`, opened from disk in a browser that is offline. It needs no cluster."""

import json
import shutil
from pathlib import Path
from urllib.parse import urlencode

from case import PHONE, Case

ROOT = Path(__file__).resolve().parents[2]
VECTORS = ROOT / "tests/vectors"
# Fills in the form for each list of texts, and returns the tone and the text of each verdict.
JUDGE = """return (async () => {
  const result = document.getElementById('result'), verdicts = [];
  for (const texts of arguments[0]) {
    ['receipt', 'keys', 'request', 'attestation']
      .forEach((id, at) => document.getElementById(id).value = texts[at] ?? '');
    await new Promise(shown => {
      new MutationObserver((_, observer) => result.hidden || shown(observer.disconnect()))
        .observe(result, {childList: true});
      document.getElementById('check').requestSubmit();
    });
    verdicts.push([result.classList[1], [...result.querySelectorAll('h2'), ...result.children]
      .map(child => child.textContent).join('\\n')]);
  }
  return verdicts;
})()"""
# Stalls the next signature check until `resume()`, and counts the Web Crypto calls that are under way.
STALL = """const {subtle} = crypto, real = SubtleCrypto.prototype;
window.busy = 0;
for (const name of ['digest', 'importKey', 'verify']) subtle[name] = async (...all) => {
  busy++;
  if (name === 'verify' && !window.resume) await new Promise(resolve => window.resume = resolve);
  return real[name].apply(subtle, all).finally(() => busy--);
}"""


def vector(name: str) -> str:
    return (VECTORS / name).read_bytes().decode() if name else ""


class VerifierPage(Case):
    def setUp(self) -> None:
        self.browser.size(PHONE)
        self.folder = Path(self.browser.folder.name)
        # A copy, which has none of the repository's files beside it.
        self.page = Path(shutil.copy(ROOT / "verifier/verify.html", self.folder)).as_uri()
        self.browser.devtools("Network.enable")
        self.set_offline(True)
        self.addCleanup(self.set_offline, False)
        self.browser.go(self.page)

    def set_offline(self, offline: bool) -> None:
        self.browser.devtools("Network.emulateNetworkConditions", offline=offline, latency=0, downloadThroughput=0,
                              uploadThroughput=0)

    def shows(self, tone: str, words: str, *names: str) -> None:
        [(found, text)] = self.browser.run(JUDGE, [list(map(vector, names))])
        self.assertIn(words, text)
        self.assertEqual(found, tone, text)

    def is_blank(self) -> bool:
        return self.browser.run("return document.getElementById('result').matches('[hidden]:empty')")

    def value(self, field: str) -> str:
        return self.browser.run("return document.getElementById(arguments[0]).value", field)

    def drop(self, selector: str, path: Path) -> None:
        x, y = self.browser.run("""const target = document.querySelector(arguments[0]);
          target.scrollIntoView();
          const {x, y} = target.getBoundingClientRect();
          return [x + 9, y + 9]""", selector)
        for step in ("dragEnter", "dragOver", "drop"):
            data = {"items": [], "files": [str(path)], "dragOperationsMask": 1}
            self.browser.devtools("Input.dispatchDragEvent", type=step, x=x, y=y, data=data)

    def test_every_published_proof_is_judged_as_it_should(self) -> None:
        calls = [call for call in json.loads(vector("manifest.json")) if call["args"][0] in ("receipt", "balance")]
        # Unlike the other verifiers, the page ignores the text that follows a proof.
        calls = [call | {"exit": 0} if call["args"][1] == "bad-receipt-more.txt" else call for call in calls]
        self.assertGreater(len(calls), 150)
        # Laying out hundreds of verdicts would take longer than reaching them.
        self.browser.run("document.body.hidden = true")
        verdicts = self.browser.run(JUDGE, [list(map(vector, call["args"][1::2])) for call in calls])
        for call, (tone, text) in zip(calls, verdicts, strict=True):
            with self.subTest(call["args"]):
                title = text.partition("\n")[0]
                self.assertEqual("\nDetails" in text, call["exit"] == 0, text)
                self.assertTrue(call["exit"] != 6 or tone == "bad" or "Nothing was verified" in text, text)
                self.assertTrue(call["exit"] != 2 or title.startswith("Nothing was verified"), text)
                if tone == "good":
                    self.assertNotRegex(title, "refused|held|proven|not a payment|FORCED|TAKEN BACK|Nothing")
        for keys in VECTORS.glob("bad-members-keys*"):
            self.shows("bad", "The keys file is not valid", "receipt-r1.txt", keys.name)

    def test_only_a_payment_looks_like_one(self) -> None:
        for name, keys, tone, words in [
            ("market-receipt-short", "market-keys", "open", "a refusal, not a payment"),
            ("two-phase-receipt-hold-1", "keys", "open", "a hold, not yet a payment"),
            ("two-phase-receipt-part", "keys", "open", "does not prove who paid how much"),
            ("wallet-receipt-raise", "wallet-keys", "open", "does not prove a payment"),
            ("wallet-receipt-chargeback", "wallet-keys", "open", "FORCED"),
            ("movement-receipt-circle-cash-ada", "movement-keys", "open", "both paid and was paid"),
            ("retired-receipt-before", "retired-keys", "good", "have since left: n1 on 2 January 1970"),
            ("bad-retired-receipt", "retired-keys", "bad", "dated after the voters who signed it were replaced"),
            ("wallet-receipt-buy", "wallet-keys", "good", " paid from "),
            ("market-receipt-sale", "market-keys", "open", "not all of these amounts were paid"),
        ]:
            self.shows(tone, words, f"{name}.txt", f"{keys}.txt")
            self.fits(name)
            self.shoot(f"verifier-{name}")
        self.browser.says("1970-01-31, EARLIER", "#result .receipt .notice")

    def test_was_i_counted(self) -> None:
        keys, balance, owed = (f"attested-{name}.txt" for name in ("keys", "balance", "receipt-owed"))
        self.shows("good", "get your balance proof at block 4", owed, keys)
        for first, second, tone, words in [
            (balance, "attested-receipt-large.txt", "bad", "No: customer:1 was not counted"),
            (balance, "attested-receipt-all.txt", "open", "Ask for a balance proof of customer:1 at block 2"),
            (balance, "bad-attested-receipt-total.txt", "bad", "The receipt is not valid"),
            (balance, balance, "open", "needs one balance proof and the receipt of one attestation"),
            (balance, owed, "good", "Yes: customer:1 was counted with 70.00 EUR"),
            (owed, balance, "good", "Yes: customer:1 was counted with 70.00 EUR"),
        ]:
            self.shows(tone, words, first, keys, "", second)
        self.browser.size(PHONE, dark=True)
        self.fits("counted")
        self.shoot("verifier-counted")

    def test_every_change_clears_the_verdict(self) -> None:
        browser, other = self.browser, VECTORS / "receipt-r2.txt"
        browser.run("for (const details of document.querySelectorAll('details')) details.open = true")
        for field in ("receipt", "keys", "request", "attestation"):
            for how in ("type", "choose", "drop"):
                self.shows("good", "is valid", "receipt-r1.txt", "keys.txt")
                if how == "type":
                    browser.keys(f"#{field}", "x")
                elif how == "choose":
                    browser.keys(f"#{field}-file", str(other))
                else:
                    self.drop(f"#{field}", other)
                browser.until(lambda how=how, field=field: how == "type" or self.value(field) == vector(other.name))
                self.assertTrue(self.is_blank(), f"{field}: {how}")
        self.shows("good", "is valid", "receipt-r1.txt", "keys.txt")
        browser.keys("#keys", "\ue009ac")  # Ctrl-A, Ctrl-C
        self.assertFalse(self.is_blank())
        browser.keys("#receipt", "\ue009v")
        browser.until(self.is_blank)
        self.drop("h1", VECTORS / "keys-other.txt")
        browser.until(lambda: self.value("receipt") == vector("keys-other.txt"))
        self.assertEqual(self.value("keys"), vector("keys.txt"), "only a drop on their field replaces the keys")

    def test_a_change_outdates_a_running_verification(self) -> None:
        browser = self.browser
        self.shows("good", "is valid", "receipt-r1.txt", "keys.txt")
        browser.run(STALL)
        browser.click("button.main")
        browser.until(lambda: browser.run("return !!window.resume"))
        browser.keys("#receipt", "x")
        browser.run("resume()")
        browser.until(lambda: browser.run("return busy === 0"))
        self.assertTrue(self.is_blank())

    def test_a_file_is_read_anew_in_every_encoding(self) -> None:
        browser, text, path = self.browser, vector("receipt-r1.txt"), self.folder / "receipt.txt"
        browser.keys("#keys-file", str(VECTORS / "keys.txt"))
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            path.write_bytes(f"\ufeff{text}".replace("\n", "\r\n").encode(encoding))
            browser.keys("#receipt-file", str(path))
            browser.until(self.is_blank)
            browser.click("button.main")
            browser.says("The receipt is valid", "#result")
        path.write_bytes(b"")
        browser.keys("#receipt-file", str(path))
        browser.says("the file is empty", "#result.bad")

    def test_a_link_replaces_the_proof_but_never_the_keys(self) -> None:
        self.shows("good", "is valid", "receipt-r1.txt", "keys.txt")
        link = urlencode({"receipt": vector("attested-balance.txt"), "keys": vector("attested-keys.txt")})
        self.browser.go(f"{self.page}#{link}")
        self.browser.says("The balance proof cannot be checked with these keys", "#result.open")
        self.browser.ask("POST", "/refresh")
        self.browser.says("Provide the ledger’s public keys", "#result.open")
        self.shoot("verifier-no-keys")
