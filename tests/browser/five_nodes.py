"""The Cluster page of five nodes."""

import os
import signal

from case import Case


class FiveNodes(Case):
    def tearDown(self):
        self.go("/")
        self.browser.click("#heal")
        self.browser.says("2 of the 5 voters can fail", "#verdict")
        super().tearDown()

    def cut_links(self):
        return self.browser.run("return document.querySelectorAll('.link.cut').length")

    def test_controls_fit_a_laptop_and_keep_their_place(self):
        browser = self.browser
        browser.size(1280, 720)
        self.go("/")
        browser.find("[id^=write]")
        self.shoot("five-nodes")
        below = "return [...live.querySelectorAll('button')].filter(each => each.getBoundingClientRect().bottom > 720)"
        self.assertEqual(browser.run(f"{below}.map(each => each.id)"), [])
        browser.run("scrollTo(0, 100); window.isSamePage = true")
        browser.click("#link-n1-n2")
        browser.says("Restore", "#link-n1-n2")
        browser.click("#link-n3-n4")
        browser.says("One more failure could stop payments", "#verdict")
        state = browser.run("return [scrollY, document.activeElement.id, window.isSamePage]")
        self.assertEqual(state, [100, "link-n3-n4", True])

    def test_one_link_of_a_partition_is_restored(self):
        self.bank.bankctl("partition", "set", "n1,n2/n3,n4,n5")
        self.go("/")
        self.browser.until(lambda: self.cut_links() == 6)
        self.browser.click("#link-n1-n3")
        self.browser.says("Cut", "#link-n1-n3")
        self.assertEqual(self.cut_links(), 5)

    def test_a_hung_node_can_be_killed_and_started(self):
        pid = self.bank.description()["nodes"][1]["pid"]
        os.kill(pid, signal.SIGSTOP)
        self.browser.size(1280, 720)
        self.go("/")
        self.browser.says("Not shown: n2", "#logs")
        self.browser.says("old: via", ".members")
        self.shoot("hung-node")
        self.browser.click("#kill-n2")
        self.browser.click("#start-n2")

    def test_no_verdict_stays_without_a_connection(self):
        self.go("/")
        self.browser.says("Available", "#verdict")
        self.browser.run("window.fetch = () => Promise.reject(new Error('offline'))")
        self.browser.says("Lost the connection")
        self.assertNotIn("Available", self.browser.text("#verdict"))
        self.shoot("lost-connection")
