//! The canonical JSON of an attestation.

use raftbank_ledger::{Asset, Attestation, Balance, Prefix, Total, Totals};
use serde_json::{Value, json};

use super::read::Fields;
use super::write::put_asset;
use crate::error::ProofError;

pub(super) fn put(object: &mut Value, Attestation { prefix, as_of, totals }: &Attestation) {
    object["prefix"] = json!(prefix.as_str());
    object["as_of"] = json!(as_of);
    object["totals"] = totals.rows().iter().map(total_json).collect();
}

fn total_json(Total { asset, accounts, positive, negative }: &Total) -> Value {
    let mut object =
        json!({ "accounts": accounts, "positive": asset.show(*positive), "negative": asset.show(*negative) });
    put_asset(&mut object, *asset);
    object
}

impl Fields<'_> {
    pub(super) fn attestation(&self) -> Result<Attestation, ProofError> {
        Ok(Attestation {
            prefix: Prefix::parse(self.text("prefix")?).map_err(|_| self.invalid("prefix"))?,
            as_of: self.number("as_of")?,
            totals: Totals::new(self.list("totals", Self::total)?).map_err(|_| self.invalid("totals"))?,
        })
    }

    fn total(&self) -> Result<Total, ProofError> {
        let asset = Asset::with_decimals_of(self.text("positive")?, self.code()?).map_err(|_| self.invalid("asset"))?;
        // A sum can exceed any amount.
        let sum = |field: &str| {
            let text = self.text(field)?;
            let units = text.replace('.', "").parse::<Balance>().ok();
            units.filter(|units| asset.show(*units) == text).ok_or_else(|| self.invalid(field))
        };
        Ok(Total { asset, accounts: self.number("accounts")?, positive: sum("positive")?, negative: sum("negative")? })
    }
}
