//! Paths that a unit may not write, as under `ProtectSystem=strict`: the node sees them through mounts of its own that are
//! read-only, and says which setting of the unit is to be changed instead of waiting for a disk to be mended.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use super::fixture::{Fixture, assert_exit};

/// The node as its unit sees the machine: `closed` is read-only for it and for nobody else. It must end by itself.
fn output_without(cluster: &Fixture, closed: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new("unshare");
    // Root of a user namespace of its own where this is not root.
    command.args(["--map-root-user", "--mount", "sh", "-ec"]);
    command.arg("mount --bind \"$1\" \"$1\"; mount -o remount,bind,ro \"$1\"; shift; exec timeout 60 \"$@\"");
    let node = cluster.command(0);
    command.arg("sh").arg(closed).arg(node.get_program()).args(node.get_args()).args(arguments);
    command.output().expect("run")
}

/// True if this machine lets no such mount be made.
fn skipped() -> bool {
    let probe = "mount --bind /tmp /tmp && mount -o remount,bind,ro /tmp";
    let made = Command::new("unshare").args(["--map-root-user", "--mount", "sh", "-c", probe]).output();
    let skipped = !made.is_ok_and(|output| output.status.success());
    if skipped {
        raftbank_codec::skipped("no mount namespace can be made here");
    }
    skipped
}

#[tokio::test]
async fn a_path_outside_of_what_the_unit_may_write_is_wrong_configuration_and_no_disk_fault() {
    if skipped() {
        return;
    }
    let cluster = Fixture::new(1).await;
    let refused = |closed: &Path, arguments: &[&str], key: &str| {
        let names = format!("ReadWritePaths={}", closed.display());
        assert_exit(&output_without(&cluster, closed, arguments), 2, &[key, &names]);
    };
    let data = cluster.data(0);
    refused(&data, &[], "node.data_dir");

    // A folder, a socket and logs that are still to be made, in a folder that is closed.
    let outside = cluster.file("outside");
    fs::create_dir(&outside).expect("made");
    let moved =
        |path: &Path, to: &str| cluster.reconfigure(0, &format!("{path:?}"), &format!("{:?}", outside.join(to)));
    let good = moved(&data, "n1");
    refused(&outside, &["--init"], "node.data_dir");
    fs::write(cluster.config(0), &good).expect("written");
    moved(&cluster.socket(0), "n1.sock");
    refused(&outside, &[], "node.socket");
    fs::write(cluster.config(0), format!("{good}[log]\ndir = {outside:?}\n")).expect("written");
    refused(&outside, &[], "log.dir");
}
