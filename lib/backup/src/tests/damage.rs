//! How far a damaged backup can be read.

use super::*;
use crate::chunk::span;

/// Increments that end at blocks 9, 15 and 24.
fn three_increments() -> (TempDir, Ledger) {
    let (dir, mut ledger) = two_increments();
    ledger.grow(9, "").back_up(dir.path()).unwrap();
    (dir, ledger)
}

/// The last intact block, the last one that the ledger's keys vouch for, and the heights that can be read.
fn reach(survey: &Survey, ledger: &Ledger) -> (Option<u64>, Option<u64>, Vec<u64>) {
    let mut heights = Vec::new();
    let read = survey.read(0, |block, _| {
        assert_eq!(block, ledger.blocks[block.header.height as usize]);
        heights.push(block.header.height);
        Ok::<_, Error>(())
    });
    read.unwrap();
    (survey.intact.map(|it| it.height), survey.vouched(&ledger.keys()).ok().map(|it| it.height), heights)
}

#[test]
fn damage_costs_only_the_blocks_that_need_the_file() {
    let (dir, ledger) = three_increments();
    for (path, content) in files(dir.path()) {
        let blocks = span(path.file_name().unwrap().to_str().unwrap());
        let intact = blocks.as_ref().map_or(Some(24), |blocks| blocks.start().checked_sub(1));
        let last_signed = if path.ends_with("000003/checkpoint.txt") { 15 } else { 24 };
        let vouched = [9, 15, last_signed].into_iter().rfind(|height| Some(*height) <= intact);
        let readable: Vec<u64> = (0..=24).filter(|it| !blocks.as_ref().is_some_and(|lost| lost.contains(it))).collect();
        let mut flipped = content.clone();
        flipped[content.len() / 2] ^= 1;
        for damaged in [Some(flipped), Some(content[..content.len() / 2].to_vec()), None] {
            damaged.map_or_else(|| fs::remove_file(&path), |damaged| fs::write(&path, damaged)).unwrap();
            let mut survey = Survey::of(dir.path(), |_| ()).unwrap();
            assert_eq!(reach(&survey, &ledger), (intact, vouched, readable.clone()), "{path:?}");
            assert_eq!((survey.end, survey.obstacle.is_some()), (24, blocks.is_some()), "{path:?}");
            assert_eq!(corrupt_path(survey.obstacle.or(survey.damage.pop()).unwrap()), path);
        }
        fs::write(&path, content).unwrap();
    }
}

#[test]
fn missing_increment_is_named_and_ends_the_intact_blocks() {
    let (dir, ledger) = three_increments();
    fs::remove_dir_all(dir.path().join("000002")).unwrap();
    let survey = Survey::of(dir.path(), |_| ()).unwrap();
    assert_eq!(reach(&survey, &ledger), (Some(9), Some(9), (0..=9).chain(16..=24).collect()));
    assert_eq!(corrupt_path(survey.obstacle.unwrap()), dir.path().join("000002"));
}

#[test]
fn half_copied_last_increment_is_not_taken_for_the_end() {
    let (dir, ledger) = three_increments();
    let last = dir.path().join("000003");
    // The reverse of the order in which rsync copies.
    let mut paths = files(dir.path()).into_iter().rev().map(|(path, _)| path).filter(|path| path.starts_with(&last));
    for path in paths.by_ref().take(2) {
        fs::remove_file(path).unwrap();
    }
    assert!(Survey::of(dir.path(), |_| ()).unwrap().obstacle.is_none(), "the checkpoint marks the end");
    for path in paths {
        fs::remove_file(path).unwrap();
        let survey = Survey::of(dir.path(), |_| ()).unwrap();
        assert_eq!(reach(&survey, &ledger).1, Some(15));
        assert_eq!(corrupt_path(survey.obstacle.unwrap()), last.join(MANIFEST));
    }
}

#[test]
fn forged_increment_is_neither_intact_nor_vouched_for() {
    let (dir, mut honest) = two_increments();
    let mut forged = Ledger::new("s");
    let (writer, _) = forged.grow(15, "").grow(5, "forged").write(dir.path()).unwrap();
    writer.finish(&honest.keys(), Some(&honest.grow(5, "").checkpoint()), false, 7).unwrap();
    let (intact, vouched, _) = reach(&Survey::of(dir.path(), |_| ()).unwrap(), &forged);
    assert_eq!((intact, vouched), (Some(15), Some(15)));
    // Removing the evidence earns no signature.
    for name in [MANIFEST, "checkpoint.txt"] {
        fs::remove_file(dir.path().join("000003").join(name)).unwrap();
        assert_eq!(reach(&Survey::of(dir.path(), |_| ()).unwrap(), &forged).1, Some(15));
    }
}

#[test]
fn file_that_changes_after_the_survey_is_not_read() {
    let (dir, _) = two_increments();
    let survey = Survey::of(dir.path(), |_| ()).unwrap();
    let files = files(dir.path());
    fs::write(&files[1].0, &files[0].1).unwrap();
    assert_eq!(corrupt_path(survey.read(0, |_, _| Ok::<_, Error>(())).unwrap_err()), files[1].0);
}
