"""Mistakes, and ways into the pages that are not the usual ones."""

import market
from case import PHONE, Case


class Errors(Case):
    def test_a_mistake_stands_beside_its_field(self):
        pages = {
            "amount": ("/pay/review?from=alice&to=bob&amount=1,5&memo=kept", "1,5"),
            "to": ("/pay/review?from=alice&to=nobody&amount=1", "does not exist"),
            "days": ("/pay/review?from=alice&to=bob&amount=1&how=hold&days=0", "from 1 to 366"),
            "account": ("/month-end?account=nobody", "does not exist"),
            "from": ("/account?name=alice&from=2020-02-01&to=2020-01-01", "after its end"),
            "day": (f"/period/review?how=close&day={market.day(2)}", "past days"),
            "min": ("/payments?min=1.000", "ambiguous"),
        }
        for field, (path, says) in pages.items():
            self.go(path)
            self.browser.says(says, f"label.by-{field} [role=alert]")
            self.assertNotEqual(self.browser.run("return document.querySelector('[aria-invalid]').value"), "")
        self.visit_all({f"mistake-{field}": page for field, page in pages.items()})

    def test_a_link_from_another_site_opens_a_page_but_fills_no_form(self):
        pages = {"/account?name=bob": "Statement", "/pay/review?id=x&from=alice&to=bob&amount=9": "Memo"}
        for path, says in pages.items():
            self.browser.go(f"data:text/html,<a href='{self.bank.url}{path}'>link</a>")
            self.browser.click("a")
            self.browser.says(says)
        self.assertEqual(self.browser.run("return document.querySelector('[name=amount]').value"), "")

    def test_navigation_wraps_with_large_text(self):
        self.go("/holds")
        self.browser.size(PHONE)
        self.browser.run("document.documentElement.style.fontSize = '200%'")
        self.shoot("large-text")
        spilled = """return [...document.querySelectorAll('nav a')]
          .filter(link => link.scrollWidth > link.clientWidth).length"""
        self.assertEqual(self.browser.run(spilled), 0)
