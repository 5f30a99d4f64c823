//! What has happened to payments since they were made: the present state of their holds, and their refunds.

use std::collections::BTreeMap;

use raftbank_ledger::{
    Account, Entry, EntryLine, LineKind, Original, Pending, RefundBalance, Refundable, RequestId, Returned, SOURCES_MAX,
};

use crate::{PaidPart, refund_balances};

/// The present holds and refund totals of some requests.
#[derive(Debug, Default)]
pub struct Progress {
    /// The holds that their lines name.
    pub holds: BTreeMap<RequestId, Pending>,
    /// The refund totals of the requests and of those holds.
    pub totals: BTreeMap<RequestId, Returned>,
    /// The unredacted form of the requests, at least where [`Progress::needs_recorded`]. Nothing of it is shown.
    pub recorded: BTreeMap<RequestId, Original>,
}

impl Progress {
    /// That of a single request, which must not be redacted.
    pub fn of(entry: &Entry, holds: BTreeMap<RequestId, Pending>, totals: BTreeMap<RequestId, Returned>) -> Self {
        let recorded = (!totals.is_empty()).then(|| (entry.request.id.clone(), Original::of(&entry.request)));
        Self { holds, totals, recorded: BTreeMap::from_iter(recorded) }
    }

    /// Whether the refunds of these lines of a redacted request cannot be told without its hidden parts.
    pub fn needs_recorded(&self, id: &RequestId, lines: &[EntryLine<'_>]) -> bool {
        self.totals.get(id).is_some_and(|total| is_ambiguous(total, lines))
    }

    /// For each line, what it has moved and what is left of that to refund, in minor units. Empty without refunds.
    pub(super) fn paid_parts<'a>(&self, entry: &Entry, lines: &'a [EntryLine<'_>]) -> Vec<PaidPart<'a>> {
        let ids = lines.iter().filter_map(|line| line.hold).chain([&entry.request.id]);
        if !ids.filter_map(|id| self.totals.get(id)).any(Returned::is_refunded) {
            return Vec::new();
        }
        let recorded = self.recorded.get(&entry.request.id);
        let original = recorded.cloned().unwrap_or_else(|| Original::of(&entry.request));
        let holds = |id: &RequestId| self.holds.get(id);
        let totals = |id: &RequestId| self.totals.get(id);
        let balances = refund_balances(Some(&original), &original.refundable(None), holds, totals);
        let of_line = |line: &'a EntryLine<'_>| {
            let step = u8::try_from(line.step).ok()?;
            let total = self.totals.get(&entry.request.id).filter(|_| line.kind == LineKind::Draw);
            let sources = total.map(|total| sources(total, line, lines));
            let balance = match line.hold.filter(|_| line.kind == LineKind::Hold) {
                None if line.kind == LineKind::Draw && recorded.is_none() => {
                    let drawn = Refundable::Drawn { from: sources.as_ref()?, to: &line.to, memo: "" };
                    RefundBalance::of(Some(&original), &(step, drawn), holds, totals)?
                }
                Some(hold) => RefundBalance::of(Some(&original), &(step, Refundable::Hold(hold)), holds, totals)?,
                None => balances.get(&step)?.clone(),
            };
            let (paid, left) = balance.of_payer(&line.from)?;
            Some(PaidPart { from: &line.from, to: &line.to, paid, left })
        };
        lines
            .iter()
            .map(|line| of_line(line).unwrap_or(PaidPart { from: &line.from, to: &line.to, paid: 0, left: 0 }))
            .collect()
    }
}

/// The sources of the draw of `line` at the positions that `total` refers to. A restricted token's entry lacks the
/// sources that it may not see, so the lines are matched by amount, and the payee stands in for the others.
fn sources(total: &Returned, line: &EntryLine<'_>, lines: &[EntryLine<'_>]) -> Vec<Account> {
    let mut sources = vec![line.to.clone().into_owned(); SOURCES_MAX];
    let mut drawn = total.drawn.iter().filter(|drawn| usize::from(drawn.step) == line.step);
    for line in lines.iter().filter(|other| other.step == line.step) {
        let position = drawn.find(|drawn| drawn.amount == line.amount).map(|drawn| usize::from(drawn.source));
        if let Some(source) = position.and_then(|position| sources.get_mut(position)) {
            *source = line.from.clone().into_owned();
        }
    }
    sources
}

/// Whether [`sources`] could take a visible source for a hidden one that gave as much, and got another refund.
fn is_ambiguous(total: &Returned, lines: &[EntryLine<'_>]) -> bool {
    lines.iter().filter(|line| line.kind == LineKind::Draw).any(|line| {
        let shares = || total.drawn.iter().filter(|drawn| usize::from(drawn.step) == line.step);
        let whole = shares().map(|drawn| drawn.amount.amount.get()).sum();
        let visible = lines.iter().filter(|other| other.step == line.step && other.amount == line.amount);
        (1..whole).contains(&total.of(Some(line.step), whole))
            && shares().filter(|drawn| drawn.amount == line.amount).count() > visible.count()
    })
}
