//! The list of intended breaks, `tests/releases/breaks.txt`. The clients' tests read it too.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use anyhow::{Result, ensure};

use super::fixtures::directory;

/// What a line can begin with, before its colon.
const KINDS: [&str; 11] = [
    "flag",
    "openapi",
    "metric",
    "event",
    "answer raft",
    "answer paxos",
    "answer no-assets",
    "python",
    "typescript",
    "go",
    "java",
];

/// The breaks that a test has found: each one's name in the list, and the details for a person.
pub type Found = BTreeMap<String, String>;

/// The listed breaks of one kind.
pub struct Intended {
    kind: String,
    pub names: BTreeSet<String>,
}

impl Intended {
    pub fn read(kind: &str) -> Result<Self> {
        Self::parse(&fs::read_to_string(directory().join("breaks.txt"))?, kind)
    }

    fn parse(list: &str, kind: &str) -> Result<Self> {
        let mut names = BTreeSet::new();
        for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (its_kind, name) = line.split_once(": ").unwrap_or_default();
            ensure!(KINDS.contains(&its_kind), "breaks.txt: {line:?} must begin with one of {KINDS:?} and a colon");
            if its_kind == kind {
                names.insert(name.to_owned());
            }
        }
        Ok(Self { kind: kind.to_owned(), names })
    }

    /// Fails unless exactly the listed breaks were found.
    pub fn check(&self, found: &Found) -> Result<()> {
        self.allow(found)?;
        let unbroken: Vec<_> = self.names.iter().filter(|name| !found.contains_key(*name)).collect();
        ensure!(unbroken.is_empty(), "breaks.txt lists these as \"{}\", but they work: {unbroken:?}", self.kind);
        Ok(())
    }

    /// Fails if a break is not listed. It suits a recording that may lack some of the listed names.
    pub fn allow(&self, found: &Found) -> Result<()> {
        let mut report = String::new();
        for (name, details) in found.iter().filter(|(name, _)| !self.names.contains(*name)) {
            report += &format!("\n# {details}\n{}: {name}", self.kind);
        }
        ensure!(report.is_empty(), "fix these breaks, or list the intended ones in tests/releases/breaks.txt:{report}");
        Ok(())
    }
}

#[test]
fn the_list_must_name_exactly_the_breaks() -> Result<()> {
    let found = |names: &[&str]| names.iter().map(|name| (name.to_string(), "removed".to_owned())).collect();
    let intended = Intended::parse("# Why.\nflag: bankctl --old\n\nmetric: # TYPE old gauge\n", "flag")?;
    intended.check(&found(&["bankctl --old"]))?;
    let unlisted = intended.check(&found(&["bankctl --old", "bankctl --by"])).unwrap_err().to_string();
    assert!(unlisted.ends_with("breaks.txt:\n# removed\nflag: bankctl --by"), "{unlisted}");
    assert!(intended.check(&found(&[])).is_err(), "the listed flag still works");
    intended.allow(&found(&[]))?;
    assert!(Intended::parse("flags: bankctl --old\n", "metric").is_err(), "no test would read that line");
    Ok(())
}
