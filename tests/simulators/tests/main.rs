//! Runs both simulators: their seeds, their scripted scenes, and the kernel that they share.
#![allow(clippy::unwrap_used)]

mod cluster_sim;
mod consensus_scenes;
mod consensus_sim;
mod kernel;
mod seeds;
