//! Payment files against a running node: what moves, what does not, and what it costs.

use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_tests::binaries::program;
use raftbank_tests::ctl::{Ctl, DevUp};
use serde_json::{Value, json};

struct Ledger {
    ctl: Ctl,
    up: DevUp,
    _dir: tempfile::TempDir,
}

impl Ledger {
    fn start() -> Result<Self> {
        let dir = tempfile::tempdir()?;
        let accounts = "alice:100000:EUR,bob:1:EUR,shop:1:EUR,kim:100:USD,lee:1:USD";
        let flags = ["-n", "1", "--asset", "EUR", "--asset", "USD", "--accounts", accounts];
        let up = DevUp::start(&dir.path().join("bank"), &flags)?;
        Ok(Self { ctl: up.ctl("n1"), up, _dir: dir })
    }

    /// Runs a command on a file, checks its exit code, and returns all that it printed.
    fn run(&self, command: &str, file: &str, exit_code: i32) -> Result<String> {
        let output = self.ctl.run_with(&command.split(' ').collect::<Vec<_>>(), file.as_bytes())?;
        ensure!(output.status.code() == Some(exit_code), "{command}: {output:?}");
        Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
    }

    fn balance(&self, account: &str) -> Result<String> {
        Ok(self.ctl.json(&["balance", account])?["balance"].as_str().context("a balance")?.to_owned())
    }
}

#[test]
fn an_edited_file_is_not_paid_twice_under_the_same_prefix() -> Result<()> {
    let ledger = Ledger::start()?;
    let run = |file: &str, exit_code| ledger.run("transfer --batch - --id-prefix dec", file, exit_code);
    let first = "from,to,amount\nalice,bob,10\nalice,bob,10\nalice,shop,20\n";
    ensure!(run(first, 0)?.contains("3 committed"), "identical rows are separate payments");
    let again = run(first, 0)?;
    ensure!(again.contains("0 committed") && again.contains("3 duplicates"), "{again}");
    for (edited, line) in [
        ("from,to,amount\nalice,shop,5\nalice,bob,10\nalice,bob,10\nalice,shop,20\n".to_owned(), 2),
        (first.replace("amount\n", "amount\n\n"), 2),
        (first.replace("amount\n", &format!("amount{}", "\n".repeat(50))), 2),
        (first.replace("from,to,amount\n", ""), 3),
        (first.replace("alice,shop,20\n", ""), 4),
        (first.replace("20", "21"), 4),
        ("from,to,amount,id\nalice,bob,10,a\nalice,bob,10,b\nalice,shop,20,c\n".to_owned(), 2),
    ] {
        let said = run(&edited, 3)?;
        ensure!(said.contains(&format!("line {line}: dec:{line} was committed")), "{edited:?}: {said}");
        ensure!(said.contains("id column") && ledger.balance("alice")? == "99960.00", "{said}");
    }
    // Another spelling of the same rows, and one more at the end.
    let said = run("From;To;Amount\nalice;bob;10,00\nalice;bob;10\nalice;shop;20\nalice;nobody;1\n", 3)?;
    ensure!(said.contains("1 refused") && said.contains("3 duplicates"), "{said}");
    // As advised: paid rows keep their ids wherever they move, and the corrected row gets a new one.
    let said = run("alice,shop,1,fix\nalice,shop,20,dec:4\nalice,bob,10,dec:2\nalice,bob,10,dec:3\n", 0)?;
    ensure!(said.contains("1 committed") && ledger.balance("alice")? == "99959.00", "{said}");

    // The only recorded line is 1,000 lines past the end of the edited file.
    ledger.run("transfer --batch - --id-prefix far", &format!("{}alice,bob,1\n", "\n".repeat(1_000)), 0)?;
    ensure!(ledger.run("transfer --batch - --id-prefix far", "alice,bob,1\n", 3)?.contains("far:1001"));
    ensure!(ledger.balance("alice")? == "99958.00");
    Ok(())
}

#[test]
fn a_dry_run_shows_rows_and_totals_and_doubt_pays_nothing() -> Result<()> {
    let ledger = Ledger::start()?;
    let file = "From;To;Amount;Currency;Date;Dept\nalice;bob;1.250,50;EUR;30.11.2024;x\nkim;lee;2;USD;;y\n";
    let said = ledger.run("-o jsonl transfer --batch - --id-prefix d --dry-run", file, 0)?;
    let objects: Vec<Value> = said.lines().map_while(|line| serde_json::from_str(line).ok()).collect();
    let first = json!({
        "schema": 1, "line": 2, "id": "d:2", "from": "alice", "to": "bob", "amount": "1250.50", "asset": "EUR",
        "memo": "", "date": "2024-11-30", "recorded": false,
    });
    let totals = json!({ "schema": 1, "dry_run": true, "transfers": 2, "totals": { "EUR": "1250.50", "USD": "2.00" } });
    ensure!(objects.len() == 3 && objects[0] == first && objects[2] == totals, "{said}");
    ensure!(said.contains("warning: ignored columns: \"Dept\""), "{said}");
    ensure!(ledger.run("linked - --dry-run", file, 0)?.contains("2 transfers of 1250.50 EUR and 2.00 USD"));
    ledger.run("transfer alice bob 1 --no-quotes", "", 2)?;
    for command in ["transfer --batch - --id-prefix e", "linked -"] {
        for (file, cause) in [
            ("alice,bob,5\nalice,bob,1,250.00\n", "line 2: \"1,250.00\" looks like one amount"),
            ("from,to,amount,memo\nalice,bob,1,\"rent\nalice,bob,2\n", "line 2: a quote is never closed"),
            ("alice,bob,5\nalice,bob,5,USD\n", "line 2: \"USD\" looks like a currency"),
            (
                "from,to,amount,asset\nalice,bob,5,EUR\nalice,kim,5,EUR\n",
                "line 3: the row is in \"EUR\", but the account kim",
            ),
        ] {
            let said = ledger.run(command, file, 2)?;
            ensure!(said.contains(cause), "{command}: {said}");
        }
    }
    let two_dates = "from,to,amount,date\nalice,bob,1,2024-01-01\nalice,bob,1,2024-01-02\n";
    ensure!(ledger.run("linked -", two_dates, 2)?.contains("line 3: linked transfers share one value date"));
    ensure!(ledger.run("linked -", "alice,bob,1\n", 2)?.contains("at least 2 transfers"));
    ensure!(ledger.run("transfer --batch -", "", 0)?.contains("warning: the file contains no payments"));
    ensure!(ledger.balance("alice")? == "100000.00");

    ledger.run("linked - --id both", file, 0)?;
    ensure!(ledger.balance("bob")? == "1251.50" && ledger.balance("lee")? == "3.00");
    ensure!(ledger.ctl.json(&["balance", "bob", "--at", "2024-11-30"])?["balance"] == "1250.50", "the date counts");
    Ok(())
}

/// Sends so many rows with this much heap at most.
fn pays_within(rows: usize, memo: &str, heap_kib: usize) -> Result<()> {
    let ledger = Ledger::start()?;
    let mut file = String::new();
    for _ in 0..rows {
        writeln!(file, "alice,bob,0.01,,{memo}")?;
    }
    std::fs::write(ledger.ctl.file("rows.csv"), file)?;
    let script = format!(
        "ulimit -d {heap_kib}; exec \"$0\" --socket n1.sock --timeout 120s transfer --batch rows.csv \
                          --id-prefix big >/dev/null"
    );
    let output =
        Command::new("sh").args(["-c", &script]).arg(program("bankctl")?).current_dir(&ledger.up.dir).output()?;
    ensure!(String::from_utf8_lossy(&output.stderr).contains(&format!("{rows} committed")), "{output:?}");
    Ok(())
}

#[test]
fn rows_are_not_kept_in_memory() -> Result<()> {
    // At the 950 bytes a row that 11ab487 took, these need 19 MB.
    pays_within(20_000, "", 14_000)
}

#[test]
#[ignore = "takes minutes without optimisation"]
fn a_million_rows_take_less_than_200_mb() -> Result<()> {
    pays_within(1_000_000, &"m".repeat(240), 195_000)
}

#[test]
fn bench_runs_on_a_ledger_with_assets() -> Result<()> {
    let ledger = Ledger::start()?;
    // 11ab487 left a refusal under this id.
    ledger.run("transfer alice nobody 1 --id bench-open-0000000", "", 3)?;
    ledger.run("bench --yes --accounts 2 --clients 1 --seconds 1 --rate 20", "", 0)?;
    ensure!(ledger.balance("world:EUR")? == "-20100002.00");
    Ok(())
}
