//! Selects the enabled mutant at run time, so that one build serves all of them.

use std::sync::atomic::{AtomicU8, Ordering};

use crate::{Bug, VARIABLE};

const NONE: u8 = u8::MAX - 1;
const UNREAD: u8 = u8::MAX;
const _: () = assert!(Bug::ALL.len() <= NONE as usize);

/// The discriminant of the enabled mutant, `NONE` or `UNREAD`.
static SELECTED: AtomicU8 = AtomicU8::new(UNREAD);

/// True if this mutant is enabled. The first call reads [`VARIABLE`].
///
/// # Panics
/// If the variable names no mutant: a run that silently enabled nothing would prove nothing.
pub fn is(bug: Bug) -> bool {
    if SELECTED.load(Ordering::Relaxed) == UNREAD {
        let name = std::env::var(VARIABLE).ok().filter(|name| !name.is_empty());
        select(name.map(|name| Bug::find(&name).unwrap_or_else(|| panic!("{VARIABLE}={name}: unknown mutant"))));
    }
    SELECTED.load(Ordering::Relaxed) == bug as u8
}

/// True on every other call. Stands in for nondeterminism such as hash map order or thread timing.
pub fn flip() -> bool {
    static COUNT: AtomicU8 = AtomicU8::new(0);
    COUNT.fetch_add(1, Ordering::Relaxed) % 2 == 1
}

fn select(bug: Option<Bug>) {
    SELECTED.store(bug.map_or(NONE, |bug| bug as u8), Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_one_mutant_is_enabled() {
        for bug in Bug::ALL {
            select(Some(bug));
            assert!(Bug::ALL.into_iter().all(|other| is(other) == (other == bug)));
        }
        select(None);
        assert!(!Bug::ALL.into_iter().any(is));
    }
}
