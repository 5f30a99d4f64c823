//! The copy of a data directory that the damage suite corrupts.

use raftbank_tests::damage::files::Files;

#[test]
fn files_round_trip_and_differences_are_detected() {
    let base = tempfile::tempdir().expect("a directory");
    let mut files = Files::default();
    files.directories.push("sled".to_owned());
    files.directories.push("sled/blobs".to_owned());
    files.files.insert("mark".to_owned(), vec![1; 10]);
    let mut holes = vec![0; 20_000];
    holes[9_000] = 3;
    files.files.insert("sled/db".to_owned(), holes);
    let dir = base.path().join("data");
    files.write(&dir).expect("written");
    assert_eq!(Files::read(&dir).expect("readable"), files);
    assert_eq!(files.difference(&dir).expect("readable"), None);
    std::fs::write(dir.join("mark"), [1; 11]).expect("written");
    assert_eq!(files.difference(&dir).expect("readable").as_deref(), Some("mark"));
    std::fs::write(dir.join("mark"), [1; 10]).expect("written");
    std::fs::write(dir.join("stray"), "").expect("written");
    assert_eq!(files.difference(&dir).expect("readable").as_deref(), Some("stray"));
}
