//! Mutants: deliberate bugs that are enabled one at a time to check that the tests catch them. Many are modelled on
//! bugs that real replicated systems have shipped.
//!
//! Other crates mark the site of a mutant with [`mutant!`]. Without the feature `mutants`, which no release build
//! has, the macro is the constant `false` and the code that selects a mutant is not compiled.
#![forbid(unsafe_code)]

mod list;
#[cfg(any(feature = "mutants", test))]
mod selection;

pub use list::Mutant;
#[cfg(any(feature = "mutants", test))]
pub use selection::{flip, is};

/// The environment variable that names the mutant to enable. Only builds with the feature `mutants` read it.
pub const VARIABLE: &str = "RAFTBANK_MUTANT";

/// True if that mutant, or one of those, is enabled. With `flips`, true on every other evaluation in the process.
#[cfg(feature = "mutants")]
#[macro_export]
macro_rules! mutant {
    ($mutant:ident, flips) => {
        $crate::is($crate::Mutant::$mutant) && $crate::flip()
    };
    ($($mutant:ident)|+) => {
        $($crate::is($crate::Mutant::$mutant))||+
    };
}

/// Always `false` in this build. A name that is not a [`Mutant`] is still a compile error.
#[cfg(not(feature = "mutants"))]
#[macro_export]
macro_rules! mutant {
    ($mutant:ident, flips) => {
        $crate::mutant!($mutant)
    };
    ($($mutant:ident)|+) => {{
        $(const _: $crate::Mutant = $crate::Mutant::$mutant;)+
        false
    }};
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
