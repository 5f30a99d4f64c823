"""The list of payments: how dense it is, and its filters on a desktop and a phone."""

import market
from case import PHONE, Case

LONG = "customer:3f2a9c1e-7b44-4e0a-9d53-0c6f1b8e2a77:wallet"
ROWS_IN_VIEW = """return [...document.querySelectorAll('.payments tbody tr')]
  .filter(row => row.getBoundingClientRect().bottom <= innerHeight).length"""
CUT_OFF = """return [...document.querySelectorAll('.payments td:is(.amount, .status, .type, .time)')]
  .filter(cell => cell.scrollWidth > cell.clientWidth).map(cell => cell.textContent)"""
# Each word adds to the work of testing a request, so that a search for these stops after 40,000.
NEEDLE = " ".join(f"needle{letter}" for letter in "abcdefghijklmnop")
STALL_FIRST_FETCH = """const real = fetch;
  window.fetch = (_, { signal }) => new Promise((_, reject) => { window.fetch = real; signal.onabort = reject; });"""


class Payments(Case):
    """Runs on the marketplace, after the other tests."""

    def test_the_list_is_dense_and_its_filters_survive_paging(self) -> None:
        browser, shop = self.browser, "merchant:hotel-seeblick-konstanz:bookings"
        for name in (LONG, shop):
            market.write(self.bank, "accounts", f"open-{name[:8]}", {"account": name, "asset": "USD"})
        market.write(self.bank, "credits", "wallet", {"account": LONG, "amount": "9000000"})
        stay = {"from": LONG, "to": shop, "memo": "Double room with a view of the lake, breakfast included"}
        stays = [{**stay, "id": f"stay-{at}", "amount": str(125_000 + at)} for at in range(60)]
        market.write(self.bank, "transfers/batch", "stays", {"transfers": stays}, status=200)

        browser.size(1360, 850)
        self.go("/payments")
        self.assertGreaterEqual(browser.run(ROWS_IN_VIEW), 15)
        self.assertEqual(browser.run(CUT_OFF), [])
        is_cut = "const start = document.querySelector(arguments[0]); return start.scrollWidth > start.clientWidth"
        self.assertTrue(browser.run(is_cut, f".payments [title='{LONG}'] .start"), "a long name keeps its end")
        browser.click(".filters summary")
        browser.fill(min="125,005.00", account=LONG)
        browser.click("[name=type] [value=transfer]")
        browser.click(".filters button")
        browser.says("Clear")
        browser.click(".pager .button")
        browser.says("5 payments", "[role=status]")

        browser.size(PHONE)
        self.fits("the list")
        self.assertEqual(browser.run(CUT_OFF), [])
        browser.click(".unfold input")
        browser.fill(max="lots\n")
        browser.says('"lots" is not an amount', "[role=alert]")
        self.assertEqual(browser.run("return document.querySelector('[aria-invalid]').name"), "max")
        self.assertEqual(browser.run("return document.querySelector('[name=account]').value"), LONG)
        self.fits("the filters")
        self.shoot("payments-bad-filter")

    def test_the_search_goes_on_by_itself_and_can_be_stopped(self) -> None:
        browser = self.browser
        for name in ("hay", "stack"):
            market.write(self.bank, "accounts", f"open-{name}", {"account": name, "asset": "USD"})
        market.write(self.bank, "credits", "needle-old", {"account": "hay", "amount": "90000", "memo": NEEDLE})
        for batch in range(6):
            rows = [{"id": f"hay-{batch}-{at}", "from": "hay", "to": "stack", "amount": "1"} for at in range(8_000)]
            market.write(self.bank, "transfers/batch", f"hay-{batch}", {"transfers": rows}, status=200)
        query = f"?q={NEEDLE.replace(' ', '+')}"

        gate = browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=STALL_FIRST_FETCH)
        self.go("/search" + query)
        browser.devtools("Page.removeScriptToEvaluateOnNewDocument", **gate)
        browser.says("Searching", ".pager")
        self.shoot("search-running")
        browser.click(".pager button")
        browser.says("Stopped", ".pager")
        browser.size(PHONE)
        self.fits("a stopped search")
        self.shoot("search-stopped")
        browser.click(".pager .button")
        browser.says("the start of the ledger", ".pager")
        browser.says("90,000.00", ".payments")

        browser.size(1360, 850)
        market.write(self.bank, "credits", "needle-new", {"account": "hay", "amount": "7", "memo": NEEDLE})
        browser.devtools("Emulation.setScriptExecutionDisabled", value=True)
        self.go("/payments" + query)
        browser.devtools("Emulation.setScriptExecutionDisabled", value=False)
        browser.says("1 payment. The search stopped early", ".pager")
        self.shoot("payments-without-script")
        browser.click(".pager .button")
        browser.says("90,000.00", ".payments")

        self.go("/payments" + query)
        browser.says("2 payments", ".pager")
        self.assertEqual(browser.text(".pager").strip(), "2 payments.")
        self.shoot("payments-continued")
