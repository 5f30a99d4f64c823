//! The keys files that a recovery saves. The new cluster's keys cannot verify the old cluster's receipts and backups.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_api::StatusReply;
use raftbank_client::bodies::KeysBody;
use raftbank_client::keys_of;
use tokio::time::timeout;

use crate::commands::cluster::deployment::bundle::NewFile;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::failure::Failure;
use crate::output::note;

/// The history of the keys needs past states, which must not prolong an outage.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);

pub fn old_path(dir: &Path, cluster: &str) -> PathBuf {
    dir.join(format!("old-keys-{}.txt", super::repeat::short_id(cluster)))
}

/// Saves the old cluster's keys, if this machine's node still runs in that cluster.
pub async fn save_old(node: &LocalNode, dir: &Path, cluster: &str) -> Result<(), Failure> {
    let path = old_path(dir, cluster);
    let client = node.client();
    let Ok(status) = client.status().await else { return Ok(()) };
    if path.exists() || hex::encode(status.cluster_id) != cluster {
        return Ok(());
    }
    note(&format!("saving the old keys file as {}", path.display()));
    let keys = match timeout(HISTORY_TIMEOUT, client.local().key_history(|_, _| {})).await {
        Ok(Ok(history)) => history,
        _ => {
            note("warning: that file lacks former voters, because the node did not supply the history of the keys");
            keys_of(&status)?
        }
    };
    write(&path, &KeysBody::from(&keys))
}

pub fn save_new(status: &StatusReply, dir: &Path) -> Result<PathBuf, Failure> {
    let path = dir.join(format!("keys-{}.txt", hex::encode(&status.cluster_id[..4])));
    if !path.exists() {
        note(&format!("saving the new keys file as {}", path.display()));
        write(&path, &KeysBody::from(&keys_of(status)?))?;
    }
    Ok(path)
}

fn write(path: &Path, keys: &KeysBody) -> Result<(), Failure> {
    NewFile::reserve(path)?.write(&keys.keys)?;
    // The keys are public. A file system without modes may refuse this.
    let _ = fs::set_permissions(path, Permissions::from_mode(0o644));
    Ok(())
}
