//! The chain: blocks, the genesis block, the members, and the state at the tip. [`state`] proposes and validates blocks.

pub mod archive;
pub mod block;
pub mod books;
pub mod genesis;
pub mod level;
pub mod members;
pub mod outline;
pub mod pow;
pub mod settings;
pub mod state;
pub mod verify;
pub mod violation;
