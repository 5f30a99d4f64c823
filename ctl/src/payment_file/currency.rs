//! Currency codes and symbols in a file.

use raftbank_ledger::Asset;

/// ISO 4217, and common crypto assets. The ledger's own assets are recognised whether or not they are listed.
const CODES: &str = "\
AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BHD BIF BMD BND BOB BRL BSD BTN BWP BYN BZD CAD CDF CHF CLP CNY \
COP CRC CUP CVE CZK DJF DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GNF GTQ GYD HKD HNL HTG HUF IDR ILS INR \
IQD IRR ISK JMD JOD JPY KES KGS KHR KMF KPW KRW KWD KYD KZT LAK LBP LKR LRD LSL LYD MAD MDL MGA MKD MMK MNT MOP MRU MUR \
MVR MWK MXN MYR MZN NAD NGN NIO NOK NPR NZD OMR PAB PEN PGK PHP PKR PLN PYG QAR RON RSD RUB RWF SAR SBD SCR SDG SEK SGD \
SHP SLE SOS SRD SSP STN SVC SYP SZL THB TJS TMT TND TOP TRY TTD TWD TZS UAH UGX USD UYU UZS VES VND VUV WST XAF XAG XAU \
XCD XCG XOF XPF YER ZAR ZMW ZWG BTC ETH USDC USDT";
/// Recognised in lower case too. Many other codes are then words or names: `all`, `bob`, `cup`.
const MAJOR: [&str; 8] = ["USD", "EUR", "GBP", "JPY", "CHF", "CAD", "AUD", "CNY"];

const SYMBOLS: [(&str, &[&str]); 5] = [
    ("€", &["EUR"]),
    ("£", &["GBP"]),
    ("$", &["USD", "CAD", "AUD", "NZD", "SGD", "HKD", "MXN"]),
    ("¥", &["JPY", "CNY"]),
    ("₹", &["INR"]),
];

/// Codes that are also words, names or initials.
const WORDS: [&str; 16] =
    ["ALL", "AMD", "BAM", "BOB", "COP", "CUP", "DOP", "GEL", "MAD", "MOP", "PEN", "PHP", "RON", "SOS", "TOP", "TRY"];
/// Names that people write after an amount instead of a code, in lower case.
const NAMES: &str = "\
euro|euros|dollar|dollars|us dollars|fr|sfr|francs|franken|kr|kroner|kronor|sek|nok|dkk|zł|zl|pln|kč|czk|huf|lei|лв|\
руб|грн|tl|rs|inr|rupees|pesos|reais|yen|yuan|円|元|원";

/// A currency in any spelling, including those that name no asset exactly: `kr`, `US$`, `₺`.
pub fn is_unit(text: &str) -> bool {
    let is_sign = |c: char| matches!(c, '$' | '¢'..='¥' | '฿' | '\u{20a0}'..='\u{20cf}');
    let lower = text.to_lowercase();
    is_currency(text)
        || NAMES.split('|').any(|name| name == lower)
        || (text.chars().count() <= 3 && text.contains(is_sign))
}

pub fn is_also_a_word(code: &str) -> bool {
    WORDS.contains(&code)
}

/// A well-known code or symbol.
pub fn is_currency(text: &str) -> bool {
    let is_code = text.len() >= 3 && text.bytes().all(|byte| byte.is_ascii_uppercase());
    (is_code && CODES.split(' ').any(|code| code == text))
        || MAJOR.iter().any(|code| code.eq_ignore_ascii_case(text))
        || SYMBOLS.iter().any(|(symbol, _)| *symbol == text)
}

/// Whether a code or symbol stands for this asset.
pub fn denotes(text: &str, asset: Asset) -> bool {
    text.eq_ignore_ascii_case(asset.code())
        || SYMBOLS.iter().any(|(symbol, codes)| *symbol == text && codes.contains(&asset.code()))
}
