//! Properties of all frames, handshakes, requests and responses: no input panics a decoder, every value round-trips,
//! and every value has one encoding.
#![allow(clippy::unwrap_used)]

mod api;
mod frames;
