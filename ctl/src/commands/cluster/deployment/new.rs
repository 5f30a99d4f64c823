//! `cluster new`: defines a cluster and writes its bundles, without contacting any machine.
//!
//! A bundle is the file from which one machine becomes a member. It holds that member's private key, the genesis file,
//! and the relays' addresses and secret.

use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::bodies::KeysBody;
use raftbank_client::voter_keys;
use raftbank_ledger::{Asset, Engine, Genesis, Hash, LEVEL_MAX, MemberKey, VOTERS_MAX};
use raftbank_os::time::now_ms;
use raftbank_proofs::{Keys, SignerKey};
use raftbank_wire::admission::Secret;
use serde_json::json;

use super::address::{Address, Placement};
use super::bundle::{self, Bundle, Lifetime, NewFile, Origin, unwritable};
use super::{next_steps, one_machine};
use crate::caveats;
use crate::failure::Failure;
use crate::output::{Out, note, table};

/// The genesis file's limit on the cluster's name.
const NAME_BYTES_MAX: usize = 128;

#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Run it once, on any machine. An address is an IP address or a host name, optionally with the relay's port (default \
7400). Every member also runs a relay. If all addresses are loopback, the members share one machine and one \
relay.

Examples:
  bankctl cluster new bank n1=10.0.0.11 n2=10.0.0.12 n3=10.0.0.13 --asset EUR
  bankctl cluster new bank n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1 --asset EUR
  bankctl cluster new bank a=db1.example.org b=fd00::12 'c=[fd00::13]:7500'")]
pub struct NewArgs {
    /// The directory for the bundles and the keys file. The cluster is named after this directory.
    dir: PathBuf,
    /// The members, 1 to 7, and their machines.
    #[arg(required = true, value_name = "NAME=ADDRESS")]
    members: Vec<Placement>,
    /// An asset of the ledger, such as EUR (2 decimals) or GOLD:0 (none). Can be repeated. Without an asset, the ledger
    /// permanently counts whole units.
    #[arg(long = "asset", value_name = "CODE[:DECIMALS]", value_parser = crate::args::asset_definition)]
    assets: Vec<Asset>,
    /// The ledger's time zone, such as Europe/Berlin. Default: none, which means days in UTC.
    #[arg(long, value_name = "ZONE", value_parser = raftbank_os::zone::checked_name)]
    time_zone: Option<String>,
    /// The consensus engine: raft or paxos.
    #[arg(long, default_value = "raft")]
    engine: Engine,
    #[command(flatten)]
    lifetime: Lifetime,
}

impl NewArgs {
    fn bundle_path(&self, bundle: &Bundle) -> PathBuf {
        self.dir.join(format!("{}.bundle", bundle.node))
    }

    /// Whether several members share one machine.
    fn is_one_machine(&self) -> bool {
        self.members.len() > 1 && self.members.iter().all(|member| member.address.is_loopback())
    }
}

pub fn run(out: Out, args: &NewArgs) -> Result<(), Failure> {
    check(args)?;
    let definition = define(args)?;

    let keys_path = args.dir.join("keys.txt");
    let mut files = vec![(keys_path.clone(), KeysBody::from(&definition.public_keys).keys)];
    files.extend(definition.bundles.iter().map(|bundle| (args.bundle_path(bundle), bundle.to_text())));
    write_all(&args.dir, &files)?;
    // The keys are public. A file system without modes may refuse this.
    let _ = fs::set_permissions(&keys_path, Permissions::from_mode(0o644));

    caveats::warn_about_ledger(&args.assets, args.time_zone.as_deref());
    for warning in &warnings(args) {
        note(&format!("warning: {warning}"));
    }
    print_result(out, args, &definition, &keys_path);
    Ok(())
}

fn print_result(out: Out, args: &NewArgs, definition: &Definition, keys_path: &Path) {
    let Definition { cluster_id, relays, bundles, .. } = definition;
    let expires = bundles[0].expires();
    let next = remaining_steps(args, relays, keys_path);
    let member = |bundle: &Bundle| {
        let file = args.bundle_path(bundle).display().to_string();
        let relay = bundle.runs_relay();
        json!({ "id": bundle.node, "address": bundle.address, "relay": relay, "bundle": file })
    };
    let object = json!({
        "cluster_id": cluster_id.to_string(), "members": bundles.iter().map(member).collect::<Vec<_>>(),
        "keys": keys_path.display().to_string(), "expires": expires, "next": next,
    });
    out.result(object, || {
        let rows = bundles.iter().map(|bundle| {
            let relay = if args.is_one_machine() { "shared" } else { "yes" };
            let file = args.bundle_path(bundle).display().to_string();
            [bundle.node.to_string(), bundle.address.host.clone(), relay.to_owned(), file]
        });
        let members = table(["MEMBER", "MACHINE", "RELAY", "BUNDLE"], rows);
        format!("cluster {cluster_id}\n\n{members}\n\nThe bundles expire at {expires}. {}", next_steps(&next))
    });
}

fn remaining_steps(args: &NewArgs, relays: &[Address], keys_path: &Path) -> Vec<String> {
    let dir = args.dir.display();
    let mut next = Vec::new();
    if args.is_one_machine() {
        next.push(one_machine::install_step(&format!("{dir}/*.bundle")));
    } else {
        if args.members.len() > 1 {
            let relays: Vec<String> = relays.iter().map(Address::to_string).collect();
            next.push(format!("make sure that every member can reach the relays by TCP: {}", relays.join(", ")));
        }
        next.push("copy each bundle to its machine, and run there as root: bankctl cluster install NAME.bundle".into());
        next.push(format!(
            "delete the originals, which hold private keys and must never be installed twice: rm {dir}/*.bundle"
        ));
    }
    next.push(format!("keep {}: it verifies receipts and backups", keys_path.display()));
    next
}

/// A cluster that exists only in memory.
struct Definition {
    cluster_id: Hash,
    public_keys: Keys,
    relays: Vec<Address>,
    /// One for each member.
    bundles: Vec<Bundle>,
}

fn define(args: &NewArgs) -> Result<Definition, Failure> {
    let keys: Vec<SignerKey> = args.members.iter().map(|_| bundle::new_key()).collect();
    let text = genesis_file(args, &keys);
    let invalid = |why: &str| Failure::usage("bad_genesis", format!("no cluster was created: {why}"));
    let genesis: Genesis = toml::from_str(&text).map_err(|error| invalid(error.message()))?;
    let cluster_id = genesis.block().map_err(|error| invalid(&error.to_string()))?.hash();
    let public_keys = voter_keys(&cluster_id, genesis.members.iter().map(|(name, key)| (name, &key.0)))?;

    let relay_count = if args.is_one_machine() { 1 } else { args.members.len() };
    let relay_hosts = args.members.iter().take(relay_count);
    let relays: Vec<Address> = relay_hosts.map(|member| member.address.clone()).collect();
    let secret = Secret::new(rand::random()).to_text();
    let origin = Origin::Genesis(text);
    let bundle = |(member, key): (&Placement, _)| {
        // Whichever bundle is installed first sets up the shared relay.
        let address = if args.is_one_machine() { &relays[0] } else { &member.address };
        let member = &Placement { name: member.name.clone(), address: address.clone() };
        Bundle::new(member, key, &relays, &secret, &origin, args.lifetime)
    };
    let bundles: Vec<Bundle> = args.members.iter().zip(&keys).map(bundle).collect();
    Ok(Definition { cluster_id, public_keys, relays, bundles })
}

fn check(args: &NewArgs) -> Result<(), Failure> {
    let refuse = |message: String| Err(Failure::usage("bad_argument", message));
    if args.dir.to_str().is_some_and(|dir| dir.parse::<Placement>().is_ok()) {
        return refuse("the first argument must be a directory, as in: bankctl cluster new bank n1=10.0.0.11".into());
    }
    if args.members.len() > VOTERS_MAX {
        return refuse(format!("a cluster has at most {VOTERS_MAX} voters, not {}", args.members.len()));
    }
    for (index, Placement { name, address }) in args.members.iter().enumerate() {
        let earlier = &args.members[..index];
        if earlier.iter().any(|other| other.name == *name) {
            return refuse(format!("the name {name} is given twice"));
        }
        if args.is_one_machine() {
            one_machine::check_name(name)?;
        } else if let Some(other) = earlier.iter().find(|other| other.address.host == address.host) {
            let message = format!("{} and {name} are both on {}; each needs its own machine", other.name, address.host);
            return Err(Failure::usage("bad_argument", message)
                .hint("to try a cluster on one machine: give every member the address 127.0.0.1"));
        }
    }
    for (index, asset) in args.assets.iter().enumerate() {
        if args.assets[..index].iter().any(|other| other.code() == asset.code()) {
            return refuse(format!("the asset {asset} is given twice"));
        }
    }
    Ok(())
}

fn warnings(args: &NewArgs) -> Vec<String> {
    let count = args.members.len();
    let mut warnings = Vec::new();
    if count.is_multiple_of(2) {
        warnings.push(format!(
            "{count} is an even number of members, which tolerates no more failures than {}; an odd number is better",
            count - 1
        ));
    }
    if args.members.iter().all(|member| member.address.is_loopback()) {
        warnings
            .push("with only loopback addresses, the cluster runs on one machine and will not survive its loss".into());
        let relay = &args.members[0].address;
        if args.members.iter().any(|member| member.address != *relay) {
            warnings.push(format!("the members share one relay at {relay}, so the other addresses are not used"));
        }
    } else if let Some(member) = args.members.iter().find(|member| member.address.is_loopback()) {
        warnings.push(format!("{} is a loopback address, which no other machine can reach", member.address.host));
    }
    if args.assets.is_empty() {
        warnings.push("without --asset, the ledger permanently counts whole units and has no currencies".to_owned());
    }
    warnings
}

/// The text of the genesis file. Its proof of work of 8 bits costs almost nothing; security rests on the members'
/// signatures.
fn genesis_file(args: &NewArgs, keys: &[SignerKey]) -> String {
    let dir = std::path::absolute(&args.dir).unwrap_or_default();
    let name = dir.file_name().and_then(|name| name.to_str()).filter(|name| name.len() <= NAME_BYTES_MAX);
    let name = toml::Value::from(name.unwrap_or("raftbank"));
    let salt = rand::random::<u128>();
    let engine = args.engine;
    let time_ms = now_ms();
    let member = |(member, key): (&Placement, &SignerKey)| {
        format!("\"{}\" = \"{}\"\n", member.name, MemberKey(key.verifier().public()))
    };
    let members: String = args.members.iter().zip(keys).map(member).collect();
    let assets: String = args.assets.iter().map(|asset| format!("{asset} = {}\n", asset.decimals())).collect();
    let zone_lines =
        |zone| format!("# The initial time zone. `bankctl time-zone` shows the current one.\ntime_zone = \"{zone}\"\n");
    let time_zone = args.time_zone.as_ref().map(zone_lines).unwrap_or_default();
    format!(
        "\
# The genesis file, written by `bankctl cluster new`. It is the same on every initial member. Never change a value:
# block 0 is built from them, and its hash is the cluster id.

name = {name}
# Keeps clusters with the same members from sharing an id.
salt = \"{salt:032x}\"
# Proof of work: the leading zero bits of every block hash.
difficulty = 8
engine = \"{engine}\"
# The initial feature level. `bankctl upgrade` shows the current one.
level = {LEVEL_MAX}
# The timestamp of block 0, in Unix milliseconds.
time_ms = {time_ms}
{time_zone}
# The initial members and their public keys. `bankctl member` shows the current ones.
[members]
{members}
# The initial assets and their decimal places. `bankctl asset` shows the current ones.
[assets]
{assets}"
    )
}

/// Writes all files or none.
fn write_all(dir: &Path, files: &[(PathBuf, String)]) -> Result<(), Failure> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(|error| unwritable(dir, &error))?;
    let reserved: Vec<NewFile<'_>> = files.iter().map(|(path, _)| NewFile::reserve(path)).collect::<Result<_, _>>()?;
    for (index, (file, (_, text))) in reserved.into_iter().zip(files).enumerate() {
        file.write(text).inspect_err(|_| {
            for (path, _) in &files[..index] {
                drop(fs::remove_file(path));
            }
        })?;
    }
    Ok(())
}
