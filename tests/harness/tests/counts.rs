//! The record of what a transfer costs, and its comparison with new counts.

use raftbank_tests::counts::{Counts, Verdict, collected, compare, tolerance};

fn counts(of: &[(&str, f64)]) -> Counts {
    let counts = of.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
    Counts { note: String::new(), counts }
}

fn verdicts(recorded: &[(&str, f64)], now: &[(&str, f64)]) -> Vec<Verdict> {
    let rows = compare(&counts(recorded), &counts(now), |name| name.ends_with("instructions"));
    rows.iter().map(|row| row.verdict).collect()
}

#[test]
fn growth_beyond_the_tolerance_fails_and_within_it_does_not() {
    let name = "one at a time/leader/sha256 calls";
    let at = |part: f64| verdicts(&[(name, 100.0)], &[(name, 100.0 * (1.0 + part))]);
    assert_eq!(at(tolerance(name) * 0.9), [Verdict::Same]);
    assert_eq!(at(tolerance(name) * 1.1), [Verdict::Grew]);
    assert_eq!(at(-0.01), [Verdict::Same]);
    assert_eq!(at(-0.03), [Verdict::Fell]);
    assert!(Verdict::Grew.fails());
    assert!(!Verdict::Fell.fails());
    assert!(!Verdict::Same.fails());
}

#[test]
fn wide_tolerance_also_applies_to_decreases() {
    let name = "one at a time/node/bytes written";
    assert_eq!(verdicts(&[(name, 100.0)], &[(name, 60.0)]), [Verdict::Same]);
    assert_eq!(verdicts(&[(name, 100.0)], &[(name, 30.0)]), [Verdict::Fell]);
    assert_eq!(verdicts(&[(name, 100.0)], &[(name, 300.0)]), [Verdict::Grew]);
}

#[test]
fn growth_from_zero_fails() {
    assert_eq!(verdicts(&[("a", 0.0)], &[("a", 0.1)]), [Verdict::Grew]);
    assert_eq!(verdicts(&[("a", 0.0)], &[("a", 0.0)]), [Verdict::Same]);
}

#[test]
fn a_missing_name_fails_on_either_side_unless_it_was_skipped() {
    assert_eq!(verdicts(&[("a", 1.0)], &[]), [Verdict::Missing]);
    assert_eq!(verdicts(&[], &[("a", 1.0)]), [Verdict::New]);
    assert!(Verdict::Missing.fails());
    assert!(Verdict::New.fails());
    assert_eq!(verdicts(&[("x/instructions", 1.0)], &[]), [Verdict::Skipped]);
    assert!(!Verdict::Skipped.fails());
}

#[test]
fn record_round_trips_and_invalid_counts_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("counts.json");
    let mut written = Counts { note: "a note".to_owned(), ..Counts::default() };
    written.set("a/b".to_owned(), 1.0 / 3.0);
    written.write(&file).unwrap();
    assert_eq!(Counts::read(&file).unwrap(), written);
    assert_eq!(written.counts["a/b"], 0.333333);
    std::fs::write(&file, r#"{"counts":{"a":-1}}"#).unwrap();
    assert!(Counts::read(&file).is_err());
    std::fs::write(&file, r#"{"counts":{"a":"many"}}"#).unwrap();
    assert!(Counts::read(&file).is_err());
}

#[test]
fn parses_the_instruction_count() {
    let stderr = "==7== Events    : Ir\n==7== Collected : 123456\n==7== \n";
    assert_eq!(collected(stderr), Some(123_456));
    assert_eq!(collected("==7== Events    : Ir\n"), None);
}
