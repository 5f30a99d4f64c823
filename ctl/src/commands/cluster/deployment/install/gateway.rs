//! Configures this machine's gateway: its nodes, its tokens, and its address for remote clients.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use toml_edit::Array;

use super::network::check_port;
use crate::commands::cluster::deployment::bundle::Bundle;
use crate::commands::cluster::deployment::config::{ConfigFile, write_secret};
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::systemd::{self, GATEWAY};
use crate::commands::cluster::restore::shell_path;
use crate::failure::Failure;
use crate::files;
use crate::local::files::gateway_nodes;
use crate::local::paths::{NodePaths, instances};
use crate::local::{command, host};

const CHECK_TIMEOUT: Duration = Duration::from_secs(60);
const PEM_BYTES_MAX: usize = 1 << 20;

/// The options that open the gateway to other machines.
#[derive(Clone, Debug, Default, Args)]
pub struct GatewayArgs {
    /// Serve HTTPS to remote clients at this address. By default, the gateway keeps its settings: on a new machine, it
    /// serves HTTP on loopback.
    #[arg(long, value_name = "ADDRESS:PORT", requires_all = ["certificate", "tls_key"], value_parser = socket)]
    listen: Option<SocketAddr>,
    /// With --listen: the certificate chain, in PEM. It is copied to /etc/raftbank/httpd.pem.
    #[arg(long, value_name = "FILE", requires = "listen")]
    certificate: Option<PathBuf>,
    /// With --listen: its private key, in PEM. It is copied to /etc/raftbank/httpd-key.pem.
    #[arg(long, value_name = "FILE", requires = "listen")]
    tls_key: Option<PathBuf>,
}

fn socket(text: &str) -> Result<SocketAddr, &'static str> {
    text.parse().map_err(|_| "expected an IP address and a port, such as 10.0.0.11:8645")
}

impl GatewayArgs {
    /// Each file with its setting, and its name in the configuration directory.
    fn files(&self) -> impl Iterator<Item = (&Path, &str, &str)> {
        let files = [(&self.certificate, "certificate", "httpd.pem"), (&self.tls_key, "key", "httpd-key.pem")];
        files.into_iter().filter_map(|(file, setting, name)| Some((file.as_deref()?, setting, name)))
    }

    /// These options for a shell, each after a space.
    pub fn for_shell(&self) -> String {
        let (Some(listen), Some(certificate), Some(key)) = (self.listen, &self.certificate, &self.tls_key) else {
            return String::new();
        };
        format!(" --listen '{listen}' --certificate {} --tls-key {}", shell_path(certificate), shell_path(key))
    }

    /// Fails unless the gateway could listen, and would accept the certificate.
    pub async fn check(&self) -> Result<(), Failure> {
        let file = ConfigFile::gateway(&host::etc())?;
        check_port(self.listen.or_else(|| file.get("http", "listen")?.parse().ok()), GATEWAY).await?;
        let Some(listen) = self.listen else { return Ok(()) };
        let variable = |setting: &str| format!("RAFTBANK_HTTPD_HTTP__{}", setting.to_uppercase());
        let mut environment = vec![(variable("listen"), listen.to_string())];
        environment.extend(self.files().map(|(file, setting, _)| (variable(setting), file.display().to_string())));
        let arguments = [Path::new("--config"), &file.path, Path::new("--check-config")];
        let gateway = command::binary("raftbank-httpd")?;
        let checked = command::run(&gateway, arguments, &environment, CHECK_TIMEOUT, PEM_BYTES_MAX).await;
        match checked.map_err(Failure::internal)? {
            output if output.code == Some(0) => Ok(()),
            output => Err(Failure::usage("bad_argument", format!("nothing was changed: {}", output.stderr.trim()))),
        }
    }

    /// Starts the gateway, and returns the step that repairs it. If the options have set it up, a failure keeps the bundle, so
    /// that the command can be repeated with others.
    pub async fn start(&self) -> Result<Option<String>, Failure> {
        let started = systemd::enable("restart", &[GATEWAY]).await;
        if self.listen.is_none() {
            return Ok(systemd::tolerate(started, GATEWAY));
        }
        let hint = "the member runs. A port below 1024 needs a setting of the unit (gateway.md, TLS)";
        started.map(|()| None).map_err(|failure| failure.then(hint))
    }

    /// Call it once the nodes run, because a bundle does not know later members.
    pub async fn configure(&self, root: &Path, bundle: &Bundle) -> Result<(), Failure> {
        let etc = root.join("etc/raftbank");
        let mut gateway = ConfigFile::gateway(&etc)?;
        set_nodes(&mut gateway, root, bundle)?;
        // A machine that joins a cluster without such tokens keeps its operator's choice.
        if !bundle.joins || bundle.cluster_tokens {
            gateway.set("http", "cluster_tokens", true)?;
        }
        for (file, setting, name) in self.files() {
            write_secret(&etc.join(name), &files::text(file, PEM_BYTES_MAX)?)?;
            gateway.set("http", setting, etc.join(name).display().to_string())?;
        }
        if let Some(listen) = self.listen {
            gateway.set("http", "listen", listen.to_string())?;
            systemd::set_owners().await?;
        }
        gateway.write()
    }
}

/// Points the gateway at this machine's nodes.
fn set_nodes(gateway: &mut ConfigFile, root: &Path, bundle: &Bundle) -> Result<(), Failure> {
    let plain = LocalNode::plain(&ConfigFile::node(&root.join("etc/raftbank"))?)?;
    let mut sockets = BTreeSet::new();
    if bundle.shares_machine() {
        for name in bundle.member_names() {
            let is_plain = name == plain.name() && plain.has_data();
            sockets.insert(if is_plain {
                plain.config.socket.clone()
            } else {
                NodePaths::instance_socket(&name, root)
            });
        }
        sockets.extend(instances(root).into_iter().filter(|socket| socket.exists()));
    } else {
        // Only what an earlier cluster of instances has left is replaced.
        let is_instance = |socket: &PathBuf| NodePaths::of_socket(socket, root).instance.is_some();
        if !gateway_nodes(&gateway.path).is_ok_and(|nodes| nodes.iter().all(is_instance)) {
            return Ok(());
        }
        sockets.insert(plain.config.socket);
    }
    gateway.set("bank", "nodes", sockets.iter().map(|socket| socket.display().to_string()).collect::<Array>())
}
