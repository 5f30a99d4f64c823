"""A server that misbehaves as it is told: for what a real gateway does only on its worst days."""
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

CLUSTER = "c" * 64


def lose(handler):
    """The request arrives, and the connection breaks."""
    handler.close_connection = True


def answer(status, body=None, **headers):
    """A step that answers. `body` is JSON, or bytes."""
    def step(handler):
        data = body if isinstance(body, bytes) else json.dumps(body or {}).encode()
        handler.send_response(status)
        for name, value in headers.items():
            handler.send_header(name.replace("_", "-"), value)
        handler.send_header("Content-Length", str(len(data)))
        handler.end_headers()
        handler.wfile.write(data)
    return step


def problem(status, code, **headers):
    """A step that answers as the gateway does when it says no."""
    return answer(status, {"code": code, "status": status, "detail": f"because of {code}"},
                  Raftbank_Cluster=CLUSTER, **headers)


def done(id, duplicate=False):
    """A step that answers that a payment is made."""
    body = {"id": id, "outcome": "committed", "height": 7, "index": 0, "duplicate": duplicate}
    return answer(200 if duplicate else 201, body)


class _Listener(ThreadingHTTPServer):
    request_queue_size = 1024


class Server:
    """Answers each request with the next step, and the last step for ever. `seen` has all but status requests."""

    def __init__(self, *steps):
        self.steps, self.seen, self.connections = list(steps), [], 0
        self.has_status = True
        server = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def setup(self):
                super().setup()
                server.connections += 1

            def serve(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                if server.has_status and self.path.endswith("/v1/status"):
                    answer(200, {"cluster": CLUSTER})(self)
                    return
                server.seen.append((self.command, self.path, dict(self.headers), body))
                (server.steps.pop(0) if len(server.steps) > 1 else server.steps[0])(self)

            do_GET = do_POST = serve

            def log_message(self, *_):
                pass

        self._http = _Listener(("127.0.0.1", 0), Handler)
        self._http.daemon_threads = True
        self._thread = threading.Thread(target=self._http.serve_forever, args=(0.01,))
        self.url = f"http://127.0.0.1:{self._http.server_address[1]}"

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._http.shutdown()
        self._http.server_close()
        self._thread.join()

    def use_tls(self, certificate, key):
        """From now on it speaks HTTPS."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self._http.socket = context.wrap_socket(self._http.socket, server_side=True)
        self.url = self.url.replace("http:", "https:")

    def keys(self):
        """The ids under which the requests came."""
        return [headers.get("Idempotency-Key") for _, _, headers, _ in self.seen]
