"""Events over connections that break: each once, none left out."""
import itertools
import json
import time
import unittest

from server import Server, answer, problem

from raftbank import Bank, WrongUsage


def event(height, end="\n\n"):
    """An event as the gateway sends it."""
    body = {"id": f"order-{height}", "verb": "transfer", "outcome": "committed", "by": "shop", "height": height,
            "time_ms": 1_800_000_000_000, "from": "alice", "to": "shop", "amount": "12.50", "memo": "größer",
            "movements": [{"from": "alice", "to": "shop", "amount": "12.50", "memo": "größer"}]}
    return f"id: {height}-0\ndata: {json.dumps(body, ensure_ascii=False)}{end}".encode()


def stream(*parts, pause=0.0):
    """A step that sends these parts of events, and closes."""
    def step(handler):
        handler.send_response(200)
        handler.send_header("Content-Type", "text/event-stream")
        handler.send_header("Transfer-Encoding", "chunked")
        handler.end_headers()
        for part in parts:
            handler.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
        time.sleep(pause)
        handler.close_connection = True
    return step


def take(server, count, **how):
    with Bank(server.url, "secret") as bank:
        return list(itertools.islice(bank.events(**how), count))


class Events(unittest.TestCase):
    def test_whatever_breaks_each_comes_once(self):
        half = event(3)[:70]
        steps = [stream(b"retry: 1000\n\n", event(1), b":\n\n", event(2), half), problem(503, "no_leader"),
                 stream(event(3)[:9], event(3)[9:], event(4, end="")), answer(502, b"a proxy"), stream(event(4))]
        with Server(*steps) as server:
            events = take(server, 4)
            self.assertEqual([headers.get("Last-Event-ID") for _, _, headers, _ in server.seen],
                             [None, "2-0", "2-0", "3-0", "3-0"])
            self.assertEqual({path for _, path, _, _ in server.seen}, {"/v1/events?from=0"})
        self.assertEqual([each.cursor for each in events], ["1-0", "2-0", "3-0", "4-0"])
        self.assertEqual((events[0].id, events[0].movements[0].memo), ("order-1", "größer"))

    def test_it_goes_on_behind_the_last_one(self):
        with Server(stream(event(8))) as server:
            take(server, 1, after="7-0")
            self.assertEqual(server.seen[0][2]["Last-Event-ID"], "7-0")
            with self.assertRaises(ValueError):
                take(server, 1, after="")

    def test_a_silent_connection_is_given_up(self):
        with Server(stream(event(1), pause=30.0), stream(event(2))) as server:
            begun = time.monotonic()
            self.assertEqual(len(take(server, 2, silence=1)), 2)
            self.assertLess(time.monotonic() - begun, 15)

    def test_what_no_new_connection_mends_is_raised(self):
        for step in [problem(401, "unauthorized"), problem(400, "bad_cursor"), answer(200, {"hello": "proxy"})]:
            with self.subTest(step=step), Server(step) as server, self.assertRaises(WrongUsage):
                take(server, 1)


if __name__ == "__main__":
    unittest.main()
