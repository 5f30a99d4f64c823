"""From the web UI's receipt and proof links to a verdict, on a cluster with a witness."""

import os
import signal
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import wallet
from case import PHONE, Case
from launcher import wait_for
from market import FEES, write
from wallet import CASH, HOTEL

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "verifier/tests"))
from bank import cosignature, node_seed, verifier_key  # noqa: E402

WITNESS = "witness.example/w1"


class Witness(BaseHTTPRequestHandler):
    """Cosigns any checkpoint. `tests/witness/run` has a real one."""

    was_asked = False

    def do_POST(self) -> None:
        Witness.was_asked = True
        text = self.rfile.read(int(self.headers["Content-Length"])).decode().split("\n\n")[1]
        line = cosignature(WITNESS, f"{text}\n", int(time.time())).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(line)))
        self.end_headers()
        self.wfile.write(line)

    def log_message(self, *_: object) -> None:
        pass


class ProofLinks(Case):
    @classmethod
    def setUpClass(cls) -> None:
        bank = cls.bank
        bank.bankctl("open", FEES, "--asset", "EUR")
        wallet.fill(bank)
        write(bank, "holds", "bike", {"from": CASH, "to": HOTEL, "amount": "50", "expires_in_s": 3600})
        wallet.steps(bank, "lower", {"op": "adjust", "hold": "bike", "amount": "0.01"})
        write(bank, "holds/bike/post", "capture", {})
        pay = {"op": "transfer", "from": CASH, "to": HOTEL, "amount": "30"}
        wallet.steps(bank, "undone", pay, pay | {"from": HOTEL, "to": CASH})
        bank.bankctl("attest", "wallet:", "--id", "owed")

        server = ThreadingHTTPServer(("127.0.0.1", 0), Witness)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)
        cls.keys = bank.dir / "published-keys.txt"
        cls.keys.write_text(bank.bankctl("keys") + verifier_key(WITNESS, 4, node_seed(WITNESS)))
        with (bank.dir / "http.toml").open("a") as config:
            config.write(f"""
                [witness]
                urls = ["{WITNESS} http://127.0.0.1:{server.server_port}"]
                keys = "{cls.keys}"
                submission_key = "{bank.dir}/submission.key"
            """)
        bank.httpd("submission-key")
        os.kill(bank.description()["http"]["pid"], signal.SIGHUP)
        wait_for("the gateway to reload", lambda: Witness.was_asked)

    def setUp(self) -> None:
        super().setUp()
        self.browser.size(PHONE)

    def follow(self, path: str, link: str, name: str) -> None:
        self.go(path)
        self.fits(path)
        self.shoot(f"links-{name}")
        self.browser.click(link)

    def verdict(self, tone: str, words: str) -> None:
        """Verifies the proof on the page with the published keys."""
        self.browser.keys("#keys-file", str(self.keys))
        self.browser.click("#check button.main")
        self.browser.says(words, f"#result.{tone}")
        self.assertIn(WITNESS, self.browser.run("return document.getElementById('result').textContent"))
        self.fits(words)

    def test_a_customer_proves_a_purchase_without_its_fee_and_a_balance(self) -> None:
        rights = ["--role", "spend", "--account", CASH, "--ids", "ada:"]
        self.log_in(self.bank.httpd("token", "add", "ada", *rights).strip())
        self.follow("/request?id=night-1", "#receipts a.button", "purchase")
        self.verdict("good", f"120.00 EUR paid from {CASH} to {HOTEL}")
        self.assertNotIn(FEES, self.browser.run("return document.getElementById('receipt').value"))
        self.shoot("links-purchase-verdict")
        self.follow(f"/account?name={CASH}", "#proof button", "account")
        # The browser has remembered the keys.
        self.browser.says(f"The balance of {CASH} was 615.49 EUR", "#result.good")

    def test_receipts_are_witnessed_and_state_what_moved(self) -> None:
        for request, tone, words in [("top-up-ada", "good", "900.00 EUR deposited"),
                                     ("capture", "good", "0.01 EUR paid"),
                                     ("undone", "open", "30.00 EUR TAKEN BACK")]:
            self.follow(f"/request?id={request}", "#receipts a.button", request)
            self.verdict(tone, words)
        self.go("/receipt?id=capture&witnessed=false")
        self.browser.says("0 of 1 witnesses have signed", "#result.open")
        self.shoot("links-unwitnessed")
        self.browser.click("#result button")
        self.browser.says("No witness was checked", "#result.open")

    def test_an_attestation_leads_to_whether_an_account_was_counted(self) -> None:
        browser, folder = self.browser, Path(self.browser.folder.name) / "proofs"
        browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        self.go("/request?id=owed")
        browser.fill(account=CASH)
        browser.click("button[value=proof]")
        [proof] = browser.until(lambda: [path for path in folder.glob("*.txt") if path.stat().st_size])
        self.follow("/request?id=owed", "#receipts a.button", "attestation")
        self.verdict("good", "To see whether you were counted")
        browser.keys("#attestation-file", str(proof))
        self.verdict("good", f"Yes: {CASH} was counted with 615.49 EUR")

    def test_the_gateway_serves_the_published_page_and_keys(self) -> None:
        fetch = "return fetch(arguments[0]).then(answer => answer.text())"
        self.assertIn(WITNESS, self.browser.run(fetch, "/keys.txt"))
        is_same = self.browser.run(fetch, "/check") == (ROOT / "verifier/verify.html").read_text("utf-8")
        self.assertTrue(is_same, "/check differs from verifier/verify.html")
