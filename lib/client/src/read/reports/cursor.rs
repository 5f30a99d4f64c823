//! The cursor of a statement page, as users see it.
//!
//! It names a height and a row, and holds no balance: the node recomputes that, so a forged cursor only selects other
//! true rows. The checksum catches a cursor that was truncated or belongs to another statement. It is not a secret.

use raftbank_api::{ApiError, RowCursor, When};
use raftbank_ledger::{Account, Hash};

use crate::Span;
use crate::input::names::usage_error;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageCursor {
    /// The height of the first page.
    pub height: u64,
    pub row: RowCursor,
}

fn invalid() -> ApiError {
    usage_error("bad_cursor", "invalid cursor; use `next` from the previous page, with the same account and period")
}

impl PageCursor {
    pub fn encode(self, account: &Account, span: Span) -> String {
        let Self { height, row: RowCursor { day, position, skip } } = self;
        let fields = format!("{height:x}-{day:x}-{position:x}-{skip:x}");
        // A relative time such as `-7d` differs from page to page.
        let end = |when| match when {
            None => String::new(),
            Some(When::Time(_)) => "time".to_owned(),
            Some(When::Height(height)) => format!("height {height}"),
            Some(When::Day(day)) => format!("day {day}"),
        };
        let hash = Hash::of(&[format!("{fields}/{account}/{}/{}", end(span.from), end(span.to)).as_bytes()]);
        format!("{fields}-{:08x}", hash.0.first_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes)))
    }

    pub fn parse(text: &str, account: &Account, span: Span) -> Result<Self, ApiError> {
        let mut fields = text.split('-').map(|field| u64::from_str_radix(field, 16).ok());
        let mut next = || fields.next().flatten();
        let mut read = || {
            let height = next()?;
            let day = next()?.try_into().ok()?;
            let position = next()?;
            Some(Self { height, row: RowCursor { day, position, skip: next()?.try_into().ok()? } })
        };
        read().filter(|cursor| cursor.encode(account, span) == text).ok_or_else(invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_is_valid_only_for_its_account_and_span() {
        let [shop, fees] = ["shop", "fees"].map(|name| Account::parse(name).expect("a name"));
        let since = |when| Span { from: Some(when), to: None };
        let cursor = PageCursor { height: 9, row: RowCursor { day: 20_261_130, position: u64::MAX, skip: 2 } };
        let span = since(When::Time(5));
        let text = cursor.encode(&shop, since(When::Time(5)));
        assert_eq!(PageCursor::parse(&text, &shop, since(When::Time(6))), Ok(cursor), "a relative time moves");
        assert_eq!(PageCursor::parse(&text, &fees, span), Err(invalid()));
        assert_eq!(PageCursor::parse(&text, &shop, since(When::Height(5))), Err(invalid()));
        for other in ["", "-", "9", &text[1..], &text[..text.len() - 1], &format!("{text}-0"), &format!("+{text}")] {
            assert_eq!(PageCursor::parse(other, &shop, span), Err(invalid()), "{other}");
        }
    }
}
