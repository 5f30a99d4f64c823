//! The unit tests, in the same tree of modules as the code that they test. They are outside the library because Cargo
//! would otherwise compile the whole library a second time.
#![allow(clippy::unwrap_used)]

mod api {
    mod batch;
    mod height_warning;
    mod input;
    mod paging;
    mod query;
}
mod args;
mod config;
mod events {
    mod block;
    mod cursor;
    mod feed;
}
mod limits;
mod link;
mod listen {
    mod repoll;
}
mod metrics;
mod monitoring {
    mod cluster;
}
mod position;
mod problem;
mod proxy;
mod rights;
mod router;
mod streaming {
    mod spool;
}
mod tokens;
mod ui {
    mod amounts;
    mod balance_chart;
    mod chart;
    mod check;
    mod consensus_history;
    mod error_page;
    mod month;
    mod payments {
        mod scan;
    }
    mod session;
    mod trial_balance {
        mod groups;
    }
}
mod witness;
