//! The unit tests, in the same tree of modules as the code that they test. They are outside the library because Cargo
//! would otherwise compile the whole library a second time.
#![allow(clippy::unwrap_used)]

mod args;
mod bench {
    mod generator;
    mod sampler;
    mod schedule;
    mod stats;
    mod workers;
}
mod cli;
mod cluster {
    mod address;
    mod bundle;
    mod install;
    mod relays {
        mod placement;
    }
}
mod csv;
mod dev {
    mod advice;
    mod args;
    mod layout;
    mod messages;
    mod port;
}
mod failure;
mod files;
mod local;
mod payment_file;
mod properties;
mod report {
    mod table;
}
mod screen;
mod shell;
mod typed;
mod verbs {
    mod backup {
        mod destination;
        mod rotation;
    }
    mod blocks;
    mod debug {
        mod parts;
    }
    mod diff;
    mod doctor;
    mod faults;
    mod get;
    mod submit {
        mod balances;
    }
    mod transaction;
    mod verify_receipt;
    mod watch {
        mod merge;
    }
    mod witness {
        mod state;
    }
}
