//! The reference pages under `docs/reference` match the code. No cluster is needed.
//!
//! `RAFTBANK_REGENERATE=1 cargo test --workspace --test references` rewrites the generated ones. The metrics reference is
//! checked beside its fixtures, in `src/monitoring/cluster/tests.rs`.
#![allow(clippy::unwrap_used)]

mod error_codes;
mod markdown;

use std::path::{Path, PathBuf};
use std::{env, fs};

use serde_json::Value;

/// The HTTP reference is written by hand above this line, and generated below it.
const MARKER: &str =
    "<!-- Generated from the OpenAPI document by gateway/tests/references. Do not edit below this line. -->\n";

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

fn reference(name: &str) -> PathBuf {
    workspace().join("docs/reference").join(name)
}

fn openapi() -> Value {
    raftbank_httpd::api::openapi_json().parse().unwrap()
}

#[test]
fn the_generated_references_are_current() {
    let document = openapi();
    let page = fs::read_to_string(reference("http.md")).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("http.md has lost its marker line");
    for (name, expected) in [
        ("openapi.json", format!("{document:#}\n")),
        ("http.md", format!("{introduction}{MARKER}{}", markdown::render(&document))),
    ] {
        if env::var_os("RAFTBANK_REGENERATE").is_some_and(|value| value == "1") {
            fs::write(reference(name), &expected).unwrap();
        }
        assert!(
            fs::read_to_string(reference(name)).is_ok_and(|found| found == expected),
            "docs/reference/{name} is out of date; run: RAFTBANK_REGENERATE=1 cargo test --workspace --test references"
        );
    }
}
