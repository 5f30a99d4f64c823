//! Generates corruptions. The seed and a corruption's number determine its template, file and kind.

use std::collections::BTreeSet;
use std::fmt;

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::files::Files;
use super::templates::{NODES, SEALED, Templates};
use crate::cluster::name;

const PAGE: usize = 4096;
const SECTOR: usize = 512;
/// Attempts to find a corruption that changes something; zeroing a zero page does not.
const TRIES: u32 = 50;

/// A kind of corruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Corruption {
    /// One bit.
    Flip,
    /// 2 to 32 bits in one sector.
    Flips,
    /// Truncation.
    Shorter,
    /// Random bytes appended.
    Longer,
    /// A page of zeros.
    Zeros,
    /// Two pages swapped.
    Swapped,
    /// One page copied over another.
    Doubled,
    /// Random bytes over a page, or over a part of it.
    Garbage,
    /// The file deleted.
    Removed,
    /// The file truncated to zero bytes.
    Emptied,
    /// An older copy of this file.
    Older,
    /// An older copy of sled's directory.
    OlderSled,
    /// An older copy of the whole data directory.
    OlderDirectory,
    /// The same file from another node of the cluster.
    Foreign,
    /// A power cut: some unsynced pages keep their old content.
    PowerCut,
}

impl Corruption {
    /// The label in the report.
    pub fn label(self) -> &'static str {
        match self {
            Self::Flip => "one bit flipped",
            Self::Flips => "bits of a sector flipped",
            Self::Shorter => "truncated",
            Self::Longer => "garbage appended",
            Self::Zeros => "page zeroed",
            Self::Swapped => "pages swapped",
            Self::Doubled => "page duplicated",
            Self::Garbage => "garbage in a page",
            Self::Removed => "removed",
            Self::Emptied => "emptied",
            Self::Older => "older copy",
            Self::OlderSled => "older copy of sled/",
            Self::OlderDirectory => "older copy of all files",
            Self::Foreign => "another node's",
            Self::PowerCut => "power cut",
        }
    }
}

/// A corrupted data directory and its description.
#[derive(Clone, Debug)]
pub struct Damage {
    /// Its number in the run.
    pub number: u64,
    /// The name of the intact template.
    pub template: String,
    /// The affected file, without the number in its name.
    pub file: String,
    /// The kind of corruption.
    pub kind: Corruption,
    /// The affected bytes.
    pub detail: String,
    /// The corrupted directory.
    pub files: Files,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "damage {} of {}: {}: {} ({})", self.number, self.template, self.file, self.kind.label(), self.detail)
    }
}

/// Generates corruption `number` of a seed.
pub fn damage(templates: &Templates, seed: u64, number: u64) -> Damage {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    // Each corruption has its own stream, so that it can be replayed alone.
    rng.set_stream(number);
    for _ in 0..TRIES {
        let damage = attempt(templates, number, &mut rng);
        if damage.files != templates.get(&damage.template).files {
            return damage;
        }
    }
    panic!("nothing can be damaged");
}

fn attempt(templates: &Templates, number: u64, rng: &mut ChaCha8Rng) -> Damage {
    let node = name(rng.random_range(0..NODES));
    let template = match rng.random_range(0..100) {
        0..10 => SEALED.to_owned(),
        10..45 => format!("clean/{node}"),
        45..85 => format!("killed/{node}"),
        _ => "unsynced/n1".to_owned(),
    };
    let mut files = templates.get(&template).files.clone();
    if template.starts_with("unsynced") && rng.random_bool(0.6) {
        let detail = power_cut(&templates.get("synced/n1").files, &mut files, rng);
        let file = "unsynced pages".to_owned();
        return Damage { number, template, file, kind: Corruption::PowerCut, detail, files };
    }
    let is_sealed = template == SEALED;
    let (folder, log) = if is_sealed { ("ranges/", "ranges/000000000000/db.lz4") } else { ("", "sled/db") };
    let others: Vec<_> = files.files.keys().filter(|name| name.starts_with(folder) && *name != log).cloned().collect();
    let file = match others.choose(rng) {
        Some(other) if rng.random_bool(0.4) => other.clone(),
        _ => log.to_owned(),
    };
    // No other template has a range to put in its place.
    let kind = match rng.random_range(0..if is_sealed { 90 } else { 100 }) {
        0..22 => Corruption::Flip,
        22..36 => Corruption::Flips,
        36..48 => Corruption::Shorter,
        48..51 => Corruption::Longer,
        51..61 => Corruption::Zeros,
        61..68 => Corruption::Swapped,
        68..74 => Corruption::Doubled,
        74..84 => Corruption::Garbage,
        84..87 => Corruption::Removed,
        87..90 => Corruption::Emptied,
        90..94 => Corruption::Older,
        94..96 => Corruption::OlderSled,
        96..98 => Corruption::OlderDirectory,
        _ => Corruption::Foreign,
    };
    let old = template_of(&template, "old");
    let (shown, detail) = match kind {
        Corruption::Removed => {
            files.files.remove(&file);
            (file, "gone".to_owned())
        }
        Corruption::Older => {
            (file.clone(), replace_files(&mut files, &templates.get(&old).files, |name| like(name, &file), &old))
        }
        Corruption::OlderSled => {
            let detail = replace_files(&mut files, &templates.get(&old).files, |name| name.starts_with("sled/"), &old);
            ("sled/*".to_owned(), detail)
        }
        Corruption::OlderDirectory => {
            ("*".to_owned(), replace_files(&mut files, &templates.get(&old).files, |_| true, &old))
        }
        Corruption::Foreign => {
            let from = another_node(&template, rng);
            (file.clone(), replace_files(&mut files, &templates.get(&from).files, |name| like(name, &file), &from))
        }
        _ => {
            let bytes = files.files.get_mut(&file).expect("a file of the template");
            let detail = within(kind, bytes, rng);
            (file, detail)
        }
    };
    Damage { number, template, file: without_number(&shown), kind, detail, files }
}

/// Applies a corruption that stays within one file, and describes it.
fn within(kind: Corruption, bytes: &mut Vec<u8>, rng: &mut ChaCha8Rng) -> String {
    let length = bytes.len();
    if length == 0 {
        return "empty anyway".to_owned();
    }
    // Mostly within the written part: the rest of sled's file is segment padding.
    let pages = bytes.chunks(PAGE).rposition(|page| !super::files::is_zero(page)).map_or(0, |last| last + 1);
    let used = bytes[..length.min(pages * PAGE)].iter().rposition(|byte| *byte != 0).map_or(length, |last| last + 1);
    let reach = if rng.random_bool(0.95) { used } else { length };
    let at = rng.random_range(0..reach);
    let page = |number: usize| number * PAGE..length.min((number + 1) * PAGE);
    let any_page = |rng: &mut ChaCha8Rng| rng.random_range(0..reach.div_ceil(PAGE));
    match kind {
        Corruption::Flip => {
            let bit = rng.random_range(0..8);
            bytes[at] ^= 1 << bit;
            format!("bit {bit} of byte {at}")
        }
        Corruption::Flips => {
            let sector = at / SECTOR * SECTOR..length.min((at / SECTOR + 1) * SECTOR);
            let count = rng.random_range(2..=32);
            for _ in 0..count {
                bytes[rng.random_range(sector.clone())] ^= 1 << rng.random_range(0..8);
            }
            format!("{count} bits of bytes {sector:?}")
        }
        Corruption::Shorter => {
            bytes.truncate(at);
            format!("{at} of {length} bytes left")
        }
        Corruption::Emptied => {
            bytes.clear();
            format!("0 of {length} bytes left")
        }
        Corruption::Longer => {
            let mut more = vec![0; rng.random_range(1..3 * PAGE)];
            rng.fill_bytes(&mut more);
            bytes.extend_from_slice(&more);
            format!("{} bytes after {length}", more.len())
        }
        Corruption::Zeros => {
            let range = page(any_page(rng));
            bytes[range.clone()].fill(0);
            format!("bytes {range:?}")
        }
        Corruption::Garbage => {
            let range = page(any_page(rng));
            let begin = if rng.random_bool(0.5) { range.start } else { rng.random_range(range.clone()) };
            let end = if rng.random_bool(0.5) { range.end } else { rng.random_range(begin..range.end) + 1 };
            rng.fill_bytes(&mut bytes[begin..end]);
            format!("bytes {:?}", begin..end)
        }
        Corruption::Swapped | Corruption::Doubled => {
            let from = page(any_page(rng));
            let to = page(any_page(rng));
            let count = from.len().min(to.len());
            let first = bytes[from.start..from.start + count].to_vec();
            if kind == Corruption::Swapped {
                bytes.copy_within(to.start..to.start + count, from.start);
            }
            bytes[to.start..to.start + count].copy_from_slice(&first);
            format!("{count} bytes at {} and {}", from.start, to.start)
        }
        _ => unreachable!("{kind:?} is not within a file"),
    }
}

/// Reverts some of the pages that changed since the last sync: a random subset, or all from one onwards.
fn power_cut(before: &Files, after: &mut Files, rng: &mut ChaCha8Rng) -> String {
    let mut details = Vec::new();
    let names: BTreeSet<String> = before.files.keys().chain(after.files.keys()).cloned().collect();
    for name in names {
        let old = before.files.get(&name);
        if old == after.files.get(&name) {
            continue;
        }
        let (Some(old), Some(new)) = (old, after.files.get_mut(&name)) else {
            // The file was created or removed, and its directory was not synced.
            if rng.random_bool(0.5) {
                match old {
                    Some(old) => after.files.insert(name.clone(), old.clone()),
                    None => after.files.remove(&name),
                };
                details.push(format!("{name} as before"));
            }
            continue;
        };
        let size = if rng.random_bool(0.5) { PAGE } else { SECTOR };
        let mut whole = old.clone();
        whole.resize(old.len().max(new.len()), 0);
        let mut kept = new.clone();
        kept.resize(whole.len(), 0);
        let changed: Vec<usize> = (0..whole.len().div_ceil(size))
            .filter(|page| {
                let range = page * size..whole.len().min((page + 1) * size);
                whole[range.clone()] != kept[range]
            })
            .collect();
        let from = rng.random_range(0..=changed.len());
        let chance = [0.1, 0.5, 0.9, 1.0][rng.random_range(0..4)];
        let mut lost = 0;
        for page in changed.iter().skip(from) {
            if rng.random_bool(chance) {
                let range = page * size..whole.len().min((page + 1) * size);
                kept[range.clone()].copy_from_slice(&whole[range]);
                lost += 1;
            }
        }
        *new = kept;
        details.push(format!("{name}: {lost} of {} changed pages of {size} bytes, from {from}", changed.len()));
    }
    details.join("; ")
}

/// Replaces the `wanted` files by those of another directory.
fn replace_files(files: &mut Files, from: &Files, wanted: impl Fn(&str) -> bool, source: &str) -> String {
    files.files.retain(|name, _| !wanted(name));
    files.files.extend(from.files.iter().filter(|(name, _)| wanted(name)).map(|(a, b)| (a.clone(), b.clone())));
    format!("from {source}")
}

/// Whether two names are equal apart from their number.
fn like(name: &str, other: &str) -> bool {
    without_number(name) == without_number(other)
}

fn without_number(name: &str) -> String {
    match name.split_once("snap.") {
        Some((before, _)) => format!("{before}snap.*"),
        None => name.to_owned(),
    }
}

fn template_of(template: &str, stage: &str) -> String {
    let node = template.split('/').next_back().unwrap_or_default();
    format!("{stage}/{node}")
}

fn another_node(template: &str, rng: &mut ChaCha8Rng) -> String {
    let (stage, node) = template.split_once('/').unwrap_or_default();
    let others: Vec<String> = (0..NODES).map(name).filter(|other| other != node).collect();
    format!("{stage}/{}", others[rng.random_range(0..others.len())])
}
