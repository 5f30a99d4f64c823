//! Numbers as people type them into a search, comparable with amounts of any asset.

use std::fmt;

use raftbank_api::{ApiError, BalanceRange, FailKind};
use raftbank_ledger::{Asset, Money};

const DECIMALS: u32 = Asset::DECIMALS_MAX as u32;

/// A non-negative number with up to [`Asset::DECIMALS_MAX`] decimals.
#[derive(Clone, Copy, Debug)]
pub struct Decimal {
    /// In units of the last possible decimal.
    value: u128,
    /// How many decimals were written.
    decimals: u8,
}

impl Decimal {
    /// What a text can mean, the likeliest first: `1500.5`, `1,500.50`, `1500,5` or `1.500,50`. Only a text such as
    /// `1,500` has two readings.
    pub fn readings(text: &str) -> impl Iterator<Item = Self> + use<> {
        let with_comma = text.contains(',').then(|| Self::read(text, ',', '.')).flatten();
        Self::read(text, '.', ',').into_iter().chain(with_comma)
    }

    /// Whether it spells this amount, with no more decimals than the asset has.
    pub fn spells(self, money: Money) -> bool {
        self.decimals <= money.asset.decimals() && self.value == Self::from(money).value
    }

    /// Whether it lies between the bounds, which are inclusive.
    pub fn is_between(self, min: Option<Self>, max: Option<Self>) -> bool {
        min.is_none_or(|min| min.value <= self.value) && max.is_none_or(|max| self.value <= max.value)
    }

    fn read(text: &str, point: char, separator: char) -> Option<Self> {
        let (whole, fraction) = text.split_once(point).map_or((text, None), |(whole, rest)| (whole, Some(rest)));
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        let (first, groups) = whole.split_once(separator).map_or((whole, None), |(first, rest)| (first, Some(rest)));
        let is_grouped = |groups: &str| {
            first.len() <= 3
                && !first.starts_with('0')
                && groups.split(separator).all(|group| group.len() == 3 && is_digits(group))
        };
        if !is_digits(first) || !groups.is_none_or(is_grouped) || !fraction.is_none_or(is_digits) {
            return None;
        }
        let fraction = fraction.unwrap_or_default();
        let decimals = u8::try_from(fraction.len()).ok().filter(|count| *count <= Asset::DECIMALS_MAX)?;
        let digits: u128 = (whole.replace(separator, "") + fraction).parse().ok()?;
        Some(Self { value: digits.checked_mul(10_u128.pow(DECIMALS - u32::from(decimals)))?, decimals })
    }
}

/// Reads the bounds of a list of accounts. Each may be negative.
///
/// # Errors
/// `bad_amount` if one is no number or has two readings, and `bad_range` if the lower one is the higher.
pub fn balance_range(min: Option<&str>, max: Option<&str>) -> Result<BalanceRange, ApiError> {
    let range = BalanceRange { min: min.map(balance_bound).transpose()?, max: max.map(balance_bound).transpose()? };
    if range.min.zip(range.max).is_some_and(|(min, max)| min > max) {
        return Err(ApiError::new(FailKind::Usage, "bad_range", "the minimum balance is above the maximum"));
    }
    Ok(range)
}

fn balance_bound(text: &str) -> Result<i128, ApiError> {
    let (sign, digits) = text.trim().strip_prefix('-').map_or((1, text.trim()), |digits| (-1, digits));
    let why = match Decimal::readings(digits).collect::<Vec<_>>()[..] {
        [only] => return Ok(sign * i128::try_from(only.value).unwrap_or(i128::MAX)),
        [one, other] => format!("the balance {text:?} could mean {one} or {other}; write one of those"),
        _ => format!("the balance {text:?} is not a number such as 5.00 or -20"),
    };
    Err(ApiError::new(FailKind::Usage, "bad_amount", why))
}

impl From<Money> for Decimal {
    fn from(Money { amount, asset }: Money) -> Self {
        let decimals = asset.decimals();
        Self { value: u128::from(amount.get()) * 10_u128.pow(DECIMALS - u32::from(decimals)), decimals }
    }
}

/// Formats as `1500.50`.
impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let one = 10_u128.pow(DECIMALS);
        let width = usize::from(self.decimals);
        let fraction = self.value % one / 10_u128.pow(DECIMALS - u32::from(self.decimals));
        write!(f, "{}", self.value / one)?;
        if width > 0 { write!(f, ".{fraction:0width$}") } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::{Decimal, balance_range};

    #[test]
    fn bounds_are_inclusive_in_every_asset() {
        let range = balance_range(Some("-0.5"), Some("5,00")).expect("two numbers");
        let included = [(-51, 2), (-50, 2), (500, 2), (501, 2), (5, 0), (6, 0), (i128::MIN, 0)];
        assert_eq!(
            included.map(|(units, decimals)| range.includes(units, decimals)),
            [false, true, true, false, true, false, false]
        );
        for (min, max, code) in [("", "1", "bad_amount"), ("1,500", "2000", "bad_amount"), ("2", "1", "bad_range")] {
            assert_eq!(balance_range(Some(min), Some(max)).map_err(|error| error.code), Err(code.to_owned()));
        }
    }

    #[test]
    fn reads_both_conventions_and_nothing_else() {
        let read = |text: &str| Decimal::readings(text).map(|number| number.to_string()).collect::<Vec<_>>().join(" ");
        for (text, readings) in [
            ("0", "0"),
            ("15.07", "15.07"),
            ("15,07", "15.07"),
            ("1,500.00", "1500.00"),
            ("1.500,00", "1500.00"),
            ("1,250,000", "1250000"),
            ("1,500", "1500 1.500"),
            ("0,500", "0.500"),
            ("1.500", "1.500"),
        ] {
            assert_eq!(read(text), readings, "{text}");
        }
        let too_large = "9".repeat(30);
        let too_fine = format!("0.{}", "1".repeat(19));
        for text in ["", "-1", "+1", "1.", ".5", "1,", "12,50.00", "1,,250", "1.2.3", "1e3", "٣", &too_large, &too_fine]
        {
            assert_eq!(read(text), "", "{text}");
        }
    }
}
