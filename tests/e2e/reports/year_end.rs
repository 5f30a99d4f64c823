//! The guide to closing a year.

use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::ctl::DevUp;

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
