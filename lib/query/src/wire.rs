//! Converts the fields of reports to and from their wire form. The node and the client both use this module.

use raftbank_api::{AssetRow, MovementRow};
use raftbank_ledger::{Account, Asset, Day, DecodeError, Metadata};

use crate::Moved;

pub(crate) fn invalid<E: ToString>(field: &'static str) -> impl Fn(E) -> DecodeError {
    move |why| DecodeError::Field { field, why: why.to_string() }
}

pub(crate) fn asset_row(asset: Asset) -> AssetRow {
    (asset.code().to_owned(), asset.decimals())
}

/// Parses an asset.
///
/// # Errors
/// Its code or number of decimals is invalid.
pub fn asset((code, decimals): &AssetRow) -> Result<Asset, DecodeError> {
    if code.is_empty() { Ok(Asset::NONE) } else { Asset::new(code, *decimals).map_err(invalid("asset")) }
}

/// Parses an account's name.
///
/// # Errors
/// The name is invalid.
pub fn account(name: &str) -> Result<Account, DecodeError> {
    Account::parse(name).map_err(invalid("account"))
}

/// Parses a day.
///
/// # Errors
/// The number is not `YYYYMMDD`.
pub fn day(number: u32) -> Result<Day, DecodeError> {
    Day::of_number(number).ok_or(number).map_err(invalid("date"))
}

pub(crate) fn pairs(metadata: &Metadata) -> Vec<(String, String)> {
    metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

impl From<&Moved> for MovementRow {
    fn from(moved: &Moved) -> Self {
        Self { height: moved.height, index: moved.index, time_ms: moved.time_ms, entry: moved.entry.encode() }
    }
}
