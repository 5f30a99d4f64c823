use std::time::Duration;

use bankctl::internals::verbs::doctor::syncs::{measure, unmeasured};
use raftbank_api::Level;
use rustix::io::Errno;

#[test]
fn measuring_leaves_no_file_and_explains_failures() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    if let Ok(times) = measure(dir.path(), Duration::from_secs(9)) {
        assert!(!times.is_empty() && times.is_sorted());
    }
    assert_eq!(std::fs::read_dir(dir.path()).expect("listed").count(), 0);
    assert_eq!(measure(&dir.path().join("missing"), Duration::from_secs(9)), Err(Errno::NOENT));
    let reason = |why| unmeasured(why).message;
    assert!(reason(Errno::ACCESS).contains("this user"));
    for other in [Errno::OPNOTSUPP, Errno::NOSPC, Errno::ROFS, Errno::IO] {
        assert!(!reason(other).contains("this user"), "{other}");
    }
    assert_eq!(unmeasured(Errno::NOSPC).level, Level::Problem);
    assert_eq!(unmeasured(Errno::OPNOTSUPP).level, Level::Note);
}
