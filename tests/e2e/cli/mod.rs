//! `bankctl` itself: first steps, options, bad input, terminals, the development cluster and diagnostics.

mod bad_input;
mod bench;
mod caveats;
mod debug_bundle;
mod dev;
mod doctor;
mod experiments;
mod failover;
mod faults;
mod first_session;
mod misleading_advice;
mod options;
mod own_terminals;
mod scripts;
mod small_screen;
mod status;
mod terminal;
mod two_ledgers;
