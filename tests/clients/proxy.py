"""A proxy in front of a real gateway, which loses, delays, cuts off or replaces responses."""

from __future__ import annotations

import http.client
import http.server
import json
import threading
from contextlib import closing, suppress

Page = tuple[int, dict[str, str], object]


class Proxy(http.server.ThreadingHTTPServer):
    """It speaks HTTP/1.0 without Content-Length, so a response that it cuts off ends like a whole one.

    It strips the cluster header from responses, unless `response_headers` says otherwise.
    """

    def __init__(self, gateway_url: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.gateway = gateway_url.removeprefix("http://")
        self.url = f"http://127.0.0.1:{self.server_port}"
        # What the gateway responded, whether or not the client got it.
        self.statuses: list[int] = []
        self.requests: list[tuple[str, http.client.HTTPMessage]] = []
        self.paths: list[str] = []
        self.response_headers = ["Content-Type", "Retry-After"]
        self.strips_request_header = False
        self.blocks_reads = False
        # The next reads get a 502 at once.
        self.reads_to_fail = threading.Semaphore(0)
        # The interim statuses that precede each of the gateway's responses.
        self.interim: list[int] = []
        # Of writes.
        self.replies_to_lose = 0
        self.writes = 0
        self.writes_to_swallow = 0
        # A status, headers and JSON: in place of forwarding anything, of forwarding a write, and of a write's reply.
        self.page: Page | None = None
        self.page_for_write: Page | None = None
        self.page_after_write: Page | None = None
        # The pause before any reply but the status is sent or lost, the pause before the status, and a body's time.
        self.delay_s = 0.0
        self.status_delay_s = 0.0
        self.drip_s = 0.0
        # The next response that contains this text ends just before it.
        self.cut_at: str | None = None
        # Every response but the status stops after its headers and the start of its body.
        self.stalls = False
        # Like a gateway whose node has no quorum, it reports no leader and marks its lookups as stale.
        self.is_cut_off = False
        self.closed = threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self) -> None:
        self.closed.set()
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    server: Proxy

    def forward(self) -> None:
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_write = self.command == "POST" and ("Idempotency-Key" in self.headers or body != b"{}")
        proxy.requests.append((self.command, self.headers))
        proxy.paths.append(self.path)
        proxy.writes += is_write and bool(body)
        if proxy.strips_request_header:
            del self.headers["Raftbank-Cluster"]
        if page := proxy.page or (is_write and proxy.page_for_write):
            self.send_page(*page)
            return
        if self.command == "GET" and proxy.reads_to_fail.acquire(blocking=False):
            self.send_error(502)
            return
        if proxy.blocks_reads and self.command == "GET":
            self.send_page(403, {}, "only payments")
            return
        if is_write and proxy.writes_to_swallow:
            proxy.writes_to_swallow -= 1
            proxy.closed.wait()
            return
        with closing(http.client.HTTPConnection(proxy.gateway, timeout=120)) as gateway:
            gateway.request(self.command, self.path, body or None, dict(self.headers))
            response = gateway.getresponse()
            proxy.statuses.append(response.status)
            if is_write and proxy.page_after_write:
                self.send_page(*proxy.page_after_write)
                return
            if is_write and proxy.replies_to_lose:
                proxy.replies_to_lose -= 1
                proxy.closed.wait(proxy.delay_s)
                return
            # Either side may leave a stream.
            with suppress(ConnectionError, http.client.IncompleteRead):
                self.relay(response)

    do_GET = do_POST = forward

    def send_page(self, status: int, headers: dict[str, str], body: object) -> None:
        self.server.closed.wait(self.server.delay_s)
        self.send_response_only(status)
        for name, value in {"Content-Type": "application/problem+json", **headers}.items():
            self.send_header(name, value)
        with suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    def relay(self, response: http.client.HTTPResponse) -> None:
        is_probe = self.path == "/v1/status"
        self.server.closed.wait(self.server.status_delay_s if is_probe else self.server.delay_s)
        for status in self.server.interim:
            self.wfile.write(f"HTTP/1.1 {status} Interim\r\nLink: </app.css>; rel=preload\r\n\r\n".encode())
        self.send_response_only(response.status)
        for name in self.server.response_headers:
            if name in response.headers:
                self.send_header(name, response.headers[name])
        self.end_headers()
        # A receipt proves itself, so it is never stale.
        is_marked = self.command == "GET" and response.status == 200 and "/receipt" not in self.path
        if self.server.is_cut_off and is_marked:
            marks = {"leader": None} if is_probe else {"stale": True}
            self.wfile.write(json.dumps(json.load(response) | marks).encode())
        if self.server.drip_s:
            data = response.read()
            for byte in data:
                self.wfile.write(bytes([byte]))
                self.server.closed.wait(self.server.drip_s / len(data))
        if self.server.stalls and not is_probe:
            self.wfile.write(response.read(5))
            self.server.closed.wait()
            return
        for line in response:
            if (text := self.server.cut_at) and text.encode() in line:
                self.server.cut_at = None
                self.wfile.write(line.partition(text.encode())[0])
                return
            self.wfile.write(line)
