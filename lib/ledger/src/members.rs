//! Who is in the bank: names, numbers that are never used again, keys, and who votes.
//!
//! The list is a value of the state, under [`MEMBERS_KEY`]. So the state root covers it, and it can be proven like a balance.
//! It changes by requests. Whoever follows the keys has to see each change of the voters signed by a majority of the voters
//! before it. So that signature is put on the chain as well, and until then the voters do not change again.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::bytes::{DecodeError, Reader, put_bytes16, put_text8};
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

/// A change of the members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Lets a member in, without a vote at first. If there is one of this name, its disk was lost: the new one takes its
    /// place.
    Add {
        /// Its name.
        name: NodeName,
        /// Its key.
        key: MemberKey,
        /// It becomes a voter once it has caught up.
        votes: bool,
    },
    /// A member has caught up, and votes from now on.
    Promote {
        /// Its number.
        number: MemberNumber,
    },
    /// A member leaves.
    Remove {
        /// Its name.
        name: NodeName,
    },
    /// A member has a new key.
    Rekey {
        /// Its name.
        name: NodeName,
        /// The new key.
        key: MemberKey,
    },
    /// A majority of the voters before the last change of the voters has signed a head that covers it.
    Signed {
        /// The checkpoint, a signed note. Its signatures are checked by the members before they acknowledge the block.
        note: String,
    },
    /// The majority of the voters is lost for good, and one member goes on alone. Nobody has signed that: whoever checks
    /// what the bank says has to learn of it in another way. So the bank is another one from then on.
    Refound {
        /// The member that is left.
        number: MemberNumber,
        /// What the bank is known by from now on, drawn by chance.
        identity: Hash,
    },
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

    /// Reads canonical bytes. What was before the last change does not stand in them.
    ///
    /// # Errors
    /// Anything that [`Members::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let wrong = |why: &str| DecodeError::field("members", why);
        let mut reader = Reader(bytes);
        let (version, next) = (reader.u64("version")?, reader.u16("the next number")?);
        let unsigned = Some(reader.u64("the unsigned change")?).filter(|height| *height > 0);
        let identity = Some(Hash(reader.array("the identity")?)).filter(|identity| *identity != Hash::ZERO);
        let mut all = BTreeMap::new();
        for _ in 0..reader.u8("members")? {
            let number = reader.u16("a member's number")?;
            if all.last_key_value().is_some_and(|(last, _)| *last >= number) || !(1..next).contains(&number) {
                return Err(wrong("they do not stand in the order of their numbers"));
            }
            let name = NodeName::parse(reader.text8("member")?).map_err(|error| DecodeError::field("member", error))?;
            let key = MemberKey(reader.array("a member's key")?);
            let role = reader.u8("a member's role")?;
            let role = MemberRole::ALL.into_iter().find(|known| known.byte() == role);
            let role = role.ok_or_else(|| wrong("one has a role that there is not"))?;
            if all.values().any(|other: &Member| other.name == name || other.key == key) {
                return Err(wrong("two have the same name or key"));
            }
            all.insert(number, Member { name, key, role });
        }
        reader.end()?;
        let members = Self { version, next, unsigned, identity, all, past: BTreeMap::new() };
        let voters = members.voters().count();
        if !(1..=VOTERS_MAX).contains(&voters) || members.all.len() - voters > LEARNERS_MAX {
            return Err(wrong("there are too few or too many"));
        }
        Ok(members)
    }
}

impl MemberChange {
    /// What it does, in one word.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Add { .. } => "add",
            Self::Promote { .. } => "promote",
            Self::Remove { .. } => "remove",
            Self::Rekey { .. } => "rekey",
            Self::Signed { .. } => "signed",
            Self::Refound { .. } => "refound",
        }
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        match self {
            Self::Add { name, key, votes } => {
                out.push(1);
                put_text8(out, name.as_str());
                out.extend_from_slice(&key.0);
                out.push(u8::from(*votes));
            }
            Self::Promote { number } => {
                out.push(2);
                out.extend_from_slice(&number.to_be_bytes());
            }
            Self::Remove { name } => {
                out.push(3);
                put_text8(out, name.as_str());
            }
            Self::Rekey { name, key } => {
                out.push(4);
                put_text8(out, name.as_str());
                out.extend_from_slice(&key.0);
            }
            Self::Signed { note } => {
                out.push(5);
                put_bytes16(out, note.as_bytes());
            }
            Self::Refound { number, identity } => {
                out.push(6);
                out.extend_from_slice(&number.to_be_bytes());
                out.extend_from_slice(&identity.0);
            }
        }
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let kind = reader.u8("the change")?;
        let name = |reader: &mut Reader<'_>| {
            NodeName::parse(reader.text8("member")?).map_err(|error| DecodeError::field("member", error))
        };
        let key = |reader: &mut Reader<'_>| reader.array("a member's key").map(MemberKey);
        Ok(match kind {
            1 => Self::Add {
                name: name(reader)?,
                key: key(reader)?,
                votes: match reader.u8("votes")? {
                    0 => false,
                    1 => true,
                    other => return Err(DecodeError::field("votes", format!("{other} is neither 0 nor 1"))),
                },
            },
            2 => Self::Promote { number: reader.u16("a member's number")? },
            3 => Self::Remove { name: name(reader)? },
            4 => Self::Rekey { name: name(reader)?, key: key(reader)? },
            5 => Self::Signed { note: crate::bytes::utf8(reader.bytes16(NOTE_BYTES_MAX, "note")?, "note")?.to_owned() },
            6 => Self::Refound {
                number: reader.u16("a member's number")?,
                identity: Hash(reader.array("the identity")?),
            },
            0 => return Err(DecodeError::field("the change", "0 is none")),
            other => return Err(DecodeError::newer("membership change", other)),
        })
    }
}

/// A member's Ed25519 public key. In texts it is 64 hexadecimal digits.
///
/// It is opaque here: whether it is a good one is checked by whoever lets a member in.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MemberKey(pub [u8; 32]);

/// A text that is no public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a member's key has 64 hexadecimal digits in lower case: `raftbankd --key` prints it")]
pub struct MemberKeyError;

impl FromStr for MemberKey {
    type Err = MemberKeyError;

    fn from_str(text: &str) -> Result<Self, MemberKeyError> {
        let Hash(bytes) = text.parse().map_err(|_| MemberKeyError)?;
        // One spelling for each key.
        let key = Self(bytes);
        if key.to_string() == text { Ok(key) } else { Err(MemberKeyError) }
    }
}

impl fmt::Display for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Hash(self.0).fmt(f)
    }
}

impl fmt::Debug for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemberKey({self})")
    }
}

impl TryFrom<String> for MemberKey {
    type Error = MemberKeyError;

    fn try_from(text: String) -> Result<Self, MemberKeyError> {
        text.parse()
    }
}

impl From<MemberKey> for String {
    fn from(key: MemberKey) -> Self {
        key.to_string()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn name(text: &str) -> NodeName {
        NodeName::parse(text).unwrap()
    }

    fn add(text: &str, key: u8) -> MemberChange {
        MemberChange::Add { name: name(text), key: MemberKey([key; 32]), votes: true }
    }

    /// n1, n2 and n3 with the keys 1, 2 and 3.
    fn three() -> Members {
        Members::founders(&(1..4).map(|n| (name(&format!("n{n}")), MemberKey([n; 32]))).collect())
    }

    fn signed(members: &mut Members) {
        members.change(&MemberChange::Signed { note: String::new() }, u64::MAX).unwrap();
    }

    fn voters(members: &Members) -> Vec<MemberNumber> {
        members.voters().map(|(number, _)| number).collect()
    }

    #[test]
    fn a_member_joins_without_a_vote_and_gets_it_later() {
        let mut members = three();
        members.change(&add("n4", 4), 5).unwrap();
        assert_eq!((voters(&members), members.unsigned()), (vec![1, 2, 3], None));
        assert_eq!(members.get(4).map(|member| member.role), Some(MemberRole::Joining));
        members.change(&MemberChange::Promote { number: 4 }, 6).unwrap();
        assert_eq!((voters(&members), members.unsigned()), (vec![1, 2, 3, 4], Some(6)));
        assert_eq!(members.change(&MemberChange::Promote { number: 4 }, 7), Err(Refusal::VotesAlready));
        // Who signs a head is decided by the block before it.
        let signers = |height| members.voters_before(height).len();
        assert_eq!([5, 6, 7].map(signers), [3, 3, 4]);
    }

    #[test]
    fn voters_change_one_by_one_and_each_change_is_signed_first() {
        let mut members = three();
        members.change(&MemberChange::Remove { name: name("n3") }, 5).unwrap();
        let before = members.clone();
        for change in [
            MemberChange::Remove { name: name("n2") },
            MemberChange::Rekey { name: name("n1"), key: MemberKey([9; 32]) },
            add("n1", 1),
        ] {
            assert_eq!(members.change(&change, 5), Err(Refusal::ChangeUnderWay), "{change:?}");
            assert_eq!(members, before, "a refusal changes nothing");
        }
        // A learner is no voter.
        members.change(&add("n3", 3), 6).unwrap();
        signed(&mut members);
        members.change(&MemberChange::Remove { name: name("n2") }, 7).unwrap();
        signed(&mut members);
        assert_eq!(members.change(&MemberChange::Remove { name: name("n1") }, 8), Err(Refusal::LastVoter));
        assert_eq!(members.changes().collect::<Vec<_>>(), [5, 7]);
    }

    #[test]
    fn a_lost_disk_comes_back_under_a_new_number() {
        let mut members = three();
        members.change(&add("n2", 2), 5).unwrap();
        assert_eq!(voters(&members), [1, 3]);
        assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(4));
        signed(&mut members);
        members.change(&MemberChange::Remove { name: name("n2") }, 6).unwrap();
        members.change(&add("n2", 2), 7).unwrap();
        assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(5), "no number is used again");
    }

    #[test]
    fn a_bank_that_is_founded_anew_has_one_member_and_another_identity() {
        let mut members = three();
        members.change(&MemberChange::Remove { name: name("n1") }, 5).unwrap();
        members.change(&add("n4", 4), 6).unwrap();
        let (genesis, identity) = (Hash([1; 32]), Hash([7; 32]));
        assert_eq!(members.identity(genesis), genesis);
        let refound = |number| MemberChange::Refound { number, identity };
        assert_eq!(members.change(&refound(1), 7), Err(Refusal::UnknownMember));
        members.change(&refound(3), 7).unwrap();
        assert_eq!((voters(&members), members.iter().count(), members.unsigned()), (vec![3], 1, None));
        assert_eq!((members.identity(genesis), members.voters_before(7).len()), (identity, 1));
        assert_eq!(Members::decode(&members.encode()).unwrap().identity(genesis), identity);
        members.change(&add("n2", 2), 8).unwrap();
        assert_eq!(members.named(&name("n2")).map(|(number, _)| number), Some(5), "no number is used again");
    }

    #[test]
    fn what_cannot_be_is_refused() {
        let mut members = three();
        let refused = |members: &mut Members, change| members.change(&change, 9).unwrap_err();
        assert_eq!(refused(&mut members, add("n4", 1)), Refusal::KeyInUse);
        let rekey = |text, key| MemberChange::Rekey { name: name(text), key: MemberKey([key; 32]) };
        assert_eq!(refused(&mut members, rekey("n1", 2)), Refusal::KeyInUse);
        assert_eq!(refused(&mut members, rekey("n9", 9)), Refusal::UnknownMember);
        assert_eq!(refused(&mut members, MemberChange::Remove { name: name("n9") }), Refusal::UnknownMember);
        assert_eq!(refused(&mut members, MemberChange::Promote { number: 9 }), Refusal::UnknownMember);
        assert_eq!(refused(&mut members, MemberChange::Signed { note: String::new() }), Refusal::NothingToSign);
        for number in 0..LEARNERS_MAX as u8 {
            members.change(&add(&format!("l{number}"), 100 + number), 9).unwrap();
        }
        assert_eq!(refused(&mut members, add("l99", 99)), Refusal::TooManyMembers);
        for number in 4..8 {
            members.change(&MemberChange::Promote { number }, number.into()).unwrap();
            signed(&mut members);
        }
        assert_eq!(refused(&mut members, MemberChange::Promote { number: 8 }), Refusal::TooManyMembers);
    }

    #[test]
    fn the_list_has_one_spelling() {
        let mut members = three();
        members.change(&MemberChange::Rekey { name: name("n3"), key: MemberKey([7; 32]) }, 5).unwrap();
        members.change(&add("n4", 4), 6).unwrap();
        let bytes = members.encode();
        let read = Members::decode(&bytes).unwrap();
        assert_eq!((read.encode(), read.unsigned(), read.version()), (bytes.clone(), Some(5), 3));
        let respell = |bytes: &[u8]| Some(Members::decode(bytes).ok()?.encode());
        raftbank_codec::hostile::assert_survives_damage(&bytes, respell);
    }

    #[test]
    fn a_key_has_one_spelling() {
        let text = "0f".repeat(32);
        assert_eq!(text.parse::<MemberKey>().unwrap().to_string(), text);
        for wrong in [text.to_uppercase(), text[1..].to_owned(), format!("{text}0"), "+f".repeat(32), String::new()] {
            assert!(wrong.parse::<MemberKey>().is_err(), "{wrong}");
        }
    }
}
