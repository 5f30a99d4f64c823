//! What `bankctl` says on standard error about an asset or a time zone, and whose zone rules it uses.

use std::fs;
use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::ctl::DevUp;

const SMALL: &str = "warning: with 18 decimals, an account can hold at most 9.223372036854775807 ETH";
const INVERTED: &str = "warning: Etc/GMT+9 is UTC-09:00, behind UTC";

#[test]
fn small_largest_balance_and_inverted_sign_get_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["-n", "1", "--no-http", "--asset", "BTC:8", "--time-zone", "Etc/GMT+9"];
    let up = DevUp::start(&dir.path().join("bank"), &flags).unwrap();
    let notes = up.terminal().unwrap();
    assert!(notes.contains("at most 92233720368.54775807 BTC\n"), "{notes}");
    assert!(notes.contains(INVERTED), "{notes}");
    let ctl = up.ctl("n1");
    let new = "cluster new bundles n1=127.0.0.1 --asset ETH:18 --time-zone Etc/GMT+9";
    for (command, words) in [
        ("asset add ETH --decimals 18", &[SMALL][..]),
        ("asset add USD --decimals 2", &["an account can hold at most 92233720368547758.07 USD\n"]),
        ("time-zone Etc/GMT-14", &["Etc/GMT-14 is UTC+14:00, ahead of UTC"]),
        ("time-zone etc/gmt+9", &[INVERTED]),
        ("time-zone", &[INVERTED]),
        (new, &[SMALL, INVERTED]),
    ] {
        let output = ctl.run(&command.split(' ').collect::<Vec<_>>()).unwrap();
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{command}: {output:?}");
        assert!(words.iter().all(|each| notes.contains(each)), "{command}: {output:?}");
    }
    assert!(ctl.text(&["time-zone"]).unwrap().starts_with("Etc/GMT+9; today is "));
}

#[test]
fn newer_of_the_system_and_the_built_in_zone_rules_counts() {
    // A TZif file (RFC 8536) without transitions, and with one offset: five hours behind UTC.
    let counts = [0_u32, 0, 0, 0, 1, 4].map(u32::to_be_bytes).concat();
    let rules = [&b"TZif"[..], &[0; 16], &counts, &(-5 * 3_600_i32).to_be_bytes(), b"\0\0-05\0"].concat();
    for (file, version, offset) in [
        ("tzdata.zi", "# version 2025b\n", "UTC-09:00"),
        ("tzdata.zi", "# version unknown\n", "UTC-09:00"),
        ("tzdata.zi", "# version 2999a\n", "UTC-05:00"),
        ("+VERSION", "2999a\n", "UTC-05:00"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("Etc")).unwrap();
        fs::write(dir.path().join("Etc/GMT+9"), &rules).unwrap();
        fs::write(dir.path().join(file), version).unwrap();
        let mut command = Command::new(program("bankctl").unwrap());
        command.args(["cluster", "new", "bundles", "n1=127.0.0.1", "--time-zone", "Etc/GMT+9"]);
        let output = command.current_dir(dir.path()).env("TZDIR", dir.path()).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(offset), "{version}: {output:?}");
    }
}
