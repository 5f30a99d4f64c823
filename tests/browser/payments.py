"""The list of payments: how dense it is, and its filters on a desktop and a phone."""

import market
from case import PHONE, Case

LONG = "customer:3f2a9c1e-7b44-4e0a-9d53-0c6f1b8e2a77:wallet"
ROWS_IN_VIEW = """return [...document.querySelectorAll('.payments tbody tr')]
  .filter(row => row.getBoundingClientRect().bottom <= innerHeight).length"""
CUT_OFF = """return [...document.querySelectorAll('.payments td:is(.amount, .status, .type, .time)')]
  .filter(cell => cell.scrollWidth > cell.clientWidth).map(cell => cell.textContent)"""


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
        self.assertIn("…", browser.text(f".payments [title='{LONG}']"))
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
