//! Payment files against a running node: which rows are paid, and in how much memory.

use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use raftbank_ledger::Day;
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
#[ignore = "slow, guards a guarantee"]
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
        let printed = run(&edited, 3)?;
        ensure!(printed.contains(&format!("line {line}: dec:{line} was committed")), "{edited:?}: {printed}");
        ensure!(printed.contains("id column") && ledger.balance("alice")? == "99960.00", "{printed}");
    }
    // Another spelling of the same rows, and one more at the end.
    let printed = run("From;To;Amount\nalice;bob;10,00\nalice;bob;10\nalice;shop;20\nalice;nobody;1\n", 3)?;
    ensure!(printed.contains("1 refused") && printed.contains("3 duplicates"), "{printed}");
    // As advised: paid rows keep their ids wherever they move, and the corrected row gets a new one.
    let printed = run("alice,shop,1,fix\nalice,shop,20,dec:4\nalice,bob,10,dec:2\nalice,bob,10,dec:3\n", 0)?;
    ensure!(printed.contains("1 committed") && ledger.balance("alice")? == "99959.00", "{printed}");

    // The only recorded line is 1,000 lines past the end of the edited file.
    ledger.run("transfer --batch - --id-prefix far", &format!("{}alice,bob,1\n", "\n".repeat(1_000)), 0)?;
    ensure!(ledger.run("transfer --batch - --id-prefix far", "alice,bob,1\n", 3)?.contains("far:1001"));
    ensure!(ledger.balance("alice")? == "99958.00");
    Ok(())
}

#[test]
fn dry_run_shows_rows_and_totals_and_an_ambiguous_file_pays_nothing() -> Result<()> {
    let ledger = Ledger::start()?;
    let file = "From;To;Amount;Currency;Date;Dept\nalice;bob;1.250,50;EUR;30.11.2024;x\nkim;lee;2;USD;;y\n";
    let printed = ledger.run("-o jsonl transfer --batch - --id-prefix d --dry-run", file, 0)?;
    let objects: Vec<Value> = printed.lines().map_while(|line| serde_json::from_str(line).ok()).collect();
    let first = json!({
        "schema": 1, "line": 2, "id": "d:2", "from": "alice", "to": "bob", "amount": "1250.50", "asset": "EUR",
        "memo": "", "date": "2024-11-30", "recorded": false,
    });
    let totals = json!({ "schema": 1, "dry_run": true, "transfers": 2, "totals": { "EUR": "1250.50", "USD": "2.00" } });
    ensure!(objects.len() == 3 && objects[0] == first && objects[2] == totals, "{printed}");
    ensure!(printed.contains("note: ignored columns: \"Dept\""), "{printed}");
    ensure!(ledger.run("linked - --dry-run", file, 0)?.contains("2 transfers of 1250.50 EUR and 2.00 USD"));
    ledger.run("transfer alice bob 1 --no-quotes", "", 2)?;
    for command in ["transfer --batch - --id-prefix e", "linked -"] {
        for (file, cause) in [
            ("alice,bob,5\nalice,bob,1,250.00\n", "line 2: \"1,250.00\" has two readings"),
            ("from,to,amount,memo\nalice,bob,1,\"rent\nalice,bob,2\n", "line 2: a quote is never closed"),
            ("alice;bob;12,375\nalice;shop;20\n", "line 1: the amount 12,375 has too many decimals"),
            ("alice,,\nalice,bob,5\nalice,shop,5\n", "line 1: alice is an account"),
            ("alice,bob,5\nalice,bob,5,USD\n", "line 2: \"USD\" looks like a currency"),
            (
                "from,to,amount,asset\nalice,bob,5,EUR\nalice,kim,5,EUR\n",
                "line 3: the row is in \"EUR\", but the account kim",
            ),
        ] {
            let printed = ledger.run(command, file, 2)?;
            ensure!(printed.contains(cause), "{command}: {printed}");
        }
    }
    let payers = "source,destination,amount\nshop,bob,1.00\nshop,bob,2.00\n";
    ensure!(ledger.run("linked - --from alice", payers, 2)?.contains("\"source\" may hold a party"));
    ledger.run("linked - --from alice --dry-run --ignore-column source", payers, 0)?;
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

#[test]
fn refused_rows_name_their_accounts() -> Result<()> {
    let ledger = Ledger::start()?;
    for command in ["open gone --asset EUR", "close gone"] {
        ledger.run(command, "", 0)?;
    }
    // The last rows are in a second frame.
    let file = "alice,nobody,1\n".repeat(1_000) + "alice,bob,1\nshop,alice,99999\nalice,gone,1\n";
    let expected = [vec![json!("nobody"); 1_000], vec![Value::Null, json!("shop"), json!("gone")]].concat();
    for is_rerun in [false, true] {
        let printed = ledger.run("-o jsonl transfer --batch - --id-prefix r", &file, 3)?;
        let rows: Vec<_> = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).collect();
        ensure!(rows.iter().map(|row| &row["account"]).eq(&expected), "{printed}");
        ensure!(rows.iter().all(|row| row["duplicate"] == is_rerun), "{printed}");
    }
    let text = ledger.run("transfer --batch - --id-prefix t", "alice,nobody,1\n", 3)?;
    ensure!(text.contains("     1  t:1  unknown_account: the account does not exist: nobody\n"), "{text}");
    let csv = ledger.run("-o csv transfer --batch - --id-prefix t", "alice,nobody,1\n", 3)?;
    ensure!(csv.contains("unknown_account") && !csv.contains("nobody"), "the columns are fixed: {csv}");
    Ok(())
}

#[test]
fn a_dry_run_warns_of_every_refusal_that_does_not_depend_on_balances() -> Result<()> {
    let ledger = Ledger::start()?;
    for command in ["period close 2024-11-30", "freeze shop", "open gone --asset EUR", "close gone"] {
        ledger.run(command, "", 0)?;
    }
    ledger.run("transfer alice bob 1 --id used", "", 0)?;
    ledger.run("transfer alice bob 2 --id paid", "", 0)?;
    ledger.run("transfer bob alice 500 --id failed", "", 3)?;
    let rows = [
        ("bob,alice,900.00,poor,", ""),
        ("shop,bob,900.00,r1,", "account_frozen"),
        ("alice,gone,1.00,r2,", "account_closed"),
        ("alice,alice,1.00,r3,", "same_account"),
        ("alice,kim,1.00,r4,", "asset_mismatch"),
        ("alice,nobody,1.00,r5,", "unknown_account"),
        ("alice,ghost,1.00,r6,", "unknown_account"),
        ("alice,bob,1.00,r7,2024-11-30", "period_closed"),
        ("alice,bob,1.00,r8,2024-12-01", ""),
        ("alice,bob,7.00,r8,", "id_reused"),
        ("alice,bob,7.00,used,", "id_reused"),
        ("alice,bob,2.00,paid,", ""),
        ("bob,alice,500.00,failed,", "insufficient_funds"),
    ];
    let check = |command: &str, rows: &[(&str, &str)]| {
        let file = rows.iter().fold("from,to,amount,id,date\n".to_owned(), |file, (row, _)| file + row + "\n");
        let printed = ledger.run(command, &file, 0)?;
        for (line, (_, code)) in (2..).zip(rows) {
            let warning = printed.lines().find(|text| text.starts_with(&format!("warning: line {line}: ")));
            let found =
                warning.and_then(|text| text.rsplit_once('(')).map_or("", |(_, code)| code.trim_end_matches(')'));
            ensure!(found == *code, "line {line}: {printed}");
        }
        Ok(printed)
    };
    let printed = check("transfer --batch - --dry-run --allow repeated-ids", &rows)?;
    ensure!(
        printed.contains("there is no account ghost") && printed.contains("2.00 EUR  (already recorded"),
        "{printed}"
    );
    for (account, code) in [("shop", "account_frozen"), ("gone", "account_closed")] {
        ensure!(printed.contains(&format!(": {account}, so the ledger will refuse this row ({code})")), "{printed}");
    }
    let printed = check("linked - --dry-run --id used", &rows[..7])?;
    ensure!(printed.contains("would be refused now (id_reused)"), "{printed}");
    ensure!(ledger.balance("alice")? == "99997.00");
    Ok(())
}

#[test]
fn a_row_is_not_paid_again_when_its_id_has_lost_its_zeros() -> Result<()> {
    let ledger = Ledger::start()?;
    let run = |flags: &str, rows: &str, exit_code| {
        ledger.run(
            &format!("transfer --batch - --from alice --allow numeric-ids{flags}"),
            &format!("to,amount,id\n{rows}"),
            exit_code,
        )
    };
    run("", "bob,120.50,000417\nbob,1.50,9\n", 0)?;
    for (rows, twin) in [("bob,120.5,417\n", "000417"), ("bob,120.5,0417\n", "000417"), ("bob,1.50,009\n", "9")] {
        let printed = run("", &format!("shop,1.50,1\n{rows}"), 3)?;
        ensure!(printed.contains(&format!("line 3: this payment was already made under the id {twin},")), "{printed}");
    }
    // The paid row is not among the first, and no option is given.
    let others: String = (1..=151).map(|id| format!("alice,shop,1.50,{id}\n")).collect();
    ensure!(ledger.run("transfer --batch -", &(others + "alice,bob,120.5,417\n"), 3)?.contains("000417"));
    ensure!(ledger.balance("alice")? == "99878.00");
    // Another payment may have the number, and so may this one on request. It is then a duplicate of itself.
    run("", "shop,120.50,0417\n", 0)?;
    run(" --allow repadded-ids", "bob,120.5,417\n", 0)?;
    ensure!(run("", "bob,120.5,417\n", 0)?.contains("1 duplicate"));
    ensure!(ledger.balance("alice")? == "99637.00");
    Ok(())
}

#[test]
fn doubtful_file_pays_nothing_until_an_option_settles_it_and_a_rerun_needs_none() -> Result<()> {
    let ledger = Ledger::start()?;
    let far = Day::of(raftbank_os::time::now_ms() + 100 * 86_400_000);
    let dated = format!("from,to,amount,id,date\nalice,bob,1.00,far,{far}\n");
    for (file, cause, option) in [
        ("from,to,amount,id\nalice,bob,1,250\n", "or the amount 1250.00", "--allow number-after-amount"),
        ("from,to,amount,id,Status\nalice,bob,1,s,cancelled\n", "may hold a state", "--ignore-column Status"),
        ("alice,bob,1.00,000417\n", "keep every id as it is", "--allow numeric-ids"),
        (&dated, "90 days ahead", "--allow far-dates"),
    ] {
        let before = ledger.balance("alice")?;
        for command in ["transfer --batch -", "transfer --batch - --dry-run"] {
            let printed = ledger.run(command, file, 2)?;
            ensure!(printed.contains(cause), "{printed}");
        }
        ensure!(ledger.balance("alice")? == before);
        ensure!(ledger.run(&format!("transfer --batch - {option}"), file, 0)?.contains("1 committed"));
        ensure!(ledger.run("transfer --batch -", file, 0)?.contains("1 duplicate"));
    }
    let linked = format!("linked - --id later --date {far}");
    for (option, exit_code) in [("", 2), (" --allow far-dates", 0), ("", 0)] {
        ledger.run(&format!("{linked}{option}"), "alice,bob,1\nalice,shop,1\n", exit_code)?;
    }
    ensure!(ledger.balance("alice")? == "99994.00");
    Ok(())
}

#[test]
fn linked_needs_an_id_if_the_file_has_an_id_column() -> Result<()> {
    let ledger = Ledger::start()?;
    let file = "from,to,amount,id\nalice,bob,1.00,a\nalice,shop,2.00,b\n";
    ensure!(ledger.run("linked -", file, 2)?.contains("--id ID"));
    for command in ["linked - --dry-run", "linked - --id both", "linked - --id both"] {
        ledger.run(command, file, 0)?;
    }
    ensure!(ledger.balance("alice")? == "99997.00");
    Ok(())
}

#[test]
fn excel_output_protects_an_id_that_looks_like_a_date() -> Result<()> {
    let ledger = Ledger::start()?;
    ledger.run("transfer alice bob 1 --id MAR-1", "", 0)?;
    ensure!(ledger.run("-o csv --excel statement bob", "", 0)?.contains(",'MAR-1,"));
    ensure!(ledger.run("-o csv statement bob", "", 0)?.contains(",MAR-1,"));
    Ok(())
}

/// Pays `rows` rows with the heap limited to `heap_kib`.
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
#[ignore = "slow"]
fn rows_are_not_kept_in_memory() -> Result<()> {
    // At the 950 bytes a row that 0.2.0 took, these need 19 MB.
    pays_within(20_000, "", 14_000)
}

#[test]
#[ignore = "takes minutes without optimisation"]
fn extended_a_million_rows_take_less_than_200_mb() -> Result<()> {
    pays_within(1_000_000, &"m".repeat(240), 195_000)
}

#[test]
fn bench_runs_on_a_ledger_with_assets() -> Result<()> {
    let ledger = Ledger::start()?;
    // 0.2.0 left a refusal under this id.
    ledger.run("transfer alice nobody 1 --id bench-open-0000000", "", 3)?;
    ledger.run("bench --yes --accounts 2 --clients 1 --seconds 1 --rate 20", "", 0)?;
    ensure!(ledger.balance("world:EUR")? == "-20100002.00");
    Ok(())
}

#[test]
fn a_rerun_says_what_is_paid_already() -> Result<()> {
    let ledger = Ledger::start()?;
    let file = "from,to,amount,id,memo\nalice,bob,1,a,tpyo\nshop,bob,90,b,\n";
    let linked = "alice,bob,3\nalice,shop,4\n";
    let edited = file.replace("tpyo", "typo");
    for (command, input, exit_code, phrases) in [
        ("transfer --batch - --dry-run", file, 0, &["balances were not checked"][..]),
        ("transfer --batch -", file, 3, &["paid so far: 1.00 EUR, of 91.00 EUR"]),
        ("transfer --batch - --dry-run", &edited, 0, &["may be paid already"]),
        ("transfer --batch -", &edited, 3, &["a new id could pay twice", "may be paid already"]),
        ("transfer alice bob 1 --id a", "", 3, &["a new id could pay twice", "bankctl show"]),
        ("linked - --id both", linked, 0, &["committed"]),
        ("linked - --id both --dry-run", linked, 0, &["(already recorded", "both is paid already"]),
        ("refund absent --dry-run", "", 3, &["nothing was refunded"]),
    ] {
        let printed = ledger.run(command, input, exit_code)?;
        ensure!(phrases.iter().all(|phrase| printed.contains(phrase)), "{command}: {printed}");
    }
    Ok(())
}
