//! The relay's entry point: one-off commands, startup and shutdown.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_service::config::Settings;
use raftbank_service::log::{self, Logging};
use raftbank_service::paths;
use raftbank_service::signals::{self, Signal};
use raftbank_service::watchdog::Watchdog;
use raftbank_service::{Failure, notify, output};
use raftbank_wire::server::{self, BindError, ServerConfig};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::args::Args;
use crate::config::{Config, default_socket};
use crate::hub::{Hub, SOFTWARE};
use crate::{admin, conn, data_dir, secret};

/// Capacity of the queue of operator requests.
const REQUESTS_MAX: usize = 64;
/// Maximum number of operator connections.
const OPERATORS_MAX: usize = 64;
/// Capacity of the signal queue.
const SIGNALS_MAX: usize = 16;
/// Time for responses in flight at shutdown.
const STOP_GRACE: Duration = Duration::from_millis(500);

/// The socket in the sample configuration of release 9810521. Under systemd, that directory now belongs to the node.
const FORMER_SOCKET: &str = "/run/raftbank/relayd.sock";

/// Runs the command line and returns the exit code. Failures of a running relay are logged.
///
/// # Errors
/// A failure that occurs before logging starts.
pub fn run(args: &Args) -> Result<u8, Failure> {
    if args.new_secret {
        output::text(secret::generate()?.to_text())?;
        return Ok(0);
    }
    let config = Config::load(&args.config)?;
    if args.check_config {
        secret::load(&config.relay.secret)?;
        check_paths(&config)?;
        output::text(summarize(&config))?;
        return Ok(0);
    }
    let logging = log::init("raftbank-relayd", &[], config.log.level, &config.log.dir, log::Style::Full)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Failure::io("cannot start the async runtime"))?;
    Ok(match runtime.block_on(serve(&args.config, &config, &logging)) {
        Ok(()) => logging.end(0, "stopped on request"),
        Err(failure) => logging.end(failure.exit_code(), &failure.to_string()),
    })
}

fn check_paths(config: &Config) -> Result<(), Failure> {
    paths::check_directory("log.dir", &config.log.dir)?;
    paths::check_directory("relay.data_dir", &config.relay.data_dir)?;
    match server::check_path(&config.relay.socket) {
        Ok(_) | Err(BindError::Io { .. }) => paths::check_socket_directory("relay.socket", &config.relay.socket),
        Err(error) => Err(Failure::Usage(format!("relay.socket: {error}"))),
    }
}

/// Formats the output of `--check-config`, one setting per line.
fn summarize(config: &Config) -> String {
    let relay = &config.relay;
    let messages = if config.log.messages { "logged" } else { "not logged" };
    let mut lines = vec![
        ("listen", relay.listen.to_string()),
        ("secret", relay.secret.display().to_string()),
        ("folder", relay.data_dir.display().to_string()),
        ("socket", relay.socket.display().to_string()),
        ("messages", messages.to_owned()),
    ];
    lines.extend([("members", relay.members.join(", ")), ("cluster", relay.cluster.clone())]);
    lines.retain(|(_, value)| !value.is_empty());
    lines.iter().map(|(name, value)| format!("{name:<14}{value}\n")).collect()
}

/// Opens the sockets and serves them until a stop signal.
async fn serve(path: &Path, config: &Config, logging: &Logging) -> Result<(), Failure> {
    let (signal_sender, mut signals) = mpsc::channel(SIGNALS_MAX);
    // Before the sockets, so that a stop during startup is clean too.
    signals::watch(move |signal| {
        // The receiver is gone if the relay is already stopping.
        let _ = signal_sender.blocking_send(signal);
    })?;
    let secret = secret::load(&config.relay.secret)?;
    let dir = &config.relay.data_dir;
    std::fs::create_dir_all(dir).map_err(|source| Failure::of_setting("relay.data_dir", dir, source))?;
    let cluster = data_dir::read(dir).unwrap_or_else(|error| {
        tracing::warn!("cannot read the member list in {}: {error}; relearning it from the nodes", dir.display());
        None
    });
    let hub = Hub::new(config, cluster)
        .map_err(|error| Failure::io("cannot read the system's random number generator")(io::Error::other(error)))?;
    let listener = TcpListener::bind(config.relay.listen).await.map_err(cannot_listen(config))?;
    let address = listener.local_addr().map_err(cannot_listen(config))?;
    // Bind last, because it creates a file.
    let mut socket = config.relay.socket.clone();
    let mut bound = server::bind(&socket).await;
    if socket == Path::new(FORMER_SOCKET) && matches!(bound, Err(BindError::Io { .. })) {
        socket = default_socket();
        tracing::warn!(
            "relay.socket = \"{FORMER_SOCKET}\" cannot be used, so the socket is {}; remove the key from {}",
            socket.display(),
            path.display()
        );
        bound = server::bind(&socket).await;
    }
    let bound = bound.map_err(|error| match error {
        BindError::Io { path, source } => Failure::of_setting("relay.socket", &path, source),
        error => Failure::Usage(format!("relay.socket: {error}")),
    })?;

    let (requests, requests_in) = mpsc::channel(REQUESTS_MAX);
    let limits = ServerConfig { connections_max: OPERATORS_MAX, ..ServerConfig::new(SOFTWARE) };
    let operators = server::spawn(bound, limits, requests);
    tracing::info!(
        %address,
        socket = %socket.display(),
        "{SOFTWARE} starting; it forwards no messages until a quorum of members has connected"
    );
    let mut send_status = notify::ready as fn(&str);
    let report_status = |summary: &str| {
        send_status(&format!("listening on {address}; {summary}"));
        send_status = notify::status;
    };
    tokio::select! {
        () = until_stopped(path, &hub, logging, &mut signals) => {}
        () = report_dropped_lines(logging) => {}
        () = conn::accept(Arc::clone(&hub), listener, secret) => {}
        () = admin::serve(Arc::clone(&hub), requests_in) => {}
        () = hub.run(Watchdog::from_env(), report_status) => {}
    }
    notify::stopping();
    operators.shutdown(STOP_GRACE).await;
    Ok(())
}

/// A busy port or a missing address is transient, so a supervisor retries. A permission error is not.
fn cannot_listen(config: &Config) -> impl Fn(io::Error) -> Failure {
    let what = format!("cannot listen on relay.listen = \"{}\"", config.relay.listen);
    move |source| Failure::io(&what)(source)
}

/// Handles reload signals until a stop signal arrives.
async fn until_stopped(path: &Path, hub: &Hub, logging: &Logging, signals: &mut mpsc::Receiver<Signal>) {
    while let Some(Signal::Reload) = signals.recv().await {
        if let Err(error) = reload(path, hub, logging) {
            tracing::error!("not reloaded: {error}");
        }
    }
}

async fn report_dropped_lines(logging: &Logging) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        logging.report_dropped();
    }
}

/// Reloads only `[log]`. An invalid configuration changes nothing.
fn reload(path: &Path, hub: &Hub, logging: &Logging) -> Result<(), Failure> {
    let log = Config::load(path)?.log;
    logging.reload(log.level, &log.dir)?;
    hub.log_messages(log.messages);
    tracing::info!(level = %log.level.0, messages = log.messages, "logging reloaded");
    Ok(())
}
