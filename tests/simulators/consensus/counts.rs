//! The statistics of a run.

crate::simulators::kernel::counts! {
    events: "events",
    elections: "elections",
    step_downs: "step-downs",
    transfers: "leaderships handed over",
    conflicts_cut: "conflicts cut",
    crashes: "crashes",
    crashes_that_lost_unsynced: "crashes that lost unsynced data",
    disks_lost: "disks lost",
    replaced: "members replaced",
    promoted: "learners promoted",
    removed: "voters removed",
    changes_undone: "changes of members undone",
    writes: "writes",
    retries: "retries",
    reads: "reads",
    reads_refused: "reads refused",
    chunks_loaded: "chunks loaded",
    disputes: "disputes",
    contradicted: "leaders contradicted",
    messages_lost: "messages lost",
}
