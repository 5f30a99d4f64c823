//! The file `meta`: the identity and format of a data directory. It is written last when one is created.
//!
//! Big-endian: magic `RAFTBANK` · format u32 · cluster id [32] · incarnation u64 · member number u16 · node id (u8
//! length, then bytes) · CRC-32 of all preceding bytes. Every later format keeps the positions of the magic, the format
//! and the CRC, so that an older program can tell a newer format from corruption.

use crate::crashsafe;
use raftbank_ledger::{Hash, NodeName};
use raftbank_log::StoreError;
use raftbank_log::{FORMAT, FORMAT_MIN, Meta};
use std::{fs, io::ErrorKind, path::Path};

const MAGIC: [u8; 8] = *b"RAFTBANK";
const FIXED_BYTES: usize = 8 + 4 + 32 + 8 + 2 + 1;
/// Exceeds any valid file. A larger one is not read.
const META_BYTES_MAX: u64 = 4096;

/// Replaces the file atomically and durably.
pub(crate) fn write(path: &Path, meta: &Meta, format: u32) -> Result<(), StoreError> {
    crashsafe::replace_file(path, &encode(meta, format))
}

/// Reads the identity and the format. Returns `None` if the file does not exist.
pub(crate) fn read(path: &Path, dir: &Path) -> Result<Option<(Meta, u32)>, StoreError> {
    let size = match fs::metadata(path) {
        Ok(metadata) => metadata.len(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(StoreError::io("reading", path, error)),
    };
    let corrupt = || StoreError::corrupt(format!("{} is corrupt", path.display()));
    if size > META_BYTES_MAX {
        return Err(corrupt());
    }
    let bytes = fs::read(path).map_err(|error| StoreError::io("reading", path, error))?;
    match decode(&bytes) {
        Decoded::Meta(meta, format) => Ok(Some((meta, format))),
        Decoded::OtherFormat(found) => Err(StoreError::Format { dir: dir.to_owned(), found }),
        Decoded::Corrupt => Err(corrupt()),
    }
}

#[derive(Debug)]
pub(crate) enum Decoded {
    Meta(Meta, u32),
    OtherFormat(u32),
    Corrupt,
}

pub(crate) fn encode(meta: &Meta, format: u32) -> Vec<u8> {
    let node = meta.node.as_str().as_bytes();
    let mut bytes = Vec::with_capacity(FIXED_BYTES + node.len() + 4);
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&format.to_be_bytes());
    bytes.extend_from_slice(&meta.cluster_id.0);
    bytes.extend_from_slice(&meta.incarnation.to_be_bytes());
    bytes.extend_from_slice(&meta.number.to_be_bytes());
    // A node name has at most 32 bytes.
    bytes.push(node.len() as u8);
    bytes.extend_from_slice(node);
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_be_bytes());
    bytes
}

pub(crate) fn decode(bytes: &[u8]) -> Decoded {
    let Some((body, crc)) = bytes.split_last_chunk::<4>() else {
        return Decoded::Corrupt;
    };
    if crc32fast::hash(body) != u32::from_be_bytes(*crc) {
        return Decoded::Corrupt;
    }
    let Some((magic, rest)) = body.split_first_chunk::<8>() else {
        return Decoded::Corrupt;
    };
    let Some((format, rest)) = rest.split_first_chunk::<4>() else {
        return Decoded::Corrupt;
    };
    if *magic != MAGIC {
        return Decoded::Corrupt;
    }
    let format = u32::from_be_bytes(*format);
    if !(FORMAT_MIN..=FORMAT).contains(&format) {
        return Decoded::OtherFormat(format);
    }
    match decode_rest(rest) {
        Some(meta) => Decoded::Meta(meta, format),
        None => Decoded::Corrupt,
    }
}

fn decode_rest(rest: &[u8]) -> Option<Meta> {
    let (cluster_id, rest) = rest.split_first_chunk::<32>()?;
    let (incarnation, rest) = rest.split_first_chunk::<8>()?;
    let (number, rest) = rest.split_first_chunk::<2>()?;
    let (length, node) = rest.split_first()?;
    if node.len() != usize::from(*length) {
        return None;
    }
    Some(Meta {
        cluster_id: Hash(*cluster_id),
        node: NodeName::parse(std::str::from_utf8(node).ok()?).ok()?,
        number: u16::from_be_bytes(*number),
        incarnation: u64::from_be_bytes(*incarnation),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meta() -> Meta {
        Meta {
            cluster_id: Hash([0x11; 32]),
            node: NodeName::parse("n1").unwrap(),
            number: 0x0901,
            incarnation: 0x0102_0304_0506_0708,
        }
    }

    #[test]
    fn bytes_are_golden_and_round_trip() {
        let bytes = encode(&meta(), 7);
        let mut expected = b"RAFTBANK\0\0\0\x07".to_vec();
        expected.extend_from_slice(&[0x11; 32]);
        expected.extend_from_slice(&[1, 2, 3, 4, 5, 6, 7, 8, 9, 1, 2, b'n', b'1']);
        assert_eq!(bytes[..bytes.len() - 4], expected);
        assert_eq!(bytes[bytes.len() - 4..], crc32fast::hash(&expected).to_be_bytes());

        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("meta");
        assert!(read(&path, dir.path()).unwrap().is_none());
        write(&path, &meta(), 7).unwrap();
        assert_eq!(read(&path, dir.path()).unwrap(), Some((meta(), 7)));
    }

    #[test]
    fn flipped_bits_and_truncations_are_corruption() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("meta");
        let bytes = encode(&meta(), 7);
        for bit in 0..bytes.len() * 8 {
            let mut corrupt = bytes.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            fs::write(&path, corrupt).unwrap();
            assert_eq!(read(&path, dir.path()).unwrap_err().exit_code(), 6, "bit {bit}");
        }
        for length in 0..bytes.len() {
            fs::write(&path, &bytes[..length]).unwrap();
            assert_eq!(read(&path, dir.path()).unwrap_err().exit_code(), 6, "length {length}");
        }
        fs::write(&path, vec![0; 5000]).unwrap();
        assert_eq!(read(&path, dir.path()).unwrap_err().exit_code(), 6);
    }

    #[test]
    fn format_cluster_and_node_mismatches_name_both_values() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("meta");
        for format in [0, FORMAT_MIN - 1, FORMAT + 1] {
            let mut bytes = encode(&meta(), 7);
            bytes[8..12].copy_from_slice(&format.to_be_bytes());
            let end = bytes.len() - 4;
            let crc = crc32fast::hash(&bytes[..end]).to_be_bytes();
            bytes[end..].copy_from_slice(&crc);
            fs::write(&path, bytes).unwrap();
            let error = read(&path, dir.path()).unwrap_err();
            assert_eq!(error.exit_code(), 2);
            let words = [format!("has format {format},"), format!("reads formats {FORMAT_MIN} to {FORMAT}")];
            assert_eq!(error.to_string().contains("written by a newer version"), format > FORMAT, "{error}");
            assert!(words.iter().all(|word| error.to_string().contains(word)), "{error}");
        }

        let other = Hash([0x22; 32]);
        let error = meta().check(dir.path(), &other, &meta().node).unwrap_err();
        assert!(error.to_string().contains(&other.to_string()), "{error}");
        assert!(error.to_string().contains(&meta().cluster_id.to_string()), "{error}");
        let error = meta().check(dir.path(), &meta().cluster_id, &NodeName::parse("n2").unwrap()).unwrap_err();
        assert!(error.to_string().contains("node id n1"), "{error}");
        assert!(error.to_string().contains("n2"), "{error}");
        meta().check(dir.path(), &meta().cluster_id, &meta().node).unwrap();
    }
}
