//! HTTP, metrics and a page to look at, in front of the nodes of a raftbank.
//!
//! - [`args`], [`config`], [`program`]: the command line, the configuration, and the program's life.
//! - [`listen`], [`tls`], [`proxy`], [`limits`]: connections, direct or through a reverse proxy, and what bounds them.
//! - [`tokens`], [`tokens_file`], [`rights`], [`caller`]: who asks, and who may do what.
//! - [`api`], [`events`]: what programs ask below `/v1`; [`problem`]: how they are told that something is wrong.
//! - [`app`]: what all requests share; [`assets`]: what accounts count; [`leader`]: which node is asked.
//! - [`metrics`]: what Prometheus reads; [`page`]: what people look at.
//!
//! The gateway keeps nothing but the file of its tokens. It asks the nodes on their Unix sockets as `bankctl` does, through
//! `raftbank-client`, and can be killed, started and doubled at any time.
#![forbid(unsafe_code)]
// What utoipa makes of its attributes names things in full.
#![allow(unused_qualifications)]

pub mod api;
pub mod app;
pub mod args;
pub mod assets;
pub mod caller;
pub mod config;
pub mod events;
pub mod leader;
pub mod limits;
pub mod listen;
pub mod metrics;
pub mod page;
pub mod problem;
pub mod program;
pub mod proxy;
pub mod rights;
pub mod tls;
pub mod tokens;
pub mod tokens_file;
