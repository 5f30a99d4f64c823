"""The event stream, resumed across reconnects."""
import http.client
import json
import logging
import random
import re
import time
from collections.abc import Iterator
from contextlib import closing
from typing import Any, Optional

from .asking import PAUSE_MAX_S, PAUSE_S
from .errors import NotExecuted, WrongUsage
from .gateways import Gateways
from .link import CHUNK_BYTES, NoAnswer, NotSent, Untrusted, read_object

EVENT_BYTES_MAX = 16 << 20
log = logging.getLogger("raftbank")


def follow(gateways: Gateways, path: str, after: Optional[str], silence: float,
           timeout: Optional[float] = None) -> Iterator[tuple[str, dict[str, Any]]]:
    """Events with their ids, until the gateway sends `caught_up`.

    A connection that says nothing for `silence` seconds is given up. Reconnecting is given up after `timeout` seconds
    without an event.
    """
    pause, without_hash, attempt = PAUSE_S, None, 0
    failing_since: Optional[float] = None
    while True:
        cursor, without_hash = without_hash or after, None
        try:
            headers = {"Accept": "text/event-stream", "Event-Stream-Version": "2"}
            if cursor:
                headers["Last-Event-ID"] = cursor
            with closing(gateways.stream(attempt, path, headers, silence)) as response:
                _check(response)
                why = "the gateway closed the stream"
                for name, id, data in _events(response):
                    after = id or after
                    if name == "unavailable":
                        why = str(data.get("detail"))
                    elif name == "caught_up":
                        return
                    elif name == "message":
                        pause, failing_since = PAUSE_S, None
                        yield id, data
        except WrongUsage as error:
            # Gateways before 0.3.0 cannot read a cursor with a hash. Newer ones call a wrong hash `unknown_cursor`.
            hashed = re.fullmatch(r"(\d+-\d+)-[0-9a-f]{64}", cursor or "")
            if error.code != "bad_cursor" or not hashed:
                raise
            log.warning("the gateway is too old to check the cursor's block hash: resuming by height alone")
            without_hash = hashed[1]
            continue
        except Untrusted as error:
            raise WrongUsage(str(error), "untrusted_certificate") from error
        except (NotSent, NoAnswer, OSError, http.client.HTTPException) as error:
            why = str(error) or type(error).__name__
        failing_since = failing_since or time.monotonic()
        if timeout is not None and time.monotonic() - failing_since >= timeout:
            raise NotExecuted(f"the event stream did not catch up: {why}", "unreachable")
        attempt += 1
        log.info("reconnecting the event stream: %s", why)
        time.sleep(pause * random.uniform(0.5, 1))
        pause = min(2 * pause, PAUSE_MAX_S)


def _check(response: http.client.HTTPResponse) -> None:
    """Whatever may pass is a lost connection; the rest is for the caller."""
    if response.status == 200 and response.headers.get_content_type() == "text/event-stream":
        return
    problem = read_object(response)
    message = str(problem.get("detail", f"expected an event stream, got HTTP {response.status}"))
    if response.status in (408, 429) or response.status >= 500:
        raise NoAnswer(message)
    raise WrongUsage(message, str(problem.get("code", f"http_{response.status}")))


def _events(response: http.client.HTTPResponse) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """Reads name, id and data of each event. An empty line ends an event; one that is cut off is none."""
    name, id, data, rest = "message", "", b"", b""
    while chunk := response.read1(CHUNK_BYTES):
        *lines, rest = (rest + chunk).split(b"\n")
        for line in lines:
            field, _, value = line.rstrip(b"\r").partition(b":")
            value = value[1:] if value.startswith(b" ") else value
            if field == b"id":
                id = value.decode("latin-1")
            elif field == b"event":
                name = value.decode("latin-1")
            elif field == b"data":
                data += value
            elif not line.rstrip(b"\r"):
                if data:
                    yield name, id, json.loads(data)
                name, data = "message", b""
        if len(rest) + len(data) > EVENT_BYTES_MAX:
            raise http.client.HTTPException("an event is too long")
