//! Parses decimal amounts. Their precision is that of an asset, which may have to be looked up.

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Account, AmountError, Asset, Assets, Money, Operation, Pending, RequestId, movements};

use crate::NodeClient;
use crate::input::names::usage_error;

/// Rejects text that is not an amount in any asset, without contacting a node.
///
/// # Errors
/// `bad_amount`.
pub fn check(text: &str) -> Result<(), ApiError> {
    let most_decimals = Asset::new("ANY", Asset::DECIMALS_MAX).expect("an asset");
    match (most_decimals.amount(text), Asset::NONE.amount(text)) {
        (Err(AmountError::TooLarge(..)), Err(error @ AmountError::TooLarge(..))) => {
            Err(usage_error("bad_amount", error))
        }
        (Ok(_) | Err(AmountError::TooLarge(..) | AmountError::Decimals { .. }), _) => Ok(()),
        (Err(error), _) => Err(usage_error("bad_amount", error)),
    }
}

/// Reads an amount of this asset. Zeros beyond its decimals are accepted: decimal arithmetic produces them.
///
/// # Errors
/// `bad_amount`.
pub fn read(text: &str, asset: Asset) -> Result<Money, ApiError> {
    asset
        .amount(without_extra_zeros(text, asset))
        .map(|amount| Money { amount, asset })
        .map_err(|error| usage_error("bad_amount", error))
}

/// Reads an overdraft limit.
///
/// # Errors
/// `bad_amount`.
pub fn overdraft(text: &str, asset: Asset) -> Result<u64, ApiError> {
    asset
        .overdraft(without_extra_zeros(text, asset))
        .map_err(|error| usage_error("bad_amount", format!("overdraft: {error}")))
}

/// Why a typed amount such as `3.000` is doubtful: the asset has fewer than three decimals, so its point may well
/// separate thousands. Amounts that programs send are not subject to this.
pub fn doubt(text: &str, asset: Asset) -> Option<String> {
    let (whole, fraction) = text.split_once('.')?;
    let may_be_grouped = (1..=3).contains(&whole.len()) && !whole.starts_with('0') && fraction.len() == 3;
    let money = read(text, asset).ok().filter(|_| may_be_grouped && asset.decimals() < 3)?;
    let (small, large) = (asset.show(money.into()), format!("{whole}{fraction}"));
    Some(format!("the amount {text} is ambiguous: write {small} or {large}"))
}

/// The ledger's own parser stays strict, because exports and proofs must have one spelling.
fn without_extra_zeros(text: &str, asset: Asset) -> &str {
    let Some((whole, fraction)) = text.split_once('.') else { return text };
    let Some((kept, extra)) = fraction.split_at_checked(asset.decimals().into()) else { return text };
    if extra.is_empty() || !whole.ends_with(|c: char| c.is_ascii_digit()) || extra.bytes().any(|byte| byte != b'0') {
        return text;
    }
    if kept.is_empty() { whole } else { &text[..text.len() - extra.len()] }
}

/// Checks the asset that the caller has stated, if any, against the one that its amount was read in.
///
/// # Errors
/// `wrong_asset`.
pub fn check_asset(stated: Option<&str>, asset: Asset) -> Result<(), ApiError> {
    let Some(stated) = stated.filter(|stated| *stated != asset.code()) else { return Ok(()) };
    let stated: String = stated.chars().take(40).collect();
    let actual = match asset.is_none() {
        true => "this ledger has no assets".to_owned(),
        false => format!("the amount would be in {asset}"),
    };
    Err(usage_error(
        "wrong_asset",
        format!("the request specifies asset {stated:?}, but {actual}; nothing was executed"),
    ))
}

/// The same for all money that an operation moves or holds. `hold` is the hold that it posts.
///
/// # Errors
/// `wrong_asset`.
pub fn check_assets(stated: Option<&str>, operation: &Operation, hold: Option<&Pending>) -> Result<(), ApiError> {
    if stated.is_none() {
        return Ok(());
    }
    if let Operation::Pending { amount, .. } = operation {
        return check_asset(stated, amount.asset);
    }
    let mut checked = Ok(());
    movements(operation, hold, |moved| {
        if checked.is_ok() {
            checked = check_asset(stated, moved.amount.asset);
        }
    });
    checked
}

/// The only asset of a ledger, or whole units if it has none.
pub fn only(assets: &Assets) -> Option<Asset> {
    let mut all = assets.iter();
    match (all.next(), all.next()) {
        (None, _) => Some(Asset::NONE),
        (only, None) => only,
        _ => None,
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Reads an amount in the asset of `account`, or of `other` if that does not exist.
    pub async fn amount(&self, text: &str, account: &Account, other: Option<&Account>) -> Result<Money, ApiError> {
        check(text)?;
        read(text, self.asset_of(account, other).await?)
    }

    /// The asset of the first of these accounts that exists.
    pub async fn asset_of(&self, account: &Account, other: Option<&Account>) -> Result<Asset, ApiError> {
        let accounts: Vec<&Account> = [account].into_iter().chain(other).collect();
        let (mut assets, mut found) = self.assets(&accounts).await?;
        if assets != Assets::default() && found.iter().all(Option::is_none) {
            // A node that is behind may lack the account and its asset, and the wrong asset would be refused for good.
            self.catch_up().await?;
            (assets, found) = self.assets(&accounts).await?;
        }
        match found.into_iter().flatten().next().or_else(|| only(&assets)) {
            Some(asset) => Ok(asset),
            // This yields the node's own error for an unknown account.
            None => Ok(self.balance(account.as_str(), false).await?.state.asset),
        }
    }

    /// The asset to open an account with: the one with this code, else that of the closed account, else the only one.
    pub async fn asset_to_open(&self, account: &Account, code: Option<&str>) -> Result<Asset, ApiError> {
        let (mut assets, mut found) = self.assets(&[account]).await?;
        if assets != Assets::default() && code.is_some_and(|code| assets.get(code).is_none()) {
            // Only a node that has caught up can say that there is no such asset.
            self.catch_up().await?;
            (assets, found) = self.assets(&[account]).await?;
        }
        let codes = || assets.iter().map(|asset| asset.to_string()).collect::<Vec<_>>().join(", ");
        match code {
            Some(code) => assets.get(code).ok_or_else(|| match codes() {
                codes if codes.is_empty() => {
                    usage_error("no_assets", "this ledger has no assets; amounts are whole units")
                }
                codes => usage_error("unknown_asset", format!("unknown asset {code:?}; the ledger has {codes}")),
            }),
            None => found.pop().flatten().or_else(|| only(&assets)).ok_or_else(|| {
                usage_error("asset_missing", format!("the ledger has several assets; specify one of: {}", codes()))
            }),
        }
    }

    /// Reads an amount in the asset of a hold.
    pub async fn amount_held(&self, text: &str, pending: &RequestId) -> Result<Money, ApiError> {
        check(text)?;
        read(text, self.asset_held(pending).await?)
    }

    /// The asset of a hold.
    pub async fn asset_held(&self, pending: &RequestId) -> Result<Asset, ApiError> {
        let (assets, _) = self.assets(&[]).await?;
        if assets == Assets::default() {
            return Ok(Asset::NONE);
        }
        let held = async || Ok::<_, ApiError>(self.held_by_id(vec![pending.to_string()]).await?.rows.pop());
        let mut found = held().await?;
        if found.is_none() {
            // Only a node that has caught up can say that there is none.
            self.catch_up().await?;
            found = held().await?;
        }
        let unknown = || ApiError::new(FailKind::Refused, "unknown_pending", "no hold has this id");
        found.map(|(_, hold)| hold.amount.asset).or_else(|| only(&assets)).ok_or_else(unknown)
    }
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::Asset;

    use super::{check, doubt, overdraft, read};

    #[test]
    fn a_point_before_exactly_three_digits_is_doubtful() {
        let [eur, kwd] = [("EUR", 2), ("KWD", 3)].map(|(code, decimals)| Asset::new(code, decimals).expect("an asset"));
        assert_eq!(doubt("1.250", eur).as_deref(), Some("the amount 1.250 is ambiguous: write 1.25 or 1250"));
        assert!(doubt("999.000", Asset::NONE).is_some_and(|why| why.ends_with("write 999 or 999000")));
        for text in ["3", "3.00", "1.9900", "0.500", "1250.000", "1.234", "a.000", "unlimited"] {
            assert_eq!(doubt(text, eur), None, "{text}");
        }
        assert_eq!(doubt("3.000", kwd), None);
    }

    #[test]
    fn trailing_zeros_change_nothing_and_no_other_digit_is_dropped() {
        let eur = Asset::new("EUR", 2).expect("an asset");
        let units = |text, asset| read(text, asset).ok().map(|money| money.amount.get());
        let many = format!("1.5{}", "0".repeat(40));
        for (text, cents) in [("1.9900", 199), ("10.000", 1_000), ("0.010", 1), ("100", 10_000), (&many, 150)] {
            assert_eq!((units(text, eur), check(text)), (Some(cents), Ok(())), "{text}");
        }
        assert_eq!([units("100.00", Asset::NONE), units("100", Asset::NONE)], [Some(100); 2]);
        for text in ["1.9901", "1.0050", "0.000", "1.", ".000", "1.00.0", "1.000.000", "1.ä00", "1.0ä0", "-1.000"] {
            assert_eq!([units(text, eur), units(text, Asset::NONE)], [None; 2], "{text}");
        }
        assert_eq!([overdraft("5.000", eur), overdraft("0.000", eur)], [Ok(500), Ok(0)]);
        assert!(overdraft("unlimited.0", Asset::NONE).is_err());
    }

    #[test]
    fn amount_that_fits_no_asset_is_rejected() {
        for text in ["", "0", "0.00", "-5", "abc", "1,5", "9223372036854775808", "1e3"] {
            assert!(check(text).is_err(), "{text}");
        }
        for text in ["1", "12.50", "12.505", "9223372036854775807", "0.000000000000000001"] {
            assert!(check(text).is_ok(), "{text}");
        }
    }
}
