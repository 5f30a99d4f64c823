//! History: the commands that show past requests, statements and blocks.

pub mod account;
pub mod blocks;
pub mod export;
pub mod find;
pub mod node_blocks;
pub mod postings;
pub mod show;
pub mod statement;
pub mod turnover;
