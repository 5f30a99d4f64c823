//! The repository itself: its documentation and its mutants.

mod docs;
mod mutants;
