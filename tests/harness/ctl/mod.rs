//! Runs `bankctl` as users and scripts do.

mod dev_up;

use std::ffi::OsStr;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

pub use self::dev_up::DevUp;
use crate::binaries::program;
pub use crate::wait::eventually;

/// `bankctl`, pointed at one node and one relay.
#[derive(Clone, Debug)]
pub struct Ctl {
    flags: Vec<String>,
    /// The working directory.
    dir: PathBuf,
    timeout: &'static str,
}

impl Ctl {
    /// Targets this node, and this relay for fault commands.
    pub fn new(socket: &Path, relay_socket: &Path, dir: &Path) -> Self {
        let flags =
            vec![format!("--socket={}", socket.display()), format!("--relay-socket={}", relay_socket.display())];
        Self { flags, dir: dir.to_owned(), timeout: "20s" }
    }

    /// With a short timeout, for a command that is expected to time out.
    #[must_use]
    pub fn impatient(&self) -> Self {
        self.within("2s")
    }

    /// With another `--timeout`.
    #[must_use]
    pub fn within(&self, timeout: &'static str) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// A path in the working directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// The command line, for callers that spawn it themselves.
    pub fn command<S: AsRef<OsStr>>(&self, arguments: &[S]) -> Result<Command> {
        let mut command = Command::new(program("bankctl")?);
        command.args(&self.flags).args(["--timeout", self.timeout]).args(arguments).current_dir(&self.dir);
        Ok(command)
    }

    /// Runs a command with `input` on standard input.
    pub fn run_with<S: AsRef<OsStr>>(&self, arguments: &[S], input: &[u8]) -> Result<Output> {
        let mut command = self.command(arguments)?;
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut stdin = child.stdin.take().context("standard input")?;
        let input = input.to_vec();
        // On a thread, because it may write before it has read everything, or not read at all.
        let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
        let output = child.wait_with_output()?;
        let _ = writer.join();
        Ok(output)
    }

    /// Runs a command without input.
    pub fn run<S: AsRef<OsStr>>(&self, arguments: &[S]) -> Result<Output> {
        self.run_with(arguments, b"")
    }

    /// The standard output of a command that must succeed.
    pub fn text(&self, arguments: &[&str]) -> Result<String> {
        let output = self.run(arguments)?;
        ensure!(output.status.success(), "bankctl {arguments:?}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// The exit code and JSON output of a command.
    pub fn object(&self, arguments: &[&str]) -> Result<(i32, Value)> {
        let output = self.run(&[&["-o", "json"], arguments].concat())?;
        let value: Value =
            serde_json::from_slice(&output.stdout).with_context(|| format!("{arguments:?}: {output:?}"))?;
        ensure!(value["schema"] == 1, "bankctl {arguments:?}: {value}");
        Ok((output.status.code().with_context(|| format!("{arguments:?}: {output:?}"))?, value))
    }

    /// The JSON output of a command that must succeed.
    pub fn json(&self, arguments: &[&str]) -> Result<Value> {
        let (code, value) = self.object(arguments)?;
        ensure!(code == 0, "bankctl {arguments:?} exited with {code}: {value}");
        Ok(value)
    }

    /// The error code of a command that must fail with `exit_code`.
    pub fn fails(&self, exit_code: i32, arguments: &[&str]) -> Result<String> {
        let (code, value) = self.object(arguments)?;
        ensure!(code == exit_code, "bankctl {arguments:?} exited with {code}: {value}");
        Ok(value["error"]["code"].as_str().context("an error's code")?.to_owned())
    }

    /// Saves the output of a command that must succeed in the working directory.
    pub fn save(&self, name: &str, arguments: &[&str]) -> Result<String> {
        let text = self.text(arguments)?;
        std::fs::write(self.file(name), &text)?;
        Ok(text)
    }
}
