"""A real browser, driven by WebDriver: Chromium and its driver, with nothing but Python's standard library."""

import base64
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from http.client import HTTPConnection

ELEMENT = "element-6066-11e4-a52e-4f735466cecf"  # the key of an element's reference, as the standard has it
PATIENCE = 20
INSECURE_HOST = "bank.test"  # loopback, under a name that browsers do not treat as a secure context
ARGUMENTS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
             "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
             f"--host-resolver-rules=MAP {INSECURE_HOST} 127.0.0.1"]


def missing():
    """The programs that are not there."""
    return [name for name in ("chromium", "chromedriver") if not shutil.which(name)]


class Failed(Exception):
    """What the browser says of a command."""


class Browser:
    """For a `with` statement. Elements are named by CSS selectors, and waited for."""

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="raftbank-browser-")
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True)
        line = next(line for line in self.driver.stdout if "successfully on port" in line)
        self.port = int(re.search(r"port (\d+)", line)[1])
        root = ["--no-sandbox"] if os.geteuid() == 0 else []
        options = {"binary": shutil.which("chromium"),
                   "args": [*ARGUMENTS, *root, f"--user-data-dir={self.folder.name}/profile"]}
        wanted = {"goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "ALL"}}
        self.session = ""
        self.session = "/" + self.ask("POST", "", capabilities={"alwaysMatch": wanted})["sessionId"]
        return self

    def __exit__(self, *_):
        try:
            self.ask("DELETE", "")
        finally:
            self.driver.terminate()
            self.driver.wait()
            self.driver.stdout.close()
            self.folder.cleanup()

    def ask(self, method, path, **body):
        connection = HTTPConnection("127.0.0.1", self.port, timeout=60)
        connection.request(method, f"/session{self.session}{path}", json.dumps(body) if method == "POST" else None)
        value = json.loads(connection.getresponse().read())["value"]
        connection.close()
        if isinstance(value, dict) and "error" in value:
            raise Failed(f"{value['error']}: {value['message'].splitlines()[0]}")
        return value

    def devtools(self, command, **arguments):
        """A command that only Chromium has."""
        return self.ask("POST", "/goog/cdp/execute", cmd=command, params=arguments)

    def go(self, url):
        self.ask("POST", "/url", url=url)

    def url(self):
        return self.ask("GET", "/url")

    def run(self, script, *arguments):
        """What a script returns, or what its promise becomes."""
        return self.ask("POST", "/execute/sync", script=script, args=arguments)

    def until(self, what, patience=PATIENCE):
        """Waits until this returns something true."""
        end = time.monotonic() + patience
        while True:
            try:
                found, why = what(), "nothing"
            except Failed as error:
                found, why = None, error
            if found:
                return found
            if time.monotonic() > end:
                raise AssertionError(f"not within {patience} s ({why}), at {self.url()}:\n{self.text()}")
            time.sleep(0.05)

    def find(self, selector):
        found = self.until(lambda: self.ask("POST", "/element", using="css selector", value=selector))
        return f"/element/{found[ELEMENT]}"

    def text(self, selector="body"):
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def says(self, text, selector="body"):
        """Waits until the page says this."""
        return self.until(lambda: text in self.text(selector))

    def click(self, selector):
        self.until(lambda: self.ask("POST", f"{self.find(selector)}/click") is None)

    def fill(self, **fields):
        """Writes into fields of a form, by their names."""
        for name, text in fields.items():
            field = self.find(f"[name={name}]:not([type=hidden], [type=radio])")
            self.ask("POST", f"{field}/clear")
            self.ask("POST", f"{field}/value", text=text)

    def keys(self, selector: str, text: str) -> None:
        """Types into a field. For a file input, the text is the path to choose."""
        self.ask("POST", f"{self.find(selector)}/value", text=text)

    def size(self, width, height=800, dark=False):
        screen = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.devtools("Emulation.setDeviceMetricsOverride", **screen)
        self.devtools("Emulation.setScrollbarsHidden", hidden=True)
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.devtools("Emulation.setEmulatedMedia", features=[scheme])

    def picture(self, path):
        """The whole page as a PNG file."""
        data = self.devtools("Page.captureScreenshot", format="png", captureBeyondViewport=True)["data"]
        path.write_bytes(base64.b64decode(data))

    def complaints(self):
        """What the browser has found wrong since this was asked last."""
        return [entry["message"] for entry in self.ask("POST", "/se/log", type="browser") if entry["level"] == "SEVERE"]
