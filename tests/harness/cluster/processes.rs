//! Starting, signalling and killing the cluster's processes.

use std::ffi::OsStr;
use std::process::{Command, ExitStatus};

use anyhow::{Context, Result, bail, ensure};
use raftbank_client::RelayClient;

use super::{Cluster, TIMEOUT, name, relay_name};
use crate::binaries::daemon;
use crate::process::Process;
use crate::wait::poll;

impl Cluster {
    /// `raftbankd` with a node's configuration.
    pub fn node_command(&self, node: usize) -> Result<Command> {
        let mut command = daemon("raftbankd", &self.config(node))?;
        command.current_dir(self.dir());
        Ok(command)
    }

    /// Initializes the data directory of a node that has none.
    pub fn init(&self, node: usize) -> Result<()> {
        self.init_with(node, &[])
    }

    /// Deletes the record of which genesis files and join files were used, as a new installation of the machines does.
    pub fn forget_memberships(&self) -> Result<()> {
        Ok(std::fs::remove_dir_all(self.file("memberships"))?)
    }

    pub(super) fn init_with(&self, node: usize, arguments: &[&OsStr]) -> Result<()> {
        let output = self.node_command(node)?.arg("--init").args(arguments).output()?;
        ensure!(output.status.success(), "raftbankd --init: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Starts the first relay, and waits until it accepts connections.
    pub async fn start_relay(&mut self) -> Result<()> {
        self.start_relay_at(0).await
    }

    /// Starts a relay, and waits until it accepts connections.
    pub async fn start_relay_at(&mut self, relay: usize) -> Result<()> {
        ensure!(self.relays[relay].process.is_none(), "the relay is already running");
        let mut command = daemon("raftbank-relayd", &self.relay_file(relay, "toml"))?;
        let process = Process::spawn_logged(&mut command, &self.relay_file(relay, "log"))?;
        let client = RelayClient::new(self.relay_file(relay, "sock"), TIMEOUT);
        let process = self.relays[relay].process.insert(process);
        let started = poll("the relay to listen", async || match process.exit_status() {
            Some(status) => bail!("the relay exited with {status}"),
            None => Ok(client.connect().await.ok().map(drop)),
        });
        started.await.with_context(|| self.logs())
    }

    /// Starts a node that is down. Does not wait for it.
    pub fn start_node(&mut self, node: usize) -> Result<()> {
        self.start_node_with(node, &[])
    }

    /// Like [`Cluster::start_node`], with extra arguments.
    pub fn start_node_with(&mut self, node: usize, arguments: &[&str]) -> Result<()> {
        let mut command = self.node_command(node)?;
        if let Some((program, options)) = self.plan.wrapper.split_first() {
            let mut wrapper = Command::new(program);
            wrapper.args(options.iter().map(|option| option.replace("NODE", &name(node))));
            wrapper.arg(command.get_program()).args(command.get_args()).current_dir(self.dir());
            command = wrapper;
        }
        command.args(arguments).envs(self.plan.environment.iter().cloned());
        self.spawn_node(node, &mut command)
    }

    /// Runs `command` as a node that is down, with its output in the node's log.
    pub fn spawn_node(&mut self, node: usize, command: &mut Command) -> Result<()> {
        ensure!(self.nodes[node].is_none(), "{} is already running", name(node));
        self.nodes[node] = Some(Process::spawn_logged(command, &self.log_file(node))?);
        Ok(())
    }

    /// The process id of a running node.
    pub fn pid(&self, node: usize) -> Option<u32> {
        self.nodes[node].as_ref().map(|process| process.id())
    }

    /// Whether the first relay is running.
    pub fn has_relay(&self) -> bool {
        self.relays[0].process.is_some()
    }

    /// Sends SIGKILL and reaps the node. Does nothing if it is down.
    pub fn kill_node(&mut self, node: usize) -> Result<()> {
        self.paused.remove(&node);
        kill(&mut self.nodes[node])
    }

    /// Sends SIGKILL to the first relay.
    pub fn kill_relay(&mut self) -> Result<()> {
        self.kill_relay_at(0)
    }

    /// Sends SIGKILL to a relay.
    pub fn kill_relay_at(&mut self, relay: usize) -> Result<()> {
        kill(&mut self.relays[relay].process)
    }

    /// Sends SIGKILL to all processes before it reaps any, so that none sees another die.
    pub fn kill_all(&mut self) -> Result<()> {
        for process in self.nodes.iter_mut().chain(self.relays.iter_mut().map(|relay| &mut relay.process)).flatten() {
            process.kill().context("kill -9")?;
        }
        for node in 0..self.size() {
            self.kill_node(node)?;
        }
        (0..self.relays.len()).try_for_each(|relay| self.kill_relay_at(relay))
    }

    /// Sends a signal to a running node.
    pub fn signal(&self, node: usize, signal: libc::c_int) -> Result<()> {
        self.nodes[node].as_ref().with_context(|| format!("{} is not running", name(node)))?.signal(signal)
    }

    /// Sends SIGTERM and waits for the node to exit.
    pub async fn stop_node(&mut self, node: usize) -> Result<ExitStatus> {
        self.terminate(node)?;
        self.exited(node).await
    }

    /// Sends SIGTERM without waiting.
    pub fn terminate(&self, node: usize) -> Result<()> {
        self.signal(node, libc::SIGTERM)
    }

    /// Sends SIGSTOP.
    pub fn pause(&mut self, node: usize) -> Result<()> {
        self.paused.insert(node);
        self.signal(node, libc::SIGSTOP)
    }

    /// Sends SIGCONT.
    pub fn resume(&mut self, node: usize) -> Result<()> {
        self.paused.remove(&node);
        self.signal(node, libc::SIGCONT)
    }

    /// Reaps a node that has exited, and returns its status. The node counts as down afterwards.
    pub fn reap(&mut self, node: usize) -> Option<ExitStatus> {
        let status = self.nodes[node].as_mut()?.exit_status()?;
        self.nodes[node] = None;
        self.paused.remove(&node);
        Some(status)
    }

    /// Waits for a node to exit on its own.
    pub async fn exited(&mut self, node: usize) -> Result<ExitStatus> {
        ensure!(self.nodes[node].is_some(), "{} is not running", name(node));
        let what = format!("{} to exit", name(node));
        poll(&what, async || Ok(self.reap(node))).await.with_context(|| self.logs())
    }

    /// Describes the processes that exited although the test did not stop them.
    pub fn unexpected_exits(&mut self) -> Vec<String> {
        let nodes = self.nodes.iter_mut().enumerate().map(|(node, process)| (name(node), process));
        let relays = self.relays.iter_mut().enumerate().map(|(index, relay)| (relay_name(index), &mut relay.process));
        nodes
            .chain(relays)
            .filter_map(|(name, process)| Some(format!("{name} exited with {}", process.as_mut()?.exit_status()?)))
            .collect()
    }
}

fn kill(process: &mut Option<Process>) -> Result<()> {
    if let Some(mut process) = process.take() {
        process.kill().context("kill -9")?;
        process.wait().context("reaping the killed process")?;
    }
    Ok(())
}
