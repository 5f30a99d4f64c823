//! Receipts, which prove that a request and its outcome are in the chain.

use std::fmt;

use raftbank_ledger::{Block, Entry, Hash, Header, Salt, entry_leaf, merkle};

use crate::error::ProofError;
use crate::json::{entry_json, parse_entry};
use crate::keys::Keys;
use crate::log_proof::LogProof;
use crate::text::{self, Lines};

const WHAT: &str = "the receipt";
const FIRST_LINE: &str = "raftbank receipt v1";
/// The maximum size of a receipt as a cluster issues it, with the signatures of a quorum. Witnesses may add theirs.
pub const RECEIPT_BYTES_MAX: usize = 4 << 10;
/// The maximum size of a proof file.
pub const PROOF_BYTES_MAX: usize = 64 << 10;
/// The maximum length of a receipt's request line, including its keyword.
pub(crate) const REQUEST_LINE_MAX: usize = 700;
/// The limit in a blinded block, whose salt and longer header use the difference.
const REQUEST_LINE_MAX_BLINDED: usize = 640;

/// The request as a receipt includes it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "only one exists at a time")]
pub enum ReceiptRequest {
    /// The whole request, with its outcome.
    Whole(Entry),
    /// Only its leaf hash, because it is too long. The verifier must get the request separately.
    Leaf(Hash),
}

/// A proof that a request and its outcome are in the chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The request.
    pub request: ReceiptRequest,
    /// Its position in the block, from 0.
    pub index: u32,
    /// The block's header.
    pub header: Header,
    /// The request's salt, if the block is blinded.
    pub salt: Option<Salt>,
    /// The path from the request to the header's transaction root, nearest sibling first.
    pub hashes: Vec<Hash>,
    /// The proof that a checkpoint covers the block.
    pub log: LogProof,
}

/// The result of verifying a receipt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProvenReceipt<'a> {
    /// The request and its outcome.
    pub entry: Entry,
    /// The names of the checkpoint's signers; empty if no keys were given.
    pub signers: Vec<&'a str>,
}

impl Receipt {
    /// Creates a receipt for an entry of an unblinded block. The entry is inlined if it is short enough.
    pub fn new(entry: Entry, index: u32, header: Header, hashes: Vec<Hash>, log: LogProof) -> Self {
        Self::salted(entry, index, header, None, hashes, log)
    }

    /// The receipt for an entry of a block, blinded or not.
    ///
    /// # Panics
    /// If the block has no such entry.
    pub fn of(block: &Block, index: u32, log: LogProof) -> Self {
        let position = index as usize;
        let salt = block.seed().map(|seed| seed.entry_salt(position));
        let hashes = merkle::inclusion_of(position, &block.entry_leaves());
        Self::salted(block.entries[position].clone(), index, block.header.clone(), salt, hashes, log)
    }

    /// Like [`Receipt::new`], with the entry's salt if its block is blinded.
    pub fn salted(
        entry: Entry,
        index: u32,
        header: Header,
        salt: Option<Salt>,
        hashes: Vec<Hash>,
        log: LogProof,
    ) -> Self {
        let leaf = entry_leaf(salt.as_ref(), &entry.encode());
        let line = request_line(&ReceiptRequest::Whole(entry.clone()));
        let request = if line.len() <= request_line_max(&header) {
            ReceiptRequest::Whole(entry)
        } else {
            ReceiptRequest::Leaf(leaf)
        };
        Self { request, index, header, salt, hashes, log }
    }

    /// Reads a receipt.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, PROOF_BYTES_MAX)?;
        lines.version("receipt", 1)?;
        let request = match lines.optional_field("request-leaf")? {
            Some(leaf) => ReceiptRequest::Leaf(text::hash(WHAT, leaf)?),
            None => ReceiptRequest::Whole(parse_entry(lines.field("request")?)?),
        };
        let index = read_index(&mut lines)?;
        let header = read_header(WHAT, &mut lines)?;
        if matches!(request, ReceiptRequest::Whole(_)) && request_line(&request).len() > request_line_max(&header) {
            return Err(ProofError::malformed(WHAT, "its request is too long to be inlined in a receipt"));
        }
        let salt = read_salt(WHAT, &header, &mut lines)?;
        if salt.is_none() && header.blinding_hash.is_some() {
            return Err(ProofError::malformed(WHAT, "its block is blinded, but it has no salt"));
        }
        let hashes = lines.hashes(32)?;
        let receipt = Self { request, index, header, salt, hashes, log: LogProof::read(lines)? };
        text::check_canonical(WHAT, text, &receipt.to_string())?;
        Ok(receipt)
    }

    /// Verifies the receipt. `supplied` is the request, if the receipt has only its leaf. Without keys, signatures are
    /// not checked.
    ///
    /// # Errors
    /// The receipt is invalid.
    pub fn check<'a>(&self, supplied: Option<&Entry>, keys: Option<&'a Keys>) -> Result<ProvenReceipt<'a>, ProofError> {
        let leaf_of = |entry: &Entry| entry_leaf(self.salt.as_ref(), &entry.encode());
        let entry = match (&self.request, supplied) {
            (ReceiptRequest::Whole(entry), None) => entry,
            (ReceiptRequest::Whole(entry), Some(other)) if entry == other => entry,
            (ReceiptRequest::Leaf(leaf), Some(entry)) if leaf_of(entry) == *leaf => entry,
            (_, Some(_)) => return Err(ProofError::NotProven("the receipt is for another request".to_owned())),
            (ReceiptRequest::Leaf(_), None) => {
                let why = "the request is too long for a receipt and must be supplied separately";
                return Err(ProofError::NotProven(why.to_owned()));
            }
        };
        let signers = self.check_leaf(leaf_of(entry), keys)?;
        Ok(ProvenReceipt { entry: entry.clone(), signers })
    }

    /// Checks that it leads from this leaf to a valid checkpoint. Returns the signers' names.
    ///
    /// # Errors
    /// The receipt is invalid.
    pub fn check_leaf<'a>(&self, leaf: Hash, keys: Option<&'a Keys>) -> Result<Vec<&'a str>, ProofError> {
        let index = self.index.into();
        let count = self.header.request_count.into();
        if merkle::root_by_inclusion(leaf, index, count, &self.hashes)? != self.header.transaction_root {
            return Err(ProofError::NotProven("the request is not in the block".to_owned()));
        }
        self.log.check(&self.header, keys)
    }
}

fn request_line_max(header: &Header) -> usize {
    if header.blinding_hash.is_some() { REQUEST_LINE_MAX_BLINDED } else { REQUEST_LINE_MAX }
}

fn request_line(request: &ReceiptRequest) -> String {
    match request {
        ReceiptRequest::Whole(entry) => format!("request {}", entry_json(entry)),
        ReceiptRequest::Leaf(leaf) => format!("request-leaf {}", text::base64(&leaf.0)),
    }
}

/// Reads the line with an entry's position in its block.
pub(crate) fn read_index(lines: &mut Lines<'_>) -> Result<u32, ProofError> {
    let index = text::decimal(WHAT, lines.field("index")?)?;
    u32::try_from(index).map_err(|_| ProofError::malformed(WHAT, "its index is out of range"))
}

/// Reads the line with a block's header.
pub(crate) fn read_header(what: &'static str, lines: &mut Lines<'_>) -> Result<Header, ProofError> {
    let bytes = text::unbase64(what, lines.field("block")?)?;
    Header::decode(&bytes).map_err(|error| ProofError::undecodable(what, error))
}

/// Reads the optional line with a salt. It follows the header, so that older verifiers meet the header's version first
/// and report a newer version instead of a forgery.
pub(crate) fn read_salt(
    what: &'static str,
    header: &Header,
    lines: &mut Lines<'_>,
) -> Result<Option<Salt>, ProofError> {
    let Some(text) = lines.optional_field("salt")? else { return Ok(None) };
    let salt = text::unbase64(what, text)?.try_into().ok().filter(|_| header.blinding_hash.is_some());
    salt.map(|salt| Some(Salt(salt))).ok_or_else(|| ProofError::malformed(what, "its salt is invalid"))
}

/// Writes what [`read_header`] and [`read_salt`] read.
pub(crate) fn write_header(f: &mut fmt::Formatter<'_>, header: &Header, salt: Option<&Salt>) -> fmt::Result {
    writeln!(f, "block {}", text::base64(&header.encode()))?;
    salt.map_or(Ok(()), |salt| writeln!(f, "salt {}", text::base64(&salt.0)))
}

/// The hash that the state tree stores for a value with this hash.
pub(crate) fn blinded(value: Hash, salt: Option<&Salt>) -> Hash {
    salt.map_or(value, |salt| salt.blind(&value))
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { request, index, header, salt, hashes, log } = self;
        writeln!(f, "{FIRST_LINE}\n{}\nindex {index}", request_line(request))?;
        write_header(f, header, salt.as_ref())?;
        for hash in hashes {
            writeln!(f, "{}", text::base64(&hash.0))?;
        }
        write!(f, "\n{log}")
    }
}
