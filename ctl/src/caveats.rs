//! What a user should know about the ledger's assets and time zone. It goes to standard error, because
//! scripts parse the results.

use raftbank_ledger::{Asset, BALANCE_MAX};
use raftbank_os::zone::utc_offset_s;

use crate::output::note;

/// With more decimals, no account can hold a billion.
const AMPLE_DECIMALS_MAX: u8 = 9;

/// Prints the caveats of a new ledger's assets and zone.
pub fn warn_about_ledger(assets: &[Asset], zone: Option<&str>) {
    for asset in assets {
        warn_about_asset(*asset);
    }
    if let Some(zone) = zone {
        warn_about_zone(zone);
    }
}

/// States an asset's largest balance, with a warning if that is small.
pub fn warn_about_asset(asset: Asset) {
    let largest = format!("an account can hold at most {}", asset.tell(BALANCE_MAX));
    match asset.decimals() {
        ..=AMPLE_DECIMALS_MAX => note(&largest),
        decimals => note(&format!(
            "warning: with {decimals} decimals, {largest}, and decimals cannot be changed; for larger balances, create \
             an asset with fewer decimals"
        )),
    }
}

/// Warns of a zone such as `Etc/GMT+9`, whose sign IANA defines as POSIX does: positive to the west.
pub fn warn_about_zone(zone: &str) {
    if !zone.starts_with("Etc/GMT") {
        return;
    }
    let hours = utc_offset_s(zone, 0).unwrap_or(0) / 3_600;
    if hours == 0 {
        return;
    }
    let side = if hours < 0 { "behind" } else { "ahead of" };
    note(&format!(
        "warning: {zone} is UTC{hours:+03}:00, {side} UTC, because the sign in such names is inverted; prefer the name \
         of a place, such as Asia/Tokyo"
    ));
}
