//! Corruption of a stopped node's files is either refused with advice or harmless, and the node can rejoin. For a
//! longer run: `cargo run --release -p raftbank-tests -- damage --count 10000`.

use std::path::Path;

use raftbank_tests::damage::files::scratch_dir;
use raftbank_tests::damage::kinds::{Corruption, Damage, damage};
use raftbank_tests::damage::pool;
use raftbank_tests::damage::run::{DamageOptions, run};
use raftbank_tests::damage::templates::Templates;
use raftbank_tests::damage::verdict::{Verdict, classify};

#[tokio::test]
#[ignore = "copies and opens a data directory hundreds of times"]
async fn extended_every_corruption_is_detected_or_harmless() {
    let seed = raftbank_tests::seed(1);
    let scratch = scratch_dir().unwrap();
    let report = run(&DamageOptions {
        count: 150,
        seed,
        first: 0,
        templates: Some(scratch.path().to_owned()),
        program: env!("CARGO_BIN_EXE_raftbank-tests").into(),
        real_every: 30,
        clusters: 5,
        rows_every: 25,
    })
    .await
    .unwrap();
    println!("{}", report.render());
    if !report.failures.is_empty() {
        println!("the intact data directories are in {}", scratch.keep().display());
        panic!("{}", report.failures.join("\n"));
    }
    self_tests(&Templates::load(scratch.path()).unwrap(), scratch.path(), seed);
    // The test would prove little if most corruptions were harmless.
    let all: u64 = Verdict::ALL.map(|verdict| report.sum(verdict)).iter().sum();
    assert!(2 * report.sum(Verdict::Refused) > all, "{}", report.render());
    assert!(report.sum(Verdict::NoEffect) > 0, "{}", report.render());
    assert!(report.sum(Verdict::TailCut) > 0, "{}", report.render());
    assert!(report.rejoined >= 2, "{}", report.render());
    assert!(report.started >= 1, "{}", report.render());
    for file in ["mark", "meta", "sled/db", "sled/conf", "sled/snap.*"] {
        assert!(report.table.keys().any(|(_, hit)| hit == file), "nothing happened to {file}");
    }
}

/// Checks that the harness itself detects failures.
fn self_tests(templates: &Templates, dir: &Path, seed: u64) {
    // A number determines its corruption, and other numbers give others.
    let one = damage(templates, seed, 7);
    let again = damage(templates, seed, 7);
    assert!(one.files == again.files);
    assert!(one.to_string() == again.to_string());
    assert!((8..12).any(|other| damage(templates, seed, other).files != one.files));

    // A directory that opens with other content is a failure, unless all of it was restored from an old copy.
    let work = scratch_dir().unwrap();
    let mut older = Damage {
        number: 0,
        template: "clean/n1".to_owned(),
        file: "sled/db".to_owned(),
        kind: Corruption::Older,
        detail: String::new(),
        files: templates.get("old/n1").files.clone(),
    };
    let (verdict, reason) = classify(templates, &older, work.path()).unwrap();
    assert!(verdict == Verdict::Failure, "{verdict:?} {reason}");
    assert!(reason.contains("WRONG ANSWER"), "{verdict:?} {reason}");
    older.kind = Corruption::OlderDirectory;
    assert_eq!(classify(templates, &older, work.path()).unwrap().0, Verdict::Older);
    // So is a refusal with the wrong exit code.
    older.files.files.clear();
    older.files.directories.clear();
    let (verdict, reason) = classify(templates, &older, work.path()).unwrap();
    assert!(verdict == Verdict::Failure, "{verdict:?} {reason}");
    assert!(reason.contains("exit code 2"), "{verdict:?} {reason}");

    // So is a worker that exits without a verdict.
    let (_work, pool_config) = pool::pool_config(Path::new("/bin/false"), dir, seed).unwrap();
    let classified = pool::classify_all(&pool_config, templates, &[7], u64::MAX, &|_| ()).unwrap();
    assert!(classified[&7].0 == Verdict::Failure, "{classified:?}");
    assert!(classified[&7].1.contains("exit status: 1"), "{classified:?}");
}
