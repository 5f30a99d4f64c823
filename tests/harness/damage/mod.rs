//! Corruption tests. Every corruption of a stopped node's files is either refused with advice or harmless, and the node
//! can rejoin.
//!
//! [`templates`] records data directories of real nodes, and [`kinds`] corrupts a copy. [`verdict`] opens it as the
//! daemon does and compares its [`contents`], in the worker processes of [`pool`]. [`real`] runs the programs on a
//! sample, and [`directed`] alters single rows. [`run`] does all of it.

pub mod contents;
pub mod directed;
pub mod files;
pub mod kinds;
pub mod pool;
pub mod real;
pub mod run;
pub mod templates;
pub mod verdict;
pub mod watermark;
