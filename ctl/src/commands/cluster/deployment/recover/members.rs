//! Tells this machine from the other members among the `NAME=ADDRESS` arguments.

use std::path::{Path, PathBuf};

use raftbank_ledger::{NodeName, VOTERS_MAX};

use super::comparison::Origin;
use crate::commands::cluster::deployment::address::{Address, Placement, RELAY_PORT};
use crate::commands::cluster::deployment::bundle::NewFile;
use crate::commands::cluster::deployment::config::ConfigFile;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::deployment::one_machine;
use crate::commands::cluster::deployment::relays::machine;
use crate::failure::Failure;
use crate::local::host;

const WRONG_MACHINE_HINT: &str = "name only the other members, or run this command on the machine that you meant";

/// The members of the new cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Members {
    pub own_name: NodeName,
    /// This machine's address, if the operator has given it.
    pub own_address: Option<Address>,
    pub others: Vec<Placement>,
}

impl Members {
    /// Refuses whatever `cluster add` would refuse later, when the identity has already changed.
    pub async fn of(named: &[Placement], node: &LocalNode, origin: Origin) -> Result<Self, Failure> {
        let mut is_local = Vec::new();
        for Placement { name, address } in named {
            let unresolved = |error| {
                Failure::usage(
                    "unknown_host",
                    format!("cannot resolve {}, the machine of {name}: {error}", address.host),
                )
                .hint("add it to DNS or to /etc/hosts, or give its IP address")
            };
            is_local.push(address.is_local().await.map_err(unresolved)?);
        }
        let members = Self::split(named, &is_local, node.name(), origin)?;
        for Placement { name, address } in &members.others {
            if address.is_loopback() {
                one_machine::check_name(name)?;
            } else if node.instance().is_some() {
                let message = format!("this cluster runs on one machine, so {name} cannot be on {}", address.host);
                return Err(bad_argument(message).hint(format!("name it as {name}=127.0.0.1")));
            }
        }
        Ok(members)
    }

    /// `is_local` has an entry for each named member. `configured` is the name in this machine's configuration.
    fn split(named: &[Placement], is_local: &[bool], configured: &str, origin: Origin) -> Result<Self, Failure> {
        let own_index = match origin {
            Origin::Member => named.iter().position(|member| member.name.as_str() == configured),
            Origin::Backup => is_local.iter().position(|is_local| *is_local),
        };
        let mut own = None;
        let mut others = Vec::new();
        for (index, member) in named.iter().enumerate() {
            if named[..index].iter().any(|earlier| earlier.name == member.name) {
                return Err(bad_argument(format!("the name {} is given twice", member.name)));
            }
            if own_index == Some(index) {
                check_own(member, is_local[index])?;
                own = Some(member);
            } else {
                check_other(member, is_local[index], &others)?;
                others.push(member.clone());
            }
        }
        check_together(own, &others)?;
        let own_name = match own {
            Some(own) => own.name.clone(),
            None => free_name(configured, &others),
        };
        Ok(Self { own_name, own_address: own.map(|own| own.address.clone()), others })
    }

    /// Fails if a bundle could not be written.
    pub fn check_files(&self) -> Result<(), Failure> {
        for member in &self.others {
            NewFile::check(&bundle_path(Path::new(""), member))?;
        }
        Ok(())
    }

    /// The address by which the other members reach this machine.
    pub fn own_placement(&self) -> Result<Placement, Failure> {
        let relay = ConfigFile::relay(&host::etc())?;
        let listen = relay.get("relay", "listen").and_then(|listen| listen.parse::<Address>().ok());
        let routed = self.others.iter().find_map(|other| machine::address_towards(&other.address));
        let address = match (&self.own_address, routed) {
            (Some(given), _) => given.clone(),
            (None, Some(routed)) => listen.filter(|listen| listen.host == routed.host).unwrap_or(routed),
            (None, None) if self.others.is_empty() => {
                listen.unwrap_or(Address { host: "127.0.0.1".to_owned(), port: RELAY_PORT })
            }
            (None, None) => {
                return Err(Failure::usage("bad_argument", "this machine has no route to the other members")
                    .hint(format!("check their addresses, or name this machine too: {}=ADDRESS", self.own_name)));
            }
        };
        Ok(Placement { name: self.own_name.clone(), address })
    }
}

/// Checks the argument that names this machine's member.
fn check_own(Placement { name, address }: &Placement, is_local: bool) -> Result<(), Failure> {
    if is_local {
        return Ok(());
    }
    let message = format!("{name} is this machine's member, but {} is not its address", address.host);
    Err(bad_argument(message).hint(WRONG_MACHINE_HINT))
}

/// Checks that another member has a machine of its own. Only members on a loopback address can share this one.
fn check_other(Placement { name, address }: &Placement, is_local: bool, earlier: &[Placement]) -> Result<(), Failure> {
    let host = &address.host;
    if is_local && !address.is_loopback() {
        return Err(bad_argument(format!("{name} cannot be on {host}, which is this machine")).hint(WRONG_MACHINE_HINT));
    }
    if !is_local && let Some(other) = earlier.iter().find(|other| other.address.host == *host) {
        return Err(bad_argument(format!("{} and {name} are both on {host}", other.name)));
    }
    Ok(())
}

/// Checks that the members fit into one cluster, and can reach each other.
fn check_together(own: Option<&Placement>, others: &[Placement]) -> Result<(), Failure> {
    if others.len() >= VOTERS_MAX {
        return Err(bad_argument(format!("a cluster has at most {VOTERS_MAX} voters, this machine included")));
    }
    let has_loopback = others.iter().chain(own).any(|member| member.address.is_loopback());
    let has_other_machine = others.iter().any(|member| !member.address.is_loopback());
    if has_loopback && has_other_machine {
        return Err(bad_argument("other machines cannot reach a member on a loopback address".to_owned()));
    }
    Ok(())
}

fn bad_argument(message: String) -> Failure {
    Failure::usage("bad_argument", message)
}

/// The configured name, or else the first of n1, n2 and so on that no other member takes.
fn free_name(configured: &str, others: &[Placement]) -> NodeName {
    let numbered = (1..=VOTERS_MAX).map(|number| format!("n{number}"));
    let mut names = [configured.to_owned()].into_iter().chain(numbered).flat_map(|name| NodeName::parse(&name));
    names.find(|name| others.iter().all(|other| other.name != *name)).expect("there are fewer other members")
}

pub fn bundle_path(dir: &Path, member: &Placement) -> PathBuf {
    dir.join(format!("{}.bundle", member.name))
}

/// The command that recovers with these members. `node` chooses among the nodes of one machine.
pub fn command(node: Option<&str>, members: &[Placement]) -> String {
    let mut command = "bankctl cluster recover".to_owned();
    for Placement { name, address } in members {
        let word = match address.port {
            RELAY_PORT => format!("{name}={}", address.host),
            _ if address.host.contains(':') => format!("'{name}={address}'"),
            _ => format!("{name}={address}"),
        };
        command += &format!(" {word}");
    }
    if let Some(node) = node {
        command += &format!(" --node {node}");
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This machine is 10.0.0.11, and its configuration says n1. Returns the result as `OWN[=ADDRESS] OTHER...`.
    fn split(arguments: &str, origin: Origin) -> Result<String, String> {
        let named: Vec<_> =
            arguments.split_whitespace().map(|word| word.parse::<Placement>().expect("valid")).collect();
        let is_local: Vec<_> =
            named.iter().map(|it| it.address.is_loopback() || it.address.host == "10.0.0.11").collect();
        let members = Members::split(&named, &is_local, "n1", origin).map_err(|failure| failure.message)?;
        let address = members.own_address.map(|address| format!("={}", address.host)).unwrap_or_default();
        let others: String = members.others.iter().map(|other| format!(" {}", other.name)).collect();
        Ok(format!("{}{address}{others}", members.own_name))
    }

    #[test]
    fn this_machine_is_told_from_the_others() {
        for (arguments, origin, expected) in [
            ("", Origin::Member, "n1"),
            ("n2=10.0.0.12 n3=10.0.0.13", Origin::Member, "n1 n2 n3"),
            ("n2=10.0.0.12 n1=10.0.0.11", Origin::Member, "n1=10.0.0.11 n2"),
            ("n2=127.0.0.1 n3=127.0.0.1", Origin::Member, "n1 n2 n3"),
            ("n2=10.0.0.12 n3=10.0.0.13", Origin::Backup, "n1 n2 n3"),
            ("n1=10.0.0.21 n3=10.0.0.13", Origin::Backup, "n2 n1 n3"),
            ("a=10.0.0.12 b=10.0.0.11", Origin::Backup, "b=10.0.0.11 a"),
            ("a=127.0.0.1 b=127.0.0.1", Origin::Backup, "a=127.0.0.1 b"),
        ] {
            assert_eq!(split(arguments, origin).as_deref(), Ok(expected), "{arguments}");
        }
    }

    #[test]
    fn members_that_could_not_be_added_are_refused_beforehand() {
        let seven: String = (2..=8).map(|number| format!("n{number}=10.0.1.{number} ")).collect();
        for (arguments, why) in [
            ("n1=10.0.0.12 n3=10.0.0.13", "n1 is this machine's member"),
            ("n2=10.0.0.11 n3=10.0.0.13", "which is this machine"),
            ("n2=10.0.0.12 n2=10.0.0.13", "given twice"),
            ("n2=10.0.0.12 n3=10.0.0.12", "both on 10.0.0.12"),
            ("n2=127.0.0.1 n3=10.0.0.13", "loopback"),
            ("n1=127.0.0.1 n3=10.0.0.13", "loopback"),
            (&seven, "at most 7 voters"),
        ] {
            let refusal = split(arguments, Origin::Member).expect_err(arguments);
            assert!(refusal.contains(why), "{arguments}: {refusal}");
        }
    }

    #[test]
    fn printed_command_names_the_same_members() {
        let members = ["a=10.0.0.2", "b=fd00::3", "c=[fd00::4]:7500", "d=db:7500"].map(|it| it.parse().expect("valid"));
        let expected = "bankctl cluster recover a=10.0.0.2 b=fd00::3 'c=[fd00::4]:7500' d=db:7500 --node e";
        assert_eq!(command(Some("e"), &members), expected);
    }
}
