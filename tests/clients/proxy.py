"""A proxy in front of a real gateway, which loses responses, cuts them off or stalls them."""

from __future__ import annotations

import http.client
import http.server
import threading
from contextlib import closing, suppress


class Proxy(http.server.ThreadingHTTPServer):
    """It speaks HTTP/1.0 without Content-Length, so a response that it cuts off ends like a whole one."""

    def __init__(self, gateway_url: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.gateway = gateway_url.removeprefix("http://")
        self.url = f"http://127.0.0.1:{self.server_port}"
        # What the gateway responded, whether or not the client got it.
        self.statuses: list[int] = []
        self.replies_to_lose = 0
        # The next response that contains this text ends just before it.
        self.cut_at: str | None = None
        # Every response stops after its headers and the start of its body.
        self.stalls = False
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
        with closing(http.client.HTTPConnection(proxy.gateway, timeout=120)) as gateway:
            gateway.request(self.command, self.path, body or None, dict(self.headers))
            response = gateway.getresponse()
            proxy.statuses.append(response.status)
            if proxy.replies_to_lose:
                proxy.replies_to_lose -= 1
                return
            # Either side may leave a stream.
            with suppress(ConnectionError, http.client.IncompleteRead):
                self.relay(response)

    do_GET = do_POST = forward

    def relay(self, response: http.client.HTTPResponse) -> None:
        self.send_response_only(response.status)
        for name in ("Content-Type", "Retry-After"):
            if name in response.headers:
                self.send_header(name, response.headers[name])
        self.end_headers()
        if self.server.stalls:
            self.wfile.write(response.read(5))
            self.server.closed.wait()
            return
        for line in response:
            if (text := self.server.cut_at) and text.encode() in line:
                self.server.cut_at = None
                self.wfile.write(line.partition(text.encode())[0])
                return
            self.wfile.write(line)
