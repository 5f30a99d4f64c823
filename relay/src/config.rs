//! The relay's configuration: one TOML file. Environment variables can override every key.

use std::net::SocketAddr;
use std::path::PathBuf;

use raftbank_api::relay_problem::{Reason, RelayProblem, RelayRefusal};
use raftbank_service::config::{Settings, check_socket, list};
use raftbank_service::log::Level;
use serde::Deserialize;

/// A valid configuration.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Sockets, files and admission.
    pub relay: Relay,
    /// Logging.
    #[serde(default)]
    pub log: Log,
}

/// `[relay]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Relay {
    /// The IP address and port for nodes. Port 0 picks a free port.
    pub listen: SocketAddr,
    /// The file with the secret that relays and nodes share.
    #[serde(default = "default_secret")]
    pub secret: PathBuf,
    /// The data directory, where the member list is stored.
    #[serde(default = "default_data_dir")]
    pub data_dir: PathBuf,
    /// The Unix socket for `bankctl`.
    #[serde(default = "default_socket")]
    pub socket: PathBuf,
    /// Admit only members with these names. Empty: any member.
    #[serde(default, deserialize_with = "list")]
    pub members: Vec<String>,
    /// Admit only nodes of this cluster, given in hexadecimal. Empty: the cluster of the first quorum that connects.
    #[serde(default)]
    pub cluster: String,
}

impl Relay {
    /// Checks a node against `members` and `cluster`.
    ///
    /// # Errors
    /// One of them excludes it.
    pub(crate) fn allows(&self, cluster_id: &[u8; 32], name: &str) -> Result<(), RelayRefusal> {
        let id = hex::encode(cluster_id);
        if !self.cluster.is_empty() && !self.cluster.eq_ignore_ascii_case(&id) {
            let detail = format!(
                "its relay.cluster is {}, and this node's cluster is {id}. A migration, restore or --refound changes the \
                 id: if this node's cluster is production, update or remove that key in relayd.toml, and restart the relay",
                self.cluster
            );
            return Err(RelayProblem::OtherCluster.refusal(&detail));
        }
        if !self.members.is_empty() && !self.members.iter().any(|member| member == name) {
            let message = format!(
                "this relay's relay.members does not list {name:?}: add the name or remove that key in relayd.toml, and \
                 restart the relay"
            );
            return Err(RelayRefusal::new(Reason::NotAllowed, message));
        }
        Ok(())
    }
}

/// `[log]`
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`.
    pub level: Level,
    /// The directory for daily log files. Empty: log to standard error only.
    pub dir: PathBuf,
    /// Log every message with its routing decision.
    pub messages: bool,
}

fn default_secret() -> PathBuf {
    PathBuf::from("/etc/raftbank/relay.secret")
}

fn default_data_dir() -> PathBuf {
    PathBuf::from("/var/lib/raftbank-relay")
}

pub(crate) fn default_socket() -> PathBuf {
    PathBuf::from("/run/raftbank-relay/relayd.sock")
}

impl Settings for Config {
    const PREFIX: &'static str = "RAFTBANK_RELAYD";

    fn check(&self) -> Result<(), String> {
        for (key, path) in [("relay.secret", &self.relay.secret), ("relay.data_dir", &self.relay.data_dir)] {
            if path.as_os_str().is_empty() {
                return Err(format!("{key} is empty: set it to a path"));
            }
        }
        let Relay { members, cluster, .. } = &self.relay;
        let is_name = |name: &&String| {
            (1..=32).contains(&name.len()) && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"._-".contains(&c))
        };
        if let Some(name) = members.iter().find(|name| !is_name(name)) {
            return Err(format!("relay.members: {name:?} is not a node name: use 1 to 32 of a-z A-Z 0-9 . _ -"));
        }
        if !cluster.is_empty() && hex::decode_to_slice(cluster, &mut [0; 32]).is_err() {
            return Err(format!("relay.cluster = {cluster:?} is not a cluster id of 64 hexadecimal digits"));
        }
        check_socket("relay.socket", &self.relay.socket)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use raftbank_service::config::Settings;

    use super::Config;

    const GOOD: &str = "[relay]\nlisten = \"127.0.0.1:7400\"\n";

    fn read(text: &str, variables: &[(&str, &str)]) -> Result<Config, String> {
        Config::parse(Path::new("relayd.toml"), text, variables).map_err(|failure| failure.to_string())
    }

    #[test]
    fn defaults_and_overrides() {
        let config = read(GOOD, &[]).unwrap();
        assert_eq!(config.relay.socket.to_str(), Some("/run/raftbank-relay/relayd.sock"));
        assert_eq!((config.log.messages, config.log.dir.to_str()), (false, Some("")));
        let variables = [
            ("RAFTBANK_RELAYD_RELAY__LISTEN", "[::1]:7500"),
            ("RAFTBANK_RELAYD_RELAY__SECRET", "/s"),
            ("RAFTBANK_RELAYD_LOG__MESSAGES", "true"),
        ];
        let config = read(GOOD, &variables).unwrap();
        assert_eq!((config.relay.listen.port(), config.relay.secret.to_str()), (7500, Some("/s")));
        assert!(config.log.messages);
    }

    #[test]
    fn errors_name_the_file_and_the_key() {
        let with = |line: &str| format!("{GOOD}{line}\n");
        let cases = [
            (with("lisen = 1"), "lisen"),
            (with("members = [\"n1 n2\"]"), "relay.members"),
            (with("cluster = \"12ab\""), "relay.cluster"),
            (with("secret = \"\""), "relay.secret"),
            (with("data_dir = \"\""), "relay.data_dir"),
            (with("socket = \"\""), "relay.socket"),
            (with(&format!("socket = \"/{}\"", "s".repeat(120))), "relay.socket"),
            (with("[log]\nlevel = \"loud\""), "log.level"),
            (GOOD.replace("127.0.0.1:7400", "7400"), "listen"),
        ];
        for (text, word) in cases {
            let message = read(&text, &[]).unwrap_err();
            assert!(message.contains("relayd.toml"), "{message}");
            assert!(message.contains(word), "{message}");
        }
    }

    #[test]
    fn the_shipped_file_is_valid() {
        read(include_str!("../../etc/relayd.toml"), &[]).unwrap();
    }

    #[test]
    fn the_file_of_release_9810521_is_valid() {
        let config = read(include_str!("../../tests/releases/0.2.0-early/etc/relayd.toml"), &[]).unwrap();
        assert_eq!(config.relay.members, ["n1", "n2", "n3"]);
    }
}
