//! Who is in the bank: names, numbers that are never used again, keys, and who votes.
//!
//! The list is a value of the state, under [`MEMBERS_KEY`]. So the state root covers it, and it can be proven like a balance.
//! It changes by requests. Whoever follows the keys has to see each change of the voters signed by a majority of the voters
//! before it. So that signature is put on the chain as well, and until then the voters do not change again.

mod change;
mod key;

use std::collections::BTreeMap;

pub use self::change::MemberChange;
pub use self::key::{MemberKey, MemberKeyError};

use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::NodeName;
use crate::outcome::Refusal;

/// Most voters.
pub const VOTERS_MAX: usize = 7;
/// Most members that do not vote.
pub const LEARNERS_MAX: usize = 32;
/// Key of the value that holds the list.
pub const MEMBERS_KEY: &[u8] = b"raftbank/members";
/// Longest checkpoint that is put on the chain, in bytes.
pub const NOTE_BYTES_MAX: usize = 4_096;

/// A member's number. The first is 1, and none is used again: whoever comes back with an empty disk gets a new one.
pub type MemberNumber = u16;

/// What a member does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberRole {
    /// It votes, stores what is agreed, and signs.
    Voter,
    /// It becomes a voter once it has caught up.
    Joining,
    /// It holds a copy and answers reads.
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

/// A member of the bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name, unlike that of any other member.
    pub name: NodeName,
    /// Its key, unlike that of any other member.
    pub key: MemberKey,
    /// What it does.
    pub role: MemberRole,
}

/// All members, and how their list came about.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Counts the changes, signatures included: who has left may go only then.
    version: u64,
    /// The next new member gets this number.
    next: MemberNumber,
    /// Height of the last change of voters, as long as its signature is not on the chain.
    unsigned: Option<u64>,
    /// Set when the bank was founded anew.
    identity: Option<Hash>,
    all: BTreeMap<MemberNumber, Member>,
    /// By the height of each change of voters: the voters before it.
    past: BTreeMap<u64, Vec<(MemberNumber, Member)>>,
}

impl Members {
    /// The members of a genesis file: all vote.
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

    /// Those that vote, in the order of their numbers.
    pub fn voters(&self) -> impl Iterator<Item = (MemberNumber, &Member)> {
        self.iter().filter(|(_, member)| member.role == MemberRole::Voter)
    }

    /// Those whose signatures count for a head that ends with the block at this height: who voted before it.
    pub fn voters_before(&self, height: u64) -> Vec<(MemberNumber, &Member)> {
        match self.past.range(height..).next() {
            Some((_, voters)) => voters.iter().map(|(number, member)| (*number, member)).collect(),
            None => self.voters().collect(),
        }
    }

    /// Height of the last change of voters, as long as its signature is not on the chain.
    pub fn unsigned(&self) -> Option<u64> {
        self.unsigned
    }

    /// What the bank is known by: the hash of its block 0, or another one if it was founded anew since.
    pub fn identity(&self, genesis: Hash) -> Hash {
        self.identity.unwrap_or(genesis)
    }

    /// The heights of all changes of voters.
    pub fn changes(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.past.keys().copied()
    }

    /// The list as a change in the next block would make it.
    ///
    /// # Errors
    /// The bank would refuse.
    pub fn with(&self, change: &MemberChange) -> Result<Self, Refusal> {
        let mut after = self.clone();
        after.change(change, u64::MAX)?;
        Ok(after)
    }

    /// Makes a change, in the block at this height.
    ///
    /// # Errors
    /// The bank refuses; nothing has changed then.
    pub fn change(&mut self, change: &MemberChange, height: u64) -> Result<(), Refusal> {
        let before: Vec<_> = self.voters().map(|(number, member)| (number, member.clone())).collect();
        let mut after = self.clone();
        if let MemberChange::Signed { .. } = change {
            // Nobody can have signed a head that ends with this very block.
            after.unsigned.take_if(|changed| *changed < height).ok_or(Refusal::NothingToSign)?;
            after.version += 1;
            *self = after;
            return Ok(());
        }
        after.make(change)?;
        if let MemberChange::Refound { .. } = change {
            // Those before are lost: who is left signs heads of all that was, under the new identity.
            after.past.clear();
        } else if !after.voters().eq(before.iter().map(|(number, member)| (*number, member))) {
            if self.unsigned.is_some() && !planted!(TwoVotersInABlock) {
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

    fn make(&mut self, change: &MemberChange) -> Result<(), Refusal> {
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
                if std::mem::replace(&mut member.role, MemberRole::Voter) == MemberRole::Voter {
                    return Err(Refusal::VotesAlready);
                }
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
                let left = self.all.remove(number).ok_or(Refusal::UnknownMember)?;
                self.all = BTreeMap::from([(*number, Member { role: MemberRole::Voter, ..left })]);
                (self.identity, self.unsigned) = (Some(*identity), None);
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
        out.push(u8::try_from(self.all.len()).expect("bounded when it was made"));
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

    /// Reads canonical bytes. What was before the last change does not stand in them.
    ///
    /// # Errors
    /// Anything that [`Members::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let wrong = |why: &str| DecodeError::field("members", why);
        let mut reader = Reader(bytes);
        let (version, next) = (reader.u64("version")?, reader.u16("next member number")?);
        let unsigned = Some(reader.u64("unsigned change height")?).filter(|height| *height > 0);
        let identity = Some(Hash(reader.array("cluster id")?)).filter(|identity| *identity != Hash::ZERO);
        let mut all = BTreeMap::new();
        for _ in 0..reader.u8("members")? {
            let number = reader.u16("member number")?;
            if all.last_key_value().is_some_and(|(last, _)| *last >= number) || !(1..next).contains(&number) {
                return Err(wrong("member numbers are out of order or out of range"));
            }
            let name = NodeName::parse(reader.text8("member")?).map_err(|error| DecodeError::field("member", error))?;
            let key = MemberKey(reader.array("member key")?);
            let role = reader.u8("member role")?;
            let role = MemberRole::ALL.into_iter().find(|known| known.byte() == role);
            let role = role.ok_or_else(|| wrong("unknown role"))?;
            if all.values().any(|other: &Member| other.name == name || other.key == key) {
                return Err(wrong("duplicate name or key"));
            }
            all.insert(number, Member { name, key, role });
        }
        reader.end()?;
        let members = Self { version, next, unsigned, identity, all, past: BTreeMap::new() };
        let voters = members.voters().count();
        if !(1..=VOTERS_MAX).contains(&voters) || members.all.len() - voters > LEARNERS_MAX {
            return Err(wrong("the number of voters or learners is out of range"));
        }
        Ok(members)
    }
}

#[cfg(test)]
mod tests;
