//! Selects the enabled mutant at run time, so that one build serves all of them.

use std::sync::atomic::{AtomicU8, Ordering};

use crate::{Mutant, VARIABLE};

const NONE: u8 = u8::MAX - 1;
const UNREAD: u8 = u8::MAX;
const _: () = assert!(Mutant::ALL.len() <= NONE as usize);

/// The discriminant of the enabled mutant, `NONE` or `UNREAD`.
static SELECTED: AtomicU8 = AtomicU8::new(UNREAD);

/// True if this mutant is enabled. The first call reads [`VARIABLE`].
///
/// # Panics
/// If the variable names no mutant: a run that silently enabled nothing would prove nothing.
#[inline]
pub fn is(mutant: Mutant) -> bool {
    if SELECTED.load(Ordering::Relaxed) == UNREAD {
        let name = std::env::var(VARIABLE).ok().filter(|name| !name.is_empty());
        select(name.map(|name| Mutant::find(&name).unwrap_or_else(|| panic!("{VARIABLE}={name}: unknown mutant"))));
    }
    SELECTED.load(Ordering::Relaxed) == mutant as u8
}

/// True on every other call. Stands in for nondeterminism such as hash map order or thread timing.
pub fn flip() -> bool {
    static COUNT: AtomicU8 = AtomicU8::new(0);
    COUNT.fetch_add(1, Ordering::Relaxed) % 2 == 1
}

fn select(mutant: Option<Mutant>) {
    SELECTED.store(mutant.map_or(NONE, |mutant| mutant as u8), Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_one_mutant_is_enabled() {
        for mutant in Mutant::ALL {
            select(Some(mutant));
            assert!(Mutant::ALL.into_iter().all(|other| is(other) == (other == mutant)));
        }
        select(None);
        assert!(!Mutant::ALL.into_iter().any(is));
    }
}
