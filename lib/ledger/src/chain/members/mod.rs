//! Cluster membership: each member's name, number, key and role.
//!
//! The list is a state value under [`MEMBERS_KEY`], so the state root covers it and it can be proved like a balance.
//! Requests change it. A verifier that tracks the keys needs each voter change signed by a quorum of the previous
//! voters. That checkpoint is therefore recorded in the chain too, and until then the voters cannot change again.

mod change;
mod key;

use std::collections::BTreeMap;

pub use self::change::MemberChange;
pub use self::key::{MemberKey, MemberKeyError};

use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::money::outcome::Refusal;
use crate::names::NodeName;

/// The maximum number of voters.
pub const VOTERS_MAX: usize = 7;
/// The maximum number of non-voting members.
pub const LEARNERS_MAX: usize = 32;
/// Key of the value that holds the list.
pub const MEMBERS_KEY: &[u8] = b"raftbank/members";
/// The maximum size of a checkpoint that is recorded in the chain.
pub const NOTE_BYTES_MAX: usize = 4_096;

/// A member's number, counted from 1 and never reused: a node that rejoins with an empty disk gets a new one.
pub type MemberNumber = u16;

/// A member's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberRole {
    /// Votes, counts towards the quorum, and signs checkpoints.
    Voter,
    /// A learner that is promoted once it has caught up.
    Joining,
    /// Replicates the chain and serves reads.
    Learner,
}

impl MemberRole {
    const ALL: [Self; 3] = [Self::Voter, Self::Joining, Self::Learner];

    fn byte(self) -> u8 {
        match self {
            Self::Voter => 1,
            Self::Joining => 2,
            Self::Learner => 3,
        }
    }

    /// `voter`, or `learner`.
    pub fn as_str(self) -> &'static str {
        if self == Self::Voter { "voter" } else { "learner" }
    }
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its unique name.
    pub name: NodeName,
    /// Its unique public key.
    pub key: MemberKey,
    /// Its role.
    pub role: MemberRole,
}

/// The member list, with the history of its voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Counts the changes, including recorded signatures: a removed member may stop only after those.
    version: u64,
    /// The next new member gets this number.
    next: MemberNumber,
    /// Height of the last voter change, until its checkpoint is recorded.
    unsigned: Option<u64>,
    /// The new cluster id after a refounding.
    identity: Option<Hash>,
    all: BTreeMap<MemberNumber, Member>,
    /// The voters before each voter change, by its height.
    past: BTreeMap<u64, Vec<(MemberNumber, Member)>>,
}

impl Members {
    /// Creates the list of a genesis file, in which all members vote.
    pub fn founders(members: &BTreeMap<NodeName, MemberKey>) -> Self {
        let member =
            |(name, key): (&NodeName, &MemberKey)| Member { name: name.clone(), key: *key, role: MemberRole::Voter };
        let all: BTreeMap<_, _> = (1..).zip(members.iter().map(member)).collect();
        let next = all.last_key_value().map_or(1, |(last, _)| last + 1);
        Self { version: 1, next, unsigned: None, identity: None, all, past: BTreeMap::new() }
    }

    /// Counts the changes of the list.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The number that the next new member gets.
    pub fn next_number(&self) -> MemberNumber {
        self.next
    }

    /// All members in the order of their numbers.
    pub fn iter(&self) -> impl Iterator<Item = (MemberNumber, &Member)> {
        self.all.iter().map(|(number, member)| (*number, member))
    }

    /// A member by its number.
    pub fn get(&self, number: MemberNumber) -> Option<&Member> {
        self.all.get(&number)
    }

    /// A member by its name.
    pub fn named(&self, name: &NodeName) -> Option<(MemberNumber, &Member)> {
        self.iter().find(|(_, member)| member.name == *name)
    }

    /// The voters, in order of number.
    pub fn voters(&self) -> impl Iterator<Item = (MemberNumber, &Member)> {
        self.iter().filter(|(_, member)| member.role == MemberRole::Voter)
    }

    /// The voters before the block at `height`. Their signatures count for a checkpoint that ends with that block.
    pub fn voters_before(&self, height: u64) -> Vec<(MemberNumber, &Member)> {
        match self.past.range(height..).next() {
            Some((_, voters)) => voters.iter().map(|(number, member)| (*number, member)).collect(),
            None => self.voters().collect(),
        }
    }

    /// Height of the last voter change, until its checkpoint is recorded.
    pub fn unsigned(&self) -> Option<u64> {
        self.unsigned
    }

    /// The cluster id: the hash of block 0, unless the cluster was refounded.
    pub fn identity(&self, genesis: Hash) -> Hash {
        self.identity.unwrap_or(genesis)
    }

    /// The heights of all changes of voters.
    pub fn changes(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.past.keys().copied()
    }

    /// Returns the list as it would be after `change`.
    ///
    /// # Errors
    /// The ledger would refuse the change.
    pub fn with(&self, change: &MemberChange) -> Result<Self, Refusal> {
        let mut after = self.clone();
        after.change(change, u64::MAX)?;
        Ok(after)
    }

    /// Applies a change in the block at `height`.
    ///
    /// # Errors
    /// The change is refused, and the list is unchanged.
    pub fn change(&mut self, change: &MemberChange, height: u64) -> Result<(), Refusal> {
        let before: Vec<_> = self.voters().map(|(number, member)| (number, member.clone())).collect();
        let mut after = self.clone();
        if let MemberChange::Signed { .. } = change {
            // A block cannot contain a checkpoint that covers the block itself.
            after.unsigned.take_if(|changed| *changed < height).ok_or(Refusal::NothingToSign)?;
            after.version += 1;
            *self = after;
            return Ok(());
        }
        after.apply(change)?;
        if let MemberChange::Refound { .. } = change {
            // The previous voters are lost. The survivor signs checkpoints for the whole history, under the new id.
            after.past.clear();
        } else if !after.voters().eq(before.iter().map(|(number, member)| (*number, member))) {
            // Voters change one at a time (Raft thesis §4.1): not while the previous change awaits its checkpoint.
            if self.unsigned.is_some() {
                return Err(Refusal::ChangeUnderWay);
            }
            if after.voters().next().is_none() {
                return Err(Refusal::LastVoter);
            }
            after.unsigned = Some(height);
            after.past.insert(height, before);
        }
        let learners = after.all.len() - after.voters().count();
        if after.voters().count() > VOTERS_MAX || learners > LEARNERS_MAX {
            return Err(Refusal::TooManyMembers);
        }
        after.version += 1;
        *self = after;
        Ok(())
    }

    fn apply(&mut self, change: &MemberChange) -> Result<(), Refusal> {
        let number_of = |members: &Self, name| members.named(name).map(|(number, _)| number);
        let is_taken = |members: &Self, key: &MemberKey, name: &NodeName| {
            members.all.values().any(|member| member.key == *key && member.name != *name)
        };
        match change {
            MemberChange::Add { name, key, votes } => {
                if is_taken(self, key, name) {
                    return Err(Refusal::KeyInUse);
                }
                if let Some(lost) = number_of(self, name) {
                    self.all.remove(&lost);
                }
                let number = self.next;
                self.next = number.checked_add(1).ok_or(Refusal::TooManyMembers)?;
                let role = if *votes { MemberRole::Joining } else { MemberRole::Learner };
                self.all.insert(number, Member { name: name.clone(), key: *key, role });
            }
            MemberChange::Promote { number } => {
                let member = self.all.get_mut(number).ok_or(Refusal::UnknownMember)?;
                if member.role == MemberRole::Voter {
                    return Err(Refusal::VotesAlready);
                }
                member.role = MemberRole::Voter;
            }
            MemberChange::Remove { name } => {
                let number = number_of(self, name).ok_or(Refusal::UnknownMember)?;
                self.all.remove(&number);
            }
            MemberChange::Rekey { name, key } => {
                if is_taken(self, key, name) {
                    return Err(Refusal::KeyInUse);
                }
                let number = number_of(self, name).ok_or(Refusal::UnknownMember)?;
                self.all.get_mut(&number).ok_or(Refusal::UnknownMember)?.key = *key;
            }
            MemberChange::Refound { number, identity } => {
                let survivor = self.all.remove(number).ok_or(Refusal::UnknownMember)?;
                self.all = BTreeMap::from([(*number, Member { role: MemberRole::Voter, ..survivor })]);
                self.identity = Some(*identity);
                self.unsigned = None;
            }
            MemberChange::Signed { .. } => {}
        }
        Ok(())
    }

    /// Canonical bytes: the value under [`MEMBERS_KEY`].
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.version.to_be_bytes().to_vec();
        out.extend_from_slice(&self.next.to_be_bytes());
        // Block 0 changes no voters.
        out.extend_from_slice(&self.unsigned.unwrap_or(0).to_be_bytes());
        out.extend_from_slice(&self.identity.unwrap_or(Hash::ZERO).0);
        out.push(u8::try_from(self.all.len()).expect("the member count is bounded"));
        for (number, Member { name, key, role }) in &self.all {
            out.extend_from_slice(&number.to_be_bytes());
            put_text8(&mut out, name.as_str());
            out.extend_from_slice(&key.0);
            out.push(role.byte());
        }
        out
    }

    /// The earlier voters, which the canonical bytes omit. For snapshots.
    pub(crate) fn encode_past(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.past.len() as u64).to_be_bytes());
        for (height, voters) in &self.past {
            out.extend_from_slice(&height.to_be_bytes());
            out.push(u8::try_from(voters.len()).expect("at most VOTERS_MAX"));
            for (number, Member { name, key, .. }) in voters {
                out.extend_from_slice(&number.to_be_bytes());
                put_text8(out, name.as_str());
                out.extend_from_slice(&key.0);
            }
        }
    }

    pub(crate) fn read_past(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        for _ in 0..reader.u64("voter changes")? {
            let voters = self.past.entry(reader.u64("height")?).or_default();
            for _ in 0..reader.u8("voters")? {
                let number = reader.u16("number")?;
                let name =
                    NodeName::parse(reader.text8("voter")?).map_err(|error| DecodeError::field("voter", error))?;
                voters.push((number, Member { name, key: MemberKey(reader.array("key")?), role: MemberRole::Voter }));
            }
        }
        Ok(())
    }

    /// Decodes canonical bytes, which omit the earlier voters.
    ///
    /// # Errors
    /// Anything that [`Members::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let invalid = |reason: &str| DecodeError::field("members", reason);
        let mut reader = Reader(bytes);
        let version = reader.u64("version")?;
        let next = reader.u16("next member number")?;
        let unsigned = Some(reader.u64("unsigned change height")?).filter(|height| *height > 0);
        let identity = Some(Hash(reader.array("cluster id")?)).filter(|identity| *identity != Hash::ZERO);
        let mut all = BTreeMap::new();
        for _ in 0..reader.u8("members")? {
            let number = reader.u16("member number")?;
            if all.last_key_value().is_some_and(|(last, _)| *last >= number) || !(1..next).contains(&number) {
                return Err(invalid("member numbers are out of order or out of range"));
            }
            let name = NodeName::parse(reader.text8("member")?).map_err(|error| DecodeError::field("member", error))?;
            let key = MemberKey(reader.array("member key")?);
            let role = reader.u8("member role")?;
            let role = MemberRole::ALL.into_iter().find(|known| known.byte() == role);
            let role = role.ok_or_else(|| invalid("unknown role"))?;
            if all.values().any(|other: &Member| other.name == name || other.key == key) {
                return Err(invalid("duplicate name or key"));
            }
            all.insert(number, Member { name, key, role });
        }
        reader.end()?;
        let members = Self { version, next, unsigned, identity, all, past: BTreeMap::new() };
        let voters = members.voters().count();
        if !(1..=VOTERS_MAX).contains(&voters) || members.all.len() - voters > LEARNERS_MAX {
            return Err(invalid("the number of voters or learners is out of range"));
        }
        Ok(members)
    }
}
