//! Words the objections to a recovery, and what to do instead.

use super::comparison::{Comparison, Condition, Objection, Place};
use super::members::{self, Members};
use super::repeat::short_id;
use crate::commands::cluster::deployment::job::LocalNode;
use crate::commands::cluster::restore::shell_path;
use crate::failure::Failure;

/// One refusal that lists all reasons, and has the code of the first. Returns `None` if there are none.
pub fn of_all(reasons: &[Failure]) -> Option<Failure> {
    let first = reasons.first()?;
    if reasons.len() == 1 {
        return Some(Failure { message: format!("nothing was changed: {}", first.message), ..first.clone() });
    }
    let mut message = format!("nothing was changed, for {} reasons:", reasons.len());
    let mut next = Vec::new();
    for (index, reason) in reasons.iter().enumerate() {
        message += &format!("\n  - {}", reason.message);
        // Of several better sources, the operator is sent only to the best.
        if reasons[..index].iter().all(|earlier| earlier.code != reason.code) {
            next.extend(reason.next.iter().cloned());
        }
    }
    Some(Failure { message, next, ..first.clone() })
}

/// The message gives only the reason, so that `--force` can repeat it as a warning.
pub fn reason(
    objection: &Objection<'_>,
    comparison: &Comparison,
    node: &LocalNode,
    members: &Members,
    is_cut: bool,
) -> Failure {
    match objection {
        Objection::Serving => Failure::usage(
            "has_leader",
            format!("{} is serving as the only voter, so it needs no recovery", node.name()),
        )
        .hint("if an earlier recovery has written bundles, install them. To add a member: bankctl cluster add")
        .then(format!("to replace this ledger, first run: systemctl stop {}", node.unit)),
        Objection::Outdated(source) => {
            let message = format!(
                "{} belongs to another cluster, and has more and later blocks than {}",
                source.place.name(),
                comparison.place.name()
            );
            let mut next = use_instead(&source.place, node, members);
            next[0].insert_str(0, "if that cluster has replaced the chosen one, ");
            next.push("only if the chosen cluster was production last, add --force".to_owned());
            Failure { next, ..Failure::usage("source_behind", message) }
        }
        Objection::Leader(evidence) => {
            let message = format!("the old cluster has a leader ({evidence}), so a new cluster would fork the ledger");
            let instead = if comparison.others.iter().any(|source| source.condition == Condition::Forked) {
                "this member may have payments that the others lack: follow runbook.md, Forked ledger"
            } else {
                "to bring a broken member back, rebuild it instead (membership.md, Rebuild a member)"
            };
            Failure::usage("has_leader", message)
                .hint(instead)
                .then("to replace a cluster that works, first stop all its nodes: systemctl stop raftbankd")
        }
        Objection::Successor(relay) => {
            let message = format!(
                "the relay at {relay} serves another cluster, so this ledger has probably been recovered there already"
            );
            Failure::usage("already_recovered", message)
                .hint(format!(
                    "check with bankctl status on that machine, and add this machine there: bankctl cluster add {}=ADDRESS",
                    node.name()
                ))
                .then("if that cluster is older than this one, stop its relay, and repeat this command")
        }
        Objection::OtherVersion(relay) => {
            let message = format!(
                "the relay at {relay}, or a node that connects to it, runs another release, so the old cluster may have \
                 a leader that this machine cannot hear"
            );
            Failure::usage("other_version", message)
                .hint("install the same release on every machine (installation.md, Upgrade), then run bankctl status")
        }
        Objection::AllAnswer => {
            let message =
                "every member answers, so the old cluster can elect a leader, and a new cluster would fork the ledger";
            Failure::usage("has_quorum", message)
                .hint("find out why it has no leader with bankctl doctor")
                .then("to replace it anyway, first stop all its nodes: systemctl stop raftbankd")
        }
        Objection::Repeat(cluster) => {
            let id = short_id(cluster);
            let message = format!(
                "this machine has already recovered the ledger, as cluster {id}. A further recovery would fork the \
                 ledger if that cluster is running anywhere"
            );
            Failure::usage("already_recovered", message)
                .hint("if members of that cluster are down or cut off, bring them back. bankctl status shows them")
                .then(format!("only if cluster {id} must be replaced too, add: --again {id}"))
        }
        Objection::Removed => {
            let message = format!(
                "{} was removed from the cluster, which may be running without it, and may have many more blocks",
                node.name()
            );
            Failure::usage("no_survivor", message)
                .hint("check with bankctl status on another machine, and run this command on a current member")
        }
        Objection::Fenced => {
            let message = format!("{} is fenced as an old copy or a clone, so its data is out of date", node.name());
            Failure::usage("member_fenced", message).hint(
                "run this command on a member that is not fenced, or recover from a backup with --from-backup DIR",
            )
        }
        Objection::Behind(source) => {
            let height = source.height();
            let message = format!(
                "{} has newer blocks than {}: it ends at block {height}, not {}",
                source.place.name(),
                comparison.place.name(),
                comparison.end.height
            );
            let final_backup = "take a final backup first, because the restore can list only the dropped requests that \
                                its backup has. To go without that list, add --force";
            let next = if is_cut { vec![final_backup.to_owned()] } else { use_instead(&source.place, node, members) };
            Failure { next, ..Failure::usage("source_behind", message) }
        }
    }
}

/// The steps that recover from another source, with the same machines.
fn use_instead(place: &Place, node: &LocalNode, members: &Members) -> Vec<String> {
    let here = members::command(node.instance(), &members.others);
    match place {
        Place::Own(_) => vec![format!("recover from this machine's data instead: {here}")],
        Place::Backup { path } => vec![
            format!("recover from that backup instead: {here} --from-backup {}", shell_path(path)),
            "add --keys FILE with your saved keys file, which shows that the backup was not forged".to_owned(),
        ],
        Place::Peer(name) => {
            let mut others = members.others.clone();
            others.retain(|other| other.name.as_str() != name);
            // This machine becomes one of the other members there.
            if let Ok(own) = members.own_placement()
                && !members.others.is_empty()
            {
                others.insert(0, own);
            }
            match node.instance() {
                Some(_) => vec![format!("recover from {name} instead: {}", members::command(Some(name), &others))],
                None => vec![format!("run on the machine of {name} instead: {}", members::command(None, &others))],
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_lists_every_reason() {
        let reasons = [
            Failure::usage("member_fenced", "n1 is fenced").hint("use another member"),
            Failure::usage("source_behind", "n2 has newer blocks").hint("use n2"),
            Failure::usage("source_behind", "n3 has newer blocks").hint("use n3"),
        ];
        let refusal = of_all(&reasons).expect("there are reasons");
        assert_eq!(refusal.code, "member_fenced");
        assert!(reasons.iter().all(|reason| refusal.message.contains(&reason.message)), "{refusal:?}");
        assert_eq!(refusal.next, ["use another member", "use n2"]);
        assert_eq!(of_all(&[]), None);
    }
}
