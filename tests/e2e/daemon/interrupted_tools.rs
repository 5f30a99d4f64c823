//! An offline tool that a signal ends leaves no copy of the ledger, and one that cannot ask the cluster changes nothing.

use std::fs;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;

use raftbank_tests::process::Process;
use raftbank_tests::wait::eventually;

use super::fixture::{Fixture, assert_exit};

async fn stopped_node() -> Fixture {
    let mut cluster = Fixture::running(1).await;
    cluster.pay(0, "first").await;
    cluster.stop(0).await;
    cluster
}

#[tokio::test]
async fn signal_leaves_no_copy_in_the_temporary_directory() {
    let cluster = stopped_node().await;
    let scratch = cluster.file("scratch");
    fs::create_dir_all(scratch.join("raftbank-0000000000000001-of-another-process")).unwrap();
    let entries = || fs::read_dir(&scratch).unwrap().count();
    let data = cluster.data(0).display().to_string();
    for arguments in [&["--verify", &data][..], &["--dump", &data], &["--refound"]] {
        for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
            // A full pipe holds up the first two tools, and slow timers hold up the search for a leader.
            let (_reader, mut writer) = std::io::pipe().unwrap();
            writer.write_all(&[b'\n'; 1 << 16]).unwrap();
            // The tests themselves may run under nohup, or in the background of a script.
            let mut command = cluster.command_within(0, "exec env --default-signal \"$@\"");
            command.args(arguments).env("TMPDIR", &scratch).env("RAFTBANKD_TIMERS__ELECTION_MAX_MS", "60000");
            let mut tool = Process::spawn(command.stdout(writer)).unwrap();
            eventually("the tool makes its copy", || entries() > 1);
            tool.signal(signal).unwrap();
            assert_eq!(tool.wait().unwrap().signal(), Some(signal), "{arguments:?}");
            assert_eq!(entries(), 1, "{arguments:?}");
        }
    }
    assert_exit(&cluster.output(0, &["--verify", &data]), 0, &[]);
}

#[tokio::test]
async fn refound_that_cannot_look_for_a_leader_needs_force() {
    let cluster = stopped_node().await;
    let refound = |flags: &[&str]| {
        let mut command = cluster.command(0);
        command.arg("--refound").args(flags).env("RAFTBANKD_RELAY__SECRET", cluster.file("absent")).output().unwrap()
    };
    assert_exit(&refound(&[]), 2, &["cannot check whether", "--force"]);
    assert_exit(&refound(&["--force"]), 0, &[]);
}
