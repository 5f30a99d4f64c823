"""Copies every movement of money into PostgreSQL, for ad hoc SQL. docs/guide/postgresql.md explains it.

Usage: RAFTBANK_TOKEN=... python3 mirror.py [--once] DATABASE GATEWAY_URL...

It needs psycopg 3. Kill it at any time, or run several copies: each movement is copied exactly once.
"""
import argparse
import os
import sys
import time
from collections.abc import Iterator
from typing import Optional

import psycopg
from psycopg.types.json import Jsonb
from raftbank import Bank, Event, NotExecuted

BATCH_EVENTS = 1_000
POLL_S = 1.0

SCHEMA = """
SELECT pg_advisory_xact_lock(hashtext('raftbank mirror'));  -- IF NOT EXISTS alone fails when two copies race
CREATE TABLE IF NOT EXISTS movements (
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
CREATE TABLE IF NOT EXISTS mirror_cursor AS SELECT NULL::text AS cursor;
"""
INSERT = "INSERT INTO movements VALUES (%s, %s, %s, %s, to_timestamp(%s / 1000.0), %s, %s, %s, %s, %s, %s, %s, %s, %s)"
ADVANCE = "UPDATE mirror_cursor SET cursor = %s WHERE cursor IS NOT DISTINCT FROM %s"


def storable(text: str) -> str:
    """PostgreSQL cannot store NUL, so one such memo would stop the mirror for good."""
    return text.replace("\0", "\N{REPLACEMENT CHARACTER}")


def rows(event: Event) -> Iterator[tuple[object, ...]]:
    metadata = Jsonb({key: storable(value) for key, value in event.metadata.items()})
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


def copy_batch(bank: Bank, database: psycopg.Connection) -> bool:
    """Commits a batch together with its cursor. Returns whether there is more to copy."""
    [(cursor,)] = database.execute("SELECT cursor FROM mirror_cursor")
    batch = next_batch(bank, cursor)
    if not batch:
        return False
    with database.transaction(), database.cursor() as sql:
        if sql.execute(ADVANCE, (batch[-1].cursor, cursor)).rowcount == 0:
            return True  # another copy was faster, and its batch may have been shorter
        sql.executemany(INSERT, [row for event in batch for row in rows(event)])
    return len(batch) >= BATCH_EVENTS


def main() -> None:
    parser = argparse.ArgumentParser(description="Copies the ledger's movements into PostgreSQL.")
    parser.add_argument("--once", action="store_true", help="exit after catching up")
    parser.add_argument("database", help="a connection string, such as dbname=ledger")
    parser.add_argument("gateway", nargs="+", help="the URLs of the cluster's gateways")
    args = parser.parse_args()
    token = os.environ.get("RAFTBANK_TOKEN") or sys.exit("set RAFTBANK_TOKEN to a token with the read role")
    with Bank(args.gateway, token) as bank, psycopg.connect(args.database, autocommit=True) as database:
        with database.transaction():
            database.execute(SCHEMA)
        while True:
            try:
                while copy_batch(bank, database):
                    pass
                if args.once:
                    return
            except NotExecuted as error:
                if args.once:
                    raise
                print(f"retrying: {error}", file=sys.stderr)
            time.sleep(POLL_S)


if __name__ == "__main__":
    main()
