//! Keeps the processes of a development cluster running, as systemd would.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raftbank_ledger::{Asset, Engine, NodeName};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::files::{Accounts, Layout};
use super::http::{HTTP, Http};
use crate::failure::Failure;
use crate::local::place::Place;
use crate::output::note;

/// Before a process that died is started again, as `RestartSec=` does.
const RESTART_AFTER: Duration = Duration::from_millis(200);
/// A process that does not stop by then is killed.
const STOP_WITHIN: Duration = Duration::from_secs(10);
/// Exit codes after which a restart would change nothing.
const FINAL: [i32; 2] = [2, 6];

/// All processes of a cluster. Clones share them.
#[derive(Clone, Debug)]
pub struct Supervisor {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    layout: Layout,
    daemon: PathBuf,
    relay: PathBuf,
    http: Option<Http>,
    restart: bool,
    stop: watch::Sender<bool>,
    slots: Mutex<BTreeMap<String, Slot>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

/// One process.
#[derive(Debug)]
struct Slot {
    pid: Option<u32>,
    /// It is to run. Not wanted: it is killed if it runs, and stays down.
    wanted: watch::Sender<bool>,
    /// Told each time when `pid` has changed, and `cluster.json` with it.
    changed: watch::Sender<()>,
}

impl Supervisor {
    /// Starts the relays, every node, and the gateway.
    pub fn start(
        layout: Layout,
        daemon: PathBuf,
        relay: PathBuf,
        http: Option<Http>,
        restart: bool,
    ) -> Result<Self, Failure> {
        let mut names: Vec<String> = layout.relays().into_iter().chain(layout.nodes.clone()).collect();
        names.extend(http.iter().map(|_| HTTP.to_owned()));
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
        names.into_iter().for_each(|name| supervisor.add(name, true));
        supervisor.tell(&lock(&supervisor.shared.slots))?;
        Ok(supervisor)
    }

    /// Keeps one more process running, as soon as it is wanted.
    fn add(&self, name: String, runs: bool) {
        let program = match &self.shared.http {
            Some(http) if name == HTTP => &http.program,
            _ if self.layout().relays().contains(&name) => &self.shared.relay,
            _ => &self.shared.daemon,
        };
        let wanted = watch::Sender::new(runs);
        let task = tokio::spawn(self.clone().keep(name.clone(), program.clone(), wanted.clone()));
        lock(&self.shared.slots).insert(name, Slot { pid: None, wanted, changed: watch::Sender::new(()) });
        lock(&self.shared.tasks).push(task);
    }

    /// Where everything is.
    pub fn layout(&self) -> &Layout {
        &self.shared.layout
    }

    /// How the gateway is reached, if there is one.
    pub fn http(&self) -> Option<&Http> {
        self.shared.http.as_ref()
    }

    /// The process id of a node, of `relay` or of `http`, while it runs.
    pub fn pid(&self, name: &str) -> Option<u32> {
        lock(&self.shared.slots).get(name).and_then(|slot| slot.pid)
    }

    /// Starts a process that is down, or a node that has a configuration by now.
    pub async fn start_again(&self, name: &str) -> Result<(), String> {
        let is_new = !lock(&self.shared.slots).contains_key(name);
        if is_new && name != HTTP && NodeName::parse(name).is_ok() && self.layout().config(name).exists() {
            self.add(name.to_owned(), false);
        }
        let mut changed = self.want(name, true)?;
        // The cluster has ended if nobody tells.
        let _ = changed.changed().await;
        match self.pid(name) {
            Some(_) => Ok(()),
            None => Err(format!("{name} does not run; why: {}", self.layout().log(name).display())),
        }
    }

    /// Ends a process as a power cut would. It stays down until it is started again.
    pub async fn kill(&self, name: &str) -> Result<(), String> {
        let mut changed = self.want(name, false)?;
        while self.pid(name).is_some() && changed.changed().await.is_ok() {}
        Ok(())
    }

    /// Says whether a process is to run. Returns what tells of its changes from now on.
    fn want(&self, name: &str, runs: bool) -> Result<watch::Receiver<()>, String> {
        let slots = lock(&self.shared.slots);
        let Some(slot) = slots.get(name) else {
            let names = slots.keys().cloned().collect::<Vec<_>>().join(", ");
            return Err(format!("there is no {name}; there are {names}"));
        };
        match slot.pid {
            Some(pid) if runs => return Err(format!("{name} runs already (pid {pid})")),
            None if !runs && !*slot.wanted.borrow() => return Err(format!("{name} is down already")),
            _ => {}
        }
        let changed = slot.changed.subscribe();
        slot.wanted.send_replace(runs);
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

    /// One process, from its first start to the end of the cluster.
    async fn keep(self, name: String, program: PathBuf, wanted: watch::Sender<bool>) {
        let (mut stop, mut order) = (self.shared.stop.subscribe(), wanted.subscribe());
        loop {
            tokio::select! {
                () = becomes(&mut order, true) => {}
                () = becomes(&mut stop, true) => return,
            }
            let ended = match spawn(&program, &self.shared.layout, &name) {
                Ok(child) => self.watch(&name, child, &mut stop, &mut order).await,
                Err(failure) => {
                    note(&format!("{name}: {}", failure.message));
                    self.set_pid(&name, None);
                    None
                }
            };
            if *stop.borrow() {
                return;
            }
            if !*wanted.borrow() {
                let start = Place::of_socket(&self.shared.layout.socket(&name), Path::new("/")).start_command();
                note(&format!("{name} was killed and stays down; to start it: {start}"));
                continue;
            }
            let code = ended.and_then(|status| status.code());
            let how = ended.map_or_else(|| "it could not be started".to_owned(), |status| status.to_string());
            let log = self.shared.layout.log(&name);
            if self.shared.restart && !code.is_some_and(|code| FINAL.contains(&code)) {
                note(&format!("{name} ended ({how}); starting it again"));
                tokio::select! {
                    () = sleep(RESTART_AFTER) => {}
                    () = becomes(&mut stop, true) => return,
                }
                continue;
            }
            note(&format!("{name} ended ({how}) and stays down; why: {}", log.display()));
            wanted.send_replace(false);
        }
    }

    async fn watch(
        &self,
        name: &str,
        mut child: Child,
        stop: &mut watch::Receiver<bool>,
        order: &mut watch::Receiver<bool>,
    ) -> Option<ExitStatus> {
        self.set_pid(name, child.id());
        let status = tokio::select! {
            status = child.wait() => status.ok(),
            () = becomes(order, false) => {
                let _ = child.start_kill(); // it may have ended just now
                child.wait().await.ok()
            }
            () = becomes(stop, true) => {
                terminate(child.id());
                match timeout(STOP_WITHIN, child.wait()).await {
                    Ok(status) => status.ok(),
                    Err(_) => {
                        note(&format!("{name} does not stop; it is killed"));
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
        if let Err(failure) = self.tell(&slots) {
            note(&failure.message);
        }
        if let Some(slot) = slots.get(name) {
            slot.changed.send_replace(());
        }
    }

    /// Keeps `cluster.json` true.
    fn tell(&self, slots: &BTreeMap<String, Slot>) -> Result<(), Failure> {
        let pids = slots.iter().map(|(name, slot)| (name.clone(), slot.pid)).collect();
        self.shared.layout.write_cluster_file(&pids, self.http())
    }
}

/// Returns once it is so.
async fn becomes(flag: &mut watch::Receiver<bool>, value: bool) {
    // An error says that the sender is gone, and with it the cluster.
    let _ = flag.wait_for(|is| *is == value).await.is_ok();
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

fn terminate(pid: Option<u32>) {
    let pid = pid.and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
    if let Some(pid) = pid {
        let _ = kill_process(pid, Signal::TERM); // it may have ended already
    }
}

fn spawn(program: &Path, layout: &Layout, name: &str) -> Result<Child, Failure> {
    let path = layout.log(name);
    let trouble = |what: &Path, error: std::io::Error| Failure::internal(format!("{}: {error}", what.display()));
    let log = OpenOptions::new().create(true).append(true).open(&path).map_err(|error| trouble(&path, error))?;
    let copy = log.try_clone().map_err(|error| trouble(&path, error))?;
    Command::new(program)
        .arg("--config")
        .arg(layout.config(name))
        .stdin(Stdio::null())
        .stdout(copy)
        .stderr(log)
        // Ctrl-C on the terminal is for `dev up`, which stops the others in order.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| trouble(program, error))
}

/// Runs a program once with the configuration of a node, or of the gateway, and returns what it prints.
pub async fn run(program: &Path, layout: &Layout, name: &str, arguments: &[&str]) -> Result<String, Failure> {
    let output = Command::new(program)
        .arg("--config")
        .arg(layout.config(name))
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .await
        .map_err(|error| Failure::internal(format!("{}: {error}", program.display())))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned());
    }
    let (text, what) = (String::from_utf8_lossy(&output.stderr), arguments.join(" "));
    let program = program.file_name().unwrap_or_default().display();
    Err(Failure::internal(format!("{program} {what} of {name} failed ({}): {}", output.status, text.trim())))
}

/// Makes what each node needs before its first start: keys, the genesis file with them, and data folders.
pub async fn init(
    daemon: &Path,
    layout: &Layout,
    engine: Engine,
    level: u32,
    assets: &[Asset],
    accounts: &Accounts,
) -> Result<(), Failure> {
    if !layout.dir.join("genesis.toml").exists() {
        let mut members = Vec::new();
        for node in &layout.nodes {
            members.push(run(daemon, layout, node, &["--new-key"]).await?);
        }
        layout.write_genesis(&members, engine, level, assets, accounts)?;
    }
    for node in layout.nodes.iter().filter(|node| !layout.data_dir(node).exists()) {
        run(daemon, layout, node, &["--init"]).await?;
    }
    Ok(())
}

/// Ends daemons of this very folder that a killed `dev up` has left running. They are known by their command line.
pub async fn end_leftovers(layout: &Layout) {
    let mut configs = vec![layout.config(HTTP)];
    configs.extend(layout.relays().iter().chain(&layout.nodes).map(|name| layout.config(name)));
    let Ok(processes) = std::fs::read_dir("/proc") else { return };
    let mut ended = Vec::new();
    for process in processes.flatten() {
        let Some(pid) = process.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else { continue };
        let Ok(line) = std::fs::read(process.path().join("cmdline")) else { continue };
        let words: Vec<&[u8]> = line.split(|byte| *byte == 0).collect();
        let programs: [&[u8]; 3] = [b"raftbankd", b"raftbank-relayd", b"raftbank-httpd"];
        let ours = words.first().is_some_and(|word| programs.iter().any(|program| word.ends_with(program)))
            && words.iter().any(|word| configs.iter().any(|config| config.as_os_str().as_encoded_bytes() == *word));
        if ours {
            note(&format!("process {pid} is left over from an earlier run; it is stopped"));
            terminate(Some(pid));
            ended.push(pid);
        }
    }
    for _ in 0..500 {
        ended.retain(|pid| Path::new(&format!("/proc/{pid}")).exists());
        if ended.is_empty() {
            return;
        }
        sleep(Duration::from_millis(20)).await;
    }
}
