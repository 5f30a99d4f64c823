//! The patched copy of the sources that the mutation suite builds.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Result;
use raftbank_tests::mutants::copy::{sources, update};
use raftbank_tests::mutants::patches::{DIR, apply};

/// Applies one patch for each of `hunks` to a file with this text.
fn patched(text: &str, hunks: &[&str]) -> Result<String> {
    let root = tempfile::tempdir()?;
    fs::create_dir_all(root.path().join(DIR))?;
    fs::write(root.path().join("f"), text)?;
    for (name, hunk) in hunks.iter().enumerate() {
        let patch = format!("diff --git a/f b/f\nindex 1..2 100644\n--- a/f\n+++ b/f\n@@ -9,2 +9,3 @@\n{hunk}");
        fs::write(root.path().join(format!("{DIR}/{name}.patch")), patch)?;
    }
    Ok(apply(root.path())?[Path::new("f")].clone())
}

#[test]
fn patches_share_their_context() {
    let hunks = [" a\n+1\n b\n", " a\n+2\n b\n", "-b\n+3\n\n c\n+4\n"];
    assert_eq!(patched("a\nb\n\nc\n", &hunks).unwrap(), "a\n1\n2\n3\n\nc\n4\n");
}

#[test]
fn stale_ambiguous_or_conflicting_patch_is_named() {
    for (hunk, cause) in [
        (" x\n+1\n", "not in the file"),
        (" a\n+1\n", "more than once"),
        ("-b\n+1\n", "another patch"),
        ("+1\n", "no context"),
        ("b\n", "not a line of a unified diff"),
    ] {
        let message = format!("{:#}", patched("a\nb\na\n", &["-b\n+0\n", hunk]).unwrap_err());
        assert!(message.contains("1.patch no longer applies"), "{message}");
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn update_touches_only_what_has_changed() {
    let dir = tempfile::tempdir().unwrap();
    let from = dir.path();
    let to = &dir.path().join("target/copy");
    for name in ["edited", "patched", "removed", "same"] {
        fs::write(from.join(name), "old").unwrap();
    }
    let patched = BTreeMap::from([("patched".into(), "mutant".to_owned())]);
    update(from, to, &patched).unwrap();
    for path in sources(to).unwrap() {
        fs::File::open(to.join(path)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
    fs::write(from.join("edited"), "new").unwrap();
    fs::remove_file(from.join("removed")).unwrap();
    update(from, to, &patched).unwrap();

    let describe = |path: PathBuf| {
        let is_untouched = to.join(&path).metadata().unwrap().modified().unwrap() == SystemTime::UNIX_EPOCH;
        format!("{} {} {is_untouched}", path.display(), fs::read_to_string(to.join(&path)).unwrap())
    };
    let copied: Vec<_> = sources(to).unwrap().into_iter().map(describe).collect();
    assert_eq!(copied, ["edited new false", "patched mutant true", "same old true"]);
    assert_eq!(fs::read_to_string(from.join("patched")).unwrap(), "old");
}
