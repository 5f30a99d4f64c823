//! The error code reference lists the codes that the programs use, and no others.
//!
//! Most codes are string literals at the place that fails, so this test scans the sources for them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use raftbank_client::ledger::Refusal;
use raftbank_os::generated::check_page;

use super::{openapi, reference, workspace};

/// Text that precedes the code where an error is constructed.
const CONSTRUCTORS: [&str; 8] = [
    "FailKind::",
    "StatusCode::",
    "::usage(",
    "usage_error(",
    "not_valid(",
    "Why::new(",
    "Failure::new(",
    "ApiError::new(",
];

/// The constants by which the programs compare codes. A code that occurs only there is not in use.
const NAMES: &str = "lib/api/src/codes.rs";

/// Appends the product code below `path`, without tests.
fn read_sources(path: &Path, all: &mut String) {
    let is_test = |stem| ["tests", "fuzzing", "examples", "benches"].iter().any(|name| stem == *name);
    if path.file_stem().is_some_and(is_test) || path.ends_with(NAMES) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            read_sources(&entry.unwrap().path(), all);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let source = fs::read_to_string(path).unwrap();
        all.push_str(source.split("\nmod tests {").next().unwrap());
    }
}

/// The literal in `"code"` or `Kind, "code"` at the start of `text`.
fn leading_code(text: &str) -> Option<&str> {
    let text = text.trim_start().trim_start_matches(|c: char| c.is_ascii_alphabetic() || c == '_');
    let (code, _) = text.trim_start_matches(',').trim_start().strip_prefix('"')?.split_once('"')?;
    (!code.is_empty() && code.chars().all(|c| c.is_ascii_lowercase() || c == '_')).then_some(code)
}

#[test]
fn the_reference_lists_exactly_the_codes_in_use() {
    let refusals: String = Refusal::all().map(|refusal| format!("| `{}` | {refusal} |\n", refusal.code())).collect();
    check_page(&reference("error-codes.md"), &format!("\n| code | message |\n| --- | --- |\n{refusals}")).unwrap();

    let page = fs::read_to_string(reference("error-codes.md")).unwrap();
    // A row's first cell has its codes. The second is a dash if they never occur over HTTP.
    let mut http_statuses = BTreeMap::new();
    for row in page.lines().filter(|line| line.starts_with("| ")) {
        let cells: Vec<_> = row.split(" | ").collect();
        for code in cells[0].split('`').skip(1).step_by(2) {
            assert!(http_statuses.insert(code, cells[1]).is_none(), "{code} is listed twice");
        }
    }

    // The enum includes every refusal of the ledger.
    let document = openapi();
    let codes = &document["components"]["schemas"]["Problem"]["properties"]["code"]["x-extensible-enum"];
    for code in codes.as_array().unwrap() {
        let status = http_statuses.get(code.as_str().unwrap());
        assert!(status.is_some_and(|status| *status != "–"), "error-codes.md must list {code} with an HTTP status");
    }

    let mut sources = String::new();
    for directory in ["ctl", "daemon", "gateway", "lib", "relay"] {
        read_sources(&workspace().join(directory), &mut sources);
    }
    let used = CONSTRUCTORS.iter().flat_map(|constructor| sources.split(constructor).skip(1).filter_map(leading_code));
    let mut used: BTreeSet<_> = used.collect();
    let names = fs::read_to_string(workspace().join(NAMES)).unwrap();
    used.extend(names.split(" = ").skip(1).filter_map(leading_code));
    assert!(used.contains("bad_json"), "the scan is broken: {used:?}");
    assert!(used.contains("bad_row"), "the scan is broken: {used:?}");
    let missing: Vec<_> = used.iter().filter(|code| !http_statuses.contains_key(**code)).collect();
    let unused: Vec<_> = http_statuses.keys().filter(|code| !sources.contains(&format!("\"{code}\""))).collect();
    assert!(missing.is_empty(), "error-codes.md: add {missing:?}");
    assert!(unused.is_empty(), "error-codes.md: remove {unused:?}");
}
