"""The results as Markdown, for docs/internals/benchmarks.md."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Callable

from .results import Json

LEDGERS = {"batches": "Batches", "hot": "Hot account"}
POINT_QUERIES = {
    "balance": "`balance`, for comparison",
    "history": "`history --limit 20`",
    "show": "`show`",
    "receipt": "`receipt`",
    "balance_at_height": "`balance --at` a height",
    "balance_at_date": "`balance --at` a date",
    "retry": "Retry of an old transfer",
    "empty_statement": "Empty statement",
}
REPORTS = {
    "statement": "Statement",
    "trial_balance": "Trial balance",
    "find_account": "`find` by account",
    "find_span": "`find` by span",
    "events": "Events from an old cursor",
}


def stages(data: Json, part: str) -> list[Json]:
    """A part's stages that are named by their size, smallest first."""
    found = data.get(part, {})
    return [found[name] for name in sorted(filter(str.isdigit, found), key=int)]


def mib(size: float) -> str:
    return f"{size / 2**20:,.0f} MiB"


def duration(seconds: float) -> str:
    if seconds < 1:
        return f"{seconds * 1000:.{1 if seconds < 0.01 else 0}f} ms"
    return f"{seconds:.{1 if seconds < 100 else 0}f} s"


def amount(count: int) -> str:
    return f"{count / 1e6:.3g} million" if count >= 1e6 else f"{count:,}"


def with_worst(times: Json) -> str:
    return f"{duration(times['median'])} ({duration(times['max'])})"


def latency(payments: Json) -> str:
    errors = f", {payments['errors']:,} errors" if payments["errors"] else ""
    return f"{duration(payments['p50_us'] / 1e6)} / {duration(payments['p99_us'] / 1e6)}{errors}"


def growth(stage: Json) -> str:
    before = stage["previous"]
    transfers = stage["resident_at_transfers"] - before["resident_at_transfers"]
    return f"{(stage['resident_bytes'] - before['resident_bytes']) / transfers:.1f} B" if transfers else "–"


def query(name: str, has_rows: bool) -> Callable[[Json], str]:
    def cell(stage: Json) -> str:
        found = stage["queries"][name]
        return duration(found["median"]) + (f", {found['rows']:,} rows" if has_rows else "")

    return cell


ROWS: dict[str, Callable[[Json], str]] = {
    "Transfers": lambda stage: amount(stage["transfers"]),
    "Resident memory under load": lambda stage: mib(stage["resident_bytes"]),
    "Peak memory under load": lambda stage: mib(stage["peak_bytes"]),
    "Memory per further transfer": growth,
    "Memory after a start": lambda stage: mib(stage["started_bytes"]),
    "Peak memory during queries": lambda stage: mib(stage["queries_peak_bytes"]),
    "Disk per transfer": lambda stage: f"{stage['disk_bytes'] / stage['transfers']:,.0f} B",
    "Transfers per second in batches": lambda stage: f"{round(stage['rate'], -3):,.0f}",
    "Serving after `kill -9` (slowest)": lambda stage: with_worst(stage["start_s"]),
    **{label: query(name, has_rows=False) for name, label in POINT_QUERIES.items()},
    **{label: query(name, has_rows=True) for name, label in REPORTS.items()},
    "Old balance with proof (slowest)": lambda stage: with_worst(stage["queries"]["proof"]),
    "Payment p50 / p99, alone": lambda stage: latency(stage["payments"]["alone"]),
    "Payment p50 / p99, beside 8 reports": lambda stage: latency(stage["payments"]["beside"]),
    "`verify`, peak memory": lambda stage: job(stage["verify"]),
    "`export`, peak memory": lambda stage: job(stage["export"]),
}


def job(figures: Json) -> str:
    return f"{duration(figures['seconds'])}, {mib(figures['peak_bytes'])}"


def small(part: Json) -> Iterator[tuple[str, str]]:
    idle = part["idle"]
    label = f"Memory with {idle['accounts']:,} accounts and {idle['transfers']:,} transfers"
    yield label, f"{mib(idle['resident_bytes'])}; {mib(idle['started_bytes'])} after a start"


def relative_rate(rounds: Json) -> str:
    ratio, new, old = (rounds[name] for name in ("ratio", "new", "old"))
    rates = f"{round(new['median'], -3):,.0f} against {round(old['median'], -3):,.0f} transfers/s"
    return f"{ratio['median']:.2f} ({ratio['min']:.2f}–{ratio['max']:.2f}); {rates}"


def rate(part: Json) -> Iterator[tuple[str, str]]:
    yield "Batch throughput relative to the older build", relative_rate(part["rounds"])


def blinding(part: Json) -> Iterator[tuple[str, str]]:
    yield "Batch throughput of one node at feature level 3, relative to level 2", relative_rate(part["rounds"])
    stage = part["backfill"]
    yield f"Blinding {amount(stage['accounts'])} accounts on {stage['members']} nodes under load", disturbance(stage)


def holds(part: Json) -> Iterator[tuple[str, str]]:
    warm, last = part["warm"], part["posted"]
    loaded, started = (
        (last[name] - warm[name]) / (last["holds"] - warm["holds"]) for name in ("resident_bytes", "started_bytes")
    )
    summary = f"{mib(last['resident_bytes'])}; serving {duration(last['start_s']['median'])} after `kill -9`"
    yield f"{amount(last['holds'])} posted holds", f"{last['rate']:,.0f} holds/s; {summary}"
    yield "Memory per further finished hold", f"{loaded:,.0f} B under load; {started:,.0f} B after a start"


def metadata(part: Json) -> Iterator[tuple[str, str]]:
    first = part["first"]
    cost = f"{round(first['rate'], -3):,.0f} transfers/s; {first['disk_bytes'] / first['transfers']:.0f} B of disk each"
    yield f"{amount(first['transfers'])} transfers with two pairs of metadata, one batch in flight", cost
    yield "`find --meta` for one of them (slowest)", with_worst(first["unique_s"])
    yield "The same, together with a pair that all of them have (slowest)", with_worst(first["with_common_s"])


def accounts(part: Json) -> Iterator[tuple[str, str]]:
    for stage in stages({"accounts": part}, "accounts"):
        start = f"serving {duration(stage['start_s']['median'])} after `kill -9`"
        yield f"{amount(stage['accounts'])} accounts", f"{mib(stage['resident_bytes'])}; {start}"
    listing = part["listing"]
    count = amount(listing["accounts"])
    yield f"A page of 1,000 out of {count} accounts over HTTP (slowest)", with_worst(listing["page_s"])
    yield f"Listing all {count} on {listing['members']} nodes under load", disturbance(listing)


def disturbance(stage: Json) -> str:
    payments = f"payment p50 / p99 {latency(stage['payments'])}"
    return f"{duration(stage['seconds'])}; elections: {stage['elections']}; {payments}"


def attest(part: Json) -> Iterator[tuple[str, str]]:
    stage = part["load"]
    yield f"Attesting {amount(stage['accounts'])} accounts on {stage['members']} nodes", with_worst(stage["attest_s"])
    payments = f"elections: {stage['elections']}; payment p50 / p99 {latency(stage['payments'])}"
    yield "Load during back-to-back attestations and proofs", payments
    yield "First balance proof at the attested height", duration(stage["first_proof_s"])
    yield "Further proofs at that height", with_worst(stage["further_proof_s"])


def join(part: Json) -> Iterator[tuple[str, str]]:
    for stage in part.values():
        label = f"Member {stage['voters'] + 1} joins at {amount(stage['transfers'])} transfers under load"
        cost = f"{round(stage['rate'], -3):,.0f} transfers/s, peak {mib(stage['peak_bytes'])}"
        yield label, f"{cost}; {disturbance(stage)}"


def backup(part: Json) -> Iterator[tuple[str, str]]:
    first = part["first"]
    full, increment, restore, count = first["full"], first["increment"], first["restore"], first["transfers"]

    def rate_of(stage: Json, peak: str) -> str:
        return f"{round(count / stage['seconds'], -3):,.0f} transfers/s, peak {mib(stage[peak])}"

    cost = f"{rate_of(full, 'client_peak_bytes')}, {full['bytes'] / count:.0f} bytes per transfer"
    label = f"Backup of {amount(count)} transfers from {first['members']} nodes under load"
    yield label, f"{cost}; {disturbance(first | full)}"
    size = f"{increment['bytes'] / 1024:,.0f} KiB"
    yield "The next increment, with the payments made meanwhile", f"{duration(increment['seconds'])}, {size}"
    yield "`backup verify`", rate_of(first["verify"], "client_peak_bytes")
    yield "`restore`", rate_of(restore, "peak_bytes")


def convert(part: Json) -> Iterator[tuple[str, str]]:
    first = part["first"]
    disk = f"disk from {mib(first['old_disk_bytes'])} to {mib(first['disk_bytes'])}"
    cost = f"{duration(first['seconds'])}, peak {mib(first['peak_bytes'])}"
    yield f"Converting {amount(first['transfers'])} transfers from the older build", f"{cost}; {disk}"


def reports(part: Json) -> Iterator[tuple[str, str]]:
    def memory(figures: Json) -> str:
        peak = figures.get("client_peak_bytes", figures["gateway_peak_bytes"])
        return f"peak {mib(peak)}, node +{mib(figures['node_growth_bytes'])}"

    def whole(figures: Json) -> str:
        return f"{duration(figures['seconds'])}, {round(rows / figures['seconds'], -3):,.0f} rows/s, {memory(figures)}"

    rows = part["account"]["movements"]
    yield "Movements of the account in the following reports", amount(rows)
    yield from ((f"`{name}`", cell(with_worst, times)) for name, times in part["pages"].items())
    yield from ((f"`{name}`", cell(whole, figures)) for name, figures in part["whole"].items())
    stage = part["concurrent"]
    cost = f"{duration(stage['seconds'])}, {memory(stage)}; payment p50 / p99 {latency(stage['payments'])}"
    yield f"{stage['reports']} statements at once over HTTP, half of them read slowly", cost


def lists(part: Json) -> Iterator[tuple[str, str]]:
    ledger = part["ledger"]
    yield "Ledger of the Payments list", f"{amount(ledger['transfers'])} transfers, {amount(ledger['holds'])} holds"
    for view, filters in part["pages"].items():
        _, query = max((times["median"], query) for query, times in filters.items())
        yield f"Slowest of {len(filters)} filters, {view}", f"{with_worst(filters[query])}: `{query}`"


OTHERS = {
    part.__name__: part
    for part in (small, rate, blinding, holds, metadata, accounts, attest, join, backup, reports, lists, convert)
}


def cell(of: Callable[[Json], str], stage: Json) -> str:
    """A dash for what was not measured, or failed."""
    try:
        return of(stage)
    except (KeyError, TypeError):
        return "–"


def table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])


def errors(data: Json, path: str = "") -> Iterator[str]:
    for name, value in data.items():
        if name == "error":
            yield f"FAILED{path}: {value}"
        elif isinstance(value, dict):
            yield from errors(value, f"{path} {name}")


REAL_ROWS: dict[str, tuple[str, Callable[[float], str]]] = {
    "Disk for each, without the active range": ("bytes_each", "{:,.0f} B".format),
    "Of that, the index": ("index_bytes_each", "{:,.0f} B".format),
    "Serving after `kill -9`": ("start_s", duration),
    "Memory after a start": ("started_bytes", mib),
    "`find` of a text that is absent": ("find_s", duration),
    "`export --format csv`": ("export_s", duration),
    "Slowest proof of an old balance": ("proof_s", duration),
    "Rebuilding the index": ("rebuild_s", duration),
    "A new member catches up": ("join_s", duration),
}


def real_table(ledgers: list[Json]) -> str:
    """The older build's figures are in parentheses."""

    def both(key: str, show: Callable[[float], str], stage: Json) -> str:
        return show(stage["new"][key]) + (f" ({show(stage['old'][key])})" if "old" in stage else "")

    rows = [[label, *(cell(partial(both, *row), stage) for stage in ledgers)] for label, row in REAL_ROWS.items()]
    for group in ledgers[0]["turnover_s"]:
        rows.append([f"Turnover by {group}", *(duration(stage["turnover_s"][group]) for stage in ledgers)])
    return table(["Payments", *(amount(stage["payments"]) for stage in ledgers)], rows)


def markdown(data: Json) -> str:
    header, columns, sections = [""], [], []
    if ledgers := stages(data, "real"):
        sections.append(real_table(ledgers))
    for part, label in LEDGERS.items():
        found = stages(data, part)
        header += [label] * len(found)
        columns += [stage | {"previous": previous} for previous, stage in zip([None, *found], found)]
    if columns:
        rows = [[label, *(cell(of, stage) for stage in columns)] for label, of in ROWS.items()]
        sections.append(table(header, [row for row in rows if set(row[1:]) != {"–"}]))
    rows = []
    for part, rows_of in OTHERS.items():
        try:
            for row in rows_of(data[part]):
                rows.append(list(row))
        except (KeyError, TypeError):
            continue  # The part did not get any further.
    if rows:
        sections.append(table(["Measurement", "Result"], rows))
    wanted = data.get("batches", {}).get("load", {}).get("disk_too_short_for")
    if wanted:
        sections.append(f"The disk was too small for {wanted:,} transfers.")
    return "\n\n".join([*sections, *errors(data)])
