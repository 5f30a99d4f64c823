//! The files that an installation writes, and the checks that it overwrites nothing of another member.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use raftbank_member::data_dir::{self, STAGING, contents, old_suffix, with_suffix};
use raftbank_member::history;
use raftbank_member::job::{Job, TaskKind};
use raftbank_os::file::{parent_dir, read_short_text};
use raftbank_os::time::now_ms;
use raftbank_wire::admission::Secret;
use raftbank_wire::inquiry::Inquiry;

use crate::commands::cluster::deployment::bundle::{Bundle, unwritable};
use crate::commands::cluster::deployment::config::{ConfigFile, write_secret};
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::relays::machine;
use crate::commands::cluster::deployment::systemd::{self, NODE};
use crate::failure::Failure;
use crate::local::paths::{NodePaths, instances};
use crate::output::note;

/// The installation of one bundle.
pub struct Plan<'a> {
    pub bundle: &'a Bundle,
    pub inquiry: Inquiry,
    /// The new member's node.
    pub node: LocalNode,
    /// The node of `raftbankd.service`, as it was configured before.
    pub plain: LocalNode,
    /// The new node is an instance that takes the place of that one.
    pub retires_plain_node: bool,
    /// Where the relay listens, if this machine runs one.
    pub relay_socket: Option<SocketAddr>,
    root: &'a Path,
    configs: Vec<ConfigFile>,
}

impl<'a> Plan<'a> {
    /// Reads the configuration and adapts it in memory.
    pub fn new(root: &'a Path, bundle: &'a Bundle, relay: Option<SocketAddr>) -> Result<Self, Failure> {
        let etc = root.join("etc/raftbank");
        let in_etc = |name: &str| etc.join(name).display().to_string();
        let name = bundle.node.as_str();
        let mut file = ConfigFile::node(&etc)?;
        let plain = LocalNode::plain(&file)?;
        // A cluster that began with one member, as after a restore, has that node beside its instances.
        let is_plain_again = bundle.joins && plain.name() == name;
        let is_instance = bundle.shares_machine() && !(is_plain_again && plain.has_data());
        if !is_instance {
            file.set("node", "id", name)?;
            file.set("node", "key", in_etc("node.key"))?;
            plain.choose_data_dir(&mut file, name, root)?;
        }
        // A node that joins the others on their machine finds the genesis and the relays in its join file.
        if !(bundle.shares_machine() && bundle.joins) {
            file.set("node", "genesis", in_etc("genesis.toml"))?;
            file.set_relays(&bundle.relays)?;
        }
        file.set("relay", "secret", in_etc("relay.secret"))?;
        let node =
            LocalNode::of(&file, if is_instance { NodePaths::of_instance(name, root) } else { NodePaths::default() })?;

        let mut configs = vec![file];
        let mut relay_socket = None;
        if let Some(wanted) = relay {
            let mut file = ConfigFile::relay(&etc)?;
            relay_socket = Some(machine::set_listen(&mut file, wanted)?);
            file.set("relay", "secret", in_etc("relay.secret"))?;
            configs.push(file);
        }
        let retires_plain_node = is_instance && (is_plain_again || !bundle.joins);
        Ok(Self { bundle, inquiry: bundle.inquiry()?, node, plain, retires_plain_node, relay_socket, root, configs })
    }

    /// The unfinished installation of this bundle, if there is one.
    pub fn job(&self) -> Result<Option<Job>, Failure> {
        let own = TaskKind::Install(self.inquiry.member.key);
        Ok(self.node.job()?.filter(|job| job.task.as_ref().is_some_and(|task| task.kind == own)))
    }

    /// Whether `--rebuild` applies. Instances share their configuration, so one alone cannot change its cluster.
    pub fn replaces(&self, rebuild: bool) -> bool {
        let changes_cluster = self.has_same_secret() == Some(false) || !self.bundle.shares_machine();
        rebuild && (!changes_cluster || instances(self.root).is_empty())
    }

    pub fn has_key(&self) -> bool {
        fs::read_to_string(&self.node.config.key).is_ok_and(|keys| keys.lines().any(|key| key == self.bundle.key))
    }

    /// Fails if this machine has used the bundle, however long ago.
    pub fn check_unused(&self) -> Result<(), Failure> {
        let membership = self
            .bundle
            .cluster()
            .and_then(|(_, genesis, join)| history::find(&self.node.config, genesis, join.as_ref()));
        if membership.is_none() {
            return Ok(());
        }
        let message = "this bundle was already used on this machine";
        if self.node.has_data() {
            return Err(
                Failure::usage("bundle_used", message).hint("delete it; bankctl status shows this machine's node")
            );
        }
        let dir = self.node.dir().display();
        let message = format!(
            "{message}, and {dir} is gone. With an empty disk, {} could vote twice or sign a fork",
            self.bundle.node
        );
        let next = [vec![format!("check that its disk is mounted: findmnt -T {dir}")], self.bundle.renewal()].concat();
        Err(Failure { next, ..Failure::usage("bundle_used", message) })
    }

    /// The refusal for a machine that has another node, which may well be a voter in production.
    pub fn occupied(&self, message: String) -> Failure {
        let Bundle { node, address, .. } = self.bundle;
        let mut check =
            "check with bankctl status whether that data belongs to a working member. If so, leave it alone".to_owned();
        if !self.bundle.shares_machine() {
            let host = &address.host;
            check += &format!(": {node} needs a machine other than {host}, and a new bundle for that machine");
        }
        let clear = if self.bundle.joins {
            "add --rebuild, which stops the node and sets its data directory aside. Move any other data yourself"
        } else {
            "stop the node and move its data elsewhere"
        };
        let next = vec![check, format!("only if that data is no longer needed, {clear}")];
        Failure { next, ..Failure::usage("other_data", message) }
    }

    /// Fails if the machine has ledger data, or the files of another cluster.
    pub fn check_vacant(&self) -> Result<(), Failure> {
        // The nodes of its own cluster are no obstacle to an instance.
        let has_siblings = self.bundle.shares_machine() && self.has_same_secret() == Some(true);
        let own = contents(self.node.dir()).is_ok_and(|found| !found.is_empty()).then(|| self.node.dir().to_owned());
        let plain = (self.retires_plain_node && self.plain.has_data()).then(|| self.plain.dir().to_owned());
        if let Some(path) = self.node.other_data(self.root).filter(|_| !has_siblings).or(own).or(plain) {
            return Err(self.occupied(format!("this machine already has ledger data in {}", path.display())));
        }
        // An installation that was killed before it wrote the secret has left only its record.
        let is_unmade = |dir: &Path| dir.join(STAGING).exists() && data_dir::lacks_ledger(dir);
        let is_other = |socket: &PathBuf| {
            let paths = NodePaths::of_socket(socket, self.root);
            *socket != self.node.config.socket
                && !paths.variable("RAFTBANKD_NODE__DATA_DIR").is_some_and(|dir| is_unmade(dir.as_ref()))
        };
        if !has_siblings && instances(self.root).iter().any(is_other) {
            let message = "this machine has instances of raftbankd@.service, which share its configuration";
            let hint = "see them with bankctl status. Only if they are no longer needed, discard them \
                        (installation.md, Start over)";
            return Err(Failure::usage("other_data", message).hint(hint));
        }
        // Another secret belongs to another cluster, whose relay or whose unmounted node may be on this machine.
        let secret = self.secret_file();
        let members = self.root.join("var/lib/raftbank-relay/members");
        let has_other_relay = !secret.exists() && self.relay_socket.is_some() && members.exists();
        if self.has_same_secret().unwrap_or(!has_other_relay) {
            return Ok(());
        }
        Err(Failure::usage("other_cluster", "this machine is configured for another cluster").hint(format!(
            "only if no working cluster needs this machine or its relay: systemctl stop raftbank.target && rm -f {} {}",
            secret.display(),
            members.display()
        )))
    }

    pub fn secret_file(&self) -> PathBuf {
        self.root.join("etc/raftbank/relay.secret")
    }

    /// Whether the machine's relay secret is the bundle's; `None` if it has none.
    pub fn has_same_secret(&self) -> Option<bool> {
        let secret: Secret = read_short_text(&self.secret_file(), Secret::FILE_BYTES_MAX).ok()?.parse().ok()?;
        Some(secret == self.inquiry.secret)
    }

    /// The genesis file, or the join file. The data directory gets its own copy of that.
    pub fn origin_file(&self) -> PathBuf {
        if self.bundle.joins { self.node.dir().join(STAGING).join("join") } else { self.node.config.genesis.clone() }
    }

    /// systemd creates an instance's state directory only when it starts the unit.
    pub fn create_state_directory(&self) -> Result<(), Failure> {
        let state = parent_dir(self.node.dir());
        let create = || {
            let model = fs::metadata(self.root.join("var/lib/raftbank"))?;
            data_dir::create(state).and_then(|()| chown(state, Some(model.uid()), Some(model.gid())))
        };
        if state.exists() { Ok(()) } else { create().map_err(|error| unwritable(state, &error)) }
    }

    /// Copies the key file, unless it is the bundle's.
    pub fn keep_old_key(&self) -> Result<(), Failure> {
        let key = &self.node.config.key;
        if key.exists() && !self.has_key() {
            let copy = with_suffix(key, &old_suffix(now_ms()));
            fs::copy(key, &copy).map_err(|error| unwritable(&copy, &error))?;
            note(&format!("kept the old private key as {}", copy.display()));
        }
        Ok(())
    }

    pub fn write_files(&self, with_origin: bool) -> Result<(), Failure> {
        write_secret(&self.secret_file(), &format!("{}\n", self.bundle.secret))?;
        write_secret(&self.node.config.key, &format!("{}\n", self.bundle.key))?;
        if with_origin {
            write_secret(&self.origin_file(), &self.bundle.origin_text().unwrap_or_default())?;
        }
        self.configs.iter().try_for_each(ConfigFile::write)
    }

    /// Without its data it would fail at every boot, and `bankctl` would prefer a socket that it has left behind.
    pub async fn retire_plain_node(&self) -> Result<(), Failure> {
        systemd::disable(&[NODE]).await?;
        let _ = fs::remove_file(&self.plain.config.socket);
        Ok(())
    }
}
