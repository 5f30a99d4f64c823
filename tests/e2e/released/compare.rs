//! The compatibility rule for JSON: fields may be added, never removed or retyped.

use std::mem::discriminant;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::breaks::Found;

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

/// Fails with the path of each released field that today's value lacks or contradicts.
pub fn compatible(released: &Value, today: &Value, mode: Match) -> Result<()> {
    let found = differences(released, today, mode);
    ensure!(found.is_empty(), "{}", describe(&found));
    Ok(())
}

/// The released fields that today's value lacks or contradicts, by their paths in the released value.
pub fn differences(released: &Value, today: &Value, mode: Match) -> Found {
    let mut found = Found::new();
    compare(released, today, mode, "", &mut found);
    found
}

pub fn describe(differences: &Found) -> String {
    differences.iter().map(|(path, what)| format!("{path} {what}")).collect::<Vec<_>>().join("; ")
}

fn compare(released: &Value, today: &Value, mode: Match, path: &str, found: &mut Found) {
    match (released, today) {
        (Value::Object(released), Value::Object(today)) => {
            for (key, old) in released {
                let path = format!("{path}/{key}");
                let Some(new) = today.get(key) else {
                    found.insert(path, "was removed".to_owned());
                    continue;
                };
                // `next` is advice in an error, where it is an array, and a cursor elsewhere.
                let is_advice = old.is_array() && (key == "next" || key == "warnings");
                let is_prose = is_advice || (old.is_string() && PROSE.contains(&key.as_str()));
                compare(old, new, if is_prose { Match::Types } else { mode }, &path, found);
            }
        }
        (Value::Array(released), Value::Array(today)) if mode == Match::Superset => {
            for (index, old) in released.iter().enumerate() {
                if !today.iter().any(|new| differences(old, new, mode).is_empty()) {
                    found.insert(format!("{path}/{index}"), format!("was {old}, and was removed or changed"));
                }
            }
        }
        (Value::Array(released), Value::Array(today)) if mode == Match::Values && released.len() != today.len() => {
            found.insert(path.to_owned(), format!("had {} elements and has {}", released.len(), today.len()));
        }
        (Value::Array(released), Value::Array(today)) => {
            for (index, (old, new)) in released.iter().zip(today).enumerate() {
                compare(old, new, mode, &format!("{path}/{index}"), found);
            }
        }
        _ => {
            let same_type = discriminant(released) == discriminant(today) || released.is_null() || today.is_null();
            if released != today && !(mode == Match::Types && same_type) {
                found.insert(path.to_owned(), format!("was {released} and is {today}"));
            }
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
