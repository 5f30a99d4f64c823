//! The faults that an operator has asked for, and what they do to one message. Pure: time is handed in.
//!
//! A message passes the partition, then the cuts, then the loss, then the delay. Each fault may carry a moment at which
//! it ends by itself. After a restart the relay takes them from the nodes: see [`crate::admission`].

use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, LinkCut, LinkReply, PartitionCommand};
use raftbank_wire::faults::{CUTS_MAX, Fault, FaultKind as Kind, Faults as Told};
use rand::{Rng, RngExt};
use thiserror::Error;

use crate::groups;

/// Longest delay of a message, in milliseconds.
pub const DELAY_MS_MAX: u32 = 600_000;
/// Longest time after which a fault ends by itself, in milliseconds: 30 days.
pub const FOR_MS_MAX: u64 = 30 * 24 * 3_600_000;

/// Why a command changed nothing: one sentence for the operator.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{0}")]
pub struct FaultError(pub String);

/// What becomes of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It goes to its destination at once.
    Forward,
    /// It goes after this time.
    Delay(Duration),
    /// It ends here.
    Drop(Reason),
}

/// Why a message ends at the relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// Its ends are in different groups.
    Partition,
    /// That direction is cut.
    Cut,
    /// Chance.
    Loss,
    /// Too much waits for its destination already.
    Overflow,
    /// Its destination is not connected, or is none of the members.
    Absent,
}

impl Reason {
    /// One word for the log.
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
fn replaces(new: &Kind, old: &Kind) -> bool {
    match (new, old) {
        (Kind::Cut { .. }, Kind::Cut { .. }) => new == old,
        _ => std::mem::discriminant(new) == std::mem::discriminant(old),
    }
}

/// It does nothing, or is none: setting it ends the one before.
fn is_none(kind: &Kind) -> bool {
    match kind {
        Kind::Partition(groups) => groups.len() < 2,
        Kind::Cut { .. } => false,
        Kind::Delay(min, max) => !(1..=DELAY_MS_MAX).contains(max) || min > max,
        Kind::Loss(percent) => !(0.0..=100.0).contains(percent) || *percent <= 0.0,
    }
}

/// All faults of the moment.
#[derive(Debug, Default)]
pub struct Faults {
    /// The members, by name.
    members: Vec<String>,
    /// With the moment at which each ends by itself, if it does.
    set: Vec<(Kind, Option<Instant>)>,
    /// Which order of an operator this is.
    version: u64,
}

impl Faults {
    /// These are the members now.
    pub fn set_members(&mut self, members: Vec<String>) {
        self.members = members;
    }

    /// Which order of an operator this is.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// For other relays.
    pub fn told(&self, now: Instant) -> Told {
        let fault =
            |(kind, until): &(Kind, Option<Instant>)| Fault { kind: kind.clone(), ends_in_ms: left(*until, now) };
        Told { version: self.version, set: self.set.iter().map(fault).collect() }
    }

    /// Takes over what was ordered at another relay.
    pub fn take(&mut self, told: Told, now: Instant) {
        self.set.clear();
        // Another relay may name whom it likes; here only members are known.
        let is_known = |kind: &Kind| {
            let names: Vec<&String> = match kind {
                Kind::Partition(groups) => groups.iter().flatten().collect(),
                Kind::Cut { from, to } => vec![from, to],
                Kind::Delay(..) | Kind::Loss(_) => Vec::new(),
            };
            names.into_iter().all(|name| self.members.contains(name))
        };
        let known: Vec<Fault> = told.set.into_iter().filter(|fault| is_known(&fault.kind)).collect();
        for Fault { kind, ends_in_ms } in known {
            let until = ends_in_ms.map(|ms| now + Duration::from_millis(ms.min(FOR_MS_MAX)));
            self.put(kind, until);
        }
        self.version = told.version;
    }

    /// An operator has ordered something at this Unix time. Of two orders at two relays the later one counts.
    pub fn ordered(&mut self, unix_ms: u64) -> u64 {
        self.version = unix_ms.max(self.version.saturating_add(1));
        self.version
    }

    /// Decides about a message that has just arrived.
    pub fn judge(&self, from: &str, to: &str, chance: &mut impl Rng) -> Fate {
        if let Some(reason) = self.blocks(from, to) {
            return Fate::Drop(reason);
        }
        let loss = self.loss();
        if loss > 0.0 && chance.random_range(0.0..100.0) < loss {
            return Fate::Drop(Reason::Loss);
        }
        let (min, max) = self.delay_ms();
        if max == 0 {
            return Fate::Forward;
        }
        let micros = chance.random_range(u64::from(min) * 1_000..=u64::from(max) * 1_000);
        Fate::Delay(Duration::from_micros(micros))
    }

    /// Whether nothing at all goes from one member to the other, and why. A partition is told before a cut.
    pub fn blocks(&self, from: &str, to: &str) -> Option<Reason> {
        let reasons = self.set.iter().filter_map(|(kind, _)| match kind {
            Kind::Partition(groups) => {
                let group_of = |name: &str| groups.iter().position(|group| group.iter().any(|member| member == name));
                (group_of(from) != group_of(to)).then_some(Reason::Partition)
            }
            Kind::Cut { from: a, to: b } => (a == from && b == to).then_some(Reason::Cut),
            Kind::Delay(..) | Kind::Loss(_) => None,
        });
        reasons.min()
    }

    /// Any fault is set.
    pub fn any(&self) -> bool {
        !self.set.is_empty()
    }

    /// Carries a command out.
    ///
    /// # Errors
    /// Groups that do not name every member exactly once, or an end out of range. Nothing has changed then.
    pub fn partition(&mut self, command: &PartitionCommand, now: Instant) -> Result<(), FaultError> {
        match command {
            PartitionCommand::Show => {}
            PartitionCommand::Set { groups, for_ms } => {
                self.knows_members()?;
                let groups = match groups::parse(groups, &self.members) {
                    Err(_) if planted!(TypoHeals) => return self.partition(&PartitionCommand::Heal, now),
                    parsed => parsed?,
                };
                self.put(Kind::Partition(groups), end(now, *for_ms)?);
            }
            PartitionCommand::Heal => self.put(Kind::Partition(Vec::new()), None),
        }
        Ok(())
    }

    /// Carries a command out.
    ///
    /// # Errors
    /// Unknown members or values out of range. Nothing has changed then.
    pub fn link(&mut self, command: &LinkCommand, now: Instant) -> Result<(), FaultError> {
        match command {
            LinkCommand::Show => {}
            LinkCommand::Cut { a, b, one_way, for_ms } => {
                let (a, b) = self.pair(a, b)?;
                let until = end(now, *for_ms)?;
                let cuts = self.set.iter().filter(|(kind, _)| matches!(kind, Kind::Cut { .. })).count();
                if cuts + 2 > CUTS_MAX {
                    return Err(FaultError(format!("{cuts} cuts are already set: the limit is {CUTS_MAX}")));
                }
                self.put(Kind::Cut { from: a.clone(), to: b.clone() }, until);
                if !one_way {
                    self.put(Kind::Cut { from: b, to: a }, until);
                }
            }
            LinkCommand::Restore { a, b } => {
                let (a, b) = self.pair(a, b)?;
                let cuts = [Kind::Cut { from: a.clone(), to: b.clone() }, Kind::Cut { from: b, to: a }];
                self.set.retain(|(kind, _)| !cuts.contains(kind));
            }
            LinkCommand::Delay { min_ms, max_ms, for_ms } => {
                let (min, max) = (*min_ms, *max_ms);
                if min > max || max > DELAY_MS_MAX {
                    return Err(FaultError(format!(
                        "invalid delay {min}..{max} ms: expected MIN..MAX in this order, and at most {} minutes",
                        DELAY_MS_MAX / 60_000
                    )));
                }
                self.put(Kind::Delay(min, max), end(now, *for_ms)?);
            }
            LinkCommand::Loss { percent, for_ms } => {
                // Not a range check: NaN is in no range and in no comparison.
                if !(0.0..=100.0).contains(percent) {
                    return Err(FaultError(format!("invalid loss rate {percent}: expected 0 to 100 percent")));
                }
                self.put(Kind::Loss(*percent), end(now, *for_ms)?);
            }
            LinkCommand::Clear => self.set.retain(|(kind, _)| matches!(kind, Kind::Partition(_))),
        }
        Ok(())
    }

    /// Ends what has reached its end. Says what ended, for the log.
    pub fn expire(&mut self, now: Instant) -> Vec<String> {
        let is_over = |(_, until): &mut (Kind, Option<Instant>)| until.is_some_and(|until| until <= now);
        let ended: Vec<_> = self.set.extract_if(.., is_over).collect();
        let say = |(kind, _)| match kind {
            Kind::Partition(_) => "the partition".to_owned(),
            Kind::Cut { from, to } => format!("the cut from {from} to {to}"),
            Kind::Delay(..) => "the delay".to_owned(),
            Kind::Loss(_) => "the loss".to_owned(),
        };
        ended.into_iter().map(say).collect()
    }

    /// When [`Faults::expire`] has something to do next.
    pub fn next_end(&self) -> Option<Instant> {
        self.set.iter().filter_map(|(_, until)| *until).min()
    }

    /// The groups of the partition by name; one group without a partition. And when it heals by itself, in
    /// milliseconds.
    pub fn show_partition(&self, now: Instant) -> (Vec<Vec<String>>, Option<u64>) {
        let found = self.set.iter().find_map(|(kind, until)| match kind {
            Kind::Partition(groups) => Some((groups, left(*until, now))),
            _ => None,
        });
        let Some((groups, left)) = found else { return (vec![self.members.clone()], None) };
        let is_member = |name: &&String| self.members.contains(name);
        let mut shown: Vec<Vec<String>> =
            groups.iter().map(|group| group.iter().filter(is_member).cloned().collect()).collect();
        // Who has come since then reaches none of them.
        shown.push(self.members.iter().filter(|name| !groups.concat().contains(name)).cloned().collect());
        shown.retain(|group| !group.is_empty());
        (shown, left)
    }

    /// Cuts, delay and loss.
    pub fn show_link(&self, now: Instant) -> LinkReply {
        let mut reply = LinkReply {
            cuts: Vec::new(),
            delay_ms: self.delay_ms(),
            delay_ends_in_ms: None,
            loss_percent: self.loss(),
            loss_ends_in_ms: None,
            not_at: Vec::new(),
        };
        for (kind, until) in &self.set {
            let ends_in_ms = left(*until, now);
            match kind {
                Kind::Partition(_) => {}
                Kind::Cut { from, to } => {
                    reply.cuts.push(LinkCut { from: from.clone(), to: to.clone(), heals_in_ms: ends_in_ms });
                }
                Kind::Delay(..) => reply.delay_ends_in_ms = ends_in_ms,
                Kind::Loss(_) => reply.loss_ends_in_ms = ends_in_ms,
            }
        }
        reply.cuts.sort_by(|a, b| (&a.from, &a.to).cmp(&(&b.from, &b.to)));
        reply
    }

    fn put(&mut self, new: Kind, until: Option<Instant>) {
        self.set.retain(|(kind, _)| !replaces(&new, kind));
        if !is_none(&new) {
            self.set.push((new, until));
        }
    }

    fn delay_ms(&self) -> (u32, u32) {
        let delays = self
            .set
            .iter()
            .find_map(|(kind, _)| if let Kind::Delay(min, max) = kind { Some((*min, *max)) } else { None });
        delays.unwrap_or_default()
    }

    fn loss(&self) -> f64 {
        let losses =
            self.set.iter().find_map(|(kind, _)| if let Kind::Loss(percent) = kind { Some(*percent) } else { None });
        losses.unwrap_or_default()
    }

    fn knows_members(&self) -> Result<(), FaultError> {
        let why = "this relay does not know the members yet, because none has connected: start the nodes first";
        if self.members.is_empty() { Err(FaultError(why.to_owned())) } else { Ok(()) }
    }

    fn pair(&self, a: &str, b: &str) -> Result<(String, String), FaultError> {
        self.knows_members()?;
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

fn end(now: Instant, for_ms: Option<u64>) -> Result<Option<Instant>, FaultError> {
    match for_ms {
        None => Ok(None),
        Some(ms @ 1..=FOR_MS_MAX) => Ok(Some(now + Duration::from_millis(ms))),
        Some(ms) => Err(FaultError(format!("invalid fault duration {ms} ms: expected 1 ms to 30 days"))),
    }
}

/// Milliseconds from now, rounded up, so that what has not ended is never shown as 0.
fn left(until: Option<Instant>, now: Instant) -> Option<u64> {
    let left = until?.saturating_duration_since(now);
    Some(u64::try_from(left.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests;
