//! Keeps the processes of a development cluster running, as systemd would.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raftbank_ledger::NodeName;
use tokio::process::Child;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::control;
use super::gateway::Gateway;
use super::layout::{HTTP, Layout};
use super::process::{spawn, terminate};
use crate::failure::Failure;
use crate::local::host;
use crate::local::paths::NodePaths;
use crate::output::note;

/// The equivalent of systemd's `RestartSec=`.
const RESTART_DELAY: Duration = Duration::from_millis(200);
/// Grace period between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Exit codes that a restart cannot fix: bad configuration and corruption.
const FATAL_EXIT_CODES: [i32; 2] = [2, 6];

/// A shared handle to all processes of a cluster.
#[derive(Clone, Debug)]
pub struct Supervisor {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    layout: Layout,
    daemon: PathBuf,
    relay: PathBuf,
    http: Option<Gateway>,
    restart: bool,
    stop: watch::Sender<bool>,
    slots: Mutex<BTreeMap<String, Slot>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

/// One process.
#[derive(Debug)]
struct Slot {
    pid: Option<u32>,
    /// The desired state. When false, the process is killed and stays down.
    desired: watch::Sender<bool>,
    /// Signalled after `pid` has changed and `cluster.json` has been rewritten.
    changed: watch::Sender<()>,
}

impl Supervisor {
    /// Starts the relays, every node, and the gateway.
    pub fn start(
        layout: Layout,
        daemon: PathBuf,
        relay: PathBuf,
        http: Option<Gateway>,
        restart: bool,
    ) -> Result<Self, Failure> {
        let mut names: Vec<String> = layout.relays().into_iter().chain(layout.nodes.clone()).collect();
        if http.is_some() {
            names.push(HTTP.to_owned());
        }
        let supervisor = Self {
            shared: Arc::new(Shared {
                layout,
                daemon,
                relay,
                http,
                restart,
                stop: watch::Sender::new(false),
                slots: Mutex::default(),
                tasks: Mutex::default(),
            }),
        };
        for name in names {
            supervisor.add(name, true);
        }
        supervisor.publish(&lock(&supervisor.shared.slots))?;
        Ok(supervisor)
    }

    /// Supervises one more process, starting it now if `runs`.
    fn add(&self, name: String, runs: bool) {
        let program = match &self.shared.http {
            Some(http) if name == HTTP => &http.program,
            _ if self.layout().relays().contains(&name) => &self.shared.relay,
            _ => &self.shared.daemon,
        };
        let desired = watch::Sender::new(runs);
        let task = tokio::spawn(self.clone().supervise(name.clone(), program.clone(), desired.clone()));
        lock(&self.shared.slots).insert(name, Slot { pid: None, desired, changed: watch::Sender::new(()) });
        lock(&self.shared.tasks).push(task);
    }

    pub fn layout(&self) -> &Layout {
        &self.shared.layout
    }

    pub fn http(&self) -> Option<&Gateway> {
        self.shared.http.as_ref()
    }

    /// The pid of a node, relay or gateway, if it is running.
    pub fn pid(&self, name: &str) -> Option<u32> {
        lock(&self.shared.slots).get(name).and_then(|slot| slot.pid)
    }

    /// Starts a process that is down, or a newly configured node.
    pub async fn start_process(&self, name: &str) -> Result<(), String> {
        let is_new = !lock(&self.shared.slots).contains_key(name);
        if is_new && name != HTTP && NodeName::parse(name).is_ok() && self.layout().config(name).exists() {
            self.add(name.to_owned(), false);
        }
        let mut changed = self.set_desired(name, true)?;
        // An error means that the cluster has stopped.
        let _ = changed.changed().await;
        match self.pid(name) {
            Some(_) => Ok(()),
            None => Err(format!("{name} failed to start; see {}", self.layout().log(name).display())),
        }
    }

    /// Sends SIGKILL. The process stays down until it is started explicitly.
    pub async fn kill(&self, name: &str) -> Result<(), String> {
        let mut changed = self.set_desired(name, false)?;
        while self.pid(name).is_some() && changed.changed().await.is_ok() {}
        Ok(())
    }

    /// Sets the desired state, and subscribes to the process's later pid changes.
    fn set_desired(&self, name: &str, runs: bool) -> Result<watch::Receiver<()>, String> {
        let slots = lock(&self.shared.slots);
        let Some(slot) = slots.get(name) else {
            let names = slots.keys().cloned().collect::<Vec<_>>().join(", ");
            return Err(format!("unknown process {name}; the processes are {names}"));
        };
        match slot.pid {
            Some(pid) if runs => return Err(control::already_running(name, pid)),
            None if !runs && !*slot.desired.borrow() => return Err(format!("{name} is already down")),
            _ => {}
        }
        let changed = slot.changed.subscribe();
        slot.desired.send_replace(runs);
        Ok(changed)
    }

    /// Stops every process and waits for them.
    pub async fn stop(&self) {
        self.shared.stop.send_replace(true);
        let tasks = std::mem::take(&mut *lock(&self.shared.tasks));
        for task in tasks {
            let _ = task.await; // a task that panicked has nothing left to stop
        }
    }

    /// Runs and restarts one process until the cluster stops.
    async fn supervise(self, name: String, program: PathBuf, desired: watch::Sender<bool>) {
        let mut stop = self.shared.stop.subscribe();
        let mut desired_changes = desired.subscribe();
        loop {
            tokio::select! {
                () = becomes(&mut desired_changes, true) => {}
                () = becomes(&mut stop, true) => return,
            }
            let ended = match spawn(&program, &self.shared.layout, &name) {
                Ok(child) => self.watch(&name, child, &mut stop, &mut desired_changes).await,
                Err(failure) => {
                    note(&format!("{name}: {}", failure.message));
                    self.set_pid(&name, None);
                    None
                }
            };
            if *stop.borrow() {
                return;
            }
            if !*desired.borrow() {
                let start = NodePaths::of_socket(&self.shared.layout.socket(&name), host::root()).start_command();
                note(&format!("{name} was killed and stays down; to start it: {start}"));
                continue;
            }
            let code = ended.and_then(|status| status.code());
            let how = ended.map_or_else(|| "failed to start".to_owned(), |status| status.to_string());
            let log = self.shared.layout.log(&name);
            if self.shared.restart && !code.is_some_and(|code| FATAL_EXIT_CODES.contains(&code)) {
                note(&format!("{name} exited ({how}); restarting it"));
                tokio::select! {
                    () = sleep(RESTART_DELAY) => {}
                    () = becomes(&mut stop, true) => return,
                }
                continue;
            }
            note(&format!("{name} exited ({how}) and stays down; see {}", log.display()));
            desired.send_replace(false);
        }
    }

    async fn watch(
        &self,
        name: &str,
        mut child: Child,
        stop: &mut watch::Receiver<bool>,
        desired_changes: &mut watch::Receiver<bool>,
    ) -> Option<ExitStatus> {
        self.set_pid(name, child.id());
        let status = tokio::select! {
            status = child.wait() => status.ok(),
            () = becomes(desired_changes, false) => {
                let _ = child.start_kill(); // it may have ended just now
                child.wait().await.ok()
            }
            () = becomes(stop, true) => {
                terminate(child.id());
                match timeout(STOP_TIMEOUT, child.wait()).await {
                    Ok(status) => status.ok(),
                    Err(_) => {
                        note(&format!("{name} did not stop in time; killing it"));
                        let _ = child.kill().await; // it may have stopped just now
                        None
                    }
                }
            }
        };
        self.set_pid(name, None);
        status
    }

    fn set_pid(&self, name: &str, pid: Option<u32>) {
        let mut slots = lock(&self.shared.slots);
        if let Some(slot) = slots.get_mut(name) {
            slot.pid = pid;
        }
        if let Err(failure) = self.publish(&slots) {
            note(&failure.message);
        }
        if let Some(slot) = slots.get(name) {
            slot.changed.send_replace(());
        }
    }

    /// Rewrites `cluster.json` with the current pids.
    fn publish(&self, slots: &BTreeMap<String, Slot>) -> Result<(), Failure> {
        let pids = slots.iter().map(|(name, slot)| (name.clone(), slot.pid)).collect();
        let http = self.http().map(|http| http.entry(slots.get(HTTP).and_then(|slot| slot.pid)));
        self.shared.layout.write_cluster_file(&pids, http)
    }
}

/// Waits until the flag has this value.
async fn becomes(flag: &mut watch::Receiver<bool>, value: bool) {
    // An error means that the sender is gone, and the cluster with it.
    let _ = flag.wait_for(|is| *is == value).await.is_ok();
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
