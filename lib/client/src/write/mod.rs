//! Builds and sends writes. Start at `draft.rs`, then `pipeline.rs`. The node decides every outcome, remainder, cause
//! and `duplicate` flag; no ledger rule is repeated here.

mod builder;
mod doubts;
mod draft;
mod pipeline;
mod refund;
mod refusal;
mod report;
mod send;

pub use self::doubts::far_date;
pub use self::draft::{Built, Draft, StepError};
pub use self::pipeline::WriteOptions;
pub use self::refusal::Culprit;
pub use self::report::WriteReport;
