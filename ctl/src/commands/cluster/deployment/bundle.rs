//! The bundle: a private file with everything that one machine needs to become a member.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use raftbank_api::NEWER_VERSION;
use raftbank_ledger::{Genesis, Hash, MemberKey, Members, NodeName};
use raftbank_os::file::parent_dir;
use raftbank_os::time::{now, utc_seconds};
use raftbank_proofs::{JOIN_BYTES_MAX, Join, KeyKind, SignerKey, encryption_key, normalize};
use raftbank_wire::admission::RosterEntry;
use raftbank_wire::inquiry::Inquiry;
use rustix::fs::{Access, access};
use serde::{Deserialize, Serialize};

use super::address::{Address, Placement};
use crate::failure::Failure;
use crate::files;

const FORMAT: i64 = 1;
const BYTES_MAX: usize = 2 * JOIN_BYTES_MAX;
const LIFETIME_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);
/// How far the installing machine's clock may be behind. One that is further behind could accept any old bundle.
const CLOCK_LAG_MAX_S: u64 = 3_600;
const HEADER: &str = "\
# A raftbank bundle. It contains a private key and the relay secret: keep it private, and keep no copy.
# Install it with `bankctl cluster install FILE`. It cannot be edited.
";

/// The option of the commands that write bundles.
#[derive(Clone, Copy, Debug, Args)]
pub struct Lifetime {
    /// How long a bundle can be installed, at most 7d.
    #[arg(long, value_name = "DURATION", default_value = "3d", value_parser = lifetime)]
    expires_in: Duration,
}

fn lifetime(text: &str) -> Result<Duration, String> {
    let duration = humantime::parse_duration(text).ok();
    let allowed = Duration::from_secs(1)..=LIFETIME_MAX;
    duration.filter(|duration| allowed.contains(duration)).ok_or_else(|| "expected a duration from 1s to 7d".to_owned())
}

/// The file from which `raftbankd --init` creates the data directory.
#[derive(Clone, PartialEq, Eq)]
pub enum Origin {
    /// The genesis file of an initial member.
    Genesis(String),
    /// The join file of a member that was added later.
    Join(String),
}

/// The fields of a bundle. It has no `Debug`, because of its secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Bundle {
    pub node: NodeName,
    /// The member's machine. It runs a relay if this is one of `relays`.
    pub address: Address,
    pub relays: Vec<Address>,
    /// Unix time.
    created_s: u64,
    expires_s: u64,
    /// The steps that remain after the installation.
    pub next: Vec<String>,
    /// The line of `node.key`.
    pub key: String,
    /// The line of `relay.secret`.
    pub secret: String,
    /// Whether `origin` is a join file.
    pub joins: bool,
    /// Whether its gateway uses the cluster's tokens. Left out if not, so that earlier bundles keep their checksum.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster_tokens: bool,
    /// The ledger was restored to an earlier point, so clients must stay out until the operator has reconciled it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_gateway_off: bool,
    /// In base64, so that no editor or mail client changes it.
    origin: String,
}

/// Generates a member's private key.
pub fn new_key() -> SignerKey {
    SignerKey::new("raftbank", KeyKind::Node, &rand::random()).expect("the name is valid")
}

fn rfc3339(unix_s: u64) -> String {
    utc_seconds(unix_s.saturating_mul(1_000))
}

impl Bundle {
    pub fn new(
        member: &Placement,
        key: &SignerKey,
        relays: &[Address],
        secret: &str,
        origin: &Origin,
        lifetime: Lifetime,
    ) -> Self {
        let (Origin::Genesis(text) | Origin::Join(text)) = origin;
        let created_s = now().as_secs();
        Self {
            node: member.name.clone(),
            address: member.address.clone(),
            relays: relays.to_vec(),
            created_s,
            expires_s: created_s + lifetime.expires_in.as_secs(),
            next: Vec::new(),
            key: key.secret().trim_end().to_owned(),
            secret: secret.trim_end().to_owned(),
            joins: matches!(origin, Origin::Join(_)),
            cluster_tokens: matches!(origin, Origin::Genesis(_)),
            keeps_gateway_off: false,
            origin: STANDARD.encode(text),
        }
    }

    /// Whether its installation sets up a relay.
    pub fn runs_relay(&self) -> bool {
        self.relays.contains(&self.address) && !(self.joins && self.shares_machine())
    }

    /// Whether it begins a cluster that has no other member.
    pub fn is_sole_member(&self) -> bool {
        !self.joins && self.member_names().len() == 1
    }

    /// Whether it is one of several members of a cluster on one machine.
    pub fn shares_machine(&self) -> bool {
        self.address.is_loopback() && matches!(&self.relays[..], [only] if only.is_loopback()) && !self.is_sole_member()
    }

    /// The members when it was written; none if this version cannot read them.
    pub fn member_names(&self) -> Vec<String> {
        let Some((members, ..)) = self.cluster() else { return Vec::new() };
        members.iter().map(|(_, member)| member.name.to_string()).collect()
    }

    /// The members, the hash of block 0, and the join file.
    pub fn cluster(&self) -> Option<(Members, Hash, Option<Join>)> {
        let text = self.origin_text()?;
        if self.joins {
            return Join::parse(&text).ok().map(|join| (join.members.clone(), join.genesis.hash(), Some(join)));
        }
        let genesis: Genesis = toml::from_str(&text).ok()?;
        Some((Members::founders(&genesis.members), genesis.block().ok()?.hash(), None))
    }

    /// The time of expiry, in RFC 3339.
    pub fn expires(&self) -> String {
        rfc3339(self.expires_s)
    }

    /// The text of the genesis file or the join file.
    pub fn origin_text(&self) -> Option<String> {
        String::from_utf8(STANDARD.decode(&self.origin).ok()?).ok()
    }

    fn fields(&self) -> String {
        toml::to_string(self).expect("a bundle has only strings, integers and lists")
    }

    /// It covers the values and not their layout.
    fn checksum(&self) -> String {
        let values = serde_json::to_vec(self).expect("a bundle has only strings, integers and lists");
        Hash::of(&[&values]).to_string()
    }

    pub fn to_text(&self) -> String {
        format!("{HEADER}format = {FORMAT}\n{}checksum = \"{}\"\n", self.fields(), self.checksum())
    }

    /// Reads a bundle, however an editor or a mail client has saved it.
    pub fn read(path: &Path) -> Result<Self, Failure> {
        Self::parse(&files::raw(path, BYTES_MAX)?)
            .map_err(|failure| Failure { message: format!("{}: {}", path.display(), failure.message), ..failure })
    }

    /// No error quotes the file.
    fn parse(bytes: &[u8]) -> Result<Self, Failure> {
        let text = normalize(bytes, BYTES_MAX).unwrap_or_default();
        if text.starts_with("raftbank join ") {
            return Err(Failure::usage("bad_bundle", "this is a join file, not a bundle")
                .hint("get a bundle with bankctl cluster add, or see membership.md, Without a bundle"));
        }
        let damaged = || {
            Failure::usage("bad_bundle", "this is not a bundle, or it was truncated or edited")
                .hint("copy NAME.bundle again, as bankctl cluster new or bankctl cluster add wrote it")
        };
        let mut table: toml::Table = text.parse().map_err(|_| damaged())?;
        if table.remove("format").and_then(|format| format.as_integer()).ok_or_else(damaged)? > FORMAT {
            return Err(Failure::usage(NEWER_VERSION, "this bundle was written by a newer version")
                .hint("install the same version of the package as on the machine that wrote it"));
        }
        let checksum = table.remove("checksum").ok_or_else(damaged)?;
        let bundle: Self = table.try_into().map_err(|_| damaged())?;
        if checksum.as_str() == Some(&bundle.checksum()) { Ok(bundle) } else { Err(damaged()) }
    }

    /// Fails unless the bundle may be installed at this Unix time.
    pub fn check_time(&self, now: Duration) -> Result<(), Failure> {
        let now_s = now.as_secs();
        let clock = rfc3339(now.as_secs());
        if now_s >= self.expires_s {
            let message = format!("the bundle expired at {}; this machine's clock says {clock}", self.expires());
            return Err(Failure { next: self.renewal(), ..Failure::usage("bundle_expired", message) });
        }
        if now_s + CLOCK_LAG_MAX_S < self.created_s {
            let created = rfc3339(self.created_s);
            let message = format!("the bundle was written at {created}, but this machine's clock says {clock}");
            return Err(Failure::usage("clock_behind", message).hint("correct the clock: timedatectl set-ntp true"));
        }
        Ok(())
    }

    /// The ways to get this member running without this bundle.
    pub fn renewal(&self) -> Vec<String> {
        let Self { node, address, .. } = self;
        let mut steps = vec![
            format!("if the cluster has a quorum, get a new bundle on a member: bankctl cluster add {node}={address}"),
            "if the cluster has lost its quorum, see runbook.md, Quorum loss".to_owned(),
        ];
        if !self.joins {
            steps.push(
                "if the cluster has never served, start over with bankctl cluster new (installation.md)".to_owned(),
            );
        }
        steps
    }

    /// The member's public key.
    pub fn member_key(&self) -> Option<[u8; 32]> {
        Some(SignerKey::parse(&format!("{}\n", self.key)).ok()?.verifier().public())
    }

    /// Prepares the question of whether this member has run before.
    pub fn inquiry(&self) -> Result<Inquiry, Failure> {
        let inquiry = || {
            let signer = SignerKey::parse(&format!("{}\n", self.key)).ok()?;
            let (members, block_hash, _) = self.cluster()?;
            let public = MemberKey(signer.verifier().public());
            let (number, _) = members.iter().find(|(_, member)| member.name == self.node && member.key == public)?;
            Some(Inquiry {
                cluster_id: members.identity(block_hash).0,
                member: RosterEntry {
                    number,
                    name: self.node.to_string(),
                    key: encryption_key(&public.0)?,
                    votes: false,
                },
                key: signer.decryption_key(),
                secret: self.secret.parse().ok()?,
                software: concat!("bankctl/", env!("CARGO_PKG_VERSION")).to_owned(),
            })
        };
        inquiry().ok_or_else(|| {
            Failure::usage("bad_bundle", "this version cannot use the cluster definition in the bundle")
                .hint("install the same version of the package as on the machine that wrote it")
        })
    }
}

/// A file that appears with its whole content or not at all, and never replaces another.
pub struct NewFile<'a> {
    path: &'a Path,
    /// Only its owner can read it.
    temporary: tempfile::NamedTempFile,
}

impl<'a> NewFile<'a> {
    /// Fails if the file exists or its directory is not writable.
    pub fn reserve(path: &'a Path) -> Result<Self, Failure> {
        Self::check(path)?;
        let temporary = tempfile::NamedTempFile::new_in(parent_dir(path)).map_err(|error| unwritable(path, &error))?;
        Ok(Self { path, temporary })
    }

    /// Like [`NewFile::reserve`], but creates nothing.
    pub fn check(path: &Path) -> Result<(), Failure> {
        if path.symlink_metadata().is_ok() {
            let message = format!("{} already exists, and is never overwritten", path.display());
            let is_bundle = path.extension().is_some_and(|extension| extension == "bundle");
            let hint = format!("use another directory{}", if is_bundle { ", or delete that bundle" } else { "" });
            return Err(Failure::usage("file_exists", message).hint(hint));
        }
        access(parent_dir(path), Access::WRITE_OK).map_err(|error| unwritable(path, &error.into()))
    }

    pub fn write(mut self, text: &str) -> Result<(), Failure> {
        let written = self.temporary.write_all(text.as_bytes()).and_then(|()| self.temporary.as_file().sync_all());
        let persisted = written.and_then(|()| self.temporary.persist_noclobber(self.path).map_err(|error| error.error));
        persisted.map(drop).map_err(|error| unwritable(self.path, &error))
    }
}

pub fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::usage("unwritable", format!("cannot write {}: {error}", path.display()))
}

#[cfg(test)]
pub mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3_600);

    /// The bundle of n2, the only member of its cluster, on a machine that runs the relay.
    pub fn sample() -> Bundle {
        let member = "n2=10.0.0.12".parse::<Placement>().expect("valid");
        let key = new_key();
        let public = MemberKey(key.verifier().public());
        let genesis = format!("name = \"t\"\nsalt = \"s\"\ntime_ms = 1\n[members]\nn2 = \"{public}\"\n");
        let relays = [member.address.clone()];
        let lifetime = Lifetime { expires_in: 3 * DAY };
        Bundle::new(&member, &key, &relays, &"5a".repeat(32), &Origin::Genesis(genesis), lifetime)
    }

    /// The bundles of a new cluster on one machine.
    pub fn on_one_machine() -> [Bundle; 2] {
        let members =
            ["a", "b"].map(|name| (format!("{name}=127.0.0.1").parse::<Placement>().expect("valid"), new_key()));
        let [a, b] = members.each_ref().map(|(_, key)| MemberKey(key.verifier().public()));
        let origin = Origin::Genesis(format!("name = 't'\nsalt = 's'\ntime_ms = 1\n[members]\na = '{a}'\nb = '{b}'\n"));
        let relays = [members[0].0.address.clone()];
        let lifetime = Lifetime { expires_in: DAY };
        members.map(|(member, key)| Bundle::new(&member, &key, &relays, &"6b".repeat(32), &origin, lifetime))
    }

    #[test]
    fn survives_editors_and_mail_clients() {
        let bundle = sample();
        let text = bundle.to_text();
        let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.replace('\n', "\r\n").into(), text.replace('\n', " \n\n  ").into(), utf16] {
            assert!(Bundle::parse(&saved).is_ok_and(|parsed| parsed == bundle));
        }
        assert_eq!(bundle.inquiry().map(|inquiry| inquiry.member.number), Ok(1));
    }

    #[test]
    fn truncated_or_edited_bundle_is_refused_without_quoting_it() {
        let bundle = sample();
        let text = bundle.to_text();
        let later = text.replace(&bundle.expires_s.to_string(), &(bundle.expires_s + 1).to_string());
        let truncated = (0..text.len() - 1).map(|length| text[..length].to_owned());
        for text in truncated.chain([later, text.replace("10.0.0.12", "10.0.0.13")]) {
            let failure = Bundle::parse(text.as_bytes()).err().expect("refused");
            assert_eq!(failure.message, "this is not a bundle, or it was truncated or edited");
        }
        let newer = Bundle::parse(text.replace("format = 1", "format = 2\nnovelty = 1").as_bytes());
        assert_eq!(newer.err().expect("refused").code, NEWER_VERSION);
    }

    #[test]
    fn is_valid_until_it_expires_and_not_on_a_clock_that_is_far_behind() {
        let bundle = sample();
        let created = Duration::from_secs(bundle.created_s);
        let second = Duration::from_secs(1);
        let code = |now| bundle.check_time(now).err().map(|failure| failure.code);
        assert_eq!([code(created - 60 * second), code(created + 3 * DAY - second)], [None, None]);
        assert_eq!(code(created + 3 * DAY).as_deref(), Some("bundle_expired"));
        assert_eq!(code(Duration::ZERO).as_deref(), Some("clock_behind"));
    }
}
