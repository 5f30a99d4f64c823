//! Holds: listing them, and capturing, adjusting and voiding them. `hold` itself is a kind of transfer, so it is in
//! `accounts/transfer.rs`.

pub mod list;
pub mod writes;
