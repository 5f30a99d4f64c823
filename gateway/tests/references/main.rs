//! The reference pages under `docs/reference` match the code. No cluster is needed.
//!
//! The metrics reference is generated beside its fixtures, in `src/monitoring/cluster/tests.rs`.
#![allow(clippy::unwrap_used)]

mod error_codes;
mod markdown;

use std::path::{Path, PathBuf};

use raftbank_os::generated::{check_file, check_page};
use serde_json::Value;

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
fn the_http_reference_is_current() {
    let document = openapi();
    check_file(&reference("openapi.json"), &format!("{document:#}\n")).unwrap();
    check_page(&reference("http.md"), &markdown::render(&document)).unwrap();
}
