//! Amounts as spreadsheets write them: `1,234.50`, `1.234,50`, `1 234,50 €`.

use raftbank_client::money;
use raftbank_ledger::Asset;

use super::options::{DecimalMark, name};
use super::{currency, quoted};
use crate::failure::Failure;

/// Group separators that are never a decimal mark: spaces and apostrophes.
const SPACERS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '\u{2019}'];

pub const MARKS: [DecimalMark; 2] = [DecimalMark::Point, DecimalMark::Comma];

/// Splits a cell into the number and the code or symbol before or after it.
pub fn split_unit(text: &str) -> (&str, &str) {
    let is_other = |c: char| !c.is_ascii_digit();
    let tail = text.trim_start_matches(is_other);
    let head = text.trim_end_matches(is_other);
    let (number, unit) = if tail.len() < text.len() {
        (tail, text[..text.len() - tail.len()].trim())
    } else {
        (head, text[head.len()..].trim())
    };
    let is_unit = !unit.is_empty() && (currency::is_currency(unit) || Asset::new(unit, 0).is_ok());
    if is_unit { (number, unit) } else { (text, "") }
}

/// The number with a decimal point and without grouping, if it is well-formed with this decimal mark.
pub fn plain(number: &str, mark: DecimalMark) -> Option<String> {
    let (decimal, group) = match mark {
        DecimalMark::Point => ('.', ','),
        DecimalMark::Comma => (',', '.'),
    };
    let (whole, fraction) = number.split_once(decimal).map_or((number, None), |(whole, rest)| (whole, Some(rest)));
    let mut plain = match whole.chars().find(|c| *c == group || SPACERS.contains(c)) {
        Some(separator) => ungrouped(whole, separator)?,
        None => whole.to_owned(),
    };
    if !is_digits(&plain) || !fraction.is_none_or(is_digits) {
        return None;
    }
    if let Some(fraction) = fraction {
        plain.push('.');
        plain += fraction;
    }
    Some(plain)
}

/// Groups have three digits; in India all but the last have two (`12,34,567`).
fn ungrouped(whole: &str, separator: char) -> Option<String> {
    let groups: Vec<&str> = whole.split(separator).collect();
    let [first, middle @ .., last] = &groups[..] else { return None };
    let has_size = |size| (1..=size).contains(&first.len()) && middle.iter().all(|group| group.len() == size);
    let is_regular = has_size(3) || (separator == ',' && has_size(2));
    (is_regular && last.len() == 3 && !first.starts_with('0')).then(|| groups.concat())
}

pub fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The cell is an amount with one decimal mark or the other.
pub fn is_number(text: &str) -> bool {
    MARKS.into_iter().any(|mark| plain(split_unit(text).0, mark).is_some())
}

/// Returns the decimal mark that this cell implies, if it can be read with only one.
pub fn proves(text: &str) -> Option<DecimalMark> {
    let (number, _) = split_unit(text);
    match (plain(number, DecimalMark::Point), plain(number, DecimalMark::Comma)) {
        (Some(_), None) => Some(DecimalMark::Point),
        (None, Some(_)) => Some(DecimalMark::Comma),
        _ => None,
    }
}

pub fn has_exponent(text: &str) -> bool {
    text.contains(['e', 'E']) && text.replace(',', ".").parse::<f64>().is_ok()
}

/// The cell is an amount with a minus sign on either side, or in an accountant's parentheses.
fn is_negative(text: &str) -> bool {
    let signs = ['-', '\u{2212}', '\u{2013}'];
    let is_dash_for_cents =
        signs.iter().any(|sign| [".", ","].iter().any(|mark| text.contains(&format!("{mark}{sign}"))));
    let unsigned = if text.contains('(') && text.contains(')') {
        text.replacen(['(', ')'], "", 2)
    } else {
        text.replacen(signs, "", 1)
    };
    let is_inside = text.split(signs).filter(|part| part.contains(|c: char| c.is_ascii_digit())).count() > 1;
    unsigned != text && !is_inside && !is_dash_for_cents && is_number(unsigned.trim())
}

/// Returns the error for a cell that is not an amount.
pub fn malformed(text: &str, mark: Option<DecimalMark>) -> Failure {
    let message = match (mark, money::check(text)) {
        _ if is_negative(text) => format!(
            "the amount must be positive, but {} is negative; swap the accounts to move money the other way",
            quoted(text)
        ),
        _ if has_exponent(text) => {
            let message = format!("the amount {} has an exponent, so digits may have been rounded away", quoted(text));
            return Failure::usage("bad_amount", message).hint("format the column as a number, and save it again");
        }
        (Some(mark), _) if is_number(text) => {
            format!("{} is not an amount with a decimal {}", quoted(text), name(mark))
        }
        (_, Err(error)) => return error.into(),
        (_, Ok(())) => format!("{} is not an amount", quoted(text)),
    };
    Failure::usage("bad_amount", message)
}

/// Whether the cell is a number such as `1,250` or `1.250`, whose mark may be a decimal mark or a group separator.
pub fn is_ambiguous(text: &str) -> bool {
    let (number, _) = split_unit(text);
    number.contains(['.', ',']) && MARKS.iter().all(|mark| plain(number, *mark).is_some())
}

/// Reads an ambiguous number that no other amount settles. `has_groups`: the file has a number such as `1,250` beside
/// commas or `1.250` beside semicolons, which is no amount of yen unless its mark separates thousands.
pub fn settle(number: &str, delimiter: char, has_groups: bool, asset: Asset) -> Result<String, Failure> {
    let [point, comma] = MARKS.map(|mark| plain(number, mark).unwrap_or_default());
    // The ledger's own notation.
    if delimiter == ',' && number.contains('.') && asset.decimals() >= 3 {
        return Ok(point);
    }
    if has_groups && asset.decimals() == 0 && is_usual_grouping(number, delimiter) {
        return Ok(number.replace(['.', ','], ""));
    }
    for (fraction, whole, mark) in [(&point, &comma, "comma"), (&comma, &point, "point")] {
        if money::read(fraction, asset).is_err() && money::read(whole, asset).is_ok() {
            let message =
                format!("the amount {number} has too many decimals, and no other row shows that it is {whole}");
            let hint = format!("round it; for {whole}: --decimal-mark {mark}");
            return Err(Failure::usage("bad_amount", message).hint(hint));
        }
    }
    let message = format!("the amount {number} can be {point} or {comma}, and no other row shows the decimal mark");
    let hint = format!("for {point}: --decimal-mark point; for {comma}: --decimal-mark comma");
    Err(Failure::usage("bad_amount", message).hint(hint))
}

/// Whether the mark in an ambiguous number is the usual group separator of files with this delimiter.
pub fn is_usual_grouping(number: &str, delimiter: char) -> bool {
    delimiter == if number.contains('.') { ';' } else { ',' }
}
