//! Mutants: deliberate bugs that are enabled one at a time to check that the tests catch them. Many are modelled on
//! bugs that real replicated systems have shipped.
//!
//! [`mutant!`] guards each bug, in a `rules/mutants.rs` file or in a patch under `tests/mutants/`. The programs do not
//! depend on this crate.
#![forbid(unsafe_code)]

mod list;
mod selection;

pub use list::Mutant;
pub use selection::{flip, is};

/// The environment variable that names the mutant to enable.
pub const VARIABLE: &str = "RAFTBANK_MUTANT";

/// True if that mutant, or one of those, is enabled. With `flips`, true on every other evaluation in the process.
#[macro_export]
macro_rules! mutant {
    ($mutant:ident, flips) => {
        $crate::is($crate::Mutant::$mutant) && $crate::flip()
    };
    ($($mutant:ident)|+) => {
        $($crate::is($crate::Mutant::$mutant))||+
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_resolvable() {
        for mutant in Mutant::ALL {
            assert_eq!(Mutant::find(mutant.name()), Some(mutant));
            assert!(mutant.name().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'), "{}", mutant.name());
            assert!(mutant.describe().len() > 20);
        }
        assert_eq!(Mutant::find("no-such-bug"), None);
    }
}
