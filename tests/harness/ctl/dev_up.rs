//! A development cluster, run by `bankctl dev up`.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use super::Ctl;
use crate::binaries::program;
use crate::process::Process;

/// A running `bankctl dev up`. Dropping it stops the cluster.
#[derive(Debug)]
pub struct DevUp {
    /// The supervisor of the cluster's processes.
    pub process: Process,
    /// The cluster's directory.
    pub dir: PathBuf,
}

impl DevUp {
    /// Starts it in the parent of `dir`, and waits until it is ready.
    pub fn start(dir: &Path, arguments: &[&str]) -> Result<Self> {
        Self::start_with(dir, arguments, &[])
    }

    /// Like [`DevUp::start`], with more environment variables, which the nodes inherit.
    pub fn start_with(dir: &Path, arguments: &[&str], variables: &[(&str, &str)]) -> Result<Self> {
        let mut command = Command::new(program("bankctl")?);
        command.args(["dev", "up", "--dir"]).arg(dir).args(arguments).envs(variables.iter().copied());
        command.current_dir(dir.parent().context("the directory has no parent")?);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(dir.with_extension("terminal"))?);
        let mut dev = Self { process: Process::spawn(&mut command)?, dir: dir.to_owned() };
        let mut line = String::new();
        BufReader::new(dev.process.stdout.take().context("standard output")?).read_line(&mut line)?;
        ensure!(line == "ready\n", "dev up printed {line:?}\n{}", dev.terminal()?);
        Ok(dev)
    }

    /// Its standard error so far.
    pub fn terminal(&self) -> Result<String> {
        Ok(fs::read_to_string(self.dir.with_extension("terminal"))?)
    }

    /// `bankctl` for one of its nodes.
    pub fn ctl(&self, node: &str) -> Ctl {
        Ctl::new(&self.dir.join(format!("{node}.sock")), &self.dir.join("relay.sock"), &self.dir)
    }

    /// Sends SIGTERM and expects a clean exit.
    pub fn stop(mut self) -> Result<()> {
        let status = self.process.terminate()?;
        ensure!(status.success(), "dev up exited with {status}");
        Ok(())
    }
}

impl Drop for DevUp {
    fn drop(&mut self) {
        // Not SIGKILL: it must stop its own children before the directory is removed.
        let _ = self.process.terminate();
    }
}
