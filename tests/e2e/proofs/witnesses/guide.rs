//! Runs the auditor's commands in `docs/guide/audit.md` as they are written.

use std::fs;
use std::process::Command;

use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::cluster::Plan;

use super::Fixture;

#[tokio::test]
#[ignore = "slow"]
async fn the_guide_leads_from_a_keys_file_to_a_witnessed_total() {
    if let Some(tool) =
        ["curl", "jq", "python3"].iter().find(|tool| Command::new(tool).arg("--version").output().is_err())
    {
        return raftbank_os::skipped(format!("{tool} is not installed"));
    }
    let fixture = Fixture::witnessed(Plan { assets: &["EUR"], ..Plan::stable(1) }).await;
    let ctl = fixture.cluster.ctl(0);
    for line in [
        "open customer:ada",
        "open customer:bob --overdraft 5",
        "transfer a0 customer:ada 70",
        "transfer customer:bob a0 5 --force --id chargeback",
        "attest customer: --id owed-2026",
    ] {
        ctl.text(&line.split(' ').collect::<Vec<_>>()).unwrap();
    }
    fs::copy(workspace().join("verifier/verify.py"), ctl.file("verify.py")).unwrap();
    let token = fixture.gateway.token(&["add", "auditor", "--role", "audit"]).unwrap();

    let guide = fs::read_to_string(workspace().join("docs/guide/audit.md")).unwrap();
    let script = guide.lines().filter_map(|line| line.strip_prefix("    $ ")).collect::<Vec<_>>().join("\n");
    let programs = program("bankctl").unwrap().with_file_name("");
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", &script])
        .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()))
        // The auditor has only the token.
        .env("BANKCTL_SOCKET", ctl.file("none.sock"))
        .env("URL", format!("http://{}", fixture.gateway.address))
        .env("TOKEN", token)
        .env("no_proxy", "127.0.0.1")
        .current_dir(ctl.file(""))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(printed.matches("witnessed by witness.example/").count() >= 4, "{printed}");
    assert!(printed.contains("{\"id\":\"chargeback\","), "{printed}");
    assert!(printed.contains("2 accounts: 70.00 EUR positive, -5.00 EUR negative"), "{printed}");
    let [total, ada] =
        ["owed.txt", "ada.txt"].map(|file| ctl.json(&["verify-receipt", file, "--keys", "keys.txt"]).unwrap());
    assert_eq!((&ada["height"], ada["balance"].as_str()), (&total["request"]["as_of"], Some("70.00")));
}
