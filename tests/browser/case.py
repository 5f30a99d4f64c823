"""What all tests of the web UI share: a browser that is logged in, and checks of the layout."""

import unittest
from pathlib import Path

from driver import Browser
from launcher import DevCluster

PHONE, DESKTOP = 390, 1280


class Case(unittest.TestCase):
    bank: DevCluster | None
    browser: Browser
    pictures: Path | None = None

    def setUp(self) -> None:
        self.browser.size(DESKTOP)
        if self.bank:
            self.log_in(self.bank.token)

    def tearDown(self) -> None:
        # The browser also logs the status of every refusal.
        refused = [f"status of {status}" for status in (400, 401, 403, 404, 409, 422)]
        complaints = [text for text in self.browser.complaints() if not any(status in text for status in refused)]
        self.assertEqual(complaints, [], "the browser has something to complain about")

    def go(self, path: str) -> None:
        self.browser.go(self.bank.url + path)

    def log_in(self, token: str, says: str = "Log out") -> None:
        self.go("/login")
        self.browser.fill(token=token)
        self.browser.click("main button")
        self.browser.says(says)

    def confirm(self) -> None:
        """Sends the form on the page to its review, and confirms that."""
        self.browser.click("button.main")
        self.browser.click("form[method=post] button.main")

    def visit_all(self, pages: dict[str, tuple[str, str]]) -> None:
        """Each page says its text, and fits a phone and a desktop in light and dark."""
        for name, (path, says) in pages.items():
            self.go(path)
            self.browser.says(says)
            for width in (PHONE, DESKTOP):
                for dark in (False, True):
                    self.browser.size(width, dark=dark)
                    self.fits(f"{name} at {width}")
                    self.shoot(f"{name}-{width}-{'dark' if dark else 'light'}")

    def fits(self, name: str) -> None:
        too_wide = self.browser.run("return document.documentElement.scrollWidth - innerWidth")
        self.assertLessEqual(too_wide, 0, f"{name} has to be moved sideways")
        clipped = self.browser.run("""return [...document.querySelectorAll('nav a')]
          .filter(link => link.getBoundingClientRect().right > innerWidth).map(link => link.textContent)""")
        self.assertEqual(clipped, [], f"{name}: these navigation links are clipped")
        unnamed = self.browser.run("""return [...document.querySelectorAll('input:not([type=hidden]), select')]
          .filter(field => !field.labels.length && !field.ariaLabel).map(field => field.name || field.id)""")
        self.assertEqual(unnamed, [], f"{name}: these fields have no label")

    def shoot(self, name: str) -> None:
        if self.pictures:
            self.browser.picture(self.pictures / f"{name}.png")
