"""A customer opens a receipt's link at the ledger's own address, and the keys that the page then trusts."""

import json
from pathlib import Path
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen

from case import PHONE, Case
from driver import INSECURE_HOST
from launcher import wait_for
from market import write

VECTORS = Path(__file__).resolve().parents[1] / "vectors"
OPTIONS = ("--asset", "EUR", "--accounts", "ada:100,shop:0,fees:0")
REMEMBERED = "return localStorage.getItem('raftbank keys')"


class OneTap(Case):
    @classmethod
    def setUpClass(cls) -> None:
        sale = {"op": "transfer", "from": "ada", "to": "shop", "amount": "30", "memo": "*Café*"}
        fee = {"op": "transfer", "from": "shop", "to": "fees", "amount": "0.90"}
        write(cls.bank, "transactions", "sale", {"steps": [sale, fee], "metadata": {"10": "x" * 500, "9": "y"}})

    def setUp(self) -> None:
        self.browser.size(PHONE)
        self.browser.go("about:blank")
        self.browser.devtools("Storage.clearDataForOrigin", origin=self.bank.url, storageTypes="all")

    def get(self, path: str) -> str:
        with urlopen(Request(self.bank.url + path, headers={"Authorization": f"Bearer {self.bank.token}"})) as response:
            return response.read().decode()

    def receipt(self, query: str = "?account=ada") -> dict:
        return json.loads(self.get(f"/v1/requests/sale/receipt{query}"))

    def open(self, link: str, tone: str, words: str) -> None:
        self.browser.go("about:blank")
        self.go(link)
        self.browser.says(words, f"#result.{tone}")
        self.fits(words)

    def paste(self, tone: str, words: str, **fields: str) -> None:
        for field, text in fields.items():
            self.browser.run("""const field = document.getElementById(arguments[0]);
              field.value = arguments[1];
              field.dispatchEvent(new Event('input'))""", field, text)
        self.browser.click("#check button.main")
        self.browser.says(words, f"#result.{tone}")

    def press(self, text: str, accept: bool) -> None:
        """Presses a button below the verdict, and answers its question."""
        self.browser.run("""window.confirm = () => arguments[1];
          [...document.querySelectorAll('#result button')].find(each => each.textContent === arguments[0]).click()""",
                         text, accept)

    def test_a_link_shows_the_verdict_on_the_first_visit(self) -> None:
        self.open(self.receipt()["link"], "good", "30.00 EUR paid from ada to shop")
        for words in ("Id sale.", "Recorded ", "refunds and later transfers are not shown", "publishes"):
            self.assertIn(words, self.browser.text("#result"))
        self.shoot("tap-first-visit")
        self.assertEqual(self.browser.run(REMEMBERED), self.get("/keys.txt"))
        fetched = self.browser.run("return performance.getEntriesByType('resource').map(each => each.name)")
        self.assertEqual([name for name in fetched if "favicon" not in name], [f"{self.bank.url}/keys.txt"])
        self.open(self.receipt("?account=shop")["link"], "good", "29.10 EUR net paid to shop")
        self.shoot("tap-shop")
        self.open(self.receipt("")["link"], "good", "30.00 EUR paid from ada to 2 accounts")

    def test_first_screen_has_the_total_and_every_movement(self) -> None:
        legs = [("world:EUR", "ada", "109.75", "Card"), ("ada", "shop", "100", "<b>Lamp"),
                ("ada", "fees", "9.75", "Tax")]
        steps = [dict(zip(("from", "to", "amount", "memo"), leg, strict=True), op="transfer") for leg in legs]
        write(self.bank, "transactions", "order", {"steps": steps})
        link = json.loads(self.get("/v1/requests/order/receipt?account=ada"))["link"]
        self.open(link, "good", "109.75 EUR paid from ada to 2 accounts")
        self.assertIn('ada → shop "<b>Lamp" 100.00 EUR', " ".join(self.browser.text("#result ul").split()))
        bottom = self.browser.run("return document.querySelector('#result ul').getBoundingClientRect().bottom")
        self.assertLess(bottom, 660)
        self.assertNotRegex(self.browser.text(), "signed by|Choose a file")
        self.visit_all({"tap-order": (link, "The receipt is valid")})
        self.browser.click("#result summary")
        self.browser.click("#edit")
        self.assertRegex(self.browser.text(), "(?s)signed by.*Choose a file")

    def test_a_link_that_an_app_has_changed_gets_its_verdict_or_advice(self) -> None:
        link = self.receipt()["link"]
        for changed in (link.replace("*", ""), link[:-1], link.replace("#", "%23"), quote(link),
                        self.receipt("")["link"].replace("#", "%23")):
            self.open(changed, "good", "30.00 EUR paid from ada to ")
        self.open(link[:-5], "open", "The link is incomplete")
        self.shoot("tap-cut")
        self.paste("open", "The link is incomplete")
        whole = self.receipt("")["link"]
        self.open(whole[:-5], "open", "The link is incomplete")
        self.paste("good", "30.00 EUR paid", receipt=f"Dear Ada,\n\nyour receipt: <{self.bank.url}{whole}>.\n")
        self.shoot("tap-pasted")
        self.open(link.replace("30.00", "90.00"), "bad", "Do not accept it")
        self.shoot("tap-changed")

    def test_a_link_over_plain_http_asks_for_https(self) -> None:
        self.browser.go(self.bank.url.replace("127.0.0.1", INSECURE_HOST) + self.receipt()["link"])
        self.browser.says("This page needs HTTPS", "#result.open")
        self.assertNotIn("Reload", self.browser.text("#result"))
        self.shoot("tap-insecure")

    def test_the_web_ui_gives_the_link(self) -> None:
        self.log_in(self.bank.token)
        self.go("/request?id=sale")
        self.shoot("tap-payment")
        self.browser.click("#receipts a[href*='file=link'][href$='account=ada']")
        self.browser.says("Copy link")
        self.fits("link")
        self.shoot("tap-link")
        self.browser.devtools("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
        self.browser.click("#copy")
        self.browser.says("Copied", "#copied")
        self.assertEqual(self.browser.run("return navigator.clipboard.readText()"),
                         self.browser.run("return document.getElementById('link').href"))
        self.browser.click("#link")
        self.browser.says("30.00 EUR paid from ada to shop", "#result.good")

    def test_a_strangers_keys_are_named_and_remembered_only_after_a_confirmation(self) -> None:
        genuine = self.receipt()["link"]
        receipt, keys = ((VECTORS / name).read_text("utf-8") for name in ("receipt-r1.txt", "keys.txt"))
        foreign = f"/check#{urlencode({'receipt': receipt})}"
        self.open(foreign, "open", "cannot be checked with these keys")
        self.assertTrue(self.browser.text("#result").startswith("Another ledger"))
        self.shoot("tap-foreign")
        self.paste("open", "Another ledger than this site", keys=keys)
        self.shoot("tap-foreign-keys")
        self.press("Remember these keys", accept=False)
        self.assertEqual(self.browser.run(REMEMBERED), self.get("/keys.txt"))
        self.press("Remember these keys", accept=True)
        self.open(foreign, "open", "Another ledger than this site")
        self.open(genuine, "open", "those that this browser remembers")
        self.browser.says("This site publishes other keys", "#result .notice")
        self.shoot("tap-remembered")
        self.press("Use this site’s keys", accept=True)
        self.browser.says("30.00 EUR paid from ada to shop", "#result.good")

    def test_remembered_keys_follow_a_change_of_voters(self) -> None:
        old = self.receipt()["link"]
        self.open(old, "good", "publishes")
        self.bank.run("bankctl", "dev", "add", "n4", "--dir", self.bank.dir)
        wait_for("the keys to have the change", lambda: "\nchange " in self.get("/keys.txt"))
        for link in (self.receipt()["link"], old):
            self.open(link, "good", "publishes")
        self.assertIn("\nchange ", self.browser.run(REMEMBERED))

    def test_a_receipt_is_found_in_a_mail_or_a_response(self) -> None:
        text = self.receipt()["receipt"]
        self.go("/check")
        for around in (f"Dear Ada, you paid 900.00\n{text}— Your shop\n\nSent from my phone",
                       json.dumps(self.receipt(), indent=1), json.dumps(self.receipt(""))):
            self.paste("good", "text around the proof was ignored", receipt=around)
            self.assertNotIn("900", self.browser.text("#result h2"))
        for twice in (text + text, f"{text}\n> raftbank receipt v1", json.dumps([self.receipt()] * 2)):
            self.paste("bad", "several proofs", receipt=twice)
        self.paste("open", "seems damaged in transit", receipt=text.encode().decode("cp437"))
        self.shoot("tap-damaged")
        self.paste("bad", "altered or forged", receipt=text.replace("30.00", "90.00"))
        self.shoot("tap-altered")
