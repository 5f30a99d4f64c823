//! The HTTP gateway of a raftbank cluster: JSON API, Prometheus metrics and web UI.
//!
//! Modules depend only on their own layer and those below it:
//!
//! 1. Process: [`program`] starts and stops the gateway, and [`listen`] accepts connections.
//! 2. [`router`] mounts the handlers, and measures their responses. It refuses input that the API's
//!    [`operations`] do not take.
//! 3. Handlers: [`api`] (`/v1`), [`ui`] and [`monitoring`]. [`caller`] authenticates their requests, and
//!    [`streaming`] sends their long responses.
//! 4. Shared state: [`app`] holds [`tokens`], [`limits`], [`assets`], [`keys`], [`events`] and [`metrics`];
//!    [`leader`] tracks which node to send requests to, and [`witness`] gets checkpoints cosigned.
//! 5. Types and rules: [`args`], [`config`], [`tls`], [`proxy`], [`rights`], [`problem`], [`link`], [`position`] and
//!    [`access_log`].
//!
//! The gateway stores only its tokens and submission key. Like `bankctl`, it talks to nodes over their Unix sockets
//! through `raftbank-client`, so instances can be killed, restarted and added at any time.
#![forbid(unsafe_code)]
// These macros panic on a closed pipe: use `raftbank_service::output`.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]
// The code that utoipa generates uses qualified paths.
#![allow(unused_qualifications)]

pub mod access_log;
mod admission;
pub mod api;
pub mod app;
pub mod args;
pub mod assets;
pub mod caller;
pub mod config;
pub mod events;
mod freshness;
mod identity;
pub mod keys;
pub mod leader;
pub mod limits;
pub mod link;
pub mod listen;
pub mod metrics;
pub mod monitoring;
pub mod operations;
pub mod position;
pub mod problem;
pub mod program;
pub mod proxy;
pub mod rights;
pub mod router;
pub mod streaming;
pub mod tls;
pub mod tokens;
pub mod ui;
pub mod witness;
