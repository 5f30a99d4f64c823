"""The parts of the benchmark. Each builds a ledger and saves its figures stage by stage."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Callable
from unittest.mock import patch

from bank import figure, say, spread

from . import backup, lists, queries, real, reports
from .cluster import Cluster
from .load import Loader
from .results import Json, Results

BACKFILL_TIMEOUT_S = 1_800
# A generous estimate for a block of one payment, on two nodes.
DISK_BYTES_PER_BLOCK = 4_000
BACKGROUND_PAYMENTS_PER_S = 500
# Clients that attest back to back.
ATTESTERS = 4
# Up to this size, `reports` paces its load, so that a trial run stays small. A debug build on a busy machine cannot
# serve several long statements at once within the gateway's timeout.
PACED_MOVEMENTS_MAX = 10_000


@dataclass
class Bench:
    """What a part works with."""

    part: str
    options: argparse.Namespace
    programs: Path
    directory: Path
    results: Results

    def cluster(
        self, name: str | None = None, old: bool = False, fresh: bool = False, level: int | None = None
    ) -> Cluster:
        directory = self.directory / (name or self.part)
        if fresh and directory.exists():
            shutil.rmtree(directory)
        return Cluster(self.options.old.resolve() if old else self.programs, directory, level)

    def begin(self) -> None:
        """Replaces the part's earlier results."""
        self.results.discard(self.part)
        machine = {"cores": os.cpu_count(), "memory_bytes": figure("/proc/meminfo", "MemTotal") * 1024}
        self.results.save("conditions", "machine", machine)

    def save(self, stage: object, figures: Json) -> None:
        self.results.save(self.part, str(stage), figures)

    def note(self, stage: object, figures: Json) -> None:
        say(f"  {json.dumps(figures)}")
        self.save(stage, figures)

    def tool(self, *words: object) -> None:
        subprocess.run([self.programs / "raftbank-tests", *map(str, words)], check=True, stdout=subprocess.DEVNULL)

    def clean(self, keep: str | None) -> None:
        for path in self.directory.iterdir():
            if path.is_dir() and path.name != keep:
                shutil.rmtree(path)


def starts(bench: Bench, cluster: Cluster) -> Json:
    seconds = [round(cluster.restart(), 3) for _ in range(bench.options.runs)]
    return {"start_s": spread(seconds), "started_bytes": cluster.resident(), "start_peak_bytes": cluster.peak()}


def survey(bench: Bench, cluster: Cluster, stage: int, heights: Sequence[int], figures: Json) -> None:
    """Measures disk, starts and queries at the ledger's current size. The queries go to the blocks in `heights`."""
    options, attempt = bench.options, bench.results.attempt
    bench.results.discard(bench.part, str(stage))
    sizes = {"peak_bytes": cluster.peak(), "disk_bytes": cluster.disk(), "index_bytes": cluster.disk("index")}
    bench.note(stage, figures | sizes | {"blocks": cluster.height()})
    bench.note(stage, starts(bench, cluster))
    places, timings = queries.probes(cluster, heights, options.runs), {}
    for name in queries.QUERIES:
        timings[name] = attempt(name, partial(queries.measure, cluster, name, places))
        bench.save(stage, {"queries": timings})
    payments = partial(queries.beside_reports, cluster, places, options.accounts, options.seconds)
    bench.save(stage, {"payments": attempt("payments", payments)})
    bench.note(stage, {"queries_peak_bytes": cluster.peak()})


def verify(cluster: Cluster) -> Json:
    cluster.reset_peak()
    begun = time.monotonic()
    requests = cluster.ctl("verify", timeout_s=3600)["transactions"]
    return {"seconds": time.monotonic() - begun, "peak_bytes": cluster.peak(), "requests": requests}


def export(cluster: Cluster) -> Json:
    cluster.reset_peak()
    return cluster.stream("export") | {"peak_bytes": cluster.peak()}


def batches(bench: Bench) -> None:
    with bench.cluster() as cluster:
        loader = Loader(cluster, bench.options)
        if not loader.rounds:
            bench.begin()
        for size in bench.options.sizes:
            if loader.transfers >= 2 * size:
                continue
            is_reached = loader.grow(size)
            bench.save("load", {"rounds": loader.rounds, "disk_too_short_for": None if is_reached else size})
            stage = size if is_reached else loader.transfers
            survey(bench, cluster, stage, loader.heights, {"transfers": loader.transfers} | loader.recent())
            if size in bench.options.verify_at:
                for name, job in (("verify", verify), ("export", export)):
                    bench.save(stage, {name: bench.results.attempt(name, partial(job, cluster))})
            if not is_reached:
                return


def hot(bench: Bench) -> None:
    bench.begin()
    with bench.cluster() as cluster:
        loader = Loader(cluster, bench.options, "hot")
        stage = bench.options.hot if loader.grow(bench.options.hot) else loader.transfers
        survey(bench, cluster, stage, loader.heights, {"transfers": loader.transfers} | loader.recent())


def long_reports(bench: Bench) -> None:
    bench.begin()
    # With two accounts, every transfer is a movement of both.
    options, attempt = argparse.Namespace(**vars(bench.options) | {"accounts": 2}), bench.results.attempt
    with bench.cluster() as cluster:
        loader = Loader(cluster, options)
        loader.grow(options.movements, paced=options.movements <= PACED_MOVEMENTS_MAX)
        # Waits for the index, and starts from the memory of an idle node.
        cluster.ctl("history", queries.SUBJECT, "--limit", 1, timeout_s=BACKFILL_TIMEOUT_S)
        cluster.restart()
        cluster.wait_for_gateway()
        bench.note("account", {"movements": loader.transfers})
        for name, measure in reports.pages(cluster, options.runs).items():
            bench.save("pages", {name: attempt(name, measure)})
        for name, measure in reports.long_reports(cluster, loader.transfers).items():
            bench.save("whole", {name: attempt(name, measure)})
        bench.save("concurrent", attempt("concurrent", partial(reports.concurrent, cluster, options.accounts)))


def payment_lists(bench: Bench) -> None:
    bench.begin()
    options, finished = bench.options, bench.options.listed // 5
    with bench.cluster(fresh=True) as cluster:
        open_accounts(cluster, options.accounts)
        lists.seed(cluster)
        views = lists.first_pages(cluster, options.runs)
        bench.tool("holds", cluster.dir / "n1.sock", "--count", finished, "--accounts", options.accounts)
        loader = Loader(cluster, options, "hot")
        loader.grow(options.listed)
        # Waits for the index.
        cluster.ctl("history", queries.SUBJECT, "--limit", 1, timeout_s=BACKFILL_TIMEOUT_S)
        bench.note("ledger", {"transfers": loader.transfers, "holds": finished})
        for view, filters in views.items():
            times = {query: bench.results.attempt(f"{view}, {query}", measure) for query, measure in filters.items()}
            bench.save("pages", {view: times})


def real_ledgers(bench: Bench) -> None:
    bench.begin()
    for payments in bench.options.payments:
        room = shutil.disk_usage(bench.directory).free - bench.options.reserve_gb * 1e9
        if payments * 2 * DISK_BYTES_PER_BLOCK > room:
            raise RuntimeError(f"the disk is too small for {payments:,} payments")
        real_ledger(bench, payments)


def real_ledger(bench: Bench, payments: int) -> None:
    """Both builds get the same directory, which each raises to its highest feature level."""
    options = bench.options
    clusters = {"new": bench.cluster("new", fresh=True)}
    shape = ["--payments", payments, "--accounts", options.accounts, "--hot", "--level", real.OLD_LEVEL]
    bench.tool("fill", clusters["new"].dir, *shape)
    if options.old:
        clusters["old"] = bench.cluster("old", old=True, fresh=True)
        shutil.copytree(clusters["new"].dir, clusters["old"].dir)
    with ExitStack() as stack:
        # So that the first scrub and the compression end before the measurements begin.
        stack.enter_context(patch.dict(os.environ, RAFTBANKD_STORAGE__SCRUB_MIB_PER_S="1000"))
        for cluster in clusters.values():
            stack.enter_context(cluster)
            real.settle(cluster)
        figures = {name: real.sizes(cluster, payments) for name, cluster in clusters.items()}
        bench.note(payments, figures | {"payments": payments, "turnover_s": real.turnovers(clusters["new"])})
        for key, measure in real.MEASURES.items():
            values: dict[str, list[float]] = {name: [] for name in clusters}
            for number in range(1 if key == "join_s" else options.runs):
                for name in list(clusters)[:: -1 if number % 2 else 1]:
                    values[name].append(measure(clusters[name]))
            say(f"  {key}: {values}")
            for name in clusters:
                figures[name][key] = spread(values[name])["median"]
            bench.save(payments, figures)


def compare_rates(bench: Bench, new: Cluster, old: Cluster) -> None:
    loaders = {"new": Loader(new, bench.options), "old": Loader(old, bench.options)}
    rates: dict[str, list[float]] = {"new": [], "old": []}
    for number in range(bench.options.runs):
        for name in ("old", "new") if number % 2 else ("new", "old"):
            rates[name].append(loaders[name].round(bench.options.seconds))
        ratios = [ours / theirs for ours, theirs in zip(rates["new"], rates["old"])]
        bench.note("rounds", {name: spread(values) for name, values in (rates | {"ratio": ratios}).items()})


def rate(bench: Bench) -> None:
    bench.begin()
    with bench.cluster("new", fresh=True) as new, bench.cluster("old", old=True, fresh=True) as old:
        compare_rates(bench, new, old)


def blinding(bench: Bench) -> None:
    bench.begin()
    with bench.cluster("new", fresh=True, level=3) as new, bench.cluster("old", fresh=True, level=2) as old:
        compare_rates(bench, new, old)
    count, members = bench.options.many_accounts[0], bench.options.members
    with bench.cluster(fresh=True, level=2) as cluster:
        open_accounts(cluster, count)
        # A single node cannot lose an election.
        for number in range(2, members + 1):
            say(f"  n{number} joins")
            cluster.add(f"n{number}")
        term = cluster.ctl("status")["term"]
        with cluster.payments(min(count, bench.options.accounts), BACKGROUND_PAYMENTS_PER_S) as payments:
            begun = time.monotonic()
            cluster.ctl("upgrade", "finalize")
            # A follower may not have applied the new level yet.
            while (status := cluster.ctl("upgrade"))["level"] < 3 or "blinded_percent" in status:
                if time.monotonic() > begun + BACKFILL_TIMEOUT_S:
                    raise RuntimeError(f"the backfill has not ended after {BACKFILL_TIMEOUT_S} s")
                time.sleep(0.2)
            figures = {"accounts": count, "members": members, "seconds": time.monotonic() - begun}
        bench.note("backfill", figures | {"payments": payments, "elections": cluster.ctl("status")["term"] - term})


def small(bench: Bench) -> None:
    bench.begin()
    with bench.cluster(fresh=True) as cluster:
        load = ["--accounts", 1_000, "--rate", 2_000, "--seconds", bench.options.seconds]
        report = cluster.ctl("bench", "--yes", *load)
        cluster.ctl("statement", queries.SUBJECT)
        transfers = report["transfers"] + round(report["rate"] * report["warm_up_seconds"])
        figures = {"accounts": report["accounts"], "transfers": transfers, "resident_bytes": cluster.resident()}
        bench.note("idle", figures | {"peak_bytes": cluster.peak()} | starts(bench, cluster))


def open_accounts(cluster: Cluster, accounts: int) -> None:
    """`bankctl bench` opens its accounts before it reads."""
    load = ["--mode", "read", "--rate", 1, "--seconds", 1]
    cluster.ctl("bench", "--yes", "--accounts", accounts, *load, timeout_s=1800)


def holds(bench: Bench) -> None:
    bench.begin()
    # The first quarter fills the caches, which would otherwise count as memory per hold.
    total, accounts = bench.options.holds, bench.options.accounts
    with bench.cluster(fresh=True) as cluster:
        open_accounts(cluster, accounts)
        done = 0
        for stage, count in (("warm", total // 4), ("posted", total)):
            begun = time.monotonic()
            bench.tool("holds", cluster.dir / "n1.sock", "--count", count - done, "--accounts", accounts)
            figures = {"holds": count, "rate": (count - done) / (time.monotonic() - begun)}
            figures |= {"resident_bytes": cluster.resident(), "peak_bytes": cluster.peak()}
            bench.note(stage, figures | {"disk_bytes": cluster.disk()} | starts(bench, cluster))
            done = count


def metadata(bench: Bench) -> None:
    bench.begin()
    count, runs = bench.options.orders, bench.options.runs
    with bench.cluster(fresh=True) as cluster:
        open_accounts(cluster, bench.options.accounts)
        begun = time.monotonic()
        bench.tool("orders", cluster.dir / "n1.sock", "--count", count, "--accounts", bench.options.accounts)
        figures = {"transfers": count, "rate": count / (time.monotonic() - begun), "disk_bytes": cluster.disk()}
        cluster.restart()
        for offset, (name, more) in enumerate((("unique_s", []), ("with_common_s", ["--meta", "channel=web"]))):
            orders = [(count * (run + 1) // (runs + 1) + offset * 10_000) % count for run in range(runs)]
            found = [queries.timed(cluster, "find", *more, "--meta", f"order={n}", rows="payments") for n in orders]
            if any(rows != 1 for _, rows in found):
                raise RuntimeError(f"a search for one order did not find exactly one: {found}")
            figures[name] = spread(seconds for seconds, _ in found)
        bench.note("first", figures)


def many_accounts(bench: Bench) -> None:
    bench.begin()
    with bench.cluster(fresh=True) as cluster:
        for count in bench.options.many_accounts:
            open_accounts(cluster, count)
            figures = {"accounts": count, "resident_bytes": cluster.resident()}
            bench.note(count, figures | {"start_s": spread([cluster.restart() for _ in range(bench.options.runs)])})
        # A single node cannot lose an election.
        for number in range(2, bench.options.members + 1):
            say(f"  n{number} joins")
            cluster.add(f"n{number}")
        cluster.wait_for_gateway()
        count, term, pages = bench.options.many_accounts[-1], cluster.ctl("status")["term"], []
        for number in range(5):
            begun = time.monotonic()
            with cluster.get(f"/v1/accounts?limit=1000&after=bench:{count * number // 5:07}") as response:
                response.read()
            pages.append(time.monotonic() - begun)
        bench.note("listing", {"accounts": count, "members": bench.options.members, "page_s": spread(pages)})
        with cluster.payments(bench.options.accounts, BACKGROUND_PAYMENTS_PER_S) as payments:
            listing = cluster.stream("accounts")
        bench.note("listing", listing | {"payments": payments, "elections": cluster.ctl("status")["term"] - term})


def attest(bench: Bench) -> None:
    bench.begin()
    count, members = bench.options.many_accounts[-1], bench.options.members
    with bench.cluster(fresh=True) as cluster:
        open_accounts(cluster, count)
        for number in range(2, members + 1):
            say(f"  n{number} joins")
            cluster.add(f"n{number}")
        cluster.wait_for_gateway()
        term, times, proofs = cluster.ctl("status")["term"], [], []
        with cluster.payments(min(count, bench.options.accounts), BACKGROUND_PAYMENTS_PER_S) as payments:
            for _ in range(bench.options.runs):
                # Outlasts the leader's pause, which would otherwise be measured.
                time.sleep(0.1 + count / 3e6)
                begun = time.monotonic()
                attested = cluster.ctl("attest", "bench:")
                times.append(time.monotonic() - begun)
            with ThreadPoolExecutor(ATTESTERS) as pool:
                list(pool.map(lambda _: cluster.ctl("attest", "bench:"), range(2 * ATTESTERS)))
            for number in range(1 + bench.options.runs):
                name, begun = f"bench:{count * number // (1 + bench.options.runs):07}", time.monotonic()
                with cluster.get(f"/v1/accounts/{name}/proof?at={attested['as_of']}") as response:
                    response.read()
                proofs.append(time.monotonic() - begun)
        if (counted := attested["totals"][0]["accounts"]) != count:
            raise RuntimeError(f"{counted:,} of {count:,} accounts were attested")
        figures = {"accounts": count, "members": members, "attest_s": spread(times), "payments": payments}
        figures |= {"first_proof_s": proofs[0], "further_proof_s": spread(proofs[1:])}
        bench.note("load", figures | {"elections": cluster.ctl("status")["term"] - term})


def join(bench: Bench) -> None:
    bench.begin()
    with bench.cluster("hot") as cluster:
        loader = Loader(cluster, bench.options, "hot")
        loader.grow(bench.options.hot)
        # The first one joins a single voter. Only from the second on can a stalled leader be replaced.
        for _ in range(bench.options.joins):
            status = cluster.ctl("status")
            voters = len(status["members"])
            node = f"n{voters + 1}"
            cluster.reset_peak()
            with cluster.payments(bench.options.accounts, BACKGROUND_PAYMENTS_PER_S) as payments:
                begun = time.monotonic()
                cluster.add(node)
                seconds = time.monotonic() - begun
            figures = {"voters": voters, "transfers": loader.transfers, "seconds": seconds, "payments": payments}
            figures |= {"rate": loader.transfers / seconds, "elections": cluster.ctl("status")["term"] - status["term"]}
            bench.note(node, figures | {"peak_bytes": cluster.peak(node), "first_peak_bytes": cluster.peak()})


def backup_and_restore(bench: Bench) -> None:
    bench.begin()
    directory, restored = bench.directory / "backup", bench.directory / "restored"
    for leftover in (directory, restored):
        shutil.rmtree(leftover, ignore_errors=True)
    with bench.cluster("hot") as cluster:
        loader = Loader(cluster, bench.options, "hot")
        loader.grow(bench.options.hot)
        figures = backup.take(cluster, directory, bench.options.accounts, BACKGROUND_PAYMENTS_PER_S)
    figures["restore"] = backup.restore(bench.programs, directory, restored)
    bench.note("first", figures | {"transfers": loader.transfers})


def convert(bench: Bench) -> None:
    bench.begin()
    with bench.cluster(old=True, fresh=True) as old:
        loader = Loader(old, bench.options)
        loader.grow(bench.options.convert)
        probe, head = queries.probes(old, loader.heights, 1)[0], old.ctl("status")["head"]
    disk = old.disk()
    with bench.cluster() as new:
        figures = {"transfers": loader.transfers, "seconds": new.first_start_s, "peak_bytes": new.peak()}
        bench.note("first", figures | {"old_disk_bytes": disk, "disk_bytes": new.disk()})
        if new.ctl("status")["head"] != head:
            raise RuntimeError("the conversion changed the head of the chain")
        queries.retry(new, probe)
        bench.note("first", starts(bench, new))


ALL: dict[str, Callable[[Bench], None]] = {
    "real": real_ledgers,
    "small": small,
    "rate": rate,
    "blinding": blinding,
    "batches": batches,
    "hot": hot,
    "join": join,
    "backup": backup_and_restore,
    "reports": long_reports,
    "lists": payment_lists,
    "holds": holds,
    "metadata": metadata,
    "accounts": many_accounts,
    "attest": attest,
    "convert": convert,
}
NEED_OLD = {"rate", "convert"}
