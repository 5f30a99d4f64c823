//! The compatibility rule for JSON: fields may be added, never removed or retyped.

use std::mem::discriminant;

use anyhow::{Result, bail, ensure};
use serde_json::Value;

/// Strings under these keys are for people, and may be reworded.
const PROSE: [&str; 6] = ["description", "detail", "message", "remedy", "summary", "title"];

/// How closely today's value must match the released one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Match {
    /// The same values, and arrays of the same length and order.
    Values,
    /// The same types. Any value may be null, and arrays may have any length.
    Types,
    /// The same values, but arrays are sets that may grow. For OpenAPI's lists of parameters, enum values and the like.
    Superset,
}

/// Fails with the path of the first released field that today's value lacks or contradicts.
pub fn compatible(released: &Value, today: &Value, mode: Match) -> Result<()> {
    compare(released, today, mode, "")
}

fn compare(released: &Value, today: &Value, mode: Match, path: &str) -> Result<()> {
    match (released, today) {
        (Value::Object(released), Value::Object(today)) => released.iter().try_for_each(|(key, old)| {
            let Some(new) = today.get(key) else { bail!("{path}/{key} was removed") };
            // `next` is advice in an error, where it is an array, and a cursor elsewhere.
            let is_advice = old.is_array() && (key == "next" || key == "warnings");
            let is_prose = is_advice || (old.is_string() && PROSE.contains(&key.as_str()));
            compare(old, new, if is_prose { Match::Types } else { mode }, &format!("{path}/{key}"))
        }),
        (Value::Array(released), Value::Array(today)) if mode == Match::Superset => {
            let lost = released.iter().find(|old| today.iter().all(|new| compare(old, new, mode, path).is_err()));
            lost.map_or(Ok(()), |lost| bail!("{path} no longer has {lost}"))
        }
        (Value::Array(released), Value::Array(today)) => {
            let was = released.len();
            let is = today.len();
            ensure!(mode == Match::Types || was == is, "{path} had {was} elements and has {is}");
            let mut pairs = released.iter().zip(today).enumerate();
            pairs.try_for_each(|(index, (old, new))| compare(old, new, mode, &format!("{path}/{index}")))
        }
        _ => {
            let same_type = discriminant(released) == discriminant(today) || released.is_null() || today.is_null();
            ensure!(released == today || (mode == Match::Types && same_type), "{path} was {released} and is {today}");
            Ok(())
        }
    }
}

#[test]
fn only_additions_and_rewording_are_compatible() {
    use serde_json::json;

    let released = json!({"amount": "1", "message": "no", "rows": [{"height": 1}]});
    // Whether each is accepted by `Values`, `Types` and `Superset`.
    let cases = [
        (json!({"amount": "1", "message": "yes", "rows": [{"height": 1, "new": 0}], "new": 0}), [true, true, true]),
        (json!({"amount": "2", "message": "no", "rows": [{"height": 1}]}), [false, true, false]),
        (json!({"amount": "1", "message": "no", "rows": [{"height": 0}, {"height": 1}]}), [false, true, true]),
        (json!({"amount": 1, "message": "no", "rows": [{"height": 1}]}), [false; 3]),
        (json!({"amount": "1", "message": 0, "rows": [{"height": 1}]}), [false; 3]),
        (json!({"amount": "1", "rows": [{"height": 1}]}), [false; 3]),
        (json!({"amount": "1", "message": "no", "rows": [{}]}), [false; 3]),
    ];
    for (today, expected) in cases {
        let verdicts = [Match::Values, Match::Types, Match::Superset].map(|mode| compatible(&released, &today, mode));
        assert_eq!(verdicts.map(|verdict| verdict.is_ok()), expected, "{today}");
    }
}
