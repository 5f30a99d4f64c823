//! Runs the command line: a subcommand, a configuration check, or the server from startup to shutdown.

use std::sync::Arc;
use std::time::Duration;

use raftbank_service::config::Settings;
use raftbank_service::log::{self, Logging};
use raftbank_service::paths;
use raftbank_service::signals::{self, Signal};
use raftbank_service::watchdog::Watchdog;
use raftbank_service::{Failure, notify, output};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::{interval, timeout};

use crate::app::App;
use crate::args::{Args, Command, TokenCommand};
use crate::config::{self, Config};
use crate::leader;
use crate::listen::{self, Tls};
use crate::router::Routes;
use crate::tls::Identity;
use crate::tokens::{self, TokenStore, Tokens};
use crate::witness::{self, Setup};

/// Name and version.
pub const SOFTWARE: &str = concat!("raftbank-httpd/", env!("CARGO_PKG_VERSION"));
const EXPOSED: &str = "http.insecure_plaintext serves other machines without TLS; this is not for production";
const INSECURE_LINKS: &str = "http.public_url is plain HTTP, over which browsers cannot verify the links to receipts; \
                              publish /check over HTTPS";
/// The capacity of the signal queue.
const SIGNALS_MAX: usize = 16;
/// How often the tokens file is polled. The streams of a revoked token end within this time.
const TOKENS_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a shutdown waits for responses in flight.
const STOP_GRACE: Duration = Duration::from_secs(6);

/// Runs the command line and returns the exit code. A failure of the running server is logged.
///
/// # Errors
/// A failure before logging is set up.
pub fn run(args: &Args) -> Result<u8, Failure> {
    let config = Config::load(&args.config)?;
    if let Some(Command::Token(command)) = &args.command {
        if args.check_config && !matches!(command, TokenCommand::List { .. }) {
            let why =
                "--check-config changes nothing, so it cannot be combined with token add, renew, revoke or import";
            return Err(Failure::Usage(why.to_owned()));
        }
        return tokens::cli::run(&config, command);
    }
    if let Some(Command::SubmissionKey) = &args.command {
        if args.check_config {
            let why = "--check-config changes nothing, so it cannot be combined with submission-key";
            return Err(Failure::Usage(why.to_owned()));
        }
        return submission_key(&config.witness);
    }
    let store = TokenStore::open(&config.http)?;
    let tokens = Arc::clone(&store.borrow());
    let witnesses = Setup::load(&config.witness)?;
    let identity = config.http.tls().map(Identity::load).transpose()?;
    let dates = identity.as_ref().map_or(Ok(()), Identity::check_dates);
    if args.check_config {
        dates?;
        paths::check_directory("log.dir", &config.log.dir)?;
        tokens.check(&config.http.tokens)?;
        if config.http.has_insecure_links() {
            output::note(format_args!("warning: {INSECURE_LINKS}"));
        }
        output::text(summary(&config, &tokens, witnesses.as_ref()))?;
        return Ok(0);
    }
    let logging = log::init("raftbank-httpd", &[], config.log.level, &config.log.dir, log::Style::Full)?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(Failure::io("cannot start the async runtime"))?;
    if let Err(error) = tokens.check(&config.http.tokens) {
        tracing::error!("the tokens file has mistakes; its other tokens work: {error}");
    }
    if config.http.is_exposed() {
        tracing::warn!("{EXPOSED}");
    }
    if config.http.has_insecure_links() {
        tracing::warn!("{INSECURE_LINKS}");
    }
    // There is no better certificate to keep, and a wrong clock at boot must not leave the gateway down.
    if let Err(error) = dates {
        tracing::error!("clients will refuse to connect: {error}");
    }
    let (tls, tls_now) = watch::channel(None);
    let gateway = Gateway { path: args.config.clone(), app: App::new(config, store), tls, logging: logging.clone() };
    gateway.set_identity(identity);
    gateway.app.witnesses.configure(witnesses);
    Ok(match runtime.block_on(gateway.serve(tls_now)) {
        Ok(()) => logging.end(0, "stopped on request"),
        Err(failure) => logging.end(failure.exit_code(), &failure.to_string()),
    })
}

fn submission_key(config: &config::Witness) -> Result<u8, Failure> {
    let (key, is_new) = witness::submission_key(config)?;
    if is_new {
        let path = config.submission_key.display();
        output::note(format_args!("Created {path}; keep it private. Have each witness register these two values:"));
    }
    output::text(format!("origin {}\nkey {key}\n", key.name()))?;
    Ok(0)
}

/// Summarizes the configuration, one setting per line.
fn summary(config: &Config, tokens: &Tokens, witnesses: Option<&Setup>) -> String {
    let list = |paths: &[std::path::PathBuf]| {
        paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(", ")
    };
    let tls = match config.http.tls() {
        Some((certificate, _)) => certificate.display().to_string(),
        None if config.http.is_exposed() => format!("none: {EXPOSED}"),
        None => "none: only this machine is served".to_owned(),
    };
    let source = if config.http.cluster_tokens || tokens.uses_cluster() { " and the cluster" } else { "" };
    let lines = [
        ("listen", config.http.listen.to_string()),
        ("certificate", tls),
        ("tokens", format!("{} in {}{source}", tokens.count(), config.http.tokens.display())),
        ("nodes", list(&config.bank.nodes)),
        ("relays", list(&config.bank.relays)),
    ];
    let lines = lines.into_iter().chain(witnesses.map(|setup| ("witnesses", setup.summary())));
    lines.map(|(name, value)| format!("{name:<14}{value}").trim_end().to_owned() + "\n").collect()
}

struct Gateway {
    path: std::path::PathBuf,
    app: Arc<App>,
    tls: watch::Sender<Option<Arc<tokio_rustls::rustls::ServerConfig>>>,
    logging: Logging,
}

impl Gateway {
    /// Serves until a signal asks for shutdown.
    async fn serve(&self, tls: Tls) -> Result<(), Failure> {
        let (signal_sender, mut signals) = mpsc::channel(SIGNALS_MAX);
        signals::watch(move |signal| {
            // This fails only during shutdown.
            let _ = signal_sender.blocking_send(signal);
        })?;
        let listen = self.app.config.http.listen;
        let cannot_listen = format!("cannot bind http.listen = \"{listen}\"");
        let listener = TcpListener::bind(listen).await.map_err(Failure::io(&cannot_listen))?;
        let address = listener.local_addr().map_err(Failure::io(&cannot_listen))?;
        let scheme = if self.app.config.http.tls().is_some() { "https" } else { "http" };
        tracing::info!("{SOFTWARE} serves {scheme}://{address}");
        notify::ready(&format!("serving {scheme}://{address}"));
        tokio::select! {
            () = self.until_stopped(&mut signals) => {}
            () = listen::serve(Arc::clone(&self.app), listener, tls, Routes::new(&self.app)) => {}
            () = self.poll_tokens() => {}
            () = self.app.token_follower.follow() => {}
            () = self.app.events.follow() => {}
            () = self.app.keys.follow(&self.app.client) => {}
            () = self.app.witnesses.submit(&self.app.client, &self.app.metrics.witnesses) => {}
            () = leader::stay_connected(&self.app.client) => {}
            () = leader::follow(&self.app.client, &self.app.config.bank.nodes) => {}
        }
        notify::stopping();
        self.app.stopping.send_replace(true);
        // Each open connection holds a receiver.
        let _ = timeout(STOP_GRACE, self.app.stopping.closed()).await;
        Ok(())
    }

    /// Reloads as often as asked, and returns when asked to stop.
    async fn until_stopped(&self, signals: &mut mpsc::Receiver<Signal>) {
        while let Some(Signal::Reload) = signals.recv().await {
            match self.reload() {
                Ok(()) => tracing::info!("reloaded the tokens, the certificate, [witness] and [log]"),
                Err(error) => tracing::error!("not reloaded: {error}"),
            }
        }
    }

    /// Reloads the tokens, the certificate, `[witness]` and `[log]`. If any of them is invalid, nothing changes.
    fn reload(&self) -> Result<(), Failure> {
        let config = Config::load(&self.path)?;
        Tokens::load(&self.app.config.http.tokens)?;
        let identity = config.http.tls().map(Identity::load).transpose()?;
        identity.as_ref().map_or(Ok(()), Identity::check_dates)?;
        if identity.is_some() != self.tls.borrow().is_some() {
            return Err(Failure::Usage("enabling or disabling TLS requires a restart".to_owned()));
        }
        let witnesses = Setup::load(&config.witness)?;
        self.logging.reload(config.log.level, &config.log.dir)?;
        self.app.tokens.read();
        self.set_identity(identity);
        self.app.witnesses.configure(witnesses);
        Ok(())
    }

    /// Uses this certificate for new connections; `None`: no TLS.
    fn set_identity(&self, identity: Option<Identity>) {
        self.app.metrics.certificate(identity.as_ref().and_then(Identity::expiry));
        self.tls.send_replace(identity.map(|identity| identity.config));
    }

    /// Polls the tokens file, feeds the supervisor's watchdog, and reports dropped log lines.
    async fn poll_tokens(&self) {
        let mut ticks = interval(TOKENS_POLL_INTERVAL);
        let mut watchdog = Watchdog::from_env();
        loop {
            ticks.tick().await;
            watchdog.feed();
            self.logging.report_dropped();
            if self.app.tokens.has_failed() {
                self.app.tokens.read();
            } else {
                self.app.tokens.refresh();
            }
        }
    }
}
