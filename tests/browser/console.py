"""The daily work of support and accounting, on the data of a marketplace."""

import market
import wallet
from case import Case
from market import BUYER, SELLER, day

PAGES = {
    "payments": ("/payments", "Declined"),
    "search": ("/search?q=so-1044", "Metadata"),
    "search-text": ("/search?q=OAK", "Other matches"),
    "capture": ("/request?id=capture-1044", "Partly refunded"),
    "pending": ("/request?id=order-1045", "Pending"),
    "declined": ("/request?id=payout-34", "Insufficient funds"),
    "seller": (f"/account?name={SELLER}", "Future-dated"),
    "accounts": ("/accounts", "1,250,000.00 USD"),
    "holds": ("/holds", "Awaiting approval"),
    "approvals": ("/approvals", "Weekly payout"),
    "capture-form": ("/capture?hold=order-1045", "Keep the rest"),
    "approval": ("/capture/review?hold=order-1045", "Balance afterwards"),
    "stay": ("/request?id=stay-214", "240.00 EUR is still held"),
    "draw": ("/request?id=dinner-88", "Source 2 of 2"),
    "refund": ("/refund?payment=capture-1044", "Up to 1,000.00 EUR"),
    "refund-review": ("/refund/review?id=r&payment=capture-1044&scope=all", "Confirm refund"),
    "pay": ("/pay", "Value date"),
    "pay-review": (f"/pay/review?id=p&from={BUYER}&to={SELLER}&amount=1200&memo=Deposit&date={day(3)}", "Confirm"),
    "month-end": (f"/month-end?at={day(0)}", "wallet:*"),
    "totals": ("/totals?prefix=seller:", "Positive"),
    "period": (f"/period/review?how=close&day={day(-30)}", "will be declined"),
}


class Console(Case):
    @classmethod
    def setUpClass(cls) -> None:
        market.fill(cls.bank)
        wallet.fill(cls.bank)

    def token(self, name: str, role: str) -> str:
        return self.bank.httpd("token", "add", name, "--role", role).strip()

    def pick_date(self, name: str, date: str) -> None:
        """What is typed into a date field depends on the locale, so this sets its value."""
        self.browser.run("document.querySelector(arguments[0]).value = arguments[1]", f"[type=date][name={name}]", date)

    def test_all_pages_fit_a_phone_and_a_desktop(self) -> None:
        self.visit_all({f"market-{name}": page for name, page in PAGES.items()})

    def test_support_finds_an_order_and_refunds_part_of_it(self) -> None:
        browser = self.browser
        market.order(self.bank, 2000, BUYER, SELLER, 1500, day(0))
        self.log_in(self.token("support", "pay"))
        browser.says("Payments", "h1")
        browser.fill(q="so-2000\n")
        browser.click("a[href='/request?id=capture-2000']")
        browser.says("Captured", "#state")
        browser.click("a[href^='/refund']")
        browser.fill(**{"step-0": "1,100.00", "step-1": "110"}, memo="Wrong colour")
        browser.click("button.main")
        browser.says("Balance afterwards")
        browser.click("form[method=post] a")  # Edit
        browser.fill(**{"step-1": "100"})
        self.confirm()
        browser.click("table a[href='/request?id=capture-2000']")
        browser.says("Partly refunded", "#state")
        browser.says("1,100.00 EUR refunded")
        browser.says("100.00 EUR", ".timeline li:last-child")

    def test_one_night_of_a_stay_is_refunded_with_its_fee(self) -> None:
        browser = self.browser
        self.go("/request?id=stay-214")
        browser.click(".headline a[href^='/refund']")
        browser.says("Choose the capture to refund")
        browser.click("[aria-label='Refund night-2']")
        browser.click("[name=scope][value=all]")
        browser.says("Confirm refund")
        market.write(self.bank, "requests/night-2/reverse", "goodwill", {"step": 0, "amount": "20"})
        browser.click("form[method=post] button.main")
        browser.says("has changed", "[role=status]")
        browser.click("form[method=post] button.main")
        browser.says("100.00 EUR", "h1")
        browser.says("3.60 EUR", "table")

    def test_an_approver_starts_at_the_queue(self) -> None:
        browser = self.browser
        self.log_in(self.token("treasury", "approve"))
        browser.says("Approvals", "h1")
        self.shoot("market-approver")
        browser.click("[aria-label='Approve payout-33']")
        browser.says("Balance afterwards")
        market.write(self.bank, "holds/payout-33/adjust", "lower-33", {"amount": "280"})
        browser.click("form[method=post] button.main")
        browser.says("changed from 300.00 EUR to 280.00 EUR")
        browser.click("form[method=post] button.main")
        browser.says("Captured", "#state")
        browser.says("by treasury", ".timeline")

    def test_an_account_is_frozen_and_unfrozen(self) -> None:
        browser = self.browser
        self.go(f"/account?name={BUYER}")
        browser.click("button[name=frozen]")
        browser.says("This account is frozen")
        self.shoot("market-frozen")
        browser.click("[name=frozen][value=false]")
        browser.says("New transfer")

    def test_the_chart_follows_the_date_range(self) -> None:
        browser = self.browser
        self.go(f"/account?name={BUYER}")
        self.pick_date("from", day(-59))
        self.pick_date("to", day(-40))
        browser.click("#statement button")
        browser.until(lambda: day(-59) in browser.run("return document.querySelector('svg.days')?.textContent ?? ''"))
        # The top-up on the 10th of these 20 days is the first step of the line.
        line = browser.run("return document.querySelector('.plot path').getAttribute('d')")
        self.assertRegex(line, r"^M0 100.0H475V")

    def test_totals_are_attested_and_their_receipt_verifies(self) -> None:
        browser = self.browser
        self.go("/month-end")
        self.shoot("market-attest-form")
        browser.fill(prefix="seller:")
        browser.click("#totals button[name=at]")
        browser.says("Totals of seller:* at the end of")
        self.go("/month-end")
        browser.fill(prefix="seller:")
        browser.click("#totals button[formaction]")
        browser.says("Totals of seller:* now")
        self.shoot("market-attest-review")
        row = browser.text("table.totals tbody")
        browser.click("form[method=post] button.main")
        browser.says(row, "#attested")
        self.shoot("market-attested")
        browser.click("a.button[href^='/receipt']")
        browser.until(lambda: browser.run("return document.getElementById('receipt').value"))
        browser.run("document.getElementById('keys').value = arguments[0]", self.bank.bankctl("keys"))
        browser.click("#check button.main")
        browser.says(f"{len(market.SELLERS)} accounts: ", "#result")

    def test_a_month_is_closed_and_reopened(self) -> None:
        browser = self.browser
        self.go("/month-end")
        self.pick_date("day", day(-40))
        browser.click("[value=close] ~ button")
        browser.click("button.main")
        browser.says(f"Closed through {day(-40)}")
        self.shoot("market-closed")
        self.go("/pay")
        browser.fill(**{"from": BUYER}, to=SELLER, amount="1")
        self.pick_date("date", day(-45))
        browser.click("button.main")
        browser.says("closed period", "[role=alert]")
        self.go("/month-end")
        browser.click("[value=reopen] ~ button")
        browser.click("button.main")
        browser.says("Accounting period")
        self.assertNotIn(f"Closed through {day(-40)}", browser.text())
