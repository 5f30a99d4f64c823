//! The gateway's configuration: one TOML file, each key of which an environment variable can override.

mod endpoint;

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use axum::http::uri::Authority;
use raftbank_service::config::{Settings, check_socket, list};
use raftbank_service::log::Level;
use serde::{Deserialize, Deserializer};

pub use self::endpoint::Endpoint;

/// The maximum number of nodes, and of relays.
const SOCKETS_MAX: usize = 16;

/// A valid configuration.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The listener, TLS and tokens.
    #[serde(default)]
    pub http: Http,
    /// The cluster's sockets.
    #[serde(default)]
    pub bank: Bank,
    /// The web UI.
    #[serde(default)]
    pub page: Page,
    /// The witnesses that cosign checkpoints.
    #[serde(default)]
    pub witness: Witness,
    /// Logging.
    #[serde(default)]
    pub log: Log,
}

/// `[http]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Http {
    /// An IP address and a port; port 0 takes any free one.
    pub listen: SocketAddr,
    /// The certificate chain, in PEM. If empty, TLS is off and only loopback is served.
    pub certificate: PathBuf,
    /// The certificate's private key, in PEM.
    pub key: PathBuf,
    /// Serves other machines even without TLS. For development clusters only.
    pub insecure_plaintext: bool,
    /// All requests come through a reverse proxy, even those that do not look like it.
    pub behind_proxy: bool,
    /// The scheme and host at which customers reach `/check`; empty: links to receipts are relative.
    pub public_url: String,
    /// The file with the tokens, which `raftbank-httpd token` writes.
    pub tokens: PathBuf,
    /// Accepts the cluster's tokens too, and has `token add` create such tokens.
    pub cluster_tokens: bool,
    /// The rate limit of each token; 0 for none.
    pub token_requests_per_second: u32,
    /// Logs every request, and not only logins and bulk reads.
    pub access_log: bool,
}

/// `[bank]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Bank {
    /// Unix sockets of nodes. Requests go to the leader, or else to any node that responds.
    #[serde(deserialize_with = "paths")]
    pub nodes: Vec<PathBuf>,
    /// Unix sockets of relays, for the web UI's topology view and fault controls.
    #[serde(deserialize_with = "paths")]
    pub relays: Vec<PathBuf>,
}

/// `[page]`
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Page {
    /// Lets users with the `operate` role cut links between nodes. For development clusters only.
    pub switchboard: bool,
    /// The control socket of `bankctl dev up`, which sets this. With it, those users can also kill and start nodes.
    pub dev_socket: PathBuf,
}

/// `[witness]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Witness {
    /// `NAME URL` for each witness; empty: nothing is submitted.
    #[serde(deserialize_with = "list")]
    pub urls: Vec<String>,
    /// The keys file with the members, the witnesses, and how many of those must cosign.
    pub keys: PathBuf,
    /// The private key that `raftbank-httpd submission-key` writes.
    pub submission_key: PathBuf,
    /// The certificate authorities of HTTPS witnesses, in PEM.
    pub ca_file: PathBuf,
    /// Pause between submissions, unless a request waits for one.
    pub interval_ms: u64,
    /// The minimum pause per request to a witness; `None`: a second, or `interval_ms` if that is shorter.
    pub pause_min_ms: Option<u64>,
    /// How long one witness may take.
    pub timeout_ms: u64,
}

/// `[log]`
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// `error`, `warn`, `info`, `debug`, `trace` or `off`.
    pub level: Level,
    /// The directory of the rolling log files. If empty, only standard error is used.
    pub dir: PathBuf,
}

impl Default for Http {
    fn default() -> Self {
        Self {
            listen: SocketAddr::from(([127, 0, 0, 1], 8645)),
            certificate: PathBuf::new(),
            key: PathBuf::new(),
            insecure_plaintext: false,
            behind_proxy: false,
            public_url: String::new(),
            tokens: PathBuf::from("/var/lib/raftbank-httpd/tokens.toml"),
            cluster_tokens: true,
            token_requests_per_second: 0,
            access_log: false,
        }
    }
}

impl Default for Bank {
    fn default() -> Self {
        Self { nodes: vec![PathBuf::from("/run/raftbank/raftbankd.sock")], relays: Vec::new() }
    }
}

impl Default for Witness {
    fn default() -> Self {
        Self {
            urls: Vec::new(),
            keys: PathBuf::new(),
            submission_key: PathBuf::from("/var/lib/raftbank-httpd/submission.key"),
            ca_file: PathBuf::from("/etc/ssl/certs/ca-certificates.crt"),
            interval_ms: 60_000,
            pause_min_ms: None,
            timeout_ms: 10_000,
        }
    }
}

impl Witness {
    /// `pause_min_ms`, or its default, which fits the largest quota of the public witness network.
    pub fn pause_ms(&self) -> u64 {
        self.pause_min_ms.unwrap_or(self.interval_ms.min(1_000))
    }

    /// The names and endpoints in `urls`.
    ///
    /// # Errors
    /// An entry is malformed, or a name repeated.
    pub fn endpoints(&self) -> Result<Vec<(&str, Endpoint)>, String> {
        let mut endpoints: Vec<(&str, Endpoint)> = Vec::new();
        for (at, entry) in self.urls.iter().enumerate() {
            // By its number, because a URL may contain a password.
            let wrong = |why: &str| format!("witness.urls, entry {}: {why}", at + 1);
            let [name, url] = entry.split_whitespace().collect::<Vec<_>>()[..] else {
                return Err(wrong("write the name of the witness's key, a space, and its URL"));
            };
            if endpoints.iter().any(|(other, _)| *other == name) {
                return Err(wrong("this witness is listed twice"));
            }
            endpoints.push((name, Endpoint::parse(url).map_err(|why| wrong(&why))?));
        }
        Ok(endpoints)
    }

    fn check(&self) -> Result<(), String> {
        for (key, value, most) in [
            ("interval_ms", self.interval_ms, 300_000),
            ("pause_min_ms", self.pause_ms(), 3_600_000),
            ("timeout_ms", self.timeout_ms, 60_000),
        ] {
            if !(100..=most).contains(&value) {
                return Err(format!("witness.{key} = {value}: it must be from 100 to {most}"));
            }
        }
        self.endpoints().map(drop)
    }
}

fn paths<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<PathBuf>, D::Error> {
    Ok(list(deserializer)?.into_iter().map(PathBuf::from).collect())
}

impl Http {
    /// Certificate and key, if there is TLS.
    pub fn tls(&self) -> Option<(&Path, &Path)> {
        (!self.certificate.as_os_str().is_empty()).then_some((&self.certificate, &self.key))
    }

    /// The link to a path of this gateway.
    pub fn url_of(&self, path: &str) -> String {
        format!("{}{path}", self.public_url.trim_end_matches('/'))
    }

    /// Whether links lead to plain HTTP beyond loopback, where browsers withhold the Web Crypto API from the verifier.
    pub fn has_insecure_links(&self) -> bool {
        let Some(address) = self.public_url.strip_prefix("http://") else { return false };
        let Ok(address) = address.trim_end_matches('/').to_ascii_lowercase().parse::<Authority>() else { return false };
        let host = address.host().trim_matches(['[', ']', '.']);
        let is_loopback = host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        !is_loopback && host != "localhost" && !host.ends_with(".localhost")
    }

    /// The verifier trusts only the keys at the root of its host, so there is no path.
    fn check_public_url(&self) -> Result<(), String> {
        let url = &self.public_url;
        let host = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).unwrap_or_default();
        let host = host.trim_end_matches('/');
        if url.is_empty() || (host.parse::<Authority>().is_ok() && !host.contains('@')) {
            return Ok(());
        }
        Err("http.public_url must be a scheme and a host without a path, such as \"https://receipts.example.com\""
            .to_owned())
    }

    /// Whether it listens beyond loopback without TLS.
    pub fn is_exposed(&self) -> bool {
        self.tls().is_none() && !self.listen.ip().is_loopback()
    }
}

impl Settings for Config {
    const PREFIX: &'static str = "RAFTBANK_HTTPD";

    fn check(&self) -> Result<(), String> {
        let Http { listen, certificate, key, tokens, .. } = &self.http;
        if certificate.as_os_str().is_empty() != key.as_os_str().is_empty() {
            return Err("http.certificate and http.key must be set together".to_owned());
        }
        if self.http.is_exposed() && !self.http.insecure_plaintext {
            return Err(format!(
                "http.listen = \"{listen}\" is reachable from other machines and requires TLS: set \
                 http.certificate and http.key, or listen on 127.0.0.1"
            ));
        }
        if tokens.as_os_str().is_empty() {
            return Err("http.tokens is empty: set it to the path of the tokens file".to_owned());
        }
        if self.bank.nodes.is_empty() {
            return Err("bank.nodes is empty: list the socket of at least one node".to_owned());
        }
        for (key, sockets) in [("bank.nodes", &self.bank.nodes), ("bank.relays", &self.bank.relays)] {
            if sockets.len() > SOCKETS_MAX {
                return Err(format!("{key} has {} sockets; at most {SOCKETS_MAX} are allowed", sockets.len()));
            }
            for socket in sockets {
                check_socket(key, socket)?;
            }
        }
        self.http.check_public_url()?;
        self.witness.check()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use raftbank_service::config::Settings;

    use super::Config;

    fn read(text: &str, variables: &[(&str, &str)]) -> Result<Config, String> {
        Config::parse(Path::new("httpd.toml"), text, variables).map_err(|failure| failure.to_string())
    }

    #[test]
    fn listens_on_loopback_by_default() {
        let config = read("", &[]).unwrap();
        assert!(config.http.listen.ip().is_loopback());
        assert!(config.http.tls().is_none());
        assert!(!config.page.switchboard);
        let variables = [("RAFTBANK_HTTPD_HTTP__LISTEN", "[::1]:80"), ("RAFTBANK_HTTPD_BANK__NODES", "/a,/b")];
        let config = read("", &variables).unwrap();
        assert_eq!((config.http.listen.port(), config.bank.nodes.len()), (80, 2));
        assert!(read("[http]\nlisten = \"0.0.0.0:80\"\ninsecure_plaintext = true", &[]).unwrap().http.is_exposed());
    }

    #[test]
    fn links_are_absolute_with_a_public_url() {
        let link = |text| read(text, &[]).unwrap().http.url_of("/check");
        assert_eq!(link(""), "/check");
        assert_eq!(link("[http]\npublic_url = \"https://bank.example/\""), "https://bank.example/check");
    }

    #[test]
    fn links_over_plain_http_are_insecure_beyond_loopback() {
        let is_insecure =
            |url| read("", &[("RAFTBANK_HTTPD_HTTP__PUBLIC_URL", url)]).unwrap().http.has_insecure_links();
        for url in ["http://bank.example/", "http://192.0.2.1:8645", "http://localhost.example"] {
            assert!(is_insecure(url), "{url}");
        }
        for url in
            ["https://bank.example", "http://Localhost:1/", "http://a.localhost", "http://127.0.0.2", "http://[::1]:1"]
        {
            assert!(!is_insecure(url), "{url}");
        }
    }

    #[test]
    fn errors_name_the_file_and_the_key() {
        for (text, word) in [
            ("[http]\nlisten = \"0.0.0.0:80\"", "http.certificate"),
            ("[http]\ncertificate = \"a.pem\"", "must be set together"),
            ("[http]\ntokens = \"\"", "http.tokens"),
            ("[http]\nport = 1", "port"),
            ("[http]\npublic_url = \"bank.example\"", "http.public_url"),
            ("[http]\npublic_url = \"https://bank.example/ledger\"", "http.public_url"),
            ("[witness]\nurls = [\"https://w.example\"]", "a space"),
            ("[witness]\nurls = [\"w w.example\"]", "https://"),
            ("[witness]\nurls = [\"w http://a\", \"w http://b\"]", "entry 2"),
            ("[witness]\ninterval_ms = 0", "witness.interval_ms"),
            ("[witness]\npause_min_ms = 0", "witness.pause_min_ms"),
            ("[bank]\nnodes = []", "bank.nodes"),
            ("[bank]\nrelays = [\"\"]", "bank.relays"),
        ] {
            let message = read(text, &[]).unwrap_err();
            assert!(message.contains("httpd.toml"), "{message}");
            assert!(message.contains(word), "{message}");
        }
    }

    #[test]
    fn sample_file_equals_the_defaults() {
        assert_eq!(read(include_str!("../../../etc/httpd.toml"), &[]), read("", &[]));
    }
}
