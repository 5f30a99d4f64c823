//! `--dry-run`: the rows as they were understood, and the totals.

use raftbank_ledger::{Money, RequestId};
use serde_json::{Map, Value, json};

use super::{Priced, Row};
use crate::output::Out;

/// `is_recorded`: the ledger already has this row under its id.
pub fn print_row(out: Out, row: &Row, amount: Money, is_recorded: bool) {
    let Row { line, from, to, memo, .. } = row;
    let id = row.id.as_ref().map(RequestId::as_str);
    let date = row.date.map(|day| day.to_string());
    let object = json!({
        "line": line, "id": id, "from": from, "to": to, "amount": amount.number(),
        "asset": (!amount.asset.is_none()).then(|| amount.asset.to_string()),
        "memo": memo, "date": date, "recorded": is_recorded,
    });
    out.result(object, || {
        let parts = [
            Some(format!("{line:>6}")),
            id.map(str::to_owned),
            Some(format!("{from} -> {to}  {amount}")),
            date.clone(),
            (!memo.is_empty()).then(|| format!("{memo:?}")),
            is_recorded.then(|| "(already recorded, as paid or as refused)".to_owned()),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("  ")
    });
}

pub fn print_totals(out: Out, priced: &Priced) {
    if out.is_json() {
        let total = |(asset, sum): (&raftbank_ledger::Asset, &_)| (asset.to_string(), json!(asset.show(*sum)));
        let totals: Map<String, Value> = priced.totals.iter().map(total).collect();
        return out.result(json!({ "dry_run": true, "transfers": priced.transfers, "totals": totals }), String::new);
    }
    out.tell(&match priced.transfers {
        0 => "dry run: no transfers".to_owned(),
        1 => format!("dry run: 1 transfer of {}; nothing was executed", priced.totals_text()),
        count => format!("dry run: {count} transfers of {} in all; nothing was executed", priced.totals_text()),
    });
}
