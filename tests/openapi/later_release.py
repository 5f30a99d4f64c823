"""Runs a command against a proxy that adds a field to every object, and gives every error a new code.

Usage: later_release.py CLUSTER.JSON COMMAND...    The command also gets the proxy's URL and the token.
"""

import http.client
import http.server
import json
import subprocess
import sys
import threading
from contextlib import closing
from pathlib import Path

GATEWAY = json.loads(Path(sys.argv[1]).read_text())["http"]


def grown(value):
    if isinstance(value, list):
        return [grown(each) for each in value]
    if not isinstance(value, dict):
        return value
    # The keys of a map are no fields.
    fields = {name: each if name in ("balances", "metadata", "sums") else grown(each) for name, each in value.items()}
    return fields | {"novel": [1]} | {name: "novel" for name in ("code", "verb", "op") if name in value}


class Handler(http.server.BaseHTTPRequestHandler):
    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with closing(http.client.HTTPConnection(GATEWAY["url"].removeprefix("http://"), timeout=60)) as gateway:
            headers = {name: self.headers.get(name, "") for name in ("Authorization", "Idempotency-Key")}
            gateway.request(self.command, self.path, body or None, headers)
            response = gateway.getresponse()
            self.send_response_only(response.status)
            self.send_header("Content-Type", response.headers["Content-Type"])
            self.end_headers()
            self.wfile.write(json.dumps(grown(json.load(response))).encode())

    do_GET = do_POST = forward


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.exit(subprocess.call([*sys.argv[2:], f"http://127.0.0.1:{server.server_port}", GATEWAY["token"]]))
