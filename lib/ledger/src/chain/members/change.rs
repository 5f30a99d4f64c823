//! A membership change and its canonical bytes.

use super::{MemberKey, MemberNumber, NOTE_BYTES_MAX};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_text8};
use crate::hash::Hash;
use crate::names::NodeName;

/// A membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a member, initially without a vote. An existing member of that name is replaced, as after a lost disk.
    Add {
        /// The member's name.
        name: NodeName,
        /// Its public key.
        key: MemberKey,
        /// Whether to promote it to voter once it has caught up.
        votes: bool,
    },
    /// Promotes a member that has caught up to voter.
    Promote {
        /// Its number.
        number: MemberNumber,
    },
    /// Removes a member.
    Remove {
        /// The member's name.
        name: NodeName,
    },
    /// Rotates a member's key.
    Rekey {
        /// The member's name.
        name: NodeName,
        /// The new key.
        key: MemberKey,
    },
    /// Records that a quorum of the previous voters has signed a checkpoint covering the latest voter change.
    Signed {
        /// The checkpoint as a signed note. Members verify its signatures before acknowledging the block.
        note: String,
    },
    /// Forces a new single-member cluster after permanent quorum loss. No quorum signs this change, so verifiers must
    /// learn of it out of band, and the cluster gets a new id.
    Refound {
        /// The surviving member.
        number: MemberNumber,
        /// The new, randomly generated cluster id.
        identity: Hash,
    },
}

impl MemberChange {
    /// The name of the change type.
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
        let kind = reader.u8("change type")?;
        let name = |reader: &mut Reader<'_>| {
            NodeName::parse(reader.text8("member")?).map_err(|error| DecodeError::field("member", error))
        };
        let key = |reader: &mut Reader<'_>| reader.array("member key").map(MemberKey);
        Ok(match kind {
            1 => Self::Add {
                name: name(reader)?,
                key: key(reader)?,
                votes: match reader.u8("votes")? {
                    0 => false,
                    1 => true,
                    other => return Err(DecodeError::field("votes", format!("expected 0 or 1, found {other}"))),
                },
            },
            2 => Self::Promote { number: reader.u16("member number")? },
            3 => Self::Remove { name: name(reader)? },
            4 => Self::Rekey { name: name(reader)?, key: key(reader)? },
            5 => Self::Signed { note: crate::bytes::utf8(reader.bytes16(NOTE_BYTES_MAX, "note")?, "note")?.to_owned() },
            6 => Self::Refound { number: reader.u16("member number")?, identity: Hash(reader.array("cluster id")?) },
            0 => return Err(DecodeError::field("change type", "must not be 0")),
            other => return Err(DecodeError::newer("membership change", other)),
        })
    }
}
