//! Where this machine's gateway gets its tokens, and whether the cluster has any.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftbank_api::ApiError;
use raftbank_api::settings::TOKEN_PREFIX;
use raftbank_client::NodeClient;

use super::files::{FileError, table};

pub const GATEWAY_CONFIG: &str = "/etc/raftbank/httpd.toml";
const TOKENS_FILE: &str = "/var/lib/raftbank-httpd/tokens.toml";
/// The largest tokens file that a gateway loads.
const TOKENS_BYTES_MAX: u64 = 16 << 20;

/// A gateway's tokens.
#[derive(Debug)]
pub struct GatewayTokens {
    /// Whether it accepts the cluster's, by its configuration or since a `token import`.
    pub uses_cluster: bool,
    pub file: PathBuf,
    /// The number of entries in that file; `None` if this user cannot read it.
    pub in_file: Option<usize>,
    /// The secrets that were revoked on this machine: the name of each one's token, by its hash. Only root sees them.
    pub revoked_here: BTreeMap<String, String>,
}

/// Reads a gateway's configuration and its tokens file.
pub fn gateway_tokens(config: &Path) -> Result<GatewayTokens, FileError> {
    let config = table(config)?;
    let setting = |key: &str| config.get("http")?.get(key);
    let file = PathBuf::from(setting("tokens").and_then(toml::Value::as_str).unwrap_or(TOKENS_FILE));
    let tokens = match raftbank_os::file::read_text(&file, TOKENS_BYTES_MAX) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Some(String::new()),
        text => text.ok().flatten(),
    };
    // Parsing thousands of entries would take longer than a check may.
    let count = |wanted: &str| tokens.as_ref().map(|text| text.lines().filter(|line| line.trim() == wanted).count());
    let is_configured = setting("cluster_tokens").and_then(toml::Value::as_bool) != Some(false);
    let uses_cluster = is_configured || count("cluster_tokens = true") > Some(0);
    let revoked = raftbank_os::file::read_text(&file.with_extension("revoked"), TOKENS_BYTES_MAX).ok().flatten();
    let rows = revoked.iter().flat_map(|text| text.lines()).filter_map(|line| line.split_once(' '));
    let revoked_here = rows.map(|(hash, name)| (hash.to_owned(), name.to_owned())).collect();
    Ok(GatewayTokens { uses_cluster, file, in_file: count("[[token]]"), revoked_here })
}

/// Whether a cluster token was ever created. With `local`, as far as this node knows.
pub async fn cluster_has_tokens(node: &NodeClient, local: bool) -> Result<bool, ApiError> {
    Ok(!node.keys(TOKEN_PREFIX, None, local).await?.keys.is_empty())
}
