//! The result of diagnosing a node that does not respond.

/// The reason why no node responds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Absence {
    /// For scripts, in snake case.
    pub code: &'static str,
    /// The diagnosis.
    pub message: String,
    /// The steps to take, in order.
    pub next: Vec<String>,
}
