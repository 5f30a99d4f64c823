//! The prefix that selects the accounts of a report.

use std::fmt;

use raftbank_ledger::{Account, NameError, Prefix};

/// A prefix that ends at a separator: `sales` selects `sales` and `sales:eu`, but not `salestax`. With a `*`, or after
/// a separator as in `sales:` or `sales-`, the name may go on in any way. The default selects all accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportPrefix {
    start: Prefix,
    has_star: bool,
}

impl ReportPrefix {
    /// Reads what [`fmt::Display`] writes.
    ///
    /// # Errors
    /// No account name starts like this.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        let start = text.strip_suffix('*');
        Ok(Self { start: Prefix::parse(start.unwrap_or(text))?, has_star: start.is_some() })
    }

    /// The characters that all its accounts start with.
    pub fn start(&self) -> &Prefix {
        &self.start
    }

    /// Whether it leaves out some of the names that have its [`start`](Self::start).
    pub fn is_whole_word(&self) -> bool {
        !self.has_star && self.start.as_str().ends_with(|last: char| last.is_ascii_alphanumeric())
    }

    /// Whether it selects this account.
    pub fn matches(&self, account: &Account) -> bool {
        let rest = account.as_str().strip_prefix(self.start.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(':') || !self.is_whole_word())
    }

    /// The same selection as [`AccountQuery::patterns`](raftbank_api::AccountQuery::patterns).
    pub fn patterns(&self) -> Vec<String> {
        let start = &self.start;
        if self.is_whole_word() { vec![start.to_string(), format!("{start}:*")] } else { vec![format!("{start}*")] }
    }
}

impl fmt::Display for ReportPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.start, if self.has_star { "*" } else { "" })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_api::Patterns;

    use super::{Account, ReportPrefix};

    #[test]
    fn prefix_ends_at_a_separator_unless_it_has_a_star() {
        let names = ["rent", "sales", "sales-tax", "sales2", "sales:eu", "salestax"];
        for (text, expected) in [
            ("sales", &["sales", "sales:eu"][..]),
            ("sales:", &["sales:eu"]),
            ("sales-", &["sales-tax"]),
            ("sales:e", &[]),
            ("sales*", &names[1..]),
            ("*", &names),
        ] {
            let prefix = ReportPrefix::parse(text).unwrap();
            let patterns = prefix.patterns();
            for name in names {
                assert_eq!(prefix.matches(&Account::parse(name).unwrap()), expected.contains(&name), "{text} {name}");
                assert_eq!(Patterns::new(&patterns).allow(name), expected.contains(&name), "{text} {name}");
            }
            assert_eq!(prefix.to_string(), text);
        }
    }
}
