//! Compact collections for the large tables of the state. They know nothing about money.

pub mod index;
pub mod map;
pub mod prefetch;
pub mod slab;
pub mod table;
