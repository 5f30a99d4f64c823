//! A directory that stands in for a machine with the package, and a script for its systemd.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use raftbank_tests::binaries::{program, workspace};
use raftbank_tests::process::{Process, free_address};
use serde_json::Value;
use tempfile::TempDir;

pub struct Machine(TempDir);

impl Machine {
    pub fn new() -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        for dir in ["bin", "units", "etc/raftbank", "run/systemd/system", "var/lib/raftbank", "var/backups/raftbank"] {
            fs::create_dir_all(machine.path(dir)).unwrap();
        }
        for name in ["raftbankd.toml", "relayd.toml", "httpd.toml"] {
            let mut text = fs::read_to_string(workspace().join("etc").join(name)).unwrap();
            for dir in ["etc", "var", "run"] {
                text =
                    text.replace(&format!("\"/{dir}/raftbank"), &format!("\"{}/raftbank", machine.path(dir).display()));
                text = text.replace(&format!("\"/{dir}/lib"), &format!("\"{}/lib", machine.path(dir).display()));
            }
            let text = text.replace("127.0.0.1:8645", &free_address().unwrap().to_string());
            fs::write(machine.path("etc/raftbank").join(name), text).unwrap();
        }
        for name in ["systemctl", "journalctl"] {
            symlink(workspace().join("tests/e2e/cluster/recovery").join(name), machine.path("bin").join(name)).unwrap();
        }
        symlink("/bin/true", machine.path("bin/systemd-tmpfiles")).unwrap();
        for name in ["bankctl", "raftbankd", "raftbank-relayd"] {
            symlink(program(name).unwrap(), machine.path("bin").join(name)).unwrap();
        }
        machine
    }

    pub fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    pub fn command(&self, line: &str) -> Command {
        let mut words = line.split(' ');
        let mut command = Command::new(self.path("bin").join(words.next().unwrap()));
        command.args(words).current_dir(&self.0).stdin(Stdio::null()).env("BANKCTL_ROOT", self.0.path());
        command.env("PATH", format!("{}:/usr/bin:/bin", self.path("bin").display()));
        command
    }

    #[track_caller]
    pub fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The result of a `bankctl` command, or its error.
    pub fn json(&self, arguments: &str) -> Value {
        let output = self.command(&format!("bankctl -o json {arguments}")).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{arguments}: {output:?}"))
    }

    pub fn is_active(&self, unit: &str) -> bool {
        self.run(&format!("systemctl show {unit}")).contains("ActiveState=active")
    }

    /// Repeats a command until it succeeds. Each run is killed after the first call of `systemctl` that no earlier run
    /// has made, or at the first such line that begins with one of the `steps`. Returns the last run's output.
    pub fn run_despite_kills(&self, line: &str, steps: &[&str], mut after_kill: impl FnMut()) -> String {
        fs::write(self.path("units/calls"), "").unwrap();
        let mut seen = BTreeSet::new();
        loop {
            let stdout = fs::File::create(self.path("stdout")).unwrap();
            let mut run = Process::spawn(self.command(line).stdout(stdout).stderr(Stdio::piped())).unwrap();
            let mut said = String::new();
            for line in BufReader::new(run.stderr.take().unwrap()).lines().map(Result::unwrap) {
                said += &format!("{line}\n");
                if steps.iter().any(|step| line.starts_with(step) && seen.insert(*step)) {
                    run.kill().unwrap();
                }
            }
            match run.wait().unwrap().code() {
                None => after_kill(),
                Some(0) => break,
                Some(code) => panic!("{line} has exited with {code}:\n{said}"),
            }
        }
        fs::remove_file(self.path("units/calls")).unwrap();
        assert_eq!(seen, steps.iter().copied().collect());
        fs::read_to_string(self.path("stdout")).unwrap()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ = fs::remove_file(self.path("units/calls"));
        for entry in fs::read_dir(self.path("units")).unwrap().flatten() {
            if let Some(unit) = entry.file_name().to_string_lossy().strip_suffix(".pid") {
                let _ = self.command(&format!("systemctl stop {unit}")).status();
            }
        }
    }
}
