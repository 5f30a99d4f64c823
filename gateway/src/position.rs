//! Positions in the chain, which page cursors and event ids are made of.

use std::fmt;
use std::str::FromStr;

use crate::problem::Problem;

/// A request's position in the chain, written `HEIGHT-INDEX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Height of its block.
    pub height: u64,
    /// Zero-based index in the block.
    pub index: u32,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.height, self.index)
    }
}

impl FromStr for Position {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let parts = text.split_once('-').and_then(|(height, index)| Some((height.parse().ok()?, index.parse().ok()?)));
        let (height, index) = parts.ok_or_else(|| {
            Problem::usage("bad_cursor", format!("invalid cursor {text:?}; use the value from the previous response"))
        })?;
        Ok(Self { height, index })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::Position;

    #[test]
    fn a_position_round_trips_and_malformed_ones_are_rejected() {
        let position = Position { height: 12, index: 3 };
        assert_eq!(position.to_string().parse::<Position>().unwrap(), position);
        assert!(
            ["", "12", "12-", "-3", "12-x", "12-3-4", "99999999999999999999-0"]
                .iter()
                .all(|text| text.parse::<Position>().is_err())
        );
    }
}
