//! The fields of an event about a hold on several accounts, which depend on the accounts that its reader may see.

use raftbank_client::bodies::HoldBody;
use raftbank_client::ledger::{Account, Asset, Balance, EntryLine, LineKind, Pending, RequestId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::body::EventBody;

/// One account's share of an event's amount.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct ShareBody {
    /// The debited account.
    pub account: String,
    /// Its share, which can be 0.
    pub amount: String,
}

/// What an event did to each payer of its hold.
#[derive(Debug)]
pub(super) struct HoldShares {
    id: RequestId,
    /// For the events that place or end the hold, as it was then. Otherwise only its accounts and asset count.
    hold: Pending,
    /// In minor units, in the order of the payers. Empty for an event that states no amount.
    units: Vec<u64>,
}

impl HoldShares {
    /// `None` for an ordinary hold. `lines` are those of the step, if the event states an amount.
    pub fn of(id: &RequestId, hold: &Pending, lines: &[EntryLine<'_>]) -> Option<Box<Self>> {
        if !hold.from.are_several() {
            return None;
        }
        let share = |payer: &Account| {
            lines
                .iter()
                .find(|line| line.kind != LineKind::Void && *line.from == *payer)
                .map_or(0, |line| line.amount.amount.get())
        };
        let units = if lines.is_empty() { Vec::new() } else { hold.from.iter().map(share).collect() };
        Some(Box::new(Self { id: id.clone(), hold: hold.clone(), units }))
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(self.hold.from.several()) + size_of_val(&self.units[..])
    }

    /// Sets the payers, the amount and the hold of an event, for a reader who `sees` these accounts.
    pub fn fill_in(&self, body: &mut EventBody, sees: impl Fn(&Account) -> bool) {
        let Self { id, hold, units } = self;
        if body.hold.is_some() {
            body.hold = hold.visible_to(&sees).map(|visible| HoldBody::new(id, &visible));
        }
        if units.is_empty() {
            return;
        }
        let is_shown = |(payer, units): &(&Account, &u64)| sees(payer) || sees(&hold.to) && **units > 0;
        let shown: Vec<_> = hold.from.iter().zip(units).filter(is_shown).collect();
        let sum: Balance = shown.iter().map(|(_, units)| Balance::from(**units)).sum();
        let asset: Asset = hold.amount.asset;
        let fields = &mut body.entry.operation;
        match fields.verb.as_str() {
            // Other accounts have paid for the capture, and this reader's part was released.
            "post" if sum == 0 => {
                fields.verb = "void".to_owned();
                (fields.amount, fields.asset, fields.memo) = Default::default();
            }
            "post" => fields.amount = fields.amount.take().map(|_| asset.show(sum)),
            _ => {
                fields.from = shown.first().map(|(payer, _)| payer.to_string());
                fields.to = Some(hold.to.to_string());
                fields.amount = Some(asset.show(sum));
                fields.asset = (!asset.is_none()).then(|| asset.to_string());
            }
        }
        let share = |(payer, units): &(&Account, &u64)| ShareBody {
            account: payer.to_string(),
            amount: asset.show((**units).into()),
        };
        body.sources = (shown.len() > 1).then(|| shown.iter().map(share).collect());
    }
}
