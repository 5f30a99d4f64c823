use bankctl::internals::verbs::doctor::backup::*;
use raftbank_api::BackupVerification;
use raftbank_api::Level::{Note, Ok, Problem, Warning};

#[test]
fn failed_or_overdue_verification_is_reported_where_backups_are_taken() {
    for (passed, hours, takes_backups, expected) in [
        (None, 26, true, Some(Note)),
        (None, 27, true, Some(Warning)),
        (Some(true), 72, true, Some(Ok)),
        (Some(true), 73, true, Some(Warning)),
        (Some(false), 0, false, Some(Problem)),
        (Some(false), 73, true, Some(Problem)),
        (Some(false), 73, false, None),
        (Some(true), 73, false, None),
    ] {
        let finding = verification(BackupVerification { time_ms: 0, passed }, takes_backups, hours * 3_600_000);
        assert_eq!(finding.map(|finding| finding.level), expected, "{passed:?} after {hours} h");
    }
}
