//! The kinds of faults, and their weights, which each round draws afresh.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// One kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// `kill -9` of one node, which is restarted.
    Kill,
    /// `kill -9` of everything at once.
    KillAll,
    /// SIGTERM, after which the node must exit with 0.
    Terminate,
    /// SIGSTOP for a while.
    Pause,
    /// `kill -9` of the relay, which is restarted.
    KillRelay,
    /// A partition into two groups.
    Partition,
    /// One node alone.
    Isolate,
    /// One direction of some links.
    OneWay,
    /// Message loss.
    Loss,
    /// Message delay.
    Delay,
    /// A full disk.
    DiskFull,
    /// The file system turns read-only.
    ReadOnly,
    /// The disk fails a sync.
    SyncError,
    /// The disk fails a write.
    WriteError,
    /// The limit of open files is reached.
    FileLimit,
}

impl Fault {
    /// Every kind.
    pub const ALL: [Self; 15] = [
        Self::Kill,
        Self::KillAll,
        Self::Terminate,
        Self::Pause,
        Self::KillRelay,
        Self::Partition,
        Self::Isolate,
        Self::OneWay,
        Self::Loss,
        Self::Delay,
        Self::DiskFull,
        Self::ReadOnly,
        Self::SyncError,
        Self::WriteError,
        Self::FileLimit,
    ];

    /// The label in the report.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill -9 of a node",
            Self::KillAll => "kill -9 of all",
            Self::Terminate => "SIGTERM",
            Self::Pause => "SIGSTOP",
            Self::KillRelay => "kill -9 of the relay",
            Self::Partition => "partition",
            Self::Isolate => "node cut off",
            Self::OneWay => "one-way cut",
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::DiskFull => "disk full (ENOSPC)",
            Self::ReadOnly => "file system read-only (EROFS)",
            Self::SyncError => "failed sync (EIO)",
            Self::WriteError => "failed write (EIO)",
            Self::FileLimit => "too many open files (EMFILE)",
        }
    }

    fn needs_disk(self) -> bool {
        matches!(self, Self::DiskFull | Self::ReadOnly)
    }

    fn needs_tracer(self) -> bool {
        matches!(self, Self::SyncError | Self::WriteError)
    }
}

/// Draws the weight of each kind for a round. Some weights are zero.
pub fn weights(rng: &mut ChaCha8Rng, disks: bool, has_strace: bool) -> Vec<u32> {
    let mut weights: Vec<u32> = Fault::ALL
        .iter()
        .map(|fault| {
            let weight = [0, 1, 2, 5][rng.random_range(0..4)];
            if (fault.needs_disk() && !disks) || (fault.needs_tracer() && !has_strace) { 0 } else { weight }
        })
        .collect();
    weights[0] += 1; // at least one kind
    weights
}

/// Draws a fault by its weight.
pub fn draw(weights: &[u32], rng: &mut ChaCha8Rng) -> Fault {
    let mut at = rng.random_range(0..weights.iter().sum::<u32>());
    for (fault, weight) in Fault::ALL.iter().zip(weights) {
        match at.checked_sub(*weight) {
            Some(rest) => at = rest,
            None => return *fault,
        }
    }
    Fault::Kill
}
