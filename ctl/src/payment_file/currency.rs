//! Currency codes and symbols in a file.

use raftbank_ledger::Asset;

use super::heading::is_among;

/// ISO 4217, and common crypto assets. The ledger's own assets are recognised whether or not they are listed.
const CODES: &str = "\
AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BHD BIF BMD BND BOB BRL BSD BTN BWP BYN BZD CAD CDF CHF CLP \
CNY COP CRC CUP CVE CZK DJF DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GNF GTQ GYD HKD HNL HTG HUF IDR \
ILS INR IQD IRR ISK JMD JOD JPY KES KGS KHR KMF KPW KRW KWD KYD KZT LAK LBP LKR LRD LSL LYD MAD MDL MGA MKD MMK MNT \
MOP MRU MUR MVR MWK MXN MYR MZN NAD NGN NIO NOK NPR NZD OMR PAB PEN PGK PHP PKR PLN PYG QAR RON RSD RUB RWF SAR SBD \
SCR SDG SEK SGD SHP SLE SOS SRD SSP STN SVC SYP SZL THB TJS TMT TND TOP TRY TTD TWD TZS UAH UGX USD UYU UZS VES VND \
VUV WST XAF XAG XAU XCD XCG XOF XPF YER ZAR ZMW ZWG BTC ETH USDC USDT";
/// Recognised in lower case too. Many other codes are then words or names: `all`, `bob`, `cup`.
const MAJOR: [&str; 8] = ["USD", "EUR", "GBP", "JPY", "CHF", "CAD", "AUD", "CNY"];
/// Codes that are also words, names or initials.
const WORDS: &str = "ALL|AMD|BAM|BOB|COP|CUP|DOP|GEL|MAD|MOP|PEN|PHP|RON|SOS|TOP|TRY";
/// Symbols and names, with the codes that each may stand for. An amount in cents is in none.
const SYMBOLS: [(&str, &str); 7] = [
    ("€|euros", "EUR"),
    ("£|pounds", "GBP"),
    ("$|dollars", "USD|CAD|AUD|NZD|SGD|HKD|MXN"),
    ("¥", "JPY|CNY"),
    ("₹", "INR"),
    ("francs", "CHF"),
    ("cents", ""),
];

/// The last currency that a title or a heading names: `USD payments`, `Amounts in dollars`, `Total (€)`.
pub fn mentioned(text: &str) -> Option<&str> {
    text.rsplit(|c: char| c.is_whitespace() || ",;|:._/\"()[]".contains(c))
        .find(|word| is_currency(word) && !is_among(word, WORDS))
}

/// A well-known code, symbol or name.
pub fn is_currency(text: &str) -> bool {
    let is_code = text.len() >= 3 && text.bytes().all(|byte| byte.is_ascii_uppercase());
    (is_code && CODES.split(' ').any(|code| code == text))
        || MAJOR.iter().any(|code| code.eq_ignore_ascii_case(text))
        || codes_of(text).is_some()
}

/// Whether a code, symbol or name stands for this asset.
pub fn denotes(text: &str, asset: Asset) -> bool {
    text.eq_ignore_ascii_case(asset.code())
        || (!asset.is_none() && codes_of(text).is_some_and(|codes| is_among(asset.code(), codes)))
}

fn codes_of(symbol: &str) -> Option<&'static str> {
    let found = SYMBOLS.iter().find(|(names, _)| names.split('|').any(|name| name.eq_ignore_ascii_case(symbol)));
    found.map(|(_, codes)| *codes)
}
