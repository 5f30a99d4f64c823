//! Stops a build of the programs for another system with one message. All code that needs Linux depends on this crate,
//! so none of it gets as far as its own errors.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let system = env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if system != "linux" && env::var_os("CARGO_FEATURE_LINUX").is_some() {
        println!(
            "cargo::error=raftbank runs only on Linux. On {system}, use its container image: \
             `docker build -t raftbank .`, then see docs/guide/container.md"
        );
    }
}
