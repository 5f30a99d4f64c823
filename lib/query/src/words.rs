//! The text of a search: found as a whole, or else word by word.
//!
//! A word is found in a text, as an amount (see [`Decimal`]), as an asset's code, or as a pair of metadata, written
//! `key:value`, `key=value` or as two words. Double quotes make one word of several. An amount may have a sign, a
//! currency sign or an asset's code, and a reference may start with `#`.

use raftbank_ledger::Money;

use crate::Decimal;

/// A text with more words is found only as a whole.
const WORDS_MAX: usize = 16;

/// Several currencies share a sign, and assets can have any code. So a sign rules out only the [`KNOWN_SIGNS`] of others.
pub(crate) const CURRENCY_SIGNS: [char; 12] = ['$', '€', '£', '¥', '￥', '₹', '₩', '₽', '₺', '₪', '₱', '₿'];
const KNOWN_SIGNS: [(&str, &str); 4] = [("USD", "$"), ("EUR", "€"), ("GBP", "£"), ("JPY", "¥￥")];

/// A parsed search text.
#[derive(Debug)]
pub struct Words {
    /// The whole text, followed by its words if it is more than one plain word.
    terms: Vec<Term>,
}

#[derive(Debug)]
struct Term {
    /// In lower case.
    text: String,
    amounts: Vec<Decimal>,
    /// The `eur` of `15.07eur`.
    code: String,
    /// Found only between other characters than letters and digits: a short number occurs in most random ids.
    is_number: bool,
    /// It is one of several words, so it may be an asset's code or a key of metadata.
    may_be_label: bool,
    /// The `3002` of `#3002`. Ids and metadata have the reference without its sign.
    reference: Option<Box<Term>>,
}

/// Collects the words that occur in the fields of one request.
pub struct Hits<'a> {
    words: &'a Words,
    /// One bit for each term that was not found yet.
    missing: u32,
}

impl Words {
    /// Parses a text. An empty one matches everything.
    pub fn new(text: &str) -> Self {
        let text = text.to_lowercase();
        let mut words = split(&text);
        if words == [text.as_str()] || words.len() > WORDS_MAX {
            words.clear();
        }
        let word = |word: &&str| {
            let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
            Term { is_number, may_be_label: words.len() > 1, ..Term::new(word) }
        };
        Self { terms: [Term::new(&text)].into_iter().chain(words.iter().map(word)).collect() }
    }

    /// The number of its words; 0 if it is found only as a whole.
    pub fn count(&self) -> usize {
        self.terms.len() - 1
    }

    /// Whether a part of it could be an amount.
    pub fn has_amount(&self) -> bool {
        self.terms.iter().any(|term| !term.amounts.is_empty())
    }

    /// Starts on a request.
    pub fn hits(&self) -> Hits<'_> {
        Hits { words: self, missing: if self.terms[0].text.is_empty() { 0 } else { (1 << self.terms.len()) - 1 } }
    }
}

impl Hits<'_> {
    /// Whether the whole text was found, or every word.
    pub fn is_complete(&self) -> bool {
        self.missing & 1 == 0 || (self.missing == 1 && self.words.count() > 0)
    }

    /// Looks in an id, a name or a memo.
    pub fn text(&mut self, text: &str) {
        if self.is_complete() {
            return;
        }
        // Most texts are ASCII, and need no copy.
        let lower = (!text.is_ascii()).then(|| text.to_lowercase());
        self.mark(|term| term.occurs_in(lower.as_deref().unwrap_or(text)));
    }

    /// Looks for a pair of metadata.
    pub fn pair(&mut self, key: &str, value: &str) {
        self.mark(|term| {
            let wanted = term.text.split_once([':', '=']);
            wanted.is_some_and(|wanted| key.to_lowercase() == wanted.0 && value.to_lowercase() == wanted.1)
                || term.may_be_label && key.to_lowercase() == term.text
                || term.reference.as_ref().is_some_and(|reference| reference.occurs_in(&value.to_lowercase()))
        });
    }

    /// Looks at an amount and its asset.
    pub fn money(&mut self, money: Money) {
        self.mark(|term| {
            term.amounts.iter().any(|amount| amount.spells(money)) && term.admits_asset(money.asset.code())
                || term.may_be_label && money.asset.code().eq_ignore_ascii_case(&term.text)
        });
    }

    fn mark(&mut self, is_found: impl Fn(&Term) -> bool) {
        for (at, term) in self.words.terms.iter().enumerate() {
            if self.missing & (1 << at) != 0 && is_found(term) {
                self.missing &= !(1 << at);
            }
        }
    }
}

impl Term {
    fn new(text: &str) -> Self {
        // Lists show a refund or a withdrawal with a minus, but every recorded amount is positive.
        let unsigned = text.strip_prefix(['-', '−', '+']).unwrap_or(text);
        let (number, code) = unsigned.split_at(unsigned.trim_end_matches(|c: char| c.is_ascii_alphabetic()).len());
        let number =
            number.strip_prefix(CURRENCY_SIGNS).or(number.strip_suffix(CURRENCY_SIGNS)).map_or(number, str::trim);
        let reference = text.strip_prefix('#').filter(|rest| rest.starts_with(char::is_alphanumeric)).map(|rest| {
            Box::new(Self { is_number: rest.bytes().all(|byte| byte.is_ascii_digit()), ..Self::new(rest) })
        });
        Self {
            text: text.to_owned(),
            amounts: Decimal::readings(number).collect(),
            code: code.to_owned(),
            reference,
            is_number: false,
            may_be_label: false,
        }
    }

    fn admits_asset(&self, code: &str) -> bool {
        let mut signs = self.text.matches(CURRENCY_SIGNS);
        (self.code.is_empty() || code.eq_ignore_ascii_case(&self.code))
            && signs.all(|sign| KNOWN_SIGNS.iter().all(|(known, own)| *known != code || own.contains(sign)))
    }

    /// `text` is ASCII, or in lower case.
    fn occurs_in(&self, text: &str) -> bool {
        let part = self.text.as_bytes();
        if self.is_number {
            let mut runs = text.split(|c: char| !c.is_ascii_alphanumeric());
            // `17` is also the number of `INV-0017`.
            return runs.any(|run| run.strip_suffix(&self.text).is_some_and(|rest| rest.bytes().all(|b| b == b'0')));
        }
        text.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part))
            || self.reference.as_ref().is_some_and(|reference| reference.occurs_in(text))
    }
}

/// Splits at white space, except between double quotes.
fn split(text: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let quoted = rest.strip_prefix('"').and_then(|inner| inner.split_once('"'));
        let (word, after) = quoted.or_else(|| rest.split_once(char::is_whitespace)).unwrap_or((rest, ""));
        words.extend(Some(word).filter(|word| !word.is_empty()));
        rest = after.trim_start();
    }
    words
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_ledger::Money;

    use super::Words;

    fn finds(text: &str, amount: &str, asset: &str) -> bool {
        let words = Words::new(text);
        let mut hits = words.hits();
        for text in ["a17f-0042", "Trekking tent, GRÖSSE 3", "ORD-101388"] {
            hits.text(text);
        }
        hits.pair("order", "ORD-101388");
        hits.pair("name", "Ada King");
        hits.money(Money::parse(amount, asset).unwrap());
        hits.is_complete()
    }

    #[test]
    fn every_word_must_be_found_somewhere() {
        for text in ["", "17", "ing te", "TENT trek", " tent ", "grösse tent 3", "tent 42", "\"trekking tent\" 3"] {
            assert!(finds(text, "15.07", "EUR"), "{text}");
        }
        for text in ["tent pole", "tent 17", "\"tent trekking\"", "\"tent", "\"\"", &"tent ".repeat(17)] {
            assert!(!finds(text, "15.07", "EUR"), "{text}");
        }
    }

    #[test]
    fn amounts_are_found_as_printed_and_as_typed() {
        for text in ["15.07", "15,07", "15.07 EUR", "eur 15.07", "tent 15.07", "15.07EUR", "-15.07", "−15.07 EUR"] {
            assert!(finds(text, "15.07", "EUR"), "{text}");
            assert!(!finds(text, "15.70", "EUR"), "{text}");
        }
        assert!(finds("1,500.00", "1500.00", "EUR"));
        assert!(finds("1,500 JPY", "1500", "JPY"));
        assert!(!finds("15.07USD", "15.07", "EUR"));
        assert!(!finds("15.07 USD", "15.07", "EUR"));
        assert!(!finds("1,500", "1.50", "EUR"));
        assert!(!finds("EUR", "1.00", "EUR"));
    }

    #[test]
    fn a_pair_needs_its_key_and_its_whole_value() {
        for text in [
            "order:ORD-101388",
            "ORDER:ord-101388 tent",
            "name:ada king",
            "\"name:Ada King\" tent",
            "order=ORD-101388",
            "order ORD-101388",
        ] {
            assert!(finds(text, "1.00", "EUR"), "{text}");
        }
        for text in ["order:ORD-1013", "name:ORD-101388", "order:", "order", "name=ORD-101388", "order ORD-7"] {
            assert!(!finds(text, "1.00", "EUR"), "{text}");
        }
    }
}
