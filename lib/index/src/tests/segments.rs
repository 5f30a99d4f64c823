//! The open files of segments, and cleanup after a failed write.

use std::{fs, io};

use super::chain::{catch_up, open_index, scratch};
use super::damage::LIMITS;
use super::random::Random;
use crate::segment::{SegmentInfo, Tables};
use crate::{Error, os_error};

#[test]
fn merged_segments_leave_no_open_file() {
    let (chain, _) = Random::chain(2, 20, LIMITS);
    let dir = scratch();
    let mut indexer = open_index(dir.path(), LIMITS).unwrap();
    catch_up(&mut indexer, &chain.blocks).unwrap();
    assert!(indexer.index().view().segments[0].span.level > 0);
    indexer.index().view().block(1).unwrap();
    let root = dir.path().canonicalize().unwrap();
    let open = fs::read_dir("/proc/self/fd").unwrap().filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    let open: Vec<_> = open.filter(|path| path.starts_with(&root)).collect();
    assert!(!open.is_empty(), "{open:?}");
    assert!(open.iter().all(|path| path.exists()), "{open:?}");
}

#[test]
fn segment_that_cannot_be_finished_is_removed() {
    let dir = scratch();
    let span = SegmentInfo { first: 0, last: 0, level: 0, requests: 1, salt: 1 };
    let rows = [Err(Error::Behind(0))].into_iter();
    assert!(Tables::new(dir.path().to_owned(), 1).write(span, None, rows, &mut drop).is_err());
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn os_error_is_recovered_from_a_wrapper() {
    let wrapped = tempfile::NamedTempFile::new_in(scratch().path().join("missing")).unwrap_err();
    assert_eq!((wrapped.raw_os_error(), os_error(wrapped).raw_os_error()), (None, Some(2)));
    let of_sled = io::Error::other(format!("{:?}", io::Error::from_raw_os_error(24)));
    assert_eq!(os_error(of_sled).raw_os_error(), Some(24));
    assert_eq!(os_error(io::ErrorKind::UnexpectedEof.into()).kind(), io::ErrorKind::UnexpectedEof);
}
