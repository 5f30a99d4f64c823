"""Every form that writes, through everything that can go wrong between a click and its result."""

import itertools
from urllib.request import Request, urlopen

import market
from case import Case

OPTIONS = ("--nodes", "5", "--asset", "EUR", "--accounts", "alice:100000,bob:0")
CONFIRM = "main form[method=post] button.main"
# Posts a button's form, and leaves the page as it is.
POST = """const button = document.querySelector(arguments[0]);
const body = new URLSearchParams(new FormData(button.form, button));
const posted = fetch(button.form.getAttribute('action'), {method: 'POST', keepalive: true, body});"""


class Forms(Case):
    numbers = itertools.count()

    def setUp(self):
        super().setUp()
        self.name = f"clerk-{next(self.numbers)}"
        self.token = self.bank.httpd("token", "add", self.name, "--role", "pay,approve,operate").strip()
        self.log_in(self.token)

    def tearDown(self):
        self.bank.bankctl("partition", "heal")
        self.browser.complaints()

    def recorded(self):
        """The number of the clerk's requests in the ledger, declined ones included."""
        url = f"{self.bank.url}/payments.csv?type=all&by={self.name}"
        with urlopen(Request(url, headers={"Cookie": f"raftbank={self.token}"})) as answer:
            return len(answer.readlines()) - 1

    def new_hold(self, **more):
        name = f"hold-{next(self.numbers)}"
        hold = {"from": "alice", "to": "bob", "amount": "100", "expires_in_s": 3600}
        market.write(self.bank, "holds", name, hold | more)
        self.go(f"/request?id={name}")

    def review(self, **fields):
        self.browser.fill(**fields)
        self.browser.click("main button.main")
        self.browser.says("Nothing is recorded until")
        return CONFIRM

    # Each of these leads up to the click that writes, and returns its button.

    def transfer(self):
        self.go("/pay")
        return self.review(**{"from": "alice"}, to="bob", amount="7")

    def hold(self):
        self.go("/pay")
        self.browser.click("[value=hold]")
        return self.review(**{"from": "alice"}, to="bob", amount="7")

    def capture(self):
        self.new_hold()
        self.browser.click("main button.main")
        self.browser.click("[name=keep]")
        button = self.review(amount="30")
        self.browser.says("30.00 EUR", ".big")
        self.assertEqual(self.browser.run("return document.querySelectorAll('main form').length"), 1)
        return button

    def approval(self):
        self.new_hold(four_eyes=True)
        return self.review()

    def void(self):
        self.new_hold()
        return "[action='/void'] button"

    def refund(self):
        name = f"sale-{next(self.numbers)}"
        market.write(self.bank, "transfers", name, {"from": "alice", "to": "bob", "amount": "100"})
        self.go(f"/refund?payment={name}")
        return self.review(amount="30")

    def opening(self):
        self.go("/open")
        return self.review(account=f"new-{next(self.numbers)}")

    def freeze(self):
        name = f"thief-{next(self.numbers)}"
        market.write(self.bank, "accounts", name, {"account": name})
        self.go(f"/account?name={name}")
        return "[action='/freeze'] button"

    def closing(self):
        self.go(f"/month-end?at={market.day(next(self.numbers) - 400)}")
        self.browser.click("#period button")
        return CONFIRM

    def attestation(self):
        self.go("/month-end")
        self.browser.fill(prefix="*")
        self.browser.click("[formaction^='/attest']")
        return CONFIRM

    # Each of these must end with the write confirmed.

    def back(self, button):
        self.browser.click(button)
        self.browser.says("Done:", "#done")
        result = self.browser.url()
        self.browser.ask("POST", "/back")
        if button == CONFIRM:
            self.browser.says("already been submitted", "#done")
            self.assertEqual(self.browser.text("main form"), "")
        else:
            self.browser.until(lambda: self.browser.text(button) in ("", "Unfreeze"))
        self.browser.go(result)

    def reload(self, button):
        self.browser.find(button)
        self.browser.ask("POST", "/refresh")
        self.browser.click(button)
        self.browser.find("#done")
        self.browser.ask("POST", "/refresh")

    def double_click(self, button):
        self.browser.find(button)
        self.browser.run(POST + "button.click()", button)

    def lost_response(self, button):
        self.browser.find(button)
        self.browser.run(POST + "return posted.then(() => null)", button)
        self.browser.click(button)

    def expired_session(self, button):
        self.browser.find(button)
        page = self.browser.text("h1")
        self.browser.ask("DELETE", "/cookie/raftbank")
        self.browser.click(button)
        self.browser.says("not executed")
        self.browser.fill(token=self.token)
        self.browser.click("main button")
        self.browser.says("not executed", "#unsent")
        self.assertEqual(self.browser.text("h1"), page)
        self.browser.click(button)

    def lost_quorum(self, button):
        self.browser.find(button)
        key = self.browser.run("return document.querySelector(arguments[0]).form.elements.id.value", button)
        self.bank.bankctl("partition", "set", "n1/n2/n3/n4/n5")
        self.browser.click(button)
        self.browser.says("may or may not have been executed")
        self.browser.says(key, "code")
        self.shoot("in-doubt")
        self.go("/pay")
        self.browser.says("cannot reach a quorum", "[role=alert]")
        self.shoot("no-quorum")
        self.bank.bankctl("partition", "heal")
        self.bank.bankctl("balance", "alice")
        self.browser.click(".doubt a")
        self.browser.says(key, "code")
        self.browser.click(CONFIRM)
        self.browser.says(key, "#done")

    def test_every_form_is_executed_once_whatever_happens(self):
        forms = [self.transfer, self.hold, self.capture, self.approval, self.void, self.refund, self.opening,
                 self.freeze, self.closing, self.attestation]
        mishaps = [self.back, self.reload, self.double_click, self.lost_response, self.expired_session,
                   self.lost_quorum]
        for count, (form, mishap) in enumerate(itertools.product(forms, mishaps), 1):
            case = f"{form.__name__} with {mishap.__name__}"
            button = form()
            if mishap == self.back:
                self.browser.find(button)
                self.shoot(f"form-{form.__name__}")
            mishap(button)
            self.browser.find("#done")
            self.assertEqual(self.browser.text(".doubt"), "", case)
            self.assertEqual(self.recorded(), count, case)
            if mishap == self.reload:
                self.shoot(f"form-{form.__name__}-done")

    def test_each_request_in_doubt_has_its_own_reminder(self):
        browser = self.browser
        first = browser.ask("GET", "/window")
        self.transfer()
        browser.ask("POST", "/window", handle=browser.ask("POST", "/window/new")["handle"])
        self.hold()
        self.bank.bankctl("partition", "set", "n1/n2/n3/n4/n5")
        browser.click(CONFIRM)
        browser.says("Outcome unknown")
        browser.ask("DELETE", "/window")
        browser.ask("POST", "/window", handle=first)
        browser.click(CONFIRM)
        browser.says("Outcome unknown")
        self.bank.bankctl("partition", "heal")
        self.bank.bankctl("balance", "alice")
        browser.click(CONFIRM)
        browser.says("Done: Transfer was recorded")
        browser.click(".doubt a")
        browser.says("Hold of 7 from alice to bob")
        browser.click("[name=dismiss]")
        browser.says("New transfer")
        self.assertEqual((browser.text(".doubt"), self.recorded()), ("", 1))
