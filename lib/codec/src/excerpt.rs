//! A bound on foreign text that an error message quotes.

use std::borrow::Cow;

/// Returns the text, or only its start and end if it exceeds `chars_max` characters. Messages name the location first
/// and the cause last, so the middle is dropped.
pub fn excerpt(text: &str, chars_max: usize) -> Cow<'_, str> {
    if text.chars().nth(chars_max).is_none() {
        return Cow::Borrowed(text);
    }
    let head: usize = text.chars().take(chars_max / 2).map(char::len_utf8).sum();
    let tail: usize = text.chars().rev().take(chars_max / 2).map(char::len_utf8).sum();
    Cow::Owned(format!("{}[…]{}", &text[..head], &text[text.len() - tail..]))
}

#[cfg(test)]
mod tests {
    use super::excerpt;

    #[test]
    fn only_the_middle_of_a_long_text_is_dropped() {
        assert_eq!(excerpt("äöüß", 4), "äöüß");
        assert_eq!(excerpt("äöüßé", 4), "äö[…]ßé");
    }
}
