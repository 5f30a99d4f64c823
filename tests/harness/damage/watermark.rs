//! Parses the watermark file independently of the store.

/// What a data directory declares as synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watermark {
    sequence: u64,
    /// The term.
    pub term: u64,
    /// The vote in that term.
    pub vote: Option<u16>,
    /// The last synced record.
    pub last_index: u64,
    /// The last record whose results were synced.
    pub committed: u64,
    /// Whether the node stopped cleanly.
    pub closed: bool,
}

const SLOT_BYTES: usize = 128;
const STRIDE: usize = 4096;

impl Watermark {
    /// The newest valid slot of the file.
    pub fn newest(bytes: &[u8]) -> Option<Self> {
        [0, STRIDE]
            .into_iter()
            .filter_map(|at| slot(bytes.get(at..at + SLOT_BYTES)?))
            .max_by_key(|watermark| watermark.sequence)
    }
}

fn slot(bytes: &[u8]) -> Option<Watermark> {
    let (body, crc) = bytes.split_last_chunk::<4>()?;
    if !body.starts_with(b"RBMARK04") || crc32fast::hash(body) != u32::from_be_bytes(*crc) {
        return None;
    }
    let number = |at: usize| Some(u64::from_be_bytes(body.get(at..at + 8)?.try_into().ok()?));
    Some(Watermark {
        sequence: number(8)?,
        term: number(24)?,
        vote: (body[32] == 1).then_some(u16::from_be_bytes([body[33], body[34]])),
        last_index: number(43)?,
        committed: number(83)?,
        closed: body[123] == 1,
    })
}
