//! Has `raftbankd` make this machine's data directory, under a [record](raftbank_member::job) that `bankctl` keeps until
//! the rest of the machine is set up.

use std::ffi::OsString;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftbank_client::NodeClient;
use raftbank_member::config::{Node, NodeFile};
use raftbank_member::data_dir::{contents, is_set_aside};
use raftbank_member::job::{Job, Made, Stage};
use tokio::time::{Instant, sleep};

use super::bundle::unwritable;
use super::config::ConfigFile;
use super::systemd::NODE;
use crate::failure::Failure;
use crate::files;
use crate::local::paths::NodePaths;
use crate::local::space::{disk_usage, free_bytes};
use crate::local::{command, host, raftbankd};
use crate::output::describe::bytes;
use crate::output::{Out, note};

/// How long another installation may take to end.
const LOCK_WAIT: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Bounds the walk through the old data directory, whose disk may be failing.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(5);

/// The node of `raftbankd.service`, or an instance of `raftbankd@.service`.
#[derive(Clone, Debug)]
pub struct LocalNode {
    pub unit: String,
    /// Its identity and its files.
    pub config: Node,
    config_file: PathBuf,
    environment: Vec<(String, String)>,
}

impl LocalNode {
    /// The node of `raftbankd.service`.
    pub fn plain(file: &ConfigFile) -> Result<Self, Failure> {
        Self::of(file, NodePaths::default())
    }

    /// The node with these paths.
    pub fn of(file: &ConfigFile, NodePaths { unit, environment, .. }: NodePaths) -> Result<Self, Failure> {
        let NodeFile { node: config, .. } = file.settings(&environment)?;
        Ok(Self { unit: unit.unwrap_or(NODE.to_owned()), config, config_file: file.path.clone(), environment })
    }

    /// The same node under a name that its configuration does not have yet.
    pub fn renamed(&self, name: &str) -> Self {
        let mut renamed = self.clone();
        renamed.environment.push(("RAFTBANKD_NODE__ID".to_owned(), name.to_owned()));
        renamed
    }

    /// Gives a new member of this name its data directory in the configuration. A directory with an old member's data
    /// stays, because it may be a disk of its own, and so does one that the operator has chosen.
    pub fn choose_data_dir(&self, file: &mut ConfigFile, name: &str, root: &Path) -> Result<(), Failure> {
        let state = root.join("var/lib/raftbank");
        let is_default = [state.as_path(), Path::new("/var/lib/raftbank")].map(Some).contains(&self.dir().parent());
        if is_default && !self.has_data() && !self.job()?.is_some_and(|job| job.is_swapping()) {
            file.set("node", "data_dir", state.join(name).display().to_string())?;
        }
        Ok(())
    }

    pub fn name(&self) -> &str {
        self.config.id.as_str()
    }

    pub fn dir(&self) -> &Path {
        &self.config.data_dir
    }

    /// Whether its data directory has any of a node's files.
    pub fn has_data(&self) -> bool {
        is_data(self.dir())
    }

    /// A client that binds itself to whichever identity the node has at its first request.
    pub fn client(&self) -> NodeClient {
        NodeClient::new(&self.config.socket, REQUEST_TIMEOUT)
    }

    /// `raftbankd` with this node's configuration.
    pub fn raftbankd(&self, options: &[OsString]) -> Result<Command, Failure> {
        let mut command = command::prepare(&command::binary("raftbankd")?, options, &self.environment).into_std();
        command.arg("--config").arg(&self.config_file).arg("--json-failure");
        Ok(command)
    }

    pub fn job(&self) -> Result<Option<Job>, Failure> {
        Job::read(self.dir()).map_err(|error| files::unreadable(&Job::path(self.dir()), &error))
    }

    pub fn record(&self, job: &Job) -> Result<(), Failure> {
        job.write(self.dir()).map_err(|error| unwritable(self.dir(), &error))
    }

    pub fn end_job(&self) -> Result<(), Failure> {
        Job::remove(self.dir()).map_err(|error| unwritable(self.dir(), &error))
    }

    /// Runs the recorded job, or what is left of it. It runs as root, because the service can rarely read a backup or a
    /// copy. `code` is the error code of a failure.
    pub fn run_job(&self, out: Out, options: &[OsString], lock: &File, code: &str) -> Result<Made, Failure> {
        let mut command = self.raftbankd(options)?;
        // The child shares the lock, because it ends a moment later than a `bankctl` that is killed.
        command.arg("--job").stdin(lock.try_clone().map_err(|error| Failure::internal(error.to_string()))?);
        raftbankd::wait(out, command, code).1?;
        match self.job()?.map(|job| job.stage) {
            Some(Stage::Made(made)) => Ok(made),
            _ => Err(Failure::internal("raftbankd has recorded no result")),
        }
    }

    /// The data directory of another node in the package's state directory, if there is one.
    pub fn other_data(&self, root: &Path) -> Option<PathBuf> {
        let state = root.join("var/lib/raftbank");
        let mut dirs = contents(&state).unwrap_or_default().into_iter().chain([state]);
        dirs.find(|dir| !dir.starts_with(self.dir()) && is_data(dir))
    }

    /// Fails if the machine has ledger data besides this node's, which may be newer.
    pub fn check_no_other_data(&self, root: &Path) -> Result<(), Failure> {
        let Some(path) = self.other_data(root) else { return Ok(()) };
        let message = format!("nothing was changed, because this machine has other ledger data in {}", path.display());
        Err(Failure::usage("other_data", message).hint("if no member needs that data, move it elsewhere"))
    }

    /// Says so if the disk has no room for a second ledger of the old one's size.
    pub fn lack_of_space(&self) -> Option<String> {
        let free = free_bytes(self.dir())?;
        let (used, _) = disk_usage(self.dir(), std::time::Instant::now() + MEASURE_TIMEOUT);
        (free < used).then(|| {
            format!(
                "the old data in {} takes {} and is kept, but only {} are free for the new data. The disk may fill up, \
                 unless you enlarge it or move the old data to another disk",
                self.dir().display(),
                bytes(used),
                bytes(free)
            )
        })
    }
}

/// Any file may have been lost. A directory with only `ranges` and `index` is a copy for `--from`.
fn is_data(dir: &Path) -> bool {
    !is_set_aside(dir) && ["meta", "mark", "sled", "corrupt", "join"].iter().any(|name| dir.join(name).exists())
}

/// Excludes other installations and recoveries on this machine.
pub async fn lock() -> Result<File, Failure> {
    let dir = File::open(host::etc()).map_err(|error| files::unreadable(&host::etc(), &error))?;
    let deadline = Instant::now() + LOCK_WAIT;
    if dir.try_lock().is_err() {
        note("waiting for another bankctl cluster install or recover on this machine");
    }
    while dir.try_lock().is_err() {
        if Instant::now() >= deadline {
            return Err(Failure::usage("busy", "another bankctl cluster install or recover is running here"));
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok(dir)
}
