//! Page sizes.

use crate::problem::Problem;

/// Returns the requested page size, or the default.
///
/// # Errors
/// It is 0 or above `max`.
pub fn limit(requested: Option<usize>, default: usize, max: usize) -> Result<usize, Problem> {
    let limit = requested.unwrap_or(default);
    if (1..=max).contains(&limit) {
        return Ok(limit);
    }
    Err(Problem::usage("bad_limit", format!("limit must be between 1 and {max}, but is {limit}")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::limit;

    #[test]
    fn page_size_is_between_one_and_the_maximum() {
        assert_eq!((limit(None, 10, 20).unwrap(), limit(Some(20), 10, 20).unwrap()), (10, 20));
        assert!(limit(Some(0), 10, 20).is_err());
        assert!(limit(Some(21), 10, 20).is_err());
    }
}
