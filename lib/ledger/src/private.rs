//! Marks sensitive values in messages: account names, ids, keys and amounts. They are enclosed in `‹` and `›`, so that
//! a bug report can redact them without knowing them.

use std::fmt;

/// Displays its value between `‹` and `›`.
#[derive(Clone, Copy, Debug)]
pub struct Private<T>(pub T);

impl<T: fmt::Display> fmt::Display for Private<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The value must not contain a delimiter.
        write!(f, "‹{}›", self.0.to_string().replace(['‹', '›', '\n'], " "))
    }
}

/// Redacts everything between `‹` and `›`.
pub fn without_private(text: &str) -> String {
    let mut parts = text.split('‹');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |shown, part| {
        // A truncated message may lack the closing delimiter. Then the rest of the line is redacted.
        let end = part.find(['›', '\n']).unwrap_or(part.len());
        shown + "‹" + &part[end..]
    })
}

#[cfg(test)]
mod tests {
    use super::{Private, without_private};

    #[test]
    fn private_values_are_delimited_and_can_be_redacted() {
        let text = format!("{} has {}, {}", Private("alice"), Private(5), Private("a ‹sly› name\nof two lines"));
        assert_eq!(text, "‹alice› has ‹5›, ‹a  sly  name of two lines›");
        assert_eq!(without_private(&text), "‹› has ‹›, ‹›");
        assert_eq!(without_private("nothing"), "nothing");
        assert_eq!(without_private("cut ‹ali\nnext ‹5"), "cut ‹\nnext ‹");
    }
}
