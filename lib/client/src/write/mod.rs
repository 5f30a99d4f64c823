//! Builds and sends writes. Start at `pipeline.rs`. The node decides every outcome, remainder, cause and `duplicate`
//! flag; no ledger rule is repeated here.

mod dry_run;
mod pipeline;
mod refund;
mod refusal;
mod report;
mod send;
mod transaction;
mod warnings;

pub use self::dry_run::DryRun;
pub use self::pipeline::WriteOptions;
pub use self::refund::PreparedRefund;
pub use self::refusal::{Culprit, Decided};
pub use self::report::WriteReport;
pub use self::transaction::{Prepared, StepError};
pub use self::warnings::{LaterCapture, Warning};
