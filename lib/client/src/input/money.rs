//! Parses decimal amounts. Their precision is that of an asset, which may have to be looked up.

use raftbank_api::ApiError;
use raftbank_ledger::{Account, AmountError, Asset, Assets, Money};

use crate::input::json::Amount;
use crate::input::names::usage_error;
use crate::input::steps::NewStep;
use crate::{Draft, Form, NodeClient};

/// Rejects text that is not an amount in any asset, without contacting a node.
///
/// # Errors
/// `bad_amount`.
pub fn check(text: &str) -> Result<(), ApiError> {
    let most_decimals = Asset::new("ANY", Asset::DECIMALS_MAX).expect("an asset");
    // The asset is not known yet, so an amount is too large only if it also overflows as whole units.
    match (most_decimals.amount(text), Asset::NONE.amount(text)) {
        (Err(AmountError::TooLarge(..)), Err(AmountError::TooLarge(shown, _))) => {
            Err(usage_error("bad_amount", format!("{shown} is too large for any asset")))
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
    if !may_be_grouped || asset.decimals() >= 3 {
        return None;
    }
    let money = read(text, asset).ok()?;
    let small = asset.show(money.into());
    let large = format!("{whole}{fraction}");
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
    let actual = if asset.is_none() {
        "this ledger has no assets".to_owned()
    } else {
        format!("the amount would be in {asset}")
    };
    Err(usage_error(
        "wrong_asset",
        format!("the request specifies asset {stated:?}, but {actual}; nothing was executed"),
    ))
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
        self.asset_of_step(NewStep::transfer(
            account.as_str(),
            other.unwrap_or(account).as_str(),
            one(),
            None,
            String::new(),
        ))
        .await
    }

    /// The asset to open an account with: the one with this code, else that of the closed account, else the only one.
    pub async fn asset_to_open(&self, account: &Account, code: Option<&str>) -> Result<Asset, ApiError> {
        self.asset_of_step(NewStep::Open {
            account: account.to_string(),
            asset: code.map(str::to_owned),
            overdraft: None,
        })
        .await
    }

    /// The asset in which a step's amount would be read.
    async fn asset_of_step(&self, step: NewStep) -> Result<Asset, ApiError> {
        let built = self.build(Draft { needs_holds: false, ..Draft::new(&[step], Form::Single) }).await;
        Ok(built.map_err(|failed| failed.error)?.asset.expect("the step has an amount"))
    }
}

/// An amount that is valid in every asset.
fn one() -> Amount {
    Amount::Text("1".to_owned())
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::Asset;

    use super::{check, doubt, overdraft, read};

    #[test]
    fn no_maximum_is_named_before_the_asset_is_known() {
        let error = check("99999999999999999999999").expect_err("too large");
        assert_eq!(error.message, "99999999999999999999999 is too large for any asset");
    }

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
