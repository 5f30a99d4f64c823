//! Movement receipts, which prove one account's part of a request, or a capture with its amount and accounts.

use std::fmt;

use raftbank_ledger::{
    Account, Block, Day, Header, MovementLeaf, MovementPath, MovementTree, Pending, RequestId, Subject,
};

use crate::error::ProofError;
use crate::json::{entry_json, movement_json, parse_entry, parse_movement};
use crate::keys::Keys;
use crate::log_proof::LogProof;
use crate::receipt::{Receipt, read_header, read_index, read_salt, write_header};
use crate::text::{self, Lines};

const WHAT: &str = "the receipt";
const FIRST_LINE: &str = "raftbank receipt v2";
/// The maximum size of a movement receipt: one account can be in over a thousand movements, each with a memo.
pub const MOVEMENT_RECEIPT_BYTES_MAX: usize = 4 << 20;

/// A proof that a leaf is in the movement tree of a block of the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MovementReceipt {
    /// What it states.
    pub leaf: MovementLeaf,
    /// The block's header.
    pub header: Header,
    /// From the leaf to the header.
    pub path: MovementPath,
    /// The proof that a checkpoint covers the block.
    pub log: LogProof,
}

impl MovementReceipt {
    /// Creates it from its parts.
    pub fn new(leaf: MovementLeaf, header: Header, path: MovementPath, log: LogProof) -> Self {
        Self { leaf, header, path, log }
    }

    /// The receipt of a leaf, if the block has it. For `holds`, see [`MovementTree::of`].
    pub fn of<'a>(
        block: &Block,
        leaf: MovementLeaf,
        holds: impl Fn(&RequestId) -> Option<&'a Pending>,
        log: LogProof,
    ) -> Option<Self> {
        let blinding = block.movement_root().and(block.blinding)?;
        let path = MovementTree::of(block, holds).path(&blinding, &leaf)?;
        Some(Self { leaf, header: block.header.clone(), path, log })
    }

    /// Whether a text has the first line of this format.
    pub fn is_format_of(text: &str) -> bool {
        text.lines().next() == Some(FIRST_LINE)
    }

    /// Reads a receipt.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, MOVEMENT_RECEIPT_BYTES_MAX)?;
        lines.exactly(FIRST_LINE)?;
        let subject = read_subject(&mut lines)?;
        let mut movements = vec![parse_movement(lines.field("movement")?)?];
        while let Some(line) = lines.optional_field("movement")? {
            movements.push(parse_movement(line)?);
        }
        let leaf = MovementLeaf::new(read_index(&mut lines)?, subject, movements);
        let header = read_header(WHAT, &mut lines)?;
        let salt =
            read_salt(WHAT, &header, &mut lines)?.ok_or_else(|| ProofError::malformed(WHAT, "it has no salt"))?;
        let path = MovementPath::new(salt, lines.hashes(32)?);
        let receipt = Self { leaf, header, path, log: LogProof::read(lines)? };
        text::check_canonical(WHAT, text, &receipt.to_string())?;
        Ok(receipt)
    }

    /// Verifies the receipt, and returns the signers' names. Without keys, signatures are not checked.
    ///
    /// # Errors
    /// The receipt is invalid.
    pub fn check<'a>(&self, keys: Option<&'a Keys>) -> Result<Vec<&'a str>, ProofError> {
        if Some(self.path.root(&self.leaf)) != self.header.blinding_hash {
            return Err(ProofError::NotProven("the block does not have these movements".to_owned()));
        }
        self.log.check(&self.header, keys)
    }
}

fn read_subject(lines: &mut Lines<'_>) -> Result<Subject, ProofError> {
    if let Some(line) = lines.optional_field("request")? {
        return Ok(Subject::Entry(Box::new(parse_entry(line)?)));
    }
    let invalid = |field: &str| ProofError::malformed(WHAT, format!("its {field} is invalid"));
    Ok(Subject::Account {
        account: Account::parse(lines.field("account")?).map_err(|_| invalid("account"))?,
        id: RequestId::parse(lines.field("id")?).map_err(|_| invalid("id"))?,
        date: lines.optional_field("date")?.map(|day| Day::parse(day).ok_or_else(|| invalid("date"))).transpose()?,
    })
}

impl fmt::Display for MovementReceipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { leaf, header, path, log } = self;
        writeln!(f, "{FIRST_LINE}")?;
        if let Some(entry) = leaf.entry() {
            writeln!(f, "request {}", entry_json(entry))?;
        }
        if let Some(account) = leaf.account() {
            writeln!(f, "account {account}\nid {}", leaf.id())?;
            leaf.date().map_or(Ok(()), |date| writeln!(f, "date {date}"))?;
        }
        for movement in &leaf.movements {
            writeln!(f, "movement {}", movement_json(movement))?;
        }
        writeln!(f, "index {}", leaf.index)?;
        write_header(f, header, Some(&path.salt))?;
        for hash in &path.siblings {
            writeln!(f, "{}", text::base64(&hash.0))?;
        }
        write!(f, "\n{log}")
    }
}

/// A receipt of either format.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AnyReceipt {
    /// Format v1.
    Request(Box<Receipt>),
    /// Format v2.
    Movements(Box<MovementReceipt>),
}

impl AnyReceipt {
    /// The proof that its block is in the chain, with the signed checkpoint.
    pub fn log(&self) -> &LogProof {
        match self {
            Self::Request(receipt) => &receipt.log,
            Self::Movements(receipt) => &receipt.log,
        }
    }

    /// [`AnyReceipt::log`], to add or drop signatures of the checkpoint.
    pub fn log_mut(&mut self) -> &mut LogProof {
        match self {
            Self::Request(receipt) => &mut receipt.log,
            Self::Movements(receipt) => &mut receipt.log,
        }
    }

    /// The account to whose movements it is limited. `None` if it discloses the whole request.
    pub fn account(&self) -> Option<&Account> {
        if let Self::Movements(receipt) = self { receipt.leaf.account() } else { None }
    }
}

impl fmt::Display for AnyReceipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(receipt) => receipt.fmt(f),
            Self::Movements(receipt) => receipt.fmt(f),
        }
    }
}
