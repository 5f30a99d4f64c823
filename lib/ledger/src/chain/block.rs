//! Blocks: header, entries, and their canonical bytes. The same bytes are stored, sent and hashed.

use crate::bytes::{DecodeError, Reader, put_prefixed32, put_text8};
use crate::hash::Hash;
use crate::money::outcome::Outcome;
use crate::money::request::{Request, TRANSACTION_BYTES_MAX};
use crate::money::verb::Verb;
use crate::names::{NodeName, RequestId};
use crate::trees::blinding::{Blinding, Salt, Seed};
use crate::trees::merkle;

/// The maximum size of a block.
pub const BLOCK_BYTES_MAX: usize = 4 << 20;
/// The maximum number of requests in a block.
pub const BLOCK_REQUESTS_MAX: usize = 16_384;
/// The version of the header's layout in block 0 and below feature level 3.
pub const HEADER_VERSION: u32 = 1;
/// The version from feature level 3 on. It adds [`Header::blinding_hash`].
pub const HEADER_VERSION_BLINDED: u32 = 2;
/// The highest header or schema version that is treated as newer rather than as corruption.
pub const VERSION_PLAUSIBLE_MAX: u32 = 255;
/// The maximum size of an entry: a transaction plus its prefixes. Other requests have lower field limits.
pub(crate) const ENTRY_BYTES_MAX: usize = TRANSACTION_BYTES_MAX + 64;

/// The minimum size of an entry with its length prefixes: an `open` with the shortest id and name.
const ENTRY_BYTES_MIN: usize = 4 + 4 + 1 + 2 + 2 + 1;

/// The transaction tree is hashed in subtrees of this size, which fit the CPU's cache. It must be a power of two.
const SUBTREE_ENTRIES: usize = 1 << 10;

const BLOCK_DOMAIN: &[u8] = b"raftbank/block/1\n";

/// A block's header. It is public: every receipt and proof contains one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// [`HEADER_VERSION`] or [`HEADER_VERSION_BLINDED`].
    pub version: u32,
    /// Hash of block 0; zero in block 0 itself.
    pub cluster_id: Hash,
    /// Position in the chain, from 0.
    pub height: u64,
    /// Hash of the previous block; zero in block 0.
    pub previous: Hash,
    /// Term of the consensus record that carries the block.
    pub term: u64,
    /// The node that proposed it.
    pub proposer: NodeName,
    /// Unix time in milliseconds; never less than the previous block's.
    pub time_ms: u64,
    /// Number of entries.
    pub request_count: u32,
    /// RFC 6962 tree hash over [`Block::entry_leaves`].
    pub transaction_root: Hash,
    /// Root of the sparse Merkle tree over all accounts and values after this block.
    pub state_root: Hash,
    /// The hash of [`Block::blinding`], or the [movement root](Block::movement_root), which covers that hash.
    pub blinding_hash: Option<Hash>,
    /// Leading zero bits that the hash must have.
    pub difficulty: u8,
    /// The proof of work.
    pub nonce: u64,
}

impl Header {
    /// Canonical bytes, field by field in the order of the struct.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(240);
        out.extend_from_slice(&self.version.to_be_bytes());
        out.extend_from_slice(&self.cluster_id.0);
        out.extend_from_slice(&self.height.to_be_bytes());
        out.extend_from_slice(&self.previous.0);
        out.extend_from_slice(&self.term.to_be_bytes());
        put_text8(&mut out, self.proposer.as_str());
        out.extend_from_slice(&self.time_ms.to_be_bytes());
        out.extend_from_slice(&self.request_count.to_be_bytes());
        out.extend_from_slice(&self.transaction_root.0);
        out.extend_from_slice(&self.state_root.0);
        out.extend(self.blinding_hash.iter().flat_map(|hash| hash.0));
        out.push(self.difficulty);
        out.extend_from_slice(&self.nonce.to_be_bytes());
        out
    }

    /// Reads canonical bytes of a header alone.
    ///
    /// # Errors
    /// Anything that [`Header::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let header = Self::read(&mut reader)?;
        reader.end()?;
        Ok(header)
    }

    /// Decodes the header at the start of an encoded block, ignoring the rest.
    ///
    /// # Errors
    /// As [`Header::decode`].
    pub fn of_block(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::read(&mut Reader(bytes))
    }

    /// The block's hash: SHA-256 of a domain line and the header's bytes.
    pub fn hash(&self) -> Hash {
        Hash::of(&[BLOCK_DOMAIN, &self.encode()])
    }

    /// The hashed bytes before the nonce, which is last.
    pub(crate) fn hashed_prefix(&self) -> Vec<u8> {
        let mut bytes = BLOCK_DOMAIN.to_vec();
        bytes.extend_from_slice(&self.encode());
        bytes.truncate(bytes.len() - 8);
        bytes
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = reader.u32("version")?;
        // Versions increase by one, so a large number is corruption.
        if (HEADER_VERSION_BLINDED + 1..=VERSION_PLAUSIBLE_MAX).contains(&version) {
            return Err(DecodeError::newer("block version", version));
        }
        if !(HEADER_VERSION..=HEADER_VERSION_BLINDED).contains(&version) {
            return Err(DecodeError::field(
                "version",
                format!("found {version}, but this program supports {HEADER_VERSION} and {HEADER_VERSION_BLINDED}"),
            ));
        }
        Ok(Self {
            version,
            cluster_id: Hash(reader.array("cluster id")?),
            height: reader.u64("height")?,
            previous: Hash(reader.array("previous")?),
            term: reader.u64("term")?,
            proposer: NodeName::parse(reader.text8("proposer")?)
                .map_err(|error| DecodeError::field("proposer", error))?,
            time_ms: reader.u64("time")?,
            request_count: reader.u32("request count")?,
            transaction_root: Hash(reader.array("transaction root")?),
            state_root: Hash(reader.array("state root")?),
            blinding_hash: (version == HEADER_VERSION_BLINDED)
                .then(|| reader.array("blinding hash").map(Hash))
                .transpose()?,
            difficulty: reader.u8("difficulty")?,
            nonce: reader.u64("nonce")?,
        })
    }
}

/// A request with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The request.
    pub request: Request,
    /// Its outcome.
    pub outcome: Outcome,
}

impl Entry {
    /// The ids of the holds that a committed transaction creates. One of them may be its own.
    pub fn hold_ids(&self) -> impl Iterator<Item = &RequestId> {
        let transaction = self.request.transaction().filter(|_| self.outcome == Outcome::Committed);
        transaction.into_iter().flat_map(|transaction| transaction.hold_ids())
    }

    /// The ids that the entry uses besides its own.
    pub fn other_ids(&self) -> impl Iterator<Item = &RequestId> {
        self.hold_ids().filter(|id| **id != self.request.id)
    }

    /// All ids that resolve to this entry.
    pub fn ids(&self) -> impl Iterator<Item = &RequestId> {
        std::iter::once(&self.request.id).chain(self.other_ids())
    }

    /// Canonical bytes, a leaf of the transaction tree: the length-prefixed request, then the outcome.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        put_prefixed32(out, |out| self.request.encode_into(out));
        out.push(self.outcome.byte());
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Entry::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::decode_inline(bytes)
    }

    /// See [`Request::decode_inline`].
    #[inline(always)]
    fn decode_inline(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let request = Request::decode_inline(reader.bytes32(ENTRY_BYTES_MAX, "request")?)?;
        let outcome = Outcome::from_byte(reader.u8("outcome")?)?;
        reader.end()?;
        Ok(Self { request, outcome })
    }
}

/// A block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The header, whose hash identifies the block.
    pub header: Header,
    /// From feature level 3 on, except in block 0. It must stay as secret as the entries.
    pub blinding: Option<Blinding>,
    /// In order of execution.
    pub entries: Vec<Entry>,
}

impl Block {
    /// Canonical bytes: the header, the blinding if any, then the length-prefixed entries.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = self.header.encode();
        if let Some(blinding) = &self.blinding {
            blinding.encode_into(&mut out);
        }
        for entry in &self.entries {
            put_prefixed32(&mut out, |out| entry.encode_into(out));
        }
        out
    }

    /// Decodes canonical bytes. Counts and lengths are not trusted for allocation.
    ///
    /// # Errors
    /// Anything that [`Block::encode`] would not have written, or that exceeds the bounds.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Self::read(bytes).map(|(block, _)| block)
    }

    /// [`Block::decode`] that also computes the transaction root from the received bytes.
    ///
    /// # Errors
    /// As [`Block::decode`].
    pub(crate) fn decode_hashed(bytes: &[u8]) -> Result<(Self, Hash), DecodeError> {
        let (block, body) = Self::read(bytes)?;
        let root = root_of_body(block.seed(), body)?;
        Ok((block, root))
    }

    /// The header of an encoded block, if it commits to the rest of the bytes. The entries are not decoded.
    /// Only execution can check a movement root, and the backfill cursor under it.
    pub fn header_if_intact(bytes: &[u8]) -> Option<Header> {
        let mut reader = Reader(bytes);
        let (header, blinding) = read_prefix(&mut reader).ok()?;
        let root = root_of_body(blinding.map(|blinding| blinding.seed), reader.0).ok()?;
        let is_bound =
            header.blinding_hash == blinding.as_ref().map(Blinding::hash) || may_have_movement_leaves(reader);
        (is_bound && root == header.transaction_root).then_some(header)
    }

    /// Splits an encoded block into its header with the blinding, and its entries with their length prefixes.
    ///
    /// # Errors
    /// The bytes do not have the shape of a block.
    pub fn split(bytes: &[u8]) -> Result<(&[u8], Vec<&[u8]>), DecodeError> {
        let mut reader = Reader(bytes);
        read_prefix(&mut reader)?;
        let header = &bytes[..bytes.len() - reader.0.len()];
        let mut entries = Vec::new();
        while !reader.0.is_empty() {
            let rest = reader.0;
            let length = reader.bytes32(ENTRY_BYTES_MAX, "entry")?.len();
            entries.push(&rest[..4 + length]);
        }
        Ok((header, entries))
    }

    /// Returns the block, and the bytes of its entries.
    fn read(bytes: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        if bytes.len() > BLOCK_BYTES_MAX {
            let reason = format!("{} bytes; at most {BLOCK_BYTES_MAX} are allowed", bytes.len());
            return Err(DecodeError::field("block", reason));
        }
        let mut reader = Reader(bytes);
        let (header, blinding) = read_prefix(&mut reader)?;
        let count = usize::try_from(header.request_count).unwrap_or(usize::MAX);
        if count > BLOCK_REQUESTS_MAX {
            let reason = format!("{count}; at most {BLOCK_REQUESTS_MAX} are allowed");
            return Err(DecodeError::field("request count", reason));
        }
        let body = reader.0;
        let mut entries = Vec::with_capacity(count.min(body.len() / ENTRY_BYTES_MIN));
        for _ in 0..count {
            entries.push(Entry::decode_inline(reader.bytes32(ENTRY_BYTES_MAX, "entry")?)?);
        }
        reader.end()?;
        Ok((Self { header, blinding, entries }, body))
    }

    /// The block's hash, which is its header's.
    pub fn hash(&self) -> Hash {
        self.header.hash()
    }

    /// The length of an encoded block's header and blinding.
    ///
    /// # Errors
    /// They are malformed.
    pub fn prefix_len(bytes: &[u8]) -> Result<usize, DecodeError> {
        let mut reader = Reader(bytes);
        read_prefix(&mut reader).map(|_| bytes.len() - reader.0.len())
    }

    /// Decodes only the header and the blinding, and leaves the entries empty.
    ///
    /// # Errors
    /// They are malformed.
    pub fn decode_prefix(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (header, blinding) = read_prefix(&mut Reader(bytes))?;
        Ok(Self { header, blinding, entries: Vec::new() })
    }

    /// The seed of a blinded block.
    pub fn seed(&self) -> Option<Seed> {
        self.blinding.map(|blinding| blinding.seed)
    }

    /// Whether the state tree has only blinded leaves after this block, so that a balance proof discloses no other.
    pub fn is_state_blinded(&self) -> bool {
        self.blinding.is_some_and(|blinding| blinding.cursor.is_none())
    }

    /// The leaves of the transaction tree.
    pub fn entry_leaves(&self) -> Vec<Hash> {
        let salts = self.seed().map_or_else(Vec::new, |seed| seed.entry_salts(self.entries.len()));
        let mut bytes = Vec::new();
        let leaf = |(index, entry): (usize, &Entry)| {
            bytes.clear();
            entry.encode_into(&mut bytes);
            entry_leaf(salts.get(index), &bytes)
        };
        self.entries.iter().enumerate().map(leaf).collect()
    }
}

/// Whether any of these length-prefixed entries has a verb with leaves in the movement tree.
fn may_have_movement_leaves(mut body: Reader<'_>) -> bool {
    let mut entries = std::iter::from_fn(|| body.bytes32(ENTRY_BYTES_MAX, "entry").ok());
    // An entry starts with the four-byte length of its request.
    entries.any(|entry| entry.get(4..).and_then(Verb::of).is_some_and(Verb::has_movement_leaves))
}

/// Reads the header and the blinding.
pub(crate) fn read_prefix(reader: &mut Reader<'_>) -> Result<(Header, Option<Blinding>), DecodeError> {
    let header = Header::read(reader)?;
    let blinding = header.blinding_hash.map(|_| Blinding::read(reader)).transpose()?;
    Ok((header, blinding))
}

/// The leaf of an encoded entry in the transaction tree.
pub fn entry_leaf(salt: Option<&Salt>, entry: &[u8]) -> Hash {
    Hash::of(&[&[0], salt.map_or(&[], |salt| &salt.0), entry])
}

/// The transaction root of a block's length-prefixed entries.
///
/// # Errors
/// The bytes are not a sequence of such entries.
pub(crate) fn root_of_body(seed: Option<Seed>, body: &[u8]) -> Result<Hash, DecodeError> {
    let capacity = (body.len() / ENTRY_BYTES_MIN).min(SUBTREE_ENTRIES);
    let mut entries = Vec::with_capacity(capacity);
    let mut leaves = Vec::new();
    let mut spare = Vec::new();
    let mut reader = Reader(body);
    let mut subtrees = Vec::new();
    while !reader.0.is_empty() {
        entries.clear();
        while entries.len() < SUBTREE_ENTRIES && !reader.0.is_empty() {
            entries.push(reader.bytes32(usize::MAX, "entry")?);
        }
        leaves.clear();
        leaves.reserve(entries.len());
        let first = subtrees.len() * SUBTREE_ENTRIES;
        match seed {
            Some(seed) => {
                let salted = seed.entry_salts_in(first..first + entries.len(), &mut spare).zip(&entries);
                Hash::of_each(salted.map(|(salt, entry)| [&[0][..], salt, entry]), &mut leaves);
            }
            None => Hash::of_each(entries.iter().map(|entry| [&[0][..], entry]), &mut leaves),
        }
        subtrees.push(merkle::reduce(&mut leaves, &mut spare));
    }
    Ok(merkle::root(&subtrees))
}

/// Appends a length-prefixed entry.
pub(crate) fn put_entry(out: &mut Vec<u8>, request: &Request, outcome: Outcome) {
    put_prefixed32(out, |out| {
        put_prefixed32(out, |out| request.encode_into(out));
        out.push(outcome.byte());
    });
}

/// Decodes a sequence of length-prefixed entries.
pub(crate) fn entries_of(bytes: &[u8]) -> Result<Vec<Entry>, DecodeError> {
    let mut reader = Reader(bytes);
    let mut entries = Vec::new();
    while !reader.0.is_empty() {
        entries.push(Entry::decode(reader.bytes32(ENTRY_BYTES_MAX, "entry")?)?);
    }
    Ok(entries)
}

/// The bytes of an encoded block's first entry.
pub(crate) fn first_entry(block: &[u8]) -> Option<&[u8]> {
    let mut reader = Reader(block);
    read_prefix(&mut reader).ok()?;
    reader.bytes32(ENTRY_BYTES_MAX, "entry").ok()
}

/// Returns the hash of an encoded block from its header alone. The entries are not validated.
///
/// # Errors
/// The bytes do not begin with a header.
pub fn header_hash_of(bytes: &[u8]) -> Result<Hash, DecodeError> {
    let mut reader = Reader(bytes);
    Header::read(&mut reader)?;
    Ok(Hash::of(&[BLOCK_DOMAIN, &bytes[..bytes.len() - reader.0.len()]]))
}

/// The transaction root of these entries in a block that is not blinded.
pub fn transaction_root(entries: &[Entry]) -> Hash {
    let mut bytes = Vec::new();
    let leaf = |entry: &Entry| {
        bytes.clear();
        entry.encode_into(&mut bytes);
        merkle::leaf_hash(&bytes)
    };
    merkle::root(&entries.iter().map(leaf).collect::<Vec<Hash>>())
}
