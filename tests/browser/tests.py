"""What a person does on the page, and what nobody may be able to do."""

import json
import time
from pathlib import Path

from case import PHONE, Case
from driver import INSECURE_HOST

HOSTILE = "<script>document.title='owned'</script>\u202e & \"co\""
# All pages, each with something that it says.
PAGES = {
    "bank": ("/", "is the leader of"),
    "accounts": ("/accounts", "alice"),
    "account": ("/account?name=alice", "Balance"),
    "empty": ("/account?name=alice&month=2020-01", "No activity"),
    "payments": ("/payments", "Download CSV"),
    "block": ("/block?height=0", "State root"),
    "pay": ("/pay", "Memo"),
    "open": ("/open", "cannot be changed"),
    "holds": ("/holds", "Amount"),
    "month-end": ("/month-end", "Trial balance"),
    "wrong": ("/account?name=nobody", "All accounts"),
    "check": ("/check", "entirely in your browser"),
}
SEND = """return fetch(arguments[0], {method: 'POST', body: new URLSearchParams(arguments[1])})
  .then(({status, url}) => [status, url])"""
# As a proxy that loses the last line, and ends the response regularly.
CUT_OFF_ONCE = r"""const real = fetch;
window.fetch = async url => {
  window.fetch = real;
  return new Response((await (await real(url)).text()).replace(/.*\n$/, ""));
}"""


class Page(Case):
    def pay(self, **fields):
        """Returns the payment's id."""
        self.go("/pay")
        how = fields.pop("how", "now")
        self.browser.fill(**fields)
        self.browser.click(f"[value={how}]")
        self.confirm()
        self.browser.says({"now": "Completed", "hold": "Pending", "eyes": "Awaiting approval"}[how], "#state")
        return self.browser.text("code")

    def balance(self, account):
        return int(json.loads(self.bank.bankctl("-o", "json", "balance", account))["balance"])

    def test_a_download_is_saved_only_if_it_is_whole(self) -> None:
        browser, folder = self.browser, Path(self.browser.folder.name) / "downloads"
        browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
        for page, control, name in [("/payments", "a[href^='/payments.csv']", "payments*.csv"),
                                    ("/account?name=alice", "a[href^='/statement.csv']", "alice-*.csv"),
                                    ("/month-end", "a[href^='/trial-balance.csv']", "trial-*.csv"),
                                    ("/month-end", "[action='/export'] button", "journal-*.csv")]:
            self.go(page)
            browser.run(CUT_OFF_ONCE)
            browser.click(control)
            browser.says("the file was cut off")
            self.assertEqual(list(folder.glob(name)), [])
            browser.click(control)
            text = browser.until(lambda: "".join(file.read_text() for file in folder.glob(name)))
            self.assertTrue(text.startswith("\ufeff") and text.endswith("\n") and "; raftbank" not in text, text)

    def test_only_who_has_a_token_sees_anything(self):
        browser = self.browser
        browser.says("is the leader of")
        browser.click(".session button")  # log out
        browser.says("API token")
        for path in ["/", "/accounts", "/live"]:
            self.go(path)
            self.assertIn("/login?to=", browser.url())
        self.log_in("raftbank_wrong", says="Invalid token:")
        self.go("/login?to=%2Faccounts")
        browser.fill(token=self.bank.token)
        browser.click("main button")
        browser.says("alice")
        self.assertEqual(browser.run("return document.cookie"), "", "no script reads the token")

    def test_a_token_sees_its_accounts_only_and_is_out_once_revoked(self):
        browser = self.browser
        self.log_in(self.bank.httpd("token", "add", "clerk", "--role", "read", "--account", "bob").strip())
        self.go("/accounts")
        browser.says("bob")
        self.assertNotIn("alice", browser.text())
        for path, says in {"/account?name=alice": "no access to account",
                           "/block?height=0": "requires the audit role",
                           "/payments?account=alice": "no access to account",
                           "/pay": "not allowed to make transfers"}.items():
            self.go(path)
            browser.says(says)
        self.go("/")
        browser.says("is the leader of")
        self.assertNotIn("Isolate", browser.text())
        self.bank.httpd("token", "revoke", "clerk")
        browser.says("API token")

    def test_a_payment_is_made_once_and_followed_to_its_block(self):
        browser, before = self.browser, self.balance("bob")
        self.go("/pay")
        browser.fill(**{"from": "alice"}, to="bob", amount="7", memo=HOSTILE)
        browser.click("button.main")
        browser.says("Nothing is recorded until")
        self.assertEqual(self.balance("bob"), before)
        fields = browser.run("return new URLSearchParams(new FormData(document.querySelector('main form'))).toString()")
        browser.click("button.main")
        browser.says("Completed", "#state")
        self.assertIn("<script>", browser.text(), "a memo is a text")
        self.assertIn("</script>\\u{202e} &", browser.text(), "and cannot reverse what follows")
        self.assertIn("<script>", browser.run("return document.title"), "and does not run")
        again = browser.run(SEND, "/pay", fields)
        self.assertEqual(again, [200, browser.url().replace("done=", "repeated=")], "it leads to the same payment")
        self.assertEqual(self.balance("bob"), before + 7)
        browser.click("main a[href^='/block?height=']")
        browser.says("bob", "table")
        self.go("/account?name=bob")
        browser.says("<script>", "table")
        csv = browser.run("return fetch('/statement.csv?name=bob').then(answer => answer.text())")
        self.assertIn('""co""', csv)

    def back(self):
        """Back, with a page that is fetched again, as it is after a few minutes."""
        self.browser.ask("POST", "/back")
        self.browser.ask("POST", "/refresh")

    def test_a_payment_and_its_refund_are_made_once_after_back(self):
        browser, before = self.browser, self.balance("bob")
        payment = self.pay(**{"from": "alice"}, to="bob", amount="7")
        self.back()
        browser.says("already been submitted")
        self.shoot("sent")
        guard = browser.run("return document.querySelector('[name=guard]').value")
        self.assertEqual(browser.run(SEND, "/pay", f"guard={guard}&id={payment}&from=alice&to=bob&amount=8")[0], 409)
        self.go(f"/request?id={payment}")
        self.assertEqual(self.balance("bob"), before + 7)
        for refunded in (2, 4):
            browser.click("a[href^='/refund']")
            browser.fill(amount="2")
            self.confirm()
            browser.says("Completed", "#state")
            self.back()
            browser.says("already been submitted")
            self.assertEqual(browser.text("main form"), "")
            self.assertEqual(self.balance("bob"), before + 7 - refunded)
            self.go(f"/request?id={payment}")
        self.shoot("refunded")

    def test_back_past_a_refusal_finds_the_payment_that_went_through(self):
        browser = self.browser
        self.go("/pay")
        form = browser.url()
        self.bank.bankctl("credit", "bob", "1")
        browser.fill(**{"from": "bob"}, to="alice", amount=str(self.balance("bob")))
        browser.click("button.main")
        # The money is gone between the review and the confirmation.
        browser.says("Confirm transfer")
        self.bank.bankctl("debit", "bob", "1")
        browser.click("button.main")
        browser.find("[role=alert]")
        browser.fill(**{"from": "alice"}, to="bob", amount="1")
        self.confirm()
        browser.says("Completed", "#state")
        payment = browser.text("code")
        browser.go(form)
        browser.says(f"already been submitted as {payment}")

    def test_buttons_follow_the_rights_of_the_token(self):
        browser = self.browser
        payment = self.pay(**{"from": "alice"}, to="shop", amount="1")
        top_up = self.pay(**{"from": "world"}, to="shop", amount="1", how="eyes")
        for name, rights, offered in [
            ("payer", ["--role", "pay", "--account", "alice"], []),
            ("payee", ["--role", "pay", "--account", "shop"], ["Refund", "New transfer"]),
            ("reader", ["--role", "read"], []),
            ("approver", ["--role", "approve"], ["Approve"]),
        ]:
            self.log_in(self.bank.httpd("token", "add", name, *rights).strip())
            pages = {"Refund": f"/request?id={payment}", "New transfer": "/account?name=shop",
                     "Approve": f"/request?id={top_up}"}
            for button, path in pages.items():
                self.go(path)
                self.assertEqual(button in browser.text("main"), button in offered, f"{name}: {button}")
        self.confirm()
        browser.says("1 was captured")

    def test_names_and_dates_stay_whole_on_a_phone(self):
        for name in ("customer:north-17", "merchant:south-42"):
            self.bank.bankctl("open", name, "--overdraft", "9000000")
        self.pay(**{"from": "customer:north-17"}, to="merchant:south-42", amount="1250000", how="eyes")
        self.browser.size(PHONE)
        self.go("/holds?account=customer:north-17")
        self.shoot("holds-phone")
        broken = self.browser.run("""return [...document.querySelectorAll('td a.name, td time')].filter(element => {
          const range = document.createRange();
          range.selectNodeContents(element);
          return range.getClientRects().length > 1;
        }).map(element => element.textContent)""")
        self.assertEqual(broken, [])

    def test_the_receipt_page_explains_an_insecure_context(self):
        browser, keys = self.browser, self.bank.bankctl("keys")
        receipt = self.bank.bankctl("receipt", self.pay(**{"from": "alice"}, to="bob", amount="1", memo=HOSTILE))
        for host, says in [("127.0.0.1", "\\u{202e}"), (INSECURE_HOST, "only on https pages")]:
            browser.go(self.bank.url.replace("127.0.0.1", host) + "/check")
            for field, text in {"receipt": receipt, "keys": keys}.items():
                browser.run("document.getElementById(arguments[0]).value = arguments[1]", field, text)
            browser.click("#check button.main")
            browser.says(says, "#result")

    def test_a_long_receipt_reaches_the_page_that_checks_it(self):
        legs = self.bank.dir / "legs.csv"
        legs.write_text(f"alice,bob,1,{'m' * 200}\n" * 20)
        self.bank.bankctl("linked", legs, "--id", "long")
        self.go("/receipt?id=long")
        self.browser.until(lambda: "m" * 200 in self.browser.run("return document.getElementById('request').value"))

    def test_what_the_bank_refuses_is_said(self):
        browser = self.browser
        self.go("/pay")
        browser.fill(**{"from": "bob"}, to="alice", amount="999999")
        browser.click("button.main")
        browser.says("Insufficient funds: bob", "[role=alert]")
        self.assertEqual(browser.run("return document.querySelector('[name=to]').value"), "alice", "the form is kept")
        browser.fill(amount="1,5")
        browser.click("button.main")
        browser.says("1,5", "[role=alert]")

    def test_nobody_else_can_send_our_forms(self):
        browser = self.browser
        fields = "id=a&how=post&hold=a&payment=a&what=heal&account=a"
        for guard in ["", "guard=", "guard=0123"]:
            for path in ["/pay", "/links", "/capture", "/void", "/refund", "/attest", "/open", "/freeze", "/period", "/logout"]:
                self.assertEqual(browser.run(SEND, path, f"{guard}&{fields}")[0], 403, path)
        status = browser.run("return fetch('/v1/status').then(answer => answer.status)")
        self.assertEqual(status, 401, "a cookie is no token")
        policy = "return fetch(arguments[0]).then(answer => answer.headers.get('content-security-policy'))"
        for path in ["/", "/login", "/check", "/account?name=nobody"]:
            found = browser.run(policy, path)
            self.assertIn("frame-ancestors 'none'", found, path)
            self.assertNotIn("unsafe", found, path)

    def test_money_is_held_approved_and_given_back(self):
        browser, before = self.browser, self.balance("shop")
        hold = self.pay(**{"from": "alice"}, to="shop", amount="20", how="hold")
        self.go("/holds")
        browser.click(f"td a[href='/request?id={hold}']")
        browser.click("button.main")
        browser.says("Keep the rest")
        self.confirm()
        browser.says("20 was captured")
        self.assertEqual(self.balance("shop"), before + 20)
        browser.click("a[href^='/refund']")
        browser.fill(amount="5")
        self.confirm()
        browser.says("Completed", "#state")
        self.assertEqual(self.balance("shop"), before + 15)
        # What takes four eyes is not approved by who has asked for it.
        self.pay(**{"from": "alice"}, to="shop", amount="1", how="eyes")
        browser.says("someone else must approve")

    def test_a_partition_and_its_election_are_seen(self):
        browser = self.browser
        leader = "return document.querySelector('.node.leader')?.parentNode.querySelector('title').textContent"
        cut = "return document.querySelectorAll('.link.cut').length"
        self.go("/")
        first = browser.until(lambda: browser.run(leader))
        places = """return [...document.querySelectorAll('#live button:not([id^=write])')]
          .map(button => button.getBoundingClientRect()).map(box => [box.x + scrollX, box.y + scrollY])"""
        before = browser.run(places)
        self.assertTrue(browser.run("return heal.getBoundingClientRect().bottom + scrollY < innerHeight"))
        browser.size(1280, 720)
        hidden = """return [...document.querySelectorAll('#live button, .logs tr:nth-child(-n + 8)')]
          .filter(each => each.getBoundingClientRect().bottom + scrollY > innerHeight).length"""
        self.assertEqual(browser.run(hidden), 0)
        browser.click(f"#apart-{first}")
        second = browser.until(lambda: browser.run(leader) not in (None, first) and browser.run(leader))
        self.assertEqual(browser.run(cut), 2)
        browser.says(f"{first} is cut off. One more failure", "#verdict")
        self.assertEqual(browser.run(places), before)
        self.shoot("partition")
        self.pay(**{"from": "alice"}, to="bob", amount="1")
        self.go("/")
        browser.says(f"{second} is the leader")
        # A line in the picture is as good as its button.
        browser.run("""document.querySelector('g[data-press] .cut ~ .hit')
          .dispatchEvent(new Event('click', {bubbles: true}))""")
        browser.until(lambda: browser.run(cut) == 1)
        browser.click("#heal")
        browser.until(lambda: browser.run(cut) == 0)
        browser.until(lambda: "behind" not in browser.text(".bank"))
        browser.click(f"#kill-{first}")
        browser.says(f"Not shown: {first}", "#logs")
        self.assertEqual(browser.run(places), before)
        self.visit_all({"failover": ("/", "Elections"), "blocks": ("/blocks", "Newest first")})
        self.go("/")
        browser.click(f"#start-{first}")
        browser.until(lambda: "Not shown" not in browser.text("#logs"))

    def test_a_receipt_is_checked_and_a_forged_one_refused_also_offline(self):
        browser, keys = self.browser, self.bank.bankctl("keys")
        self.pay(**{"from": "alice"}, to="bob", amount="3", memo="tea")
        browser.click("a[href^='/receipt?id=']")
        browser.says("Verify a receipt")
        receipt = browser.until(lambda: browser.run("return document.getElementById('receipt').value"))
        self.check(keys)
        browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=browser.folder.name)
        browser.click("#save")
        saved = Path(browser.folder.name) / "check-receipts.html"
        browser.until(saved.exists)
        self.assertNotIn('id="title"', saved.read_text(), "the saved page has no verdict")
        network = {"latency": 0, "downloadThroughput": 0, "uploadThroughput": 0}
        browser.devtools("Network.enable")
        browser.devtools("Network.emulateNetworkConditions", offline=True, **network)
        try:
            browser.go(saved.as_uri())
            browser.run("document.getElementById('receipt').value = arguments[0]", receipt)
            self.check(None)
        finally:
            browser.devtools("Network.emulateNetworkConditions", offline=False, **network)

    def check(self, keys):
        """The receipt on the page is good, and with another amount it is not."""
        browser = self.browser
        if keys:
            browser.run("document.getElementById('keys').value = arguments[0]", keys)
        browser.click("#check button.main")
        browser.says("The receipt is valid", "#result")
        browser.says("tea", "#result")
        self.shoot("genuine")
        browser.run("""const field = document.getElementById('receipt');
          field.value = field.value.replace('"amount":"3"', '"amount":"4"')""")
        browser.click("#check button.main")
        browser.says("The receipt is not valid", "#result")
        self.shoot("forged")

    def test_all_but_the_live_parts_works_without_scripts(self):
        browser = self.browser
        browser.devtools("Emulation.setScriptExecutionDisabled", value=True)
        try:
            self.go("/pay")
            for name, text in {"from": "alice", "to": "bob", "amount": "2"}.items():
                browser.ask("POST", f"{browser.find(f'[name={name}]')}/value", text=text)
            self.confirm()
            browser.find(".state.good")
            self.go("/")
            browser.find("svg.bank circle.leader")
        finally:
            browser.devtools("Emulation.setScriptExecutionDisabled", value=False)

    def test_every_page_fits_a_phone_and_a_desk_in_light_and_dark(self):
        longest = "a-very-long-name-of-an-account:with.64.characters_in_it-0123456789"[:64]
        self.go("/open")
        browser = self.browser
        browser.fill(account=longest)
        browser.click("form[action='/open/review'] button")
        browser.says("Review account")
        self.fits("review of an account")
        browser.click("form[action='/open'] button")
        browser.says("Account opened")
        huge = str(2**63 - 1 - 10**6)
        self.pay(**{"from": "world"}, to=longest, amount=huge, memo="m" * 200)
        self.pay(**{"from": "alice"}, to="shop", amount="2", how="hold")
        request = browser.url().removeprefix(self.bank.url)
        pages = PAGES | {"long": (f"/account?name={longest}", f"{int(huge):,}"), "request": (request, "Receipt")}
        self.visit_all(pages)
