//! Page sizes.

use crate::problem::Problem;

/// How many rows a page has.
///
/// # Errors
/// None, or too many.
pub fn limit(asked: Option<usize>, usual: usize, most: usize) -> Result<usize, Problem> {
    let limit = asked.unwrap_or(usual);
    if (1..=most).contains(&limit) {
        return Ok(limit);
    }
    Err(Problem::usage("bad_limit", format!("limit must be between 1 and {most}, but is {limit}")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::limit;

    #[test]
    fn a_page_has_rows_and_not_too_many() {
        assert_eq!((limit(None, 10, 20).unwrap(), limit(Some(20), 10, 20).unwrap()), (10, 20));
        assert!(limit(Some(0), 10, 20).is_err() && limit(Some(21), 10, 20).is_err());
    }
}
