//! Currency codes and symbols in a file.

use raftbank_ledger::Asset;

use super::heading::{is_among, mentions, words};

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
euro|euros|dollar|dollars|us dollar|us dollars|fr|sfr|francs|franken|kr|kroner|kronor|sek|nok|dkk|zł|zl|\
pln|kč|czk|huf|lei|лв|руб|грн|tl|rs|inr|rupees|pesos|reais|yen|yuan|円|元|원";

/// For each of the most used currencies: its code, its ISO 4217 number, and the words of its names in the singular.
const SPELLINGS: &str = "\
EUR|978|евро USD|840|us|us$|dollar|dólar GBP|826|pound|sterling|pfund JPY|392|yen|円 CHF|756|swiss|fr|sfr|franc|franken \
CAD|124|canadian|c$|ca$|dollar AUD|036|australian|a$|au$|dollar CNY|156|yuan|renminbi|rmb|元 INR|356|rs|rupee \
SEK|752|swedish|kr|krona|kronor NOK|578|norwegian|kr|krone|kroner DKK|208|danish|kr|krone|kroner \
PLN|985|zł|zl|złoty|zloty CZK|203|kč|koruna BRL|986|r$|real|reais MXN|484|mx$|peso";

/// Whether a currency in any spelling is this asset. `None` if that takes the asset's names, and they are not known.
pub fn agrees(text: &str, asset: Asset) -> Option<bool> {
    let text = text.to_lowercase();
    let words = || text.split([' ', '-', '_', '.', ',', '/', '(', ')']);
    let spells = |word: &str, names| is_among(word, names) || is_among(word.trim_end_matches('s'), names);
    let own = SPELLINGS.split(' ').find(|names| is_among(asset.code(), names));
    let is_own = |word: &str| {
        let upper = word.to_uppercase();
        denotes(word, asset)
            || (upper.starts_with(asset.code()) && !is_currency(&upper))
            || own.is_some_and(|names| spells(word, names))
    };
    let is_known = |word: &str| {
        is_currency(&word.to_uppercase()) || (own.is_some() && SPELLINGS.split(' ').any(|names| spells(word, names)))
    };
    let has_own = words().any(is_own);
    let has_other = words().any(|word| !is_own(word) && is_known(word));
    (has_own || has_other || own.is_some()).then_some(has_own && !has_other)
}

/// The currencies that prose names: `USD payments`, `in US dollars`, `Currency: CAD`, but not `Training in CAD`.
pub fn mentioned(text: &str) -> impl Iterator<Item = &str> {
    let is_about_money = || mentions(&words(text), "amount|amounts|currency|währung|paid|payments|payouts|beträge");
    text.split(|c: char| c.is_whitespace() || ",;|:./\"()".contains(c)).filter(move |word| {
        let is_code = is_currency(word) && !is_also_a_word(word);
        let is_name =
            ["euros", "dollars", "pounds", "francs", "cents"].iter().any(|name| name.eq_ignore_ascii_case(word));
        matches!(*word, "USD" | "EUR" | "GBP" | "JPY" | "CHF") || ((is_code || is_name) && is_about_money())
    })
}

/// The currency that a cell gives for its row: `USD` or `amount in SEK`, but not `was 108 USD`.
pub fn declared(text: &str) -> Option<&str> {
    let may_declare = text.len() == 3 || text.starts_with("in ") || text.contains(" in ");
    if may_declare && !text.contains(|c: char| c.is_ascii_digit()) { mentioned(text).last() } else { None }
}

/// A currency in any spelling, including those that name no asset exactly: `kr`, `US$`, `₺`.
pub fn is_unit(text: &str) -> bool {
    let is_sign = |c: char| matches!(c, '$' | '¢'..='¥' | '฿' | '\u{20a0}'..='\u{20cf}');
    is_currency(text) || is_among(&text.to_lowercase(), NAMES) || (text.chars().count() <= 3 && text.contains(is_sign))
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
