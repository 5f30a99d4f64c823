//! `bankctl` as people and scripts run it.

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

/// The program, and whom it asks.
#[derive(Clone, Debug)]
pub struct Ctl {
    flags: Vec<String>,
    /// Where it runs, and its files are.
    folder: PathBuf,
    timeout: &'static str,
}

impl Ctl {
    /// Asks this node, and this relay about faults.
    pub fn new(socket: &Path, relay_socket: &Path, folder: &Path) -> Self {
        let flags =
            vec![format!("--socket={}", socket.display()), format!("--relay-socket={}", relay_socket.display())];
        Self { flags, folder: folder.to_owned(), timeout: "20s" }
    }

    /// The same, for an answer that does not come.
    #[must_use]
    pub fn impatient(&self) -> Self {
        Self { timeout: "2s", ..self.clone() }
    }

    /// A file in its folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// What is run.
    ///
    /// # Errors
    /// The program cannot be built.
    pub fn command<S: AsRef<OsStr>>(&self, arguments: &[S]) -> Result<Command> {
        let mut command = Command::new(program("bankctl")?);
        command.args(&self.flags).args(["--timeout", self.timeout]).args(arguments).current_dir(&self.folder);
        Ok(command)
    }

    /// Runs it with something on standard input.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn run_with<S: AsRef<OsStr>>(&self, arguments: &[S], input: &[u8]) -> Result<Output> {
        let mut command = self.command(arguments)?;
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut stdin = child.stdin.take().context("standard input")?;
        let input = input.to_vec();
        // It may answer before it has read all, and need not read at all.
        let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
        let output = child.wait_with_output()?;
        let _ = writer.join();
        Ok(output)
    }

    /// Runs it.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn run<S: AsRef<OsStr>>(&self, arguments: &[S]) -> Result<Output> {
        self.run_with(arguments, b"")
    }

    /// Its standard output, if it succeeds.
    ///
    /// # Errors
    /// It fails.
    pub fn text(&self, arguments: &[&str]) -> Result<String> {
        let output = self.run(arguments)?;
        ensure!(output.status.success(), "bankctl {arguments:?}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Its exit code and its JSON object.
    ///
    /// # Errors
    /// It prints none.
    pub fn object(&self, arguments: &[&str]) -> Result<(i32, Value)> {
        let output = self.run(&[&["-o", "json"], arguments].concat())?;
        let value: Value =
            serde_json::from_slice(&output.stdout).with_context(|| format!("{arguments:?}: {output:?}"))?;
        ensure!(value["schema"] == 1, "bankctl {arguments:?}: {value}");
        Ok((output.status.code().with_context(|| format!("{arguments:?}: {output:?}"))?, value))
    }

    /// Its JSON object, if it succeeds.
    ///
    /// # Errors
    /// It fails.
    pub fn json(&self, arguments: &[&str]) -> Result<Value> {
        let (code, value) = self.object(arguments)?;
        ensure!(code == 0, "bankctl {arguments:?} ends with {code}: {value}");
        Ok(value)
    }

    /// Its error's code, if it fails with this exit code.
    ///
    /// # Errors
    /// It ends otherwise.
    pub fn fails(&self, exit_code: i32, arguments: &[&str]) -> Result<String> {
        let (code, value) = self.object(arguments)?;
        ensure!(code == exit_code, "bankctl {arguments:?} ends with {code}: {value}");
        Ok(value["error"]["code"].as_str().context("an error's code")?.to_owned())
    }

    /// Writes its standard output into a file of its folder.
    ///
    /// # Errors
    /// It fails.
    pub fn save(&self, name: &str, arguments: &[&str]) -> Result<String> {
        let text = self.text(arguments)?;
        std::fs::write(self.file(name), &text)?;
        Ok(text)
    }
}
