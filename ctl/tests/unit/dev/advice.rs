use bankctl::internals::dev::advice::*;
use raftbank_api::{Finding, injected};

#[test]
fn check_that_finds_no_injected_fault_is_not_blamed() -> std::io::Result<()> {
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("cluster.json"), r#"{"nodes":[{"id":"n1","socket":"n1.sock"}]}"#)?;
    let missing = Finding::warning("cluster.majority", "missing: n2 (never seen)", "on their machines. The standby n4");
    let mut findings = [missing, Finding::ok(injected::CHECK, "no injected faults")];
    adapt(&mut findings, &dir.path().join("n1.sock"));
    assert_eq!(findings[0].remedy.as_deref(), Some("check the terminal of each node and relay. The standby n4"));
    Ok(())
}
