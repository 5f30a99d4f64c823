//! Closing a year: the guide, and the warning about backdated sweeps.

use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::DevUp;
use raftbank_tests::terminal::Terminal;

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

#[test]
fn the_guide_prints_what_it_shows() {
    if Command::new("hledger").arg("--version").output().is_err() {
        return raftbank_os::skipped("hledger is not installed");
    }
    // Only a past year can be closed.
    let guide = include_str!("../../../docs/guide/closing.md").replace("2026", "2020").replace("2027", "2021");
    let code =
        guide.lines().filter_map(|line| line.strip_prefix("    ")).collect::<Vec<_>>().join("\n").replace("\\\n", "");
    let mut steps = code.split("\n$ ").map(|step| step.split_once('\n').unwrap_or((step, "")));
    let options = steps.next().unwrap().0.strip_prefix("$ bankctl dev up ").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let _up = DevUp::start(&dir.path().join("raftbank-dev"), &words(&format!("-n 1 {options}"))).unwrap();
    let path =
        format!("{}:{}", program("bankctl").unwrap().with_file_name("").display(), std::env::var("PATH").unwrap());
    let mut compared = 0;
    for (command, shown) in steps {
        let mut shell = Command::new("sh");
        let output = shell.args(["-ec", command]).env("PATH", &path).current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{command}: {output:?}");
        let printed = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert!(words(&printed).join(" ").contains(&words(shown).join(" ")), "{command}\n{printed}");
        compared += usize::from(!shown.is_empty());
    }
    assert!(compared >= 4, "only {compared} commands show their output");
}

#[tokio::test]
async fn backdated_sweep_warns_with_the_balance_on_its_day() {
    let mut cluster = Cluster::start(Plan { assets: &["EUR"], ..Plan::new(1) }).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let warnings = |line: &str| ctl.json(&words(line)).unwrap()["warnings"].to_string();
    let sweep = "sweep fees a0 --date 2020-12-31 --id close";
    let dry_run = format!("{sweep} --dry-run");
    for line in ["open fees", "deposit fees 100 --date 2020-12-15", &dry_run, "withdraw fees 3"] {
        assert_eq!(warnings(line), "null", "{line}");
    }
    assert!(
        warnings(&dry_run).contains("takes 97.00 EUR from fees, but the account's balance on 2020-12-31 is 100.00")
    );
    for line in ["deposit fees 10", "sweep fees a0 --dry-run", "draw fees,a1 a0 90 --date 2020-12-31 --dry-run"] {
        assert_eq!(warnings(line), "null", "{line}");
    }
    assert!(warnings("draw fees,a1 a0 105 --date 2020-12-31 --dry-run").contains("ends at -5.00 EUR"));
    let expected = warnings(&dry_run);
    assert!(expected.contains("is 100.00 EUR without it, so that day ends at -7.00 EUR"), "{expected}");

    let on_terminal = || Terminal::start(&ctl.command(&words(sweep)).unwrap()).unwrap();
    for (answer, exit_code, balance) in [("\n", 4, "107.00"), ("y\n", 0, "0.00")] {
        let mut terminal = on_terminal();
        terminal.expect("[y/N]").unwrap();
        terminal.press(answer).unwrap();
        assert_eq!(terminal.finish().unwrap().0, Some(exit_code));
        assert_eq!(ctl.json(&["balance", "fees"]).unwrap()["balance"], balance);
    }
    warnings("deposit fees 1");
    assert_eq!(warnings(sweep), expected, "a retry");
    assert_eq!(on_terminal().finish().unwrap().0, Some(0), "a retry asks nothing");
}
