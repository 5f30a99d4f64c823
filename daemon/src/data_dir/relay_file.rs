//! The file `relays` in the data directory: a line of JSON, and a line with its CRC-32. It exists only once the node
//! knows more than its configuration says.

use std::io::{self, ErrorKind};
use std::path::Path;

use raftbank_node::relay_list::Known;
use raftbank_os::file::read_text;
use raftbank_os::write::{Owner, replace};

const BYTES_MAX: u64 = 1 << 20;

/// An unreadable file does not stop the node, because its peers have the content too.
pub fn read(path: &Path) -> Known {
    let why = match read_text(path, BYTES_MAX).map(|text| parse(&text?)) {
        Ok(Some(known)) => return known,
        Err(error) if error.kind() == ErrorKind::NotFound => return Known::default(),
        Ok(None) => "it is damaged".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::warn!("cannot read {}: {why}; relearning the relay list through relay.addresses", path.display());
    Known::default()
}

/// Replaces the file durably.
pub fn write(path: &Path, known: &Known) -> io::Result<()> {
    let json = serde_json::to_string(known)?;
    replace(path, format!("{json}\n{}\n", checksum(&json)).as_bytes(), None, Owner::Directory)
}

fn parse(text: &str) -> Option<Known> {
    let (json, _) = text.trim_end().split_once('\n').filter(|(json, sum)| *sum == checksum(json))?;
    serde_json::from_str(json).ok()
}

fn checksum(json: &str) -> String {
    format!("{:08x}", crc32fast::hash(json.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_file_is_not_used() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("relays");
        let known = Known { former: vec!["a:1".to_owned()], given_up: ["b:1".to_owned()].into(), ..Known::default() };
        write(&path, &known).expect("written");
        assert_eq!(read(&path), known);
        std::fs::write(&path, std::fs::read_to_string(&path).expect("read").replace("a:1", "a:3")).expect("written");
        assert_eq!(read(&path), Known::default());
    }
}
