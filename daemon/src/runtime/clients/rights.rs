//! Authorization on the Unix socket, and the author that a request is recorded with.
//!
//! Any user who can open the socket may read and write. Root and the node's own user may administer the node, but only
//! root may inject faults. A gateway acts for its token holders, so it may name the author, and send the verbs and
//! steps that its roles guard.

use raftbank_api::{
    Command, DaemonRequest, LeaderRequest, NodeRequest, Question, RelayListRequest, RelayRequest, Requests, Write,
};
use raftbank_ledger::{Author, Privilege, Request, Verb};

const CHANGE_MEMBERS: &str = "change the membership";

/// The permissions of this machine's users.
pub struct Rights {
    /// User names, which need not exist.
    gateways: Vec<String>,
}

impl Rights {
    /// `gateways` are the users who may name the author of a request.
    pub fn new(gateways: Vec<String>) -> Self {
        Self { gateways }
    }

    /// Authorizes a request, and sets its author if it has none. `by_owner`: the user is root or the node's own user.
    ///
    /// # Errors
    /// The reason for the denial.
    pub fn check(&self, request: &mut NodeRequest, user: Option<&str>, by_owner: bool) -> Result<(), String> {
        let is_gateway = user.is_some_and(|user| self.gateways.iter().any(|gateway| gateway == user));
        match required_privilege(request) {
            Some(_) if by_owner => {}
            Some((Privilege::Gateway, _)) if is_gateway => {}
            Some((Privilege::Gateway, what)) => {
                return Err(format!("only root, the user this node runs as, or a gateway may {what}"));
            }
            Some((_, what)) => return Err(format!("only root or the user this node runs as may {what}")),
            None => {}
        }
        let Some(Write { by, .. }) = request.as_write() else { return Ok(()) };
        let name = user.unwrap_or("unknown");
        // Only a level record has no author, which is how the ledger tells it from a user's `put`.
        if by.is_empty() {
            name.clone_into(by);
        } else if !by_owner && by != name && !is_gateway {
            return Err(format!(
                "user {name} may not act on behalf of {by}: only root, the user this node runs as, and the users \
                 listed in node.gateways may act for others"
            ));
        }
        Ok(())
    }
}

/// Authorizes a request for a relay. Anyone may read the faults, which `status` shows too.
///
/// # Errors
/// The reason for the denial.
pub fn check_relay(request: &NodeRequest, by_root: bool) -> Result<(), String> {
    let what = match &request.command {
        Command::Daemon(DaemonRequest::ToRelay(RelayRequest::Diagnose)) => "diagnose a relay",
        Command::Daemon(DaemonRequest::ToRelay(request)) if request.changes_faults() => "set or end faults",
        _ => return Ok(()),
    };
    if by_root { Ok(()) } else { Err(format!("only root may {what} through a node; use sudo")) }
}

/// The privilege that a request needs, with a description of the action. The match is exhaustive, so that a new
/// request is not open to everyone by oversight.
fn required_privilege(request: &NodeRequest) -> Option<(Privilege, String)> {
    let what = match &request.command {
        Command::Write(Write { requests: Requests::One(request), .. }) => return privilege_of_verb(request),
        // The node refuses a batch with a privileged verb or a transaction, whoever sends it.
        Command::Write(Write { requests: Requests::Many(_), .. }) | Command::Read(..) | Command::Node(_) => {
            return None;
        }
        Command::Leader(request) => match request {
            LeaderRequest::ReadIndex { .. } | LeaderRequest::Status { probes_disks: false } => return None,
            LeaderRequest::Status { probes_disks: true } => CHANGE_MEMBERS,
            LeaderRequest::Lead(_) => "transfer leadership",
            LeaderRequest::Finalize { .. } => "finalize an upgrade",
        },
        Command::Daemon(request) => match request {
            DaemonRequest::Invite(_) => CHANGE_MEMBERS,
            DaemonRequest::RelayList(RelayListRequest::Set { .. } | RelayListRequest::Probe(_)) => "change the relays",
            DaemonRequest::RelayList(RelayListRequest::Get)
            | DaemonRequest::Verify { .. }
            | DaemonRequest::Storage
            | DaemonRequest::RecordBackup(_)
            | DaemonRequest::ToRelay(_) => return None,
        },
    };
    Some((Privilege::Admin, what.to_owned()))
}

/// Returns `None` also for a request that cannot be decoded, which the node refuses.
fn privilege_of_verb(request: &[u8]) -> Option<(Privilege, String)> {
    let privilege = Request::privilege_of(request).filter(|privilege| *privilege != Privilege::User)?;
    let what = match Verb::of(request)? {
        Verb::Transaction => "force a transfer or refund".to_owned(),
        Verb::Put => "change the cluster's settings, such as its tokens or time zone".to_owned(),
        Verb::Member => CHANGE_MEMBERS.to_owned(),
        verb => format!("send `{}` requests", verb.name()),
    };
    Some((privilege, what))
}

/// A user's name as an author, or the uid if the name is missing or invalid. May block on NSS.
pub fn name_of(uid: u32) -> String {
    let name = raftbank_service::user_name(uid).filter(|name| Author::parse(name).is_ok());
    name.unwrap_or_else(|| format!("{}{uid}", Author::NUMBER))
}

#[cfg(test)]
mod tests {
    use raftbank_api::{
        Consistency, DaemonRequest, LeaderRequest, LinkCommand, NodeRequest, PartitionCommand, Question, RelayRequest,
        Write,
    };
    use raftbank_ledger::{Account, Amount, Asset, Leg, Operation, Request, RequestId, Step, Transaction, Verb};

    use super::{Rights, check_relay};

    const ROOT: Option<&str> = Some("root");
    const ALICE: Option<&str> = Some("alice");
    const GATEWAY: Option<&str> = Some("gateway");

    fn rights() -> Rights {
        Rights::new(vec!["missing-user".into(), "gateway".into()])
    }

    /// A write, its dry run, and a batch.
    fn writes(request: &[u8], by: &str) -> [NodeRequest; 3] {
        let one = Write { by: by.to_owned(), ..Write::one(request.to_vec()) };
        let dry_run = Write { dry_run: Some(Consistency::Local), ..one.clone() };
        [one.into(), dry_run.into(), Write { by: by.to_owned(), ..Write::many(request.to_vec()) }.into()]
    }

    #[test]
    fn only_owners_and_gateways_may_name_another_author() {
        let rights = rights();
        for (user, by_owner, by, author) in [
            (ALICE, false, "", Some("alice")),
            (ALICE, false, "alice", Some("alice")),
            (ALICE, false, "bob", None),
            (ALICE, false, "gateway", None),
            (ALICE, true, "bob", Some("bob")),
            (ROOT, true, "bob", Some("bob")),
            (GATEWAY, false, "", Some("gateway")),
            (GATEWAY, false, "bob", Some("bob")),
            // A caller without peer credentials is never a gateway.
            (None, false, "", Some("unknown")),
            (None, false, "gateway", None),
        ] {
            for mut request in writes(&[], by) {
                let allowed = rights.check(&mut request, user, by_owner);
                assert_eq!(allowed.is_ok(), author.is_some(), "{user:?} for {by:?}: {allowed:?}");
                if let Some(author) = author {
                    assert_eq!(request.as_write().map(|write| write.by.as_str()), Some(author));
                }
            }
        }
        let refused = rights.check(&mut writes(&[], "bob")[0], ALICE, false).expect_err("acts for another user");
        assert!(refused.contains("user alice"), "{refused}");
        assert!(refused.contains("node.gateways"), "{refused}");
    }

    #[test]
    fn gateway_cannot_change_members_leader_or_assets() {
        let asset = Asset::new("EUR", 2).expect("an asset");
        let request = Request::new(RequestId::parse("a").expect("an id"), Operation::Asset(asset));
        let request = request.expect("a request").encode();
        let [write, dry_run, _] = writes(&request, "bob");
        let change = Write::one(vec![Verb::Member.byte()]).into();
        let lead = LeaderRequest::Lead("n1".into()).into();
        let invite = DaemonRequest::Invite("n1".into()).into();
        let finalize = LeaderRequest::Finalize { id: "f".into(), level: 2 }.into();
        for mut request in [write, dry_run, change, lead, invite, finalize] {
            rights().check(&mut request, GATEWAY, false).expect_err("reserved");
            rights().check(&mut request, ROOT, true).expect("root may do everything");
        }
        rights().check(&mut NodeRequest::STATUS.clone(), GATEWAY, false).expect("any user may read");
    }

    #[test]
    fn only_owners_write_settings() {
        for (key, is_open) in [("raftbank/settings/token/a", false), ("settings", true)] {
            let put = Operation::Put { key: key.into(), value: Vec::new() };
            let request = Request::new(RequestId::parse("a").expect("an id"), put).expect("a request").encode();
            let [write, dry_run, _] = writes(&request, "");
            for request in [write, dry_run] {
                let is_allowed = |user, by_owner| rights().check(&mut request.clone(), user, by_owner).is_ok();
                assert_eq!([is_allowed(ALICE, false), is_allowed(GATEWAY, false)], [is_open; 2], "{request:?}");
                assert!(is_allowed(ROOT, true));
            }
        }
    }

    #[test]
    fn only_root_changes_faults() {
        for (request, is_open) in [
            (RelayRequest::Partition(PartitionCommand::Show), true),
            (RelayRequest::Link(LinkCommand::Show), true),
            (RelayRequest::Partition(PartitionCommand::Heal), false),
            (RelayRequest::Link(LinkCommand::Loss { percent: 1.0, for_ms: None }), false),
            (RelayRequest::Diagnose, false),
        ] {
            let request = DaemonRequest::ToRelay(request).into();
            assert_eq!([true, false].map(|by_root| check_relay(&request, by_root).is_ok()), [true, is_open]);
        }
    }

    #[test]
    fn forced_step_is_closed_to_users_in_every_write_and_dry_run() {
        let id = RequestId::parse("a").expect("an id");
        let [from, to] = ["alice", "bob"].map(|name| Account::parse(name).expect("a name"));
        let leg = Leg { from, to, amount: Amount::new(1).expect("an amount").into(), memo: String::new() };
        let hold = RequestId::parse("hold").expect("an id");
        let refund =
            |force| Step::Refund { request: hold.clone(), step: None, amount: None, memo: String::new(), force };
        for (last, is_forced) in
            [(Step::ForcedTransfer(leg.clone()), true), (refund(true), true), (refund(false), false)]
        {
            let transaction = Transaction::new(vec![Step::Transfer(leg.clone()), last], Vec::new());
            let request = Request::new(id.clone(), Operation::Transaction(Box::new(transaction)));
            let request = request.expect("a request").encode();
            let [write, dry_run, _] = writes(&request, "");
            for request in [write, dry_run] {
                let denial = rights().check(&mut request.clone(), ALICE, false).err();
                assert_eq!(denial.is_some_and(|why| why.ends_with("may force a transfer or refund")), is_forced);
                rights().check(&mut request.clone(), GATEWAY, false).expect("a gateway checks the role");
                rights().check(&mut request.clone(), ROOT, true).expect("root may do everything");
            }
        }
    }

    #[test]
    fn exactly_the_admin_verbs_are_closed_to_users() {
        let is_closed = |verb: &&Verb| rights().check(&mut writes(&[verb.byte()], "")[0], ALICE, false).is_err();
        let closed: Vec<&str> = Verb::ALL.iter().filter(is_closed).map(|verb| verb.name()).collect();
        assert_eq!(closed, ["member", "asset", "reopen_period"]);
        let is_closed = |verb: &&Verb| rights().check(&mut writes(&[verb.byte()], "")[0], GATEWAY, false).is_err();
        assert!(Verb::ALL.iter().filter(is_closed).map(|verb| verb.name()).eq(["member", "asset"]));
        // Neither metadata nor a dry run hides a verb.
        let request = vec![Verb::ReopenPeriod.byte() | 0x80];
        let [write, dry_run, _] = writes(&request, "");
        for mut request in [write, dry_run] {
            rights().check(&mut request, ALICE, false).expect_err("reserved");
        }
    }
}
