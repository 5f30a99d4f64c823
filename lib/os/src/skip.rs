//! For tests that cannot run on every machine.

use std::fmt::Display;
use std::io::Write;

/// Reports that the calling test lacks a prerequisite and checks nothing.
///
/// The line bypasses the test harness's output capture, so that it is seen although the test passes. CI fails a step
/// whose log contains it.
pub fn skipped(reason: impl Display) {
    let _ = std::io::stderr().write_all(format!("\nskipped: {reason}\n").as_bytes());
}
