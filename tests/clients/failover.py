"""Scenarios with several URLs, or with a proxy that answers by itself."""

from __future__ import annotations

import json
import shutil
import socket
import time

from harness import Harness, Process, wait_for
from proxy import Page, Proxy

# Longer than any timeout, so that a call with no other gateway ends at once.
LATER = {"Retry-After": "3600"}
NGINX_CONFIG = """
daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  server {
    listen 127.0.0.1:PORT reuseport;
    error_page 502 504 =503 @json;
    location / { proxy_pass UPSTREAM; proxy_http_version 1.1; }
    location @json {
      default_type application/json;
      add_header Retry-After 3600 always;
      return 503 '{"status":503,"title":"Service Unavailable","code":"unavailable","detail":"try later"}';
    }
  }
}
"""


class Failover(Harness):
    def test_proxys_error_says_nothing_about_a_payment(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        pages = [(503, {"code": 503, "message": "no upstream"}), (404, {"code": "not_found"}), (200, {"status": 503})]
        pages += [(status, {"status": status, "title": "No", "code": "upstream_error", "detail": "no"})
                  for status in (409, 422, 429, 503)]
        for number, (status, body) in enumerate(pages):
            proxy.page_after_write = status, LATER, body
            self.assertEqual(self.pay(str(number))["error"], "Unknown", body)
            self.assertEqual(self.call("pay_many", [self.key(f"row{number}")], self.payee)["error"], "Unknown", body)
        self.assert_received(2 * len(pages))

    def test_proxys_error_that_looks_like_a_gateways(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        proxy.response_headers.append("Raftbank-Cluster")
        for status, code in [(429, "too_many_requests"), (400, "bad_json"), (401, "unauthorized"), (403, "forbidden")]:
            proxy.page_after_write = status, LATER, {"status": status, "title": "No", "code": code, "detail": "no"}
            self.assertEqual(self.pay(code)["error"], "Unknown", code)
        # A client that never sees the header there believes the error, but its next call starts elsewhere.
        proxy.page = proxy.page_after_write
        self.connect(proxy.url, self.cluster.url)
        self.assertEqual(self.pay("a")["error"], "WrongUsage")
        self.assertIs(self.pay("a"), False)
        self.assert_received(5)

    def test_cached_read_does_not_make_a_proxys_error_credible(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        proxy.response_headers.append("Raftbank-Cluster")
        self.assertIs(self.pay("a"), False)
        proxy.response_headers.remove("Raftbank-Cluster")
        self.assertEqual(self.call("statement", self.payee), "1")
        proxy.response_headers.append("Raftbank-Cluster")
        proxy.page_after_write = problem(403, "forbidden")
        self.assertEqual(self.pay("b")["error"], "Unknown")

    def test_behind_nginx_with_json_error_pages(self) -> None:
        upstream = self.proxy()
        upstream.response_headers.append("Raftbank-Cluster")
        url = self.start_nginx(upstream.url)
        self.connect(url)
        upstream.replies_to_lose = 1
        self.assertEqual(self.pay("a"), {"error": "Unknown", "id": self.key("a")})
        self.assertIs(self.pay("a"), True)
        self.assertEqual(self.pay("b", "999999")["error"], "Refused")
        # Its Retry-After does not hold for the next gateway.
        self.connect(url, self.cluster.url)
        upstream.replies_to_lose = 1
        self.assertIs(self.pay("c"), False)
        self.assert_received(2)

    def test_url_that_rejects_everything_strands_no_client(self) -> None:
        unauthorized = {"status": 401, "title": "Unauthorized", "code": "unauthorized", "detail": "invalid token"}
        # The first is a gateway of another cluster, which must not become the client's.
        for name, page in [("a", (401, {"Raftbank-Cluster": "0" * 64}, unauthorized)), ("b", (404, {}, "no route"))]:
            healthy = self.proxy()
            rejecting = self.proxy()
            rejecting.page = page
            healthy.replies_to_lose = 1
            self.connect(healthy.url, rejecting.url)
            self.assertEqual([self.pay(name), self.pay(name)], [False, True])
            self.connect(rejecting.url, healthy.url)
            self.call("subscribe", self.payee, self.height)
            self.assertEqual(self.call("next_event"), self.key("a"))
            self.assertIs(self.pay(name), True)
            self.connect(rejecting.url, rejecting.url)
            self.assertEqual(self.pay("never")["error"], "WrongUsage")
            self.call("subscribe", self.payee, self.height)
            self.assertEqual(self.call("next_event")["error"], "WrongUsage")
        self.assert_received(2)

    def test_rejected_stream_ends_although_a_gateway_is_down(self) -> None:
        down, rejecting = self.proxy(), self.proxy()
        down.page = 502, {}, "no upstream"
        for status, code, error in [(401, "unauthorized", "WrongUsage"), (503, "other_cluster", "NotExecuted")]:
            rejecting.page = problem(status, code)
            self.connect(down.url, rejecting.url, timeout_s=0.2)
            start = time.monotonic()
            self.call("subscribe", self.payee, self.height)
            self.assertEqual(self.call("next_event")["error"], error)
            self.assertGreaterEqual(time.monotonic() - start, 0.2)

    def test_rejection_does_not_end_a_stream_that_opens_elsewhere(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))
        rejecting, healthy = self.proxy(), self.proxy()
        rejecting.page = problem(401, "unauthorized")
        healthy.page = 200, {"Content-Type": "text/event-stream"}, "ends before its first event"
        # Every gateway gets an attempt, even after the timeout.
        self.connect(rejecting.url, healthy.url, timeout_s=0.001)
        self.call("subscribe", self.payee, self.height)
        self.send("next_event")
        wait_for("a reconnect", lambda: len(healthy.requests) > 1)
        healthy.page = None
        self.assertEqual(self.receive(), self.key("a"))

    def test_stale_lookup_is_repeated_at_the_other_gateways(self) -> None:
        self.bankctl("transfer", "payer", self.payee, "1", "--id", self.key("a"))
        first, second, down, healthy = (self.proxy() for _ in range(4))
        first.is_cut_off = second.is_cut_off = True
        down.page = 502, {}, "no upstream"
        self.connect(first.url, down.url, second.url)
        self.assertIs(self.call("is_stale", self.key("a")), True)
        self.assertEqual([lookups(proxy) for proxy in (first, down, second)], [1, 1, 1])
        self.connect(first.url, down.url, healthy.url)
        self.assertEqual([self.call("is_stale", self.key("a")) for _ in range(2)], [False, False])
        self.assertEqual([lookups(proxy) for proxy in (first, down, healthy)], [2, 2, 2])
        # An outdated gateway does not turn the answer into an error.
        down.page = problem(400, "bad_request")
        for urls in ([first.url], [first.url, down.url]):
            self.connect(*urls)
            self.assertIs(self.call("is_stale", self.key("a")), True)

    def test_failover_is_logged_once_and_without_secrets(self) -> None:
        self.call("record_log")
        failing, healthy = self.proxy(), self.proxy()
        # A proxy's error can quote the request.
        failing.page = 502, {}, {"message": f"cannot pay {self.payee} with {self.cluster.token}"}
        self.connect(healthy.url, failing.url)
        self.pay("a")
        self.assertEqual(self.call("warnings"), [])
        self.connect(failing.url, healthy.url)
        for name in "bc":
            healthy.replies_to_lose = 0 if name == "b" else 1
            self.assertIs(self.pay(name), False)
        # The second call tried the failing gateway again, which is no news.
        left_failing, left_healthy = self.call("warnings")
        self.assertRegex(left_failing, f"{failing.url}.*502")
        self.assertIn(healthy.url, left_healthy)
        for secret in (self.payee, self.cluster.token):
            self.assertNotIn(secret, left_failing + left_healthy)

    def test_batch_whose_rows_stay_open_is_repeated_with_pauses(self) -> None:
        proxy = self.through_proxy(self.cluster.url, timeout_s=0.5)
        proxy.page_for_write = 200, {}, {"results": []}
        self.assertIn("error", self.call("pay_many", [self.key("a")], self.payee))
        self.assertLess(proxy.writes, 8)

    def test_extra_headers_and_raw_json(self) -> None:
        proxy = self.through_proxy(self.cluster.url)
        raw = self.call("pay_with_headers", self.key("a"), self.payee, {"traceparent": "00-7"})
        self.assertEqual(json.loads(raw)["outcome"], "committed")
        self.pay("b")
        for headers in [{"idempotency-KEY": "other"}, {"x": "a\r\nHost: b"}]:
            self.assertIsNone(self.call("pay_with_headers", self.key("c"), self.payee, headers))
        self.assertEqual(values(proxy, "traceparent"), [("GET", "00-7"), ("POST", "00-7"), ("POST", None)])

    def test_results_have_a_holds_terms_and_a_payments_refunds(self) -> None:
        hold = self.key("hold")
        self.bankctl("hold", "payer", self.payee, "5", "--id", hold, "--expires-in", "1h", "--four-eyes",
                     "--meta", "order=17")
        voided = self.bankctl("void", hold)["height"]
        self.bankctl("transfer", "payer", self.payee, "5", "--id", self.key("a"))
        self.bankctl("refund", self.key("a"), "--amount", "2", "--id", self.key("back"))
        self.connect(self.cluster.url)
        self.call("subscribe", self.payee, voided)
        expected = [self.bankctl("show", hold)["by"], "17", "17", self.key("back"), "2"]
        self.assertEqual(self.call("facts", hold, self.key("a")), expected)

    def start_nginx(self, upstream: str) -> str:
        directory = self.cluster.dir / self.payee
        directory.mkdir()
        # This socket keeps the port from being taken before nginx shares it.
        with socket.socket() as reserved:
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            reserved.bind(("127.0.0.1", 0))
            address = reserved.getsockname()
            config = NGINX_CONFIG.replace("PORT", str(address[1])).replace("UPSTREAM", upstream)
            (directory / "nginx.conf").write_text(config)
            program = shutil.which("nginx") or "/usr/sbin/nginx"
            nginx = Process([program, "-p", directory, "-c", "nginx.conf", "-e", "stderr"], directory / "nginx.log")
            self.addCleanup(nginx.kill)
            nginx.wait_for("nginx to listen", (directory / "nginx.pid").exists)
        return f"http://127.0.0.1:{address[1]}"


def problem(status: int, code: str) -> Page:
    return status, {}, {"status": status, "title": "No", "code": code, "detail": "no"}


def lookups(proxy: Proxy) -> int:
    return sum(path.startswith("/v1/requests/") for path in proxy.paths)


def values(proxy: Proxy, header: str) -> list[tuple[str, str | None]]:
    return [(method, headers[header]) for method, headers in proxy.requests]
