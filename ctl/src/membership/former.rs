//! Tells a former member from a mistyped name, so that a removal can be repeated but a typo is an error.
//!
//! Block 0 and the proofs of the changes of voters name everyone who has ever voted. The removal of any other member
//! leaves no such proof, so it gets a request id by which it can be found.

use raftbank_api::{FailKind, MemberPart, MemberStatus, StatusReply, codes};
use raftbank_client::{NodeClient, request_id};
use raftbank_ledger::{Genesis, MemberChange, MemberRole, Members, NodeName, Operation, RequestId};
use raftbank_proofs::VotersProof;

use crate::failure::Failure;
use crate::output::progress;

fn id_for(name: &str, votes: bool) -> Result<RequestId, Failure> {
    Ok(request_id(&format!("members-remove-{}-{name}", if votes { "joining" } else { "learner" }))?)
}

/// The id for a member's removal, if it needs a particular one.
pub fn removal_id(member: &MemberStatus) -> Result<Option<RequestId>, Failure> {
    match member.part {
        MemberPart::Voter => Ok(None),
        part => id_for(&member.id, part == MemberPart::Joining).map(Some),
    }
}

/// Returns the id if no request has used it.
pub async fn if_unused(node: &NodeClient, id: Option<RequestId>) -> Result<Option<RequestId>, Failure> {
    let Some(id) = id else { return Ok(None) };
    match node.find(id.as_str()).await {
        Ok(_) => Ok(None),
        Err(error) if error.code == codes::UNKNOWN_REQUEST => Ok(Some(id)),
        Err(error) => Err(error.into()),
    }
}

/// Whether the chain has a membership change with this id. Any client could have given the id to a payment.
pub async fn is_member_change(node: &NodeClient, id: &RequestId) -> Result<bool, Failure> {
    match node.look_up_entry(id).await {
        Ok(found) => Ok(matches!(found.entry.request.operation, Operation::Member(_))),
        Err(error) if error.code == codes::UNKNOWN_REQUEST => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The members of block 0.
async fn founders(node: &NodeClient) -> Result<Members, Failure> {
    let genesis = Genesis::from_block(&node.block(0).await?).map_err(|error| Failure::internal(error.to_string()))?;
    Ok(Members::founders(&genesis.members))
}

/// Whether a former member was a voter, or about to become one. Fails if there was no such member.
pub async fn voted(node: &NodeClient, status: &StatusReply, name: &NodeName) -> Result<bool, Failure> {
    let votes_in = |members: &Members| members.named(name).map(|(_, member)| member.role != MemberRole::Learner);
    // A name can be used again, so the highest block counts.
    let mut last_seen = votes_in(&founders(node).await?).map(|votes| (0, votes));
    for proof in node.local().voters(progress("blocks")).await? {
        let proof = VotersProof::parse(&proof).map_err(|error| Failure::internal(error.to_string()))?;
        last_seen = last_seen.max(votes_in(&proof.members).map(|votes| (proof.header.height, votes)));
    }
    let removal = Operation::Member(MemberChange::Remove { name: name.clone() });
    for votes in [false, true] {
        match node.look_up_entry(&id_for(name.as_str(), votes)?).await {
            Ok(found) if found.entry.request.operation == removal => {
                last_seen = last_seen.max(Some((found.block.header.height, votes)));
            }
            Err(error) if error.code != codes::UNKNOWN_REQUEST => return Err(error.into()),
            _ => {}
        }
    }
    last_seen.map(|(_, votes)| votes).ok_or_else(|| unknown(status, name))
}

/// The error for a name that is not in the member list.
pub fn unknown(status: &StatusReply, name: &NodeName) -> Failure {
    let names = status.members.iter().map(|member| member.id.as_str()).collect::<Vec<_>>().join(", ");
    let message = format!("nothing was changed: there is no member {name}. The members are {names}");
    Failure::new(FailKind::Refused, codes::UNKNOWN_MEMBER, message)
}
