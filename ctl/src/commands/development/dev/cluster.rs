//! Starts and stops a development cluster. Used by `dev up` and `demo`.

use std::path::Path;
use std::time::Duration;

use raftbank_api::StatusReply;
use raftbank_client::NodeClient;
use tokio::net::UnixListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

use super::add::{self, NewNode};
use super::gateway::{self, Gateway};
use super::layout::{HTTP, Layout};
use super::options::Options;
use super::supervisor::Supervisor;
use super::{control, control_server, genesis, migrate, process};
use crate::failure::Failure;
use crate::local::command::binary;
use crate::local::paths::CONTROL_SOCKET;

/// How long a slow process may delay readiness once there is a leader.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the gateway may take to serve the ledger. An application calls it as soon as the cluster is ready.
const GATEWAY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long each request may take while members join a migrated cluster.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running development cluster.
#[derive(Debug)]
pub struct Cluster {
    supervisor: Supervisor,
    control: tokio::task::JoinHandle<()>,
}

impl Cluster {
    /// Creates whatever is missing in the directory and starts all processes.
    pub async fn start(dir: &Path, options: Options) -> Result<Self, Failure> {
        let (layout, http) = Self::prepare(dir, &options).await?;
        Self::launch(layout, &binary("raftbankd")?, &binary("raftbank-relayd")?, http, options.restart)
    }

    /// Writes the configurations, and creates whatever else is missing in the directory.
    pub(super) async fn prepare(dir: &Path, options: &Options) -> Result<(Layout, Option<Gateway>), Failure> {
        let daemon = binary("raftbankd")?;
        let relay = binary("raftbank-relayd")?;
        let mut layout = Layout::prepare(dir, options.nodes, options.relays)?;
        let control = layout.dir.join(CONTROL_SOCKET);
        if control::is_listening(&layout.dir).await {
            let message = format!("another `bankctl dev up` is already running in {}", layout.dir.display());
            return Err(Failure::usage("in_use", message).hint("stop it first, or use another --dir"));
        }
        // A `dev up` that was killed leaves its socket behind. Without one, these are the user's own processes.
        if let Some(pid) = process::running(&layout).first()
            && !control.exists()
        {
            let message = format!("the cluster in {} is running: process {pid} was started by hand", dir.display());
            return Err(
                Failure::usage("in_use", message).hint("stop each of its processes first, or use another --dir")
            );
        }
        layout.check_genesis(&options.genesis)?;
        let is_migration_due = migrate::is_due(&layout, options.migrate)?;
        process::stop_orphans(&layout).await;
        let _ = std::fs::remove_file(&control); // it exists only if the previous run was killed
        // After the orphans have released the port, and before a cluster is created.
        let port = gateway::reserve_port(&mut layout, options.listen)?;
        layout.write_configs(options)?;
        if is_migration_due {
            migrate::run(&daemon, &layout).await?;
        }
        if migrate::is_old_cluster(&layout) {
            Self::join_missing(&layout, &daemon, &relay).await?;
        } else {
            genesis::init(&daemon, &layout, &options.genesis).await?;
        }
        let http = if options.http { Gateway::prepare(&layout, port, options).await? } else { None };
        Ok((layout, http))
    }

    /// Runs the nodes of a migrated cluster that have a data directory, until the others have joined them.
    async fn join_missing(layout: &Layout, daemon: &Path, relay: &Path) -> Result<(), Failure> {
        let mut present = layout.clone();
        let missing: Vec<String> = present.nodes.extract_if(.., |node| layout.lacks_data(node)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let mut terminate = signal(SignalKind::terminate()).map_err(|error| Failure::internal(error.to_string()))?;
        let cluster = Self::launch(present, daemon, relay, None, true)?;
        let joined = async {
            cluster.wait_until_ready().await;
            for node in &missing {
                add::run(&layout.dir, NewNode { node, votes: true, from: None }, None, JOIN_TIMEOUT).await?;
            }
            Ok(())
        };
        let interrupted =
            || Err(Failure::internal("interrupted while members were joining; run dev up again to resume"));
        let result = tokio::select! {
            result = joined => result,
            _ = tokio::signal::ctrl_c() => interrupted(),
            _ = terminate.recv() => interrupted(),
        };
        cluster.stop().await;
        result
    }

    fn launch(
        layout: Layout,
        daemon: &Path,
        relay: &Path,
        http: Option<Gateway>,
        restart: bool,
    ) -> Result<Self, Failure> {
        let control = layout.dir.join(CONTROL_SOCKET);
        let listener = UnixListener::bind(&control)
            .map_err(|error| Failure::internal(format!("{}: {error}", control.display())))?;
        let supervisor = Supervisor::start(layout, daemon.to_owned(), relay.to_owned(), http, restart)?;
        let control = tokio::spawn(control_server::serve(listener, supervisor.clone()));
        Ok(Self { supervisor, control })
    }

    pub fn layout(&self) -> &Layout {
        self.supervisor.layout()
    }

    /// The gateway, if it is running.
    pub fn http(&self) -> Option<&Gateway> {
        if self.pid(HTTP).is_some() { self.supervisor.http() } else { None }
    }

    /// The pid of a node or relay, if it is running.
    pub fn pid(&self, name: &str) -> Option<u32> {
        self.supervisor.pid(name)
    }

    /// Waits until a linearizable read succeeds, then briefly for the remaining nodes to accept connections. Returns
    /// the view of the node that served the read.
    pub async fn wait_until_ready(&self) -> StatusReply {
        let nodes = &self.layout().nodes;
        let client = |node: &String| NodeClient::new(self.layout().socket(node), Duration::from_secs(1));
        let view = 'leader: loop {
            for node in nodes.iter().map(client) {
                if node.accounts(false).await.is_ok()
                    && let Ok(view) = node.status().await
                {
                    break 'leader view;
                }
            }
            sleep(POLL_INTERVAL).await;
        };
        let all = async {
            for node in nodes {
                while self.pid(node).is_some() && client(node).connect().await.is_err() {
                    sleep(POLL_INTERVAL).await;
                }
            }
        };
        let _ = timeout(STRAGGLER_TIMEOUT, all).await; // a straggler must not block readiness
        view
    }

    /// Waits until the gateway serves the ledger with this id. Whatever listens at its address may be another's.
    pub async fn wait_for_gateway(&self, cluster: &[u8; 32]) -> Result<(), Failure> {
        let Some(http) = self.supervisor.http() else { return Ok(()) };
        let mut cause = "it does not respond".to_owned();
        let served = async {
            loop {
                match http.check(cluster).await {
                    Ok(()) => break,
                    Err(why) => cause = why,
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let Err(_) = timeout(GATEWAY_TIMEOUT, served).await else { return Ok(()) };
        let log = self.layout().log(HTTP);
        Err(Failure::internal(cause).hint(format!("see {}, or start without a gateway: --no-http", log.display())))
    }

    /// Stops every process.
    pub async fn stop(self) {
        self.control.abort();
        self.supervisor.stop().await;
        let _ = std::fs::remove_file(self.supervisor.layout().dir.join(CONTROL_SOCKET));
    }
}
