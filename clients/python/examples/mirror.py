"""Copies every movement of money into PostgreSQL, for ad hoc SQL. docs/guide/postgresql.md explains it.

Usage: RAFTBANK_TOKEN=... python3 mirror.py [--once] DATABASE GATEWAY_URL...

It needs psycopg 3. Kill it at any time, or run several copies: each movement is copied exactly once.
"""
import argparse
import functools
import os
import sys
import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from typing import Optional

import psycopg
from psycopg.types.json import Jsonb
from raftbank import Bank, Event, NotExecuted, Posting, Request

BATCH_EVENTS = 1_000
POLL_S = 1.0

MOVEMENTS = """
CREATE TABLE movements (
    request text NOT NULL,
    step integer NOT NULL,
    leg integer NOT NULL,
    height bigint NOT NULL,
    committed_at timestamptz NOT NULL,
    value_date date NOT NULL,
    verb text NOT NULL,
    payer text NOT NULL,
    payee text NOT NULL,
    amount numeric NOT NULL,
    asset text,
    forced boolean NOT NULL,
    memo text NOT NULL,
    metadata jsonb NOT NULL,
    PRIMARY KEY (request, step, leg)
);
"""
CURSOR = "CREATE TABLE mirror_cursor AS SELECT NULL::text AS cursor"
# Without a replica identity, a table that is part of a publication cannot be updated.
IDENTIFY_CURSOR = "ALTER TABLE mirror_cursor REPLICA IDENTITY FULL"
# Only the owner may alter it, and the mirror needs the identity only under a publication.
CAN_IDENTIFY_CURSOR = """
SELECT 1 FROM pg_class WHERE oid = 'mirror_cursor'::regclass AND relreplident = 'd' AND pg_has_role(relowner, 'USAGE')
"""
# The captures and refunds that `link` has yet to complete.
UNLINKED = "verb IN ('post', 'partial_post', 'reverse') AND hold IS NULL AND refunds IS NULL"
# Asked first, because even ADD COLUMN IF NOT EXISTS waits for every running query.
HAS_LINKS = "SELECT 1 FROM pg_attribute WHERE attrelid = 'movements'::regclass AND attname = 'refunds'"
ADD_LINKS = f"""
ALTER TABLE movements ADD hold text, ADD refunds text;
CREATE INDEX ON movements (hold) WHERE hold IS NOT NULL;
CREATE INDEX ON movements (refunds) WHERE refunds IS NOT NULL;
CREATE INDEX ON movements (height) WHERE {UNLINKED};
"""
# Whole blocks, with captures before the refunds that depend on them. The account is the one that was paid at first.
NEXT_UNLINKED = f"""
SELECT request, step, leg, height, CASE verb WHEN 'reverse' THEN payer ELSE payee END
FROM (SELECT * FROM movements WHERE {UNLINKED} ORDER BY height FETCH FIRST {BATCH_EVENTS} ROWS WITH TIES) AS oldest
ORDER BY verb = 'reverse', leg
"""
LINK = "UPDATE movements SET hold = %s, refunds = %s, metadata = %s WHERE (request, step, leg) = (%s, %s, %s)"
INSERT = "INSERT INTO movements VALUES (%s, %s, %s, %s, to_timestamp(%s / 1000.0), %s, %s, %s, %s, %s, %s, %s, %s, %s)"
ADVANCE = "UPDATE mirror_cursor SET cursor = %s WHERE cursor IS NOT DISTINCT FROM %s"


def create_schema(database: psycopg.Connection) -> None:
    """Changes only what is missing. Even CREATE TABLE IF NOT EXISTS needs the right to create tables."""
    with database.transaction():
        database.execute("SELECT pg_advisory_xact_lock(hashtext('raftbank mirror'))")  # two copies may race
        for table, definition in [("movements", MOVEMENTS), ("mirror_cursor", CURSOR)]:
            if database.execute("SELECT 1 WHERE to_regclass(%s) IS NULL", (table,)).fetchone():
                database.execute(definition)
        if database.execute(CAN_IDENTIFY_CURSOR).fetchone():
            database.execute(IDENTIFY_CURSOR)
        if not database.execute(HAS_LINKS).fetchone():
            database.execute(ADD_LINKS)


def storable(text: str) -> str:
    """PostgreSQL cannot store NUL, so one such memo would stop the mirror for good."""
    return text.replace("\0", "\N{REPLACEMENT CHARACTER}")


def jsonb(metadata: Mapping[str, str]) -> Jsonb:
    return Jsonb({key: storable(value) for key, value in metadata.items()})


def rows(event: Event) -> Iterator[tuple[object, ...]]:
    metadata = jsonb(event.metadata)
    for leg, moved in enumerate(event.movements):
        yield (event.transaction or event.id, event.step or 0, leg, event.height, event.time_ms, event.date, event.verb,
               moved.from_, moved.to, moved.amount, moved.asset, moved.forced, storable(moved.memo), metadata)


def next_batch(bank: Bank, cursor: Optional[str]) -> list[Event]:
    """The next events, or none if the mirror has caught up. A batch never ends inside a transaction."""
    batch = []
    for event in bank.events(cursor, follow=False):
        batch.append(event)
        if len(batch) >= BATCH_EVENTS and (event.transaction is None or event.last):
            break
    return batch


def link(bank: Bank, database: psycopg.Connection) -> None:
    """Gives captures and refunds their hold, their payment and the metadata that they inherit.

    Events have only a request's own metadata. Statements have the rest, so the ledger's rules are not repeated here.
    """
    while unlinked := database.execute(NEXT_UNLINKED).fetchall():
        heights = defaultdict(list)
        for *_, height, account in unlinked:
            heights[account].append(height)
        postings: dict[tuple[str, int, str], deque[Posting]] = defaultdict(deque)
        for account, span in heights.items():
            for page in bank.statement_pages(account, min(span), max(span)):
                for each in page.postings:
                    if (each.reverses and each.change < 0) or (each.pending and each.change > 0):
                        postings[each.id, each.leg or 0, account].append(each)
        look_up = functools.cache(bank.request)
        with database.transaction():
            database.execute("SELECT FROM mirror_cursor FOR UPDATE")  # two copies must not deadlock on the rows
            for request, step, leg, _, account in unlinked:
                posting = postings[request, step, account].popleft()
                hold = posting.pending or refunded_hold(database, look_up, posting, leg)
                database.execute(LINK, (hold, posting.reverses, jsonb(posting.metadata), request, step, leg))


def refunded_hold(database: psycopg.Connection, look_up: Callable[[str], Request], refund: Posting,
                  leg: int) -> Optional[str]:
    """A refund names the hold itself, or a request with any number of captures among its steps."""
    if database.execute("SELECT 1 FROM movements WHERE hold = %s LIMIT 1", (refund.reverses,)).fetchone():
        return refund.reverses
    captures = "SELECT step, hold FROM movements WHERE request = %s AND hold IS NOT NULL"
    holds: dict[int, str] = dict(database.execute(captures, (refund.reverses,)).fetchall())
    if not holds:
        return None
    return holds.get([effect.part for effect in look_up(refund.id).effects if effect.step == refund.leg][leg])


def copy_batch(bank: Bank, database: psycopg.Connection) -> bool:
    """Commits a batch together with its cursor. Returns whether there is more to copy."""
    [(cursor,)] = database.execute("SELECT cursor FROM mirror_cursor")
    batch = next_batch(bank, cursor)
    link(bank, database)  # the rows of an earlier version of this program
    if not batch:
        return False
    with database.transaction(), database.cursor() as sql:
        if sql.execute(ADVANCE, (batch[-1].cursor, cursor)).rowcount == 0:
            return True  # another copy was faster, and its batch may have been shorter
        sql.executemany(INSERT, [row for event in batch for row in rows(event)])
        link(bank, database)
    return len(batch) >= BATCH_EVENTS


def main() -> None:
    parser = argparse.ArgumentParser(description="Copies the ledger's movements into PostgreSQL.")
    parser.add_argument("--once", action="store_true", help="exit after catching up")
    parser.add_argument("database", help="a connection string, such as dbname=ledger")
    parser.add_argument("gateway", nargs="+", help="the URLs of the cluster's gateways")
    args = parser.parse_args()
    token = os.environ.get("RAFTBANK_TOKEN") or sys.exit("set RAFTBANK_TOKEN to a token with the read role")
    with Bank(args.gateway, token) as bank, psycopg.connect(args.database, autocommit=True) as database:
        create_schema(database)
        while True:
            try:
                while copy_batch(bank, database):
                    pass
                if args.once:
                    return
            except NotExecuted as error:
                if args.once or error.code == "other_cluster":
                    raise
                print(f"retrying: {error}", file=sys.stderr)
            time.sleep(POLL_S)


if __name__ == "__main__":
    main()
