//! Checks that a token added or revoked on one member holds at this machine's gateway, and the reverse.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use raftbank_api::Finding;
use raftbank_api::settings::{REVOKED_PREFIX, Setting, TOKEN_PREFIX};
use raftbank_client::NodeClient;
use raftbank_client::text::visible;

use super::view::HostView;
use crate::local::in_time;
use crate::local::paths::CONTROL_SOCKET;
use crate::local::tokens::{GATEWAY_CONFIG, GatewayTokens, cluster_has_tokens, gateway_tokens};

const CHECK: &str = "gateway.tokens";
const REVOCATIONS: &str = "gateway.revocations";
/// The next run names the others.
const PENDING_LISTED_MAX: usize = 20;

/// No finding without a gateway's configuration or a node that responds: other checks report those.
pub async fn check(view: &HostView) -> Option<Vec<Finding>> {
    let members = view.diagnosed()?.members.len();
    let config = match &view.paths.unit {
        Some(_) => PathBuf::from(GATEWAY_CONFIG),
        // As in a development cluster.
        None => view.paths.config.as_ref()?.with_file_name("http.toml"),
    };
    let read = move || {
        // `dev up` keeps its own token in the file, and has no second gateway that could miss one.
        let is_dev = config.with_file_name(CONTROL_SOCKET).exists();
        gateway_tokens(&config).map(|tokens| if is_dev { GatewayTokens { in_file: None, ..tokens } } else { tokens })
    };
    let gateway = in_time(view.limit / 2, read).await.ok()?.ok()?;
    let node = NodeClient::new(&view.paths.socket, view.limit / 2);
    let (revocations, has_tokens) =
        tokio::join!(unfinished_revocations(&gateway, &node), cluster_has_tokens(&node, true));
    let sharing = has_tokens.ok().and_then(|has_tokens| judge(&gateway, members, has_tokens));
    Some(revocations.into_iter().chain(sharing).collect())
}

/// Reports the secrets that `token revoke` has ended only here, for lack of a quorum.
async fn unfinished_revocations(gateway: &GatewayTokens, node: &NodeClient) -> Option<Finding> {
    if gateway.revoked_here.is_empty() {
        return None;
    }
    let settings = match node.local().settings().await {
        Ok(settings) => settings.rows,
        Err(error) => return Some(Finding::note(REVOCATIONS, format!("cannot read the cluster's tokens: {error}"))),
    };
    let commands = commands_to_repeat(&gateway.revoked_here, &settings);
    let names = commands.keys().map(|name| visible(name)).collect::<Vec<_>>().join(", ");
    let message = format!("revoked only on this machine, and still valid at every other gateway: {names}");
    let commands = commands.into_values().collect::<Vec<_>>().join("; ");
    let remedy = format!("as root, once there is a quorum: {commands}");
    (!names.is_empty()).then(|| Finding::problem(REVOCATIONS, message, remedy))
}

/// For each token with such a secret, the command that ends it everywhere.
fn commands_to_repeat(revoked_here: &BTreeMap<String, String>, settings: &[Setting]) -> BTreeMap<String, String> {
    let hashes = |prefix: &'static str| {
        settings.iter().filter_map(move |row| Some((str::from_utf8(&row.key).ok()?.strip_prefix(prefix)?, &row.value)))
    };
    let revoked: BTreeSet<_> = hashes(REVOKED_PREFIX).map(|(hash, _)| hash).collect();
    let live: BTreeMap<_, _> = hashes(TOKEN_PREFIX).filter(|(hash, _)| !revoked.contains(hash)).collect();
    let is_replaced = |hash: &str| {
        let mut others = live.iter().filter(|(other, _)| !revoked_here.contains_key(**other));
        others.any(|(_, record)| String::from_utf8_lossy(record).contains(hash))
    };
    let pending = revoked_here.iter().filter(|(hash, _)| live.contains_key(hash.as_str())).take(PENDING_LISTED_MAX);
    let command = |(hash, name): (&String, &String)| {
        if is_replaced(hash) {
            (name.clone(), format!("raftbank-httpd token renew {} --end-old", visible(name)))
        } else {
            (name.clone(), format!("raftbank-httpd token revoke {}", visible(name)))
        }
    };
    pending.map(command).collect()
}

fn judge(gateway: &GatewayTokens, members: usize, has_cluster_tokens: bool) -> Option<Finding> {
    if has_cluster_tokens && !gateway.uses_cluster {
        let message = "the cluster has tokens, and this machine's gateway does not accept them";
        let remedy = "run raftbank-httpd token import, or set http.cluster_tokens = true and restart the gateway";
        return Some(Finding::warning(CHECK, message, remedy));
    }
    let count = gateway.in_file.filter(|count| *count > 0 && members > 1)?;
    let found = format!("tokens that are only in {}: {count}", gateway.file.display());
    if gateway.uses_cluster {
        return Some(Finding::note(CHECK, format!("{found}; raftbank-httpd token import moves them to the cluster")));
    }
    let message = format!("{found}. Other gateways accept them only from a copy of the file, and backups omit them");
    let remedy = "move them to the cluster, after bankctl upgrade finalize: raftbank-httpd token import";
    Some(Finding::warning(CHECK, message, remedy))
}

#[cfg(test)]
mod tests {
    use raftbank_api::Level;

    use super::{GatewayTokens, judge};

    #[test]
    fn file_tokens_matter_with_several_members_and_cluster_tokens_must_be_accepted() {
        for (uses_cluster, in_file, members, has_cluster_tokens, level) in [
            (false, 2, 1, false, None),
            (false, 0, 3, false, None),
            (false, 2, 3, false, Some(Level::Warning)),
            (false, 0, 1, true, Some(Level::Warning)),
            (true, 2, 3, true, Some(Level::Note)),
            (true, 0, 3, true, None),
        ] {
            let gateway = GatewayTokens {
                uses_cluster,
                file: "tokens.toml".into(),
                in_file: Some(in_file),
                revoked_here: [].into(),
            };
            assert_eq!(judge(&gateway, members, has_cluster_tokens).map(|found| found.level), level, "{gateway:?}");
        }
    }
}
