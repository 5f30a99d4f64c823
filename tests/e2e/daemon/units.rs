//! Paths that the unit's sandbox makes read-only, as `ProtectSystem=strict` does. The node names the unit setting to
//! change instead of reporting a disk failure.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use super::fixture::{Fixture, assert_exit};

/// Runs the node to completion in a mount namespace in which `read_only` is read-only.
fn sandboxed_output(cluster: &Fixture, read_only: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new("unshare");
    // A user namespace makes this work without root.
    command.args(["--map-root-user", "--mount", "sh", "-ec"]);
    command.arg("mount --bind \"$1\" \"$1\"; mount -o remount,bind,ro \"$1\"; shift; exec timeout 60 \"$@\"");
    let node = cluster.command(0);
    command.arg("sh").arg(read_only).arg(node.get_program()).args(node.get_args()).args(arguments);
    command.output().unwrap()
}

/// Reports a skip and returns true without mount namespaces.
fn skipped() -> bool {
    // A user namespace cannot bind a directory with mounts below it, and other tests mount disks below /tmp.
    let empty = tempfile::tempdir().unwrap();
    let probe = "mount --bind \"$0\" \"$0\" && mount -o remount,bind,ro \"$0\"";
    let made =
        Command::new("unshare").args(["--map-root-user", "--mount", "sh", "-c", probe]).arg(empty.path()).output();
    let skipped = !made.is_ok_and(|output| output.status.success());
    if skipped {
        raftbank_os::skipped("mount namespaces are unavailable");
    }
    skipped
}

#[tokio::test]
async fn path_outside_the_sandbox_is_a_configuration_error() {
    if skipped() {
        return;
    }
    let cluster = Fixture::new(1).await;
    let refused = |read_only: &Path, arguments: &[&str], key: &str| {
        let names = format!("ReadWritePaths={}", read_only.display());
        assert_exit(&sandboxed_output(&cluster, read_only, arguments), 2, &[key, &names]);
    };
    let data = cluster.data(0);
    refused(&data, &[], "node.data_dir");

    // A data directory, a socket and logs that would have to be created in a read-only directory.
    let outside = cluster.file("outside");
    fs::create_dir(&outside).unwrap();
    let moved =
        |path: &Path, to: &str| cluster.reconfigure(0, &format!("{path:?}"), &format!("{:?}", outside.join(to)));
    let good = moved(&data, "n1");
    cluster.forget_memberships().unwrap();
    refused(&outside, &["--init"], "node.data_dir");
    fs::write(cluster.config(0), &good).unwrap();
    moved(&cluster.socket(0), "n1.sock");
    refused(&outside, &[], "node.socket");
    fs::write(cluster.config(0), format!("{good}[log]\ndir = {outside:?}\n")).unwrap();
    refused(&outside, &[], "log.dir");
}
