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
