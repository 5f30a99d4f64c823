//! Maps errors of the store and the ledger to a [`Failure`], which determines the exit code.

use raftbank_ledger::Violation;
use raftbank_service::{EXIT_DISK, EXIT_INTERNAL, Failure};
use raftbank_store::StoreError;

/// Converts a store error.
pub fn of_store(error: StoreError) -> Failure {
    let exit_code = error.exit_code();
    match error {
        StoreError::Io { what, source } => match (Failure::Io { what, source, otherwise: EXIT_DISK }) {
            // Out of file descriptors. For the store that is a resource like disk space, not an internal error.
            failure if failure.exit_code() == EXIT_INTERNAL => Failure::Other { exit_code, text: failure.to_string() },
            failure => failure,
        },
        error @ StoreError::Corrupt { .. } => Failure::Corrupt(error.to_string()),
        error => Failure::Other { exit_code, text: error.to_string() },
    }
}

/// Classifies an invalid block: it is corruption, unless a newer version wrote it.
pub fn invalid(violation: &Violation, message: String) -> Failure {
    if violation.is_newer() { Failure::Usage(message) } else { Failure::Corrupt(message) }
}
