//! Updates a development cluster's configuration files, and keeps the user's edits.
//!
//! Each generated line ends in a comment with a checksum of its value. A line without a matching one is the user's.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use raftbank_ledger::Hash;
use toml_edit::{DocumentMut, Item, Value};

use super::layout;
use crate::failure::Failure;

const MARK: &str = "# generated:";
/// Here the user's value wins. The other sections hold the paths and ports by which the processes find each other.
const FREE_SECTIONS: [&str; 3] = ["log", "page", "timers"];

/// Replaces the generated settings of a file by these, which are grouped by section.
pub fn update(path: &Path, settings: &serde_json::Value) -> Result<(), Failure> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.map_err(|error| crate::files::unreadable(path, &error))?,
    };
    let merged = merge(&text, settings);
    layout::write(path, &merged.map_err(|why| Failure::usage("bad_argument", format!("{}: {why}", path.display())))?)
}

fn merge(text: &str, settings: &serde_json::Value) -> Result<String, String> {
    let mut file: DocumentMut = text.parse().map_err(|error| format!("{error}"))?;
    let generated = toml::to_string(settings).map_err(|error| error.to_string())?;
    let generated: DocumentMut = generated.parse().expect("it was written as TOML");
    // Releases up to 0.9.0 marked no lines, and some wrote other keys into these sections.
    if !text.contains(MARK) {
        file.retain(|name, _| !generated.contains_key(name) || FREE_SECTIONS.contains(&name));
    }
    for (name, section) in file.iter_mut() {
        let is_wanted = |key: &str| generated.get(name.get()).is_some_and(|wanted| wanted.get(key).is_some());
        if let Some(section) = section.as_table_mut() {
            section.retain(|key, item| is_wanted(key) || !is_generated(item));
        }
    }
    for (name, wanted) in generated.iter() {
        let section = file.entry(name).or_insert_with(toml_edit::table);
        let section = section.as_table_mut().ok_or_else(|| format!("write {name} as a section, [{name}]"))?;
        for (key, value) in wanted.as_table().into_iter().flatten() {
            let value = value.as_value().expect("sections are not nested");
            let item = section.entry(key).or_insert_with(|| marked(value));
            if is_generated(item) || item.as_value().map(mark) == Some(mark(value)) {
                *item = marked(value);
            } else if !FREE_SECTIONS.contains(&name) {
                return Err(format!(
                    "{name}.{key} was edited, but bankctl dev must set it to connect the processes; delete that line"
                ));
            }
        }
    }
    Ok(file.to_string())
}

fn is_generated(item: &Item) -> bool {
    item.as_value().is_some_and(|value| {
        let comment = value.decor().suffix().and_then(|suffix| suffix.as_str());
        comment.is_some_and(|comment| comment.trim() == mark(value))
    })
}

fn marked(value: &Value) -> Item {
    value.clone().decorated(" ", format!(" {}", mark(value))).into()
}

fn mark(value: &Value) -> String {
    let text = value.clone().decorated("", "").to_string();
    format!("{MARK} {}", &Hash::of(&[text.as_bytes()]).to_string()[..6])
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::merge;

    fn values(text: &str) -> serde_json::Value {
        toml::from_str(text).unwrap()
    }

    #[test]
    fn generated_settings_change_and_edits_stay() {
        let first = merge("", &json!({ "relay": { "port": 1 }, "timers": { "a": 1, "b": 2, "c": 3 } })).unwrap();
        let edited = first.replace("a = 1", "a = 7").replace("b = 2", "b = 8") + "# mine\n[storage]\nd = 4\n";
        let second = merge(&edited, &json!({ "relay": { "port": 2 }, "timers": { "a": 1 } })).unwrap();
        assert_eq!(
            values(&second),
            json!({ "relay": { "port": 2 }, "timers": { "a": 7, "b": 8 }, "storage": { "d": 4 } })
        );
        assert!(second.contains("# mine"), "{second}");
    }

    #[test]
    fn edit_that_cannot_stay_is_refused() {
        let settings = |port| json!({ "relay": { "port": port } });
        let edited = merge("", &settings(1)).unwrap().replace("port = 1", "port = 9");
        assert!(merge(&edited, &settings(2)).unwrap_err().contains("relay.port was edited"));
        assert_eq!(values(&merge(&edited, &settings(9)).unwrap()), settings(9));
    }

    #[test]
    fn file_of_an_earlier_release_is_taken_over() {
        let merged = merge("[relay]\naddress = 1\n[log]\nlevel = 2\n", &json!({ "relay": { "addresses": [3] } }));
        assert_eq!(values(&merged.unwrap()), json!({ "relay": { "addresses": [3] }, "log": { "level": 2 } }));
    }
}
