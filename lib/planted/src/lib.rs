//! Mutants: deliberate bugs that are enabled one at a time to check that the tests catch them. Many are modelled on
//! bugs that real replicated systems have shipped.
//!
//! Other crates mark the site of a mutant with [`planted!`]. Without the feature `planted-bugs`, which no release build
//! has, the macro is the constant `false` and the code that selects a mutant is not compiled.
#![forbid(unsafe_code)]

mod bugs;
#[cfg(any(feature = "planted-bugs", test))]
mod selection;

pub use bugs::Bug;
#[cfg(any(feature = "planted-bugs", test))]
pub use selection::{flip, is};

/// The environment variable that names the mutant to enable. Only builds with the feature `planted-bugs` read it.
pub const VARIABLE: &str = "RAFTBANK_PLANTED_BUG";

/// True if that mutant, or one of those, is enabled. With `flips`, true on every other evaluation in the process.
#[cfg(feature = "planted-bugs")]
#[macro_export]
macro_rules! planted {
    ($bug:ident, flips) => {
        $crate::is($crate::Bug::$bug) && $crate::flip()
    };
    ($($bug:ident)|+) => {
        $($crate::is($crate::Bug::$bug))||+
    };
}

/// Always `false` in this build. A name that is not a [`Bug`] is still a compile error.
#[cfg(not(feature = "planted-bugs"))]
#[macro_export]
macro_rules! planted {
    ($bug:ident, flips) => {
        $crate::planted!($bug)
    };
    ($($bug:ident)|+) => {{
        $(const _: $crate::Bug = $crate::Bug::$bug;)+
        false
    }};
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_resolvable() {
        for bug in Bug::ALL {
            assert_eq!(Bug::find(bug.name()), Some(bug));
            assert!(bug.name().bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-'), "{}", bug.name());
            assert!(bug.describe().len() > 20);
        }
        assert_eq!(Bug::find("no-such-bug"), None);
    }
}
