//! The offline ledger generator, and the benchmark `tests/bench/age` at tiny sizes.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_ledger::LEVEL_MAX;
use raftbank_store::{Expected, SledStore};
use raftbank_tests::binaries::program;
use raftbank_tests::fill::{Options, fill};
use serde_json::Value;

fn in_tests(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Runs the benchmark, and returns the tables that it prints.
fn age(configure: impl FnOnce(&mut Command) -> &mut Command) -> Result<String> {
    let output = configure(Command::new("python3").arg(in_tests("bench/age"))).output().context("python3")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn generated_ledger_has_one_block_per_payment() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let made =
        fill(dir.path(), Options { payments: 1_100, accounts: 10, days: 11, hot: true, level: LEVEL_MAX }, |_| ())?;
    assert_eq!((made.blocks, made.requests), (1_101, 1_120));
    let data = dir.path().join("n1");
    let meta = SledStore::meta(&data)?;
    let (_store, _, opened) = SledStore::open(&data, &Expected { cluster_id: meta.cluster_id, node: meta.node })?;
    let state = opened.state;
    // A hundred blocks a day, up to 2025-01-01.
    assert_eq!((state.tip().height, state.tip().time_ms), (1_101, 1_735_689_600_000 - 864_000));
    Ok(())
}

#[test]
#[ignore = "a benchmark of two minutes"]
fn extended_every_part_runs_at_a_tiny_size() -> Result<()> {
    let dir = tempfile::tempdir()?;
    // The programs under test are in the same directory as `raftbank-tests`.
    program("bankctl")?;
    let programs = Path::new(env!("CARGO_BIN_EXE_raftbank-tests")).parent().context("a directory")?;
    let sizes = "--sizes 1e3 --verify-at 1e3 --accounts 50 --batch 100 --payments 300 --hot 1e3 --holds 400 \
                 --movements 1e3 --listed 1e3 --orders 1e3 --many-accounts 200,400 --runs 1 --seconds 1 --reserve-gb 0";
    let tables =
        age(|command| command.args(sizes.split_whitespace()).arg("--from").arg(programs).arg("--out").arg(dir.path()))?;
    let results: Value = serde_json::from_slice(&std::fs::read(dir.path().join("age.json"))?)?;
    let figures = [
        "/batches/1000/rate",
        "/batches/1000/start_s/median",
        "/batches/1000/queries/history/rows",
        "/batches/1000/verify/peak_bytes",
        "/real/300/new/rebuild_s",
        "/hot/1000/queries/events/rows",
        "/holds/posted/holds",
        "/accounts/listing/page_s/median",
        "/small/idle/resident_bytes",
        "/join/n3/rate",
    ];
    for figure in figures {
        let value = results.pointer(figure).and_then(Value::as_f64);
        ensure!(value.is_some_and(|value| value > 0.0), "{figure}: {results}");
    }
    let movements = results.pointer("/reports/account/movements").and_then(Value::as_u64).context("movements")?;
    ensure!((1_000..10_000).contains(&movements), "{movements} movements instead of about 1,000");
    // The benchmark infers the number of transfers from their ids; `verify` counts them.
    let count =
        |name: &str| results.pointer(&format!("/batches/1000/{name}")).and_then(Value::as_u64).context("a count");
    let counted = count("transfers")? + count("payments/alone/transfers")? + count("payments/beside/transfers")?;
    let others = count("verify/requests")?.checked_sub(counted).context("more transfers than requests")?;
    // Two for each account, two warm-ups of 200 payments, and what was in flight at the end of each.
    ensure!((100..700).contains(&others), "{others} requests besides the transfers");
    ensure!(tables.contains("| Resident memory"), "{tables}");
    Ok(())
}

#[test]
fn documented_plot_matches_its_results() -> Result<()> {
    if !raftbank_tests::has_python("drawing the plot") {
        return Ok(());
    }
    let docs = in_tests("../docs/plots");
    let dir = tempfile::tempdir()?;
    std::fs::copy(docs.join("age.json"), dir.path().join("age.json")).context("docs/plots/age.json")?;
    age(|command| command.arg("--report").arg("--out").arg(dir.path()))?;
    let is_current = std::fs::read(dir.path().join("age.svg"))? == std::fs::read(docs.join("age.svg"))?;
    ensure!(is_current, "redraw docs/plots/age.svg with `tests/bench/age --report`");
    Ok(())
}
