//! The durability watermark: a lower bound on what sled must hold. It is kept outside sled, because sled's recovery
//! silently truncates its log at the first bad record.
//!
//! The file `mark` has two slots in separate pages, which are written alternately. The valid slot with the higher
//! sequence number wins. A slot is far smaller than a disk sector, so a torn write corrupts at most one, and the other
//! still holds the previous watermark.
//!
//! The watermark never runs ahead of sled: it is written after sled's sync, and lowered and synced before the log is
//! truncated. If sled is below it at startup, acknowledged data was lost.
//!
//! A slot, big-endian: magic `RBMARK04` · sequence u64 · incarnation u64 · term u64 · voted u8 (0/1) · vote u16 ·
//! incarnation table version u64 · last index u64 · digest of the last record [32] · committed u64 · hash of the last
//! committed block [32] · closed u8 (0/1) · CRC-32 of all preceding bytes.

use crate::{counts, crashsafe};
use raftbank_log::StoreError;
use std::{
    fs::{File, OpenOptions},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

const MAGIC: [u8; 8] = *b"RBMARK04";
pub(crate) const SLOT_BYTES: usize = 8 + 8 + 8 + 8 + 3 + 8 + 8 + 32 + 8 + 32 + 1 + 4;
const SLOT_STRIDE_BYTES: u64 = 4096;

/// The state that is known to be durable in sled. All fields are lower bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watermark {
    /// Exposes a watermark that was copied from another data directory.
    pub incarnation: u64,
    pub term: u64,
    pub vote: Option<u16>,
    /// Version of the incarnation table.
    pub peers_version: u64,
    /// The last synced record, and its digest.
    pub last_index: u64,
    pub last_digest: [u8; 32],
    /// The last synced record that is known to be committed. Startup replays the log up to here.
    pub committed: u64,
    /// Hash of the last block up to `committed`, which pins the whole chain.
    pub head: [u8; 32],
    /// The node shut down cleanly after writing this.
    pub closed: bool,
}

/// The open watermark file.
pub(crate) struct WatermarkFile {
    file: File,
    path: PathBuf,
    sequence: u64,
    current: Watermark,
    /// Written since the last sync.
    dirty: bool,
}

pub(crate) struct OpenedWatermark {
    pub file: WatermarkFile,
    /// Slots that failed their checksum, because of a torn write or corruption.
    pub bad_slots: u32,
}

impl WatermarkFile {
    /// Creates the file with both slots filled, and syncs it and its directory.
    pub fn create(path: &Path, watermark: Watermark) -> Result<(), StoreError> {
        let mut bytes = vec![0_u8; 2 * SLOT_STRIDE_BYTES as usize];
        for (slot, sequence) in [(0_usize, 1_u64), (1, 2)] {
            let at = slot * SLOT_STRIDE_BYTES as usize;
            bytes[at..at + SLOT_BYTES].copy_from_slice(&encode(sequence, &watermark));
        }
        crashsafe::replace_file(path, &bytes)
    }

    /// Opens the file and reads the newest valid slot.
    pub fn open(path: &Path) -> Result<OpenedWatermark, StoreError> {
        let file = OpenOptions::new().read(true).write(true).open(path).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => StoreError::corrupt(format!(
                "the durability watermark {} is missing, so it is unknown what this node acknowledged",
                path.display()
            )),
            _ => StoreError::io("opening", path, error),
        })?;
        let mut best: Option<(u64, Watermark)> = None;
        let mut bad_slots = 0;
        for slot in 0..2_u64 {
            match read_slot(&file, path, slot)? {
                Some(found) if best.is_none_or(|(sequence, _)| found.0 > sequence) => best = Some(found),
                Some(_) => {}
                None => bad_slots += 1,
            }
        }
        let Some((sequence, current)) = best else {
            return Err(StoreError::corrupt(format!(
                "both slots of the durability watermark {} are corrupt, so it is unknown what this node acknowledged",
                path.display()
            )));
        };
        Ok(OpenedWatermark {
            file: WatermarkFile { file, path: path.to_owned(), sequence, current, dirty: false },
            bad_slots,
        })
    }

    /// Returns the watermark as last written.
    pub fn current(&self) -> &Watermark {
        &self.current
    }

    /// Overwrites the older slot, without a sync. Does nothing when nothing changed.
    pub fn write(&mut self, watermark: Watermark) -> Result<(), StoreError> {
        if watermark == self.current {
            return Ok(());
        }
        self.write_slot(watermark)
    }

    /// Writes the current watermark again, so that the next sync has to reach the disk.
    pub fn rewrite(&mut self) -> Result<(), StoreError> {
        self.write_slot(self.current)
    }

    /// Lowers the watermark before the log is truncated. Both slots are overwritten and synced, so that later
    /// corruption of the newer one cannot bring back the withdrawn value.
    pub fn lower(&mut self, watermark: Watermark) -> Result<(), StoreError> {
        self.write_slot(watermark)?;
        self.sync()?;
        self.write_slot(watermark)?;
        self.sync()
    }

    /// Makes the last write durable. Does nothing when nothing was written.
    pub fn sync(&mut self) -> Result<(), StoreError> {
        if !self.dirty {
            return Ok(());
        }
        counts::synced();
        self.file.sync_data().map_err(|error| StoreError::io("syncing", &self.path, error))?;
        self.dirty = false;
        Ok(())
    }

    #[cfg(test)]
    pub fn is_dirty(&self) -> bool {
        self.dirty
    }

    fn write_slot(&mut self, watermark: Watermark) -> Result<(), StoreError> {
        let sequence = self.sequence + 1;
        let slot = (sequence + 1) % 2;
        self.file
            .write_all_at(&encode(sequence, &watermark), slot * SLOT_STRIDE_BYTES)
            .map_err(|error| StoreError::io("writing", &self.path, error))?;
        self.sequence = sequence;
        self.current = watermark;
        self.dirty = true;
        Ok(())
    }
}

pub(crate) fn encode(sequence: u64, watermark: &Watermark) -> [u8; SLOT_BYTES] {
    let mut bytes = Vec::with_capacity(SLOT_BYTES);
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&sequence.to_be_bytes());
    bytes.extend_from_slice(&watermark.incarnation.to_be_bytes());
    bytes.extend_from_slice(&watermark.term.to_be_bytes());
    bytes.push(u8::from(watermark.vote.is_some()));
    bytes.extend_from_slice(&watermark.vote.unwrap_or(0).to_be_bytes());
    bytes.extend_from_slice(&watermark.peers_version.to_be_bytes());
    bytes.extend_from_slice(&watermark.last_index.to_be_bytes());
    bytes.extend_from_slice(&watermark.last_digest);
    bytes.extend_from_slice(&watermark.committed.to_be_bytes());
    bytes.extend_from_slice(&watermark.head);
    bytes.push(u8::from(watermark.closed));
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_be_bytes());
    let mut slot = [0_u8; SLOT_BYTES];
    slot.copy_from_slice(&bytes);
    slot
}

/// Returns `None` if the slot is truncated or fails its checksum.
fn read_slot(file: &File, path: &Path, slot: u64) -> Result<Option<(u64, Watermark)>, StoreError> {
    let mut bytes = [0_u8; SLOT_BYTES];
    match file.read_exact_at(&mut bytes, slot * SLOT_STRIDE_BYTES) {
        Ok(()) => Ok(decode(&bytes)),
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Ok(None),
        Err(error) => Err(StoreError::io("reading", path, error)),
    }
}

pub(crate) fn decode(bytes: &[u8; SLOT_BYTES]) -> Option<(u64, Watermark)> {
    let (body, crc) = bytes.split_at(SLOT_BYTES - 4);
    if crc32fast::hash(body).to_be_bytes() != crc || body[..8] != MAGIC {
        return None;
    }
    let number = |at: usize| -> Option<u64> { Some(u64::from_be_bytes(body.get(at..at + 8)?.try_into().ok()?)) };
    let flag = |at: usize| match body[at] {
        0 => Some(false),
        1 => Some(true),
        _ => None,
    };
    let watermark = Watermark {
        incarnation: number(16)?,
        term: number(24)?,
        vote: match body[32..35] {
            [0, 0, 0] => None,
            [1, high, low] => Some(u16::from_be_bytes([high, low])),
            _ => return None,
        },
        peers_version: number(35)?,
        last_index: number(43)?,
        last_digest: body.get(51..83)?.try_into().ok()?,
        committed: number(83)?,
        head: body.get(91..123)?.try_into().ok()?,
        closed: flag(123)?,
    };
    Some((number(8)?, watermark))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watermark(last_index: u64) -> Watermark {
        Watermark {
            incarnation: 7,
            term: 3,
            vote: Some(2),
            peers_version: 4,
            last_index,
            last_digest: [0xab; 32],
            committed: last_index.saturating_sub(1),
            head: [0xcd; 32],
            closed: false,
        }
    }

    #[test]
    fn slot_encoding_is_canonical() {
        let mut bytes = encode(1, &Watermark { vote: None, ..watermark(5) });
        assert!(decode(&bytes).is_some());
        bytes[34] = 1; // a vote that was not cast
        let crc = crc32fast::hash(&bytes[..SLOT_BYTES - 4]);
        bytes[SLOT_BYTES - 4..].copy_from_slice(&crc.to_be_bytes());
        assert_eq!(decode(&bytes), None);
    }

    #[test]
    fn slot_bytes_are_golden() {
        let hex: String = encode(5, &watermark(9)).iter().map(|byte| format!("{byte:02x}")).collect();
        let expected = concat!(
            "52424d41524b3034", // magic
            "0000000000000005", // sequence
            "0000000000000007", // incarnation
            "0000000000000003", // term
            "010002",           // voted, vote
            "0000000000000004", // incarnation table version
            "0000000000000009", // last index
            "abababababababababababababababababababababababababababababababab",
            "0000000000000008", // committed
            "cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd",
            "00", // closed
        );
        assert_eq!(hex[..hex.len() - 8], *expected);
        let body = encode(5, &watermark(9));
        assert_eq!(body[SLOT_BYTES - 4..], crc32fast::hash(&body[..SLOT_BYTES - 4]).to_be_bytes());
        assert_eq!(decode(&body), Some((5, watermark(9))));
    }

    #[test]
    fn newer_slot_wins_and_torn_slot_falls_back() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mark");
        WatermarkFile::create(&path, watermark(0)).unwrap();
        for last in 1..=6 {
            let mut found = WatermarkFile::open(&path).unwrap();
            assert_eq!(found.bad_slots, 0);
            assert_eq!(found.file.current(), &watermark(last - 1));
            found.file.write(watermark(last)).unwrap();
            found.file.sync().unwrap();
        }
        // Tear the newest slot at every offset: the write stopped after `cut` bytes, and the old contents follow.
        let intact = std::fs::read(&path).unwrap();
        let newest = if decode(intact[..SLOT_BYTES].try_into().unwrap()).unwrap().1 == watermark(6) { 0 } else { 4096 };
        let older = encode(6, &watermark(4));
        for cut in 1..SLOT_BYTES {
            let mut torn = intact.clone();
            torn[newest + cut..newest + SLOT_BYTES].copy_from_slice(&older[cut..]);
            std::fs::write(&path, &torn).unwrap();
            let found = WatermarkFile::open(&path).unwrap();
            let last = found.file.current().last_index;
            assert!(last == 5 || (last == 6 && found.bad_slots == 0), "cut {cut} gave {last}");
            if torn != intact && found.bad_slots == 1 {
                assert_eq!(last, 5);
            }
        }
    }

    #[test]
    fn detects_every_flipped_bit() {
        let bytes = encode(5, &watermark(9));
        for bit in 0..SLOT_BYTES * 8 {
            let mut damaged = bytes;
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&damaged), None, "bit {bit}");
        }
    }

    #[test]
    fn missing_file_or_two_bad_slots_is_corruption() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mark");
        let Err(missing) = WatermarkFile::open(&path) else { panic!("opened nothing") };
        assert_eq!(missing.exit_code(), 6);
        for content in [vec![], vec![0; 100], vec![0xff; 8192]] {
            std::fs::write(&path, content).unwrap();
            let Err(error) = WatermarkFile::open(&path) else { panic!("opened garbage") };
            assert_eq!(error.exit_code(), 6);
        }
    }

    #[test]
    fn lowered_watermark_survives_the_loss_of_either_slot() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mark");
        WatermarkFile::create(&path, watermark(0)).unwrap();
        let mut found = WatermarkFile::open(&path).unwrap();
        found.file.write(watermark(50)).unwrap();
        found.file.lower(watermark(20)).unwrap();
        let intact = std::fs::read(&path).unwrap();
        for slot in [0, 4096] {
            let mut damaged = intact.clone();
            damaged[slot] ^= 1;
            std::fs::write(&path, damaged).unwrap();
            assert_eq!(WatermarkFile::open(&path).unwrap().file.current(), &watermark(20));
        }
    }

    #[test]
    fn unchanged_watermark_is_not_rewritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mark");
        WatermarkFile::create(&path, watermark(3)).unwrap();
        let before = std::fs::read(&path).unwrap();
        let mut found = WatermarkFile::open(&path).unwrap();
        found.file.write(watermark(3)).unwrap();
        assert!(!found.file.dirty);
        assert_eq!(std::fs::read(&path).unwrap(), before);
    }
}
