//! Amounts as people read and type them: with grouped digits.

use std::borrow::Cow;

use raftbank_client::ledger::{Asset, Balance, Money};

/// The dinar has three.
const DECIMALS_KEPT_MAX: usize = 3;

/// A number such as `-1,250.00`.
pub fn number(asset: Asset, units: Balance) -> String {
    grouped(&asset.show(units))
}

/// The same with `+` before money that comes in.
pub fn change(asset: Asset, units: Balance) -> String {
    format!("{}{}", if units > 0 { "+" } else { "" }, number(asset, units))
}

/// A number with its currency, if the ledger has any.
pub fn balance(asset: Asset, units: Balance) -> String {
    format!("{} {}", number(asset, units), asset.code()).trim_end().to_owned()
}

/// An account's available amount.
pub fn available(asset: Asset, limit: Option<Balance>) -> String {
    limit.map_or_else(|| "unlimited".to_owned(), |units| balance(asset, units))
}

/// An amount with its currency.
pub fn money(money: Money) -> String {
    balance(money.asset, money.into())
}

/// Puts a comma between the thousands of a decimal number. With more decimals than any currency has, whole cents get
/// two, and other amounts keep all, so that they line up. Any other text, such as `unlimited`, stays as it is.
pub fn grouped(number: &str) -> String {
    let Some(point) = number.find('.').filter(|point| number.len() - point - 1 > DECIMALS_KEPT_MAX) else {
        return with_commas(number);
    };
    let (cents, rest) = number.split_at(point + ".00".len());
    with_commas(if rest.bytes().all(|digit| digit == b'0') { cents } else { number })
}

fn with_commas(number: &str) -> String {
    let (sign, rest) = number.split_at(usize::from(number.starts_with('-')));
    let (whole, fraction) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()));
    let mut text = sign.to_owned();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at) % 3 == 0 {
            text.push(',');
        }
        text.push(digit);
    }
    text + fraction
}

/// An amount that was copied from a page. `1,250` stays as it is: in much of the world, that comma is a decimal point.
pub fn ungrouped(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    let plain = text.replace(',', "");
    let is_unambiguous = text.contains('.') || text.matches(',').count() > 1;
    if is_unambiguous && with_commas(&plain) == text { plain.into() } else { text.into() }
}

#[cfg(test)]
mod tests {
    use super::{grouped, ungrouped};

    #[test]
    fn thousands_are_grouped() {
        for (plain, shown) in [
            ("0", "0"),
            ("-999.99", "-999.99"),
            ("1000", "1,000"),
            ("-123456.7890", "-123,456.7890"),
            ("1.500", "1.500"),
            ("20.000000", "20.00"),
            ("0.172607", "0.172607"),
            ("unlimited", "unlimited"),
        ] {
            assert_eq!(grouped(plain), shown);
        }
    }

    #[test]
    fn possible_decimal_comma_is_kept() {
        assert_eq!([ungrouped(" 1,250.00 "), ungrouped("1,250,000")], ["1250.00", "1250000"]);
        for text in ["1,5", "1,250", "1.250,00", "12,50.00", "1,,250"] {
            assert_eq!(ungrouped(text), text);
        }
    }
}
