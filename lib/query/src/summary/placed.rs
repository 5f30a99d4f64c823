//! The holds that a request has placed, as they are now. Their lines say only what they reserved at first.

use std::borrow::Cow;
use std::collections::BTreeMap;

use raftbank_ledger::{Account, EntryLine, HoldPart, LineKind, Payers, Pending, PendingStatus, RequestId};

use super::Progress;

/// Those holds, each reduced to the accounts that the reader may see.
pub(super) struct Placed(BTreeMap<RequestId, Pending>);

impl Placed {
    pub fn new(lines: &[EntryLine<'_>], progress: &Progress, sees: impl Fn(&Account) -> bool) -> Self {
        let placements: Vec<_> = lines.iter().filter(|line| line.kind == LineKind::Hold).collect();
        let shown = |of_step: &[&EntryLine<'_>]| {
            let id = of_step[0].hold?;
            let hold = progress.holds.get(id)?;
            Some((id.clone(), hold.visible_to(&sees).or_else(|| released(of_step))?))
        };
        Self(placements.chunk_by(|one, next| one.step == next.step).filter_map(shown).collect())
    }

    /// The hold that a line placed.
    pub fn hold(&self, line: &EntryLine<'_>) -> Option<&Pending> {
        self.0.get(line.hold.filter(|_| line.kind == LineKind::Hold)?)
    }

    /// What that hold has captured from the line's payer, in minor units.
    pub fn captured(&self, line: &EntryLine<'_>) -> Option<u64> {
        self.hold(line)?.parts().find(|part| part.account == *line.from).map(|part| part.posted)
    }

    /// Replaces the lines of each hold with one for every payer that it counts now.
    pub fn as_they_are_now<'a>(&self, lines: Vec<EntryLine<'a>>) -> Vec<EntryLine<'a>> {
        let mut current = Vec::with_capacity(lines.len());
        for of_step in lines.chunk_by(|one, next| one.step == next.step) {
            let Some(hold) = self.hold(&of_step[0]) else {
                current.extend_from_slice(of_step);
                continue;
            };
            for part in hold.parts() {
                let Some(amount) = hold.amount.with_units(counted(hold, &part)) else { continue };
                let mut line = of_step[0].clone();
                line.from = Cow::Owned(part.account);
                line.amount = amount;
                current.push(line);
            }
        }
        current
    }
}

/// The hold of these lines after an adjustment has released all of their payers. For them, that is a void.
fn released(lines: &[&EntryLine<'_>]) -> Option<Pending> {
    let payers: Vec<_> = lines.iter().map(|line| Account::clone(&line.from)).collect();
    let shares: Vec<_> = lines.iter().map(|line| line.amount.amount.get()).collect();
    let amount = lines[0].amount.with_units(shares.iter().sum())?;
    let hold = Pending::requested(&payers, &lines[0].to, amount);
    Some(Pending { from: Payers::new(&payers, &shares), status: PendingStatus::Voided, ..hold })
}

/// What a hold has captured and may still capture, or else what it released.
fn counted(hold: &Pending, part: &HoldPart) -> u64 {
    match (hold.is_open(), hold.posted) {
        (true, _) => part.posted + part.amount,
        (false, 0) => part.amount,
        (false, _) => part.posted,
    }
}
