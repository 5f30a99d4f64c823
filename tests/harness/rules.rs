//! Invariant violations.

/// The description of a violated invariant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Violation(pub String);

/// Returns a [`Violation`] from the enclosing function.
macro_rules! violated {
    ($($text:tt)*) => { return Err($crate::rules::Violation(format!($($text)*))) };
}
pub(crate) use violated;
