//! Injected faults and their effect on a message. Pure: the caller supplies the time.
//!
//! A message is checked against the partition, the cuts, the loss rate and the delay, in that order. Each fault may
//! have an expiry time. After a restart the relay relearns the faults from the nodes: see [`crate::admission`].

use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand};
use raftbank_wire::faults::{CUTS_MAX, Fault, FaultKind, Faults};
use rand::{Rng, RngExt};
use thiserror::Error;

use crate::groups;

/// Maximum message delay in milliseconds.
pub const DELAY_MS_MAX: u32 = 600_000;
/// Maximum duration of an expiring fault in milliseconds: 30 days.
pub const FOR_MS_MAX: u64 = 30 * 24 * 3_600_000;

/// The reason why a command was rejected, as a sentence for the operator.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{0}")]
pub struct FaultError(pub String);

/// The routing decision for a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Forward it immediately.
    Forward,
    /// Forward it after this delay.
    Delay(Duration),
    /// Drop it.
    Drop(Reason),
}

/// The reason why a message is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The sender and the destination are in different groups of a partition.
    Partition,
    /// That direction is cut.
    Cut,
    /// Random loss.
    Loss,
    /// The destination's queue is full.
    Overflow,
    /// The destination is not connected, or is not a member.
    Absent,
}

impl Reason {
    /// Returns the name used in logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Cut => "cut",
            Self::Loss => "loss",
            Self::Overflow => "overflow",
            Self::Absent => "absent",
        }
    }
}

/// There is one partition, one delay and one loss at a time, and one cut for each direction.
fn replaces(new: &FaultKind, old: &FaultKind) -> bool {
    match (new, old) {
        (FaultKind::Cut { .. }, FaultKind::Cut { .. }) => new == old,
        _ => std::mem::discriminant(new) == std::mem::discriminant(old),
    }
}

/// Whether a fault has no effect or is invalid. Setting such a fault only clears the one that it replaces.
fn is_noop(kind: &FaultKind) -> bool {
    match kind {
        FaultKind::Partition(groups) => groups.len() < 2,
        FaultKind::Cut { .. } => false,
        FaultKind::Delay(min, max) => !(1..=DELAY_MS_MAX).contains(max) || min > max,
        FaultKind::Loss(percent) => !(0.0..=100.0).contains(percent) || *percent <= 0.0,
    }
}

/// The faults in effect.
#[derive(Debug, Default)]
pub struct ActiveFaults {
    /// The members' names.
    members: Vec<String>,
    /// Each fault with its expiry time, if it has one.
    set: Vec<(FaultKind, Option<Instant>)>,
    /// Increases with each operator command.
    version: u64,
}

impl ActiveFaults {
    /// Sets the members' names.
    pub fn set_members(&mut self, members: Vec<String>) {
        self.members = members;
    }

    /// Returns the version of the fault set.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the fault set in the form that is sent to other relays.
    pub fn export(&self, now: Instant) -> Faults {
        let fault = |(kind, until): &(FaultKind, Option<Instant>)| Fault {
            kind: kind.clone(),
            ends_in_ms: remaining_ms(*until, now),
        };
        Faults { version: self.version, set: self.set.iter().map(fault).collect() }
    }

    /// Replaces the faults with a set from another relay.
    pub fn import(&mut self, faults: Faults, now: Instant) {
        self.set.clear();
        for Fault { mut kind, ends_in_ms } in faults.set {
            // A member may have left since. The rest of its partition still applies at the other relays.
            let is_member = |name: &String| self.members.contains(name);
            match &mut kind {
                FaultKind::Partition(groups) => {
                    for group in groups.iter_mut() {
                        group.retain(is_member);
                    }
                }
                FaultKind::Cut { from, to } if !is_member(from) || !is_member(to) => continue,
                _ => {}
            }
            let until = ends_in_ms.map(|ms| now + Duration::from_millis(ms.min(FOR_MS_MAX)));
            self.put(kind, until);
        }
        self.version = faults.version;
    }

    /// Assigns a new version after an operator command at this Unix time, so that the later of two relays' sets wins.
    pub fn bump_version(&mut self, unix_ms: u64) -> u64 {
        self.version = unix_ms.max(self.version.saturating_add(1));
        self.version
    }

    /// Decides what to do with an incoming message.
    pub fn judge(&self, from: &str, to: &str, rng: &mut impl Rng) -> Fate {
        if let Some(reason) = self.blocks(from, to) {
            return Fate::Drop(reason);
        }
        let loss = self.loss();
        if loss > 0.0 && rng.random_range(0.0..100.0) < loss {
            return Fate::Drop(Reason::Loss);
        }
        let (min, max) = self.delay_ms();
        if max == 0 {
            return Fate::Forward;
        }
        let micros = rng.random_range(u64::from(min) * 1_000..=u64::from(max) * 1_000);
        Fate::Delay(Duration::from_micros(micros))
    }

    /// Returns the reason why all messages from `from` to `to` are dropped, if any. A partition takes precedence over a
    /// cut.
    pub fn blocks(&self, from: &str, to: &str) -> Option<Reason> {
        let reasons = self.set.iter().filter_map(|(kind, _)| match kind {
            FaultKind::Partition(groups) => {
                let group_of = |name: &str| groups.iter().position(|group| group.iter().any(|member| member == name));
                (group_of(from) != group_of(to)).then_some(Reason::Partition)
            }
            FaultKind::Cut { from: a, to: b } => (a == from && b == to).then_some(Reason::Cut),
            FaultKind::Delay(..) | FaultKind::Loss(_) => None,
        });
        reasons.min()
    }

    /// Whether any fault is set.
    pub fn any(&self) -> bool {
        !self.set.is_empty()
    }

    /// Applies a partition command.
    ///
    /// # Errors
    /// The groups do not name every member exactly once, or the duration is out of range. Nothing is changed.
    pub fn partition(&mut self, command: &PartitionCommand, now: Instant) -> Result<(), FaultError> {
        match command {
            PartitionCommand::Show => {}
            PartitionCommand::Set { groups, for_ms } => {
                self.require_members()?;
                let groups = groups::parse(groups, &self.members).map_err(FaultError)?;
                self.put(FaultKind::Partition(groups), expiry(now, *for_ms)?);
            }
            PartitionCommand::Heal => self.put(FaultKind::Partition(Vec::new()), None),
        }
        Ok(())
    }

    /// Applies a link command.
    ///
    /// # Errors
    /// A member is unknown, or a value is out of range. Nothing is changed.
    pub fn link(&mut self, command: &LinkCommand, now: Instant) -> Result<(), FaultError> {
        match command {
            LinkCommand::Show => {}
            LinkCommand::Cut { a, b, one_way, for_ms } => {
                let (a, b) = self.pair(a, b)?;
                let until = expiry(now, *for_ms)?;
                let cuts = self.set.iter().filter(|(kind, _)| matches!(kind, FaultKind::Cut { .. })).count();
                if cuts + 2 > CUTS_MAX {
                    return Err(FaultError(format!("{cuts} cuts are already set: the limit is {CUTS_MAX}")));
                }
                self.put(FaultKind::Cut { from: a.clone(), to: b.clone() }, until);
                if !one_way {
                    self.put(FaultKind::Cut { from: b, to: a }, until);
                }
            }
            LinkCommand::Restore { a, b } => {
                let (a, b) = self.pair(a, b)?;
                let cuts = [FaultKind::Cut { from: a.clone(), to: b.clone() }, FaultKind::Cut { from: b, to: a }];
                self.set.retain(|(kind, _)| !cuts.contains(kind));
            }
            LinkCommand::Delay { min_ms, max_ms, for_ms } => {
                let min = *min_ms;
                let max = *max_ms;
                if min > max || max > DELAY_MS_MAX {
                    return Err(FaultError(format!(
                        "invalid delay {min}..{max} ms: expected MIN..MAX in this order, and at most {} minutes",
                        DELAY_MS_MAX / 60_000
                    )));
                }
                self.put(FaultKind::Delay(min, max), expiry(now, *for_ms)?);
            }
            LinkCommand::Loss { percent, for_ms } => {
                // This also rejects NaN.
                if !(0.0..=100.0).contains(percent) {
                    return Err(FaultError(format!("invalid loss rate {percent}: expected 0 to 100 percent")));
                }
                self.put(FaultKind::Loss(*percent), expiry(now, *for_ms)?);
            }
            LinkCommand::Clear => self.set.retain(|(kind, _)| matches!(kind, FaultKind::Partition(_))),
        }
        Ok(())
    }

    /// Removes expired faults and returns their descriptions for the log.
    pub fn expire(&mut self, now: Instant) -> Vec<String> {
        let is_expired = |(_, until): &mut (FaultKind, Option<Instant>)| until.is_some_and(|until| until <= now);
        let ended: Vec<_> = self.set.extract_if(.., is_expired).collect();
        let describe = |(kind, _)| match kind {
            FaultKind::Partition(_) => "the partition".to_owned(),
            FaultKind::Cut { from, to } => format!("the cut from {from} to {to}"),
            FaultKind::Delay(..) => "the delay".to_owned(),
            FaultKind::Loss(_) => "the loss".to_owned(),
        };
        ended.into_iter().map(describe).collect()
    }

    /// Returns the earliest expiry time.
    pub fn next_expiry(&self) -> Option<Instant> {
        self.set.iter().filter_map(|(_, until)| *until).min()
    }

    /// Returns the groups of the partition (a single group if there is none) and the milliseconds until it heals.
    pub fn show_partition(&self, now: Instant) -> (Vec<Vec<String>>, Option<u64>) {
        let shown = self.export(now).partition(&self.members);
        (shown.groups, shown.heals_in_ms)
    }

    /// Returns the cuts, the delay and the loss rate.
    pub fn show_link(&self, now: Instant) -> LinkReply {
        self.export(now).links()
    }

    fn put(&mut self, new: FaultKind, until: Option<Instant>) {
        self.set.retain(|(kind, _)| !replaces(&new, kind));
        if !is_noop(&new) {
            self.set.push((new, until));
        }
    }

    fn delay_ms(&self) -> (u32, u32) {
        let delays = self
            .set
            .iter()
            .find_map(|(kind, _)| if let FaultKind::Delay(min, max) = kind { Some((*min, *max)) } else { None });
        delays.unwrap_or_default()
    }

    fn loss(&self) -> f64 {
        let losses = self
            .set
            .iter()
            .find_map(|(kind, _)| if let FaultKind::Loss(percent) = kind { Some(*percent) } else { None });
        losses.unwrap_or_default()
    }

    fn require_members(&self) -> Result<(), FaultError> {
        let why = "this relay does not know the members yet, because none has connected: start the nodes first";
        if self.members.is_empty() { Err(FaultError(why.to_owned())) } else { Ok(()) }
    }

    fn pair(&self, a: &str, b: &str) -> Result<(String, String), FaultError> {
        self.require_members()?;
        for name in [a, b] {
            if !self.members.iter().any(|member| member == name) {
                let members = self.members.join(", ");
                return Err(FaultError(format!("there is no member \"{name}\": the members are {members}")));
            }
        }
        if a == b {
            return Err(FaultError(format!("{a} has no link to itself: name two members")));
        }
        Ok((a.to_owned(), b.to_owned()))
    }
}

fn expiry(now: Instant, for_ms: Option<u64>) -> Result<Option<Instant>, FaultError> {
    match for_ms {
        None => Ok(None),
        Some(ms @ 1..=FOR_MS_MAX) => Ok(Some(now + Duration::from_millis(ms))),
        Some(ms) => Err(FaultError(format!("invalid fault duration {ms} ms: expected 1 ms to 30 days"))),
    }
}

/// Returns the remaining milliseconds, rounded up so that an active fault never shows 0.
fn remaining_ms(until: Option<Instant>, now: Instant) -> Option<u64> {
    let remaining_ms = until?.saturating_duration_since(now);
    Some(u64::try_from(remaining_ms.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests;
