//! Configuration: one TOML file. Environment variables can override every key.

use std::collections::HashMap;
use std::ffi::OsString;
use std::path::Path;

use config::{ConfigError, Environment, File, FileFormat, Value, ValueKind};
use raftbank_codec::excerpt;
use raftbank_os::file::read_text;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::failure::Failure;

/// Maximum size of a configuration file in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Maximum length of a Unix socket path in bytes (`sockaddr_un` without the terminating zero).
const SOCKET_PATH_BYTES_MAX: usize = 107;

/// A daemon's configuration. If the type denies unknown fields, unknown keys are errors both in the file and in the
/// environment.
pub trait Settings: DeserializeOwned {
    /// The prefix of environment variables: with `RAFTBANKD`, `RAFTBANKD_NODE__ID=n1` overrides `id` in `[node]`.
    const PREFIX: &'static str;

    /// Keys that were renamed since an earlier release, as (section, old name, new name).
    const RENAMED: &'static [(&'static str, &'static str, &'static str)] = &[];

    /// Validates constraints that the types cannot express.
    ///
    /// # Errors
    /// A message with the first invalid key and the problem.
    fn check(&self) -> Result<(), String>;

    /// Reads `path` and the environment, and checks every value.
    ///
    /// # Errors
    /// A one-line message that names the file and, if there is one, the key.
    fn load(path: &Path) -> Result<Self, Failure> {
        let text = read_text(path, FILE_BYTES_MAX)
            .map_err(|error| Failure::unreadable(path, error, |what| invalid(path, &what)))?
            .ok_or_else(|| invalid(path, &format!("is longer than {FILE_BYTES_MAX} bytes")))?;
        read(path, &text, None)
    }

    /// Like [`Settings::load`], but reads `text` instead of the file and `variables` instead of the environment.
    ///
    /// # Errors
    /// As [`Settings::load`].
    fn parse(path: &Path, text: &str, variables: &[(&str, &str)]) -> Result<Self, Failure> {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        read(path, text, Some(variables.collect()))
    }
}

/// Parses and validates the settings. `variables` defaults to the process environment.
fn read<T: Settings>(path: &Path, text: &str, variables: Option<HashMap<String, String>>) -> Result<T, Failure> {
    let mut variables = variables.map_or_else(process_variables::<T>, Ok).map_err(|what| invalid(path, &what))?;
    variables.retain(|name, value| !is_service_link(name, value));
    let environment = Environment::with_prefix(T::PREFIX).prefix_separator("_").separator("__").source(Some(variables));
    let settings: T = config::Config::builder()
        .add_source(File::from_str(text, FileFormat::Toml))
        .add_source(environment)
        .build()
        .and_then(|mut config| {
            for names in T::RENAMED {
                rename(&mut config.cache, *names)?;
            }
            forbid_rounding(&mut config.cache);
            config.try_deserialize()
        })
        .map_err(|error| invalid(path, &error.to_string()))?;
    settings.check().map_err(|what| invalid(path, &what))?;
    Ok(settings)
}

/// Moves a value from its former key to the current one. The environment overrides the file under either name.
fn rename(root: &mut Value, (section, former, current): (&str, &str, &str)) -> Result<(), ConfigError> {
    let ValueKind::Table(root) = &mut root.kind else { return Ok(()) };
    let Some(ValueKind::Table(table)) = root.get_mut(section).map(|value| &mut value.kind) else { return Ok(()) };
    let Some(value) = table.remove(former) else { return Ok(()) };
    // The file is parsed from a string, so only variables have an origin.
    let is_variable = |value: &Value| value.origin().is_some();
    let is_empty = |value: &Value| matches!(&value.kind, ValueKind::Array(items) if items.is_empty());
    match table.get(current).filter(|other| !is_empty(other)).map(is_variable) {
        Some(other) if other == is_variable(&value) => {
            let both = format!("{section}.{former} is the former name of {section}.{current}: set only one of them");
            return Err(ConfigError::Message(both));
        }
        Some(true) => {}
        Some(false) | None => drop(table.insert(current.to_owned(), value)),
    }
    Ok(())
}

/// The variables of this process that have the prefix of `T`.
fn process_variables<T: Settings>() -> Result<HashMap<String, String>, String> {
    let prefix = format!("{}_", T::PREFIX);
    let with_prefix = |(name, value): (OsString, OsString)| {
        let name = name.into_string().ok().filter(|name| name.to_uppercase().starts_with(&prefix))?;
        Some(value.into_string().map(|value| (name.clone(), value)).map_err(|_| format!("{name} is not UTF-8")))
    };
    std::env::vars_os().filter_map(with_prefix).collect()
}

/// Whether Kubernetes or Docker set this variable for a service that is named like the daemon, such as
/// `RAFTBANK_HTTPD_PORT=tcp://10.0.0.1:8645`. Every setting has `__` in its name. Other unknown names stay errors: they
/// are typos.
fn is_service_link(name: &str, value: &str) -> bool {
    let has_port_number = name.split("_PORT_").skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let is_link = name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || (name.ends_with("_PORT") && value.contains("://"))
        || has_port_number;
    is_link && !name.contains("__")
}

/// The `config` crate rounds a float that is given for an integer, so 0.4 would mean 0, which often means "unlimited".
/// As a string it is refused there, with its key.
fn forbid_rounding(value: &mut Value) {
    match &mut value.kind {
        ValueKind::Float(number) if number.fract() != 0.0 || number.abs() > u64::MAX as f64 => {
            value.kind = ValueKind::String(number.to_string());
        }
        ValueKind::Table(table) => {
            for value in table.values_mut() {
                forbid_rounding(value);
            }
        }
        ValueKind::Array(items) => {
            for item in items {
                forbid_rounding(item);
            }
        }
        _ => {}
    }
}

/// Deserializes a list of strings, or one comma-separated string, which is how environment variables pass lists.
///
/// # Errors
/// The value is neither.
pub fn list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a list of strings")]
    enum List {
        Items(Vec<String>),
        Line(String),
    }
    Ok(match List::deserialize(deserializer)? {
        List::Items(items) => items,
        List::Line(line) => line.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect(),
    })
}

/// Builds a bounded one-line error. The parser quotes the offending line or value in full, however long it is.
fn invalid(path: &Path, what: &str) -> Failure {
    let what = what.split_whitespace().collect::<Vec<_>>().join(" ");
    Failure::Usage(format!("configuration {}: {}", path.display(), excerpt(&what, 600)))
}

/// Validates the Unix socket path in the setting `key`.
///
/// # Errors
/// The path is empty or too long.
pub fn check_socket(key: &str, path: &Path) -> Result<(), String> {
    match path.as_os_str().len() {
        0 => Err(format!("{key} is empty: set it to a path")),
        1..=SOCKET_PATH_BYTES_MAX => Ok(()),
        length => Err(format!("{key} is {length} bytes long: the limit for a socket path is {SOCKET_PATH_BYTES_MAX}")),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::Path;

    use serde::Deserialize;

    use super::Settings;

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Sample {
        room: Room,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Room {
        name: String,
        seats: u16,
        #[serde(deserialize_with = "super::list")]
        guests: Vec<String>,
        #[serde(default)]
        open: bool,
    }

    impl Settings for Sample {
        const PREFIX: &'static str = "SAMPLE";

        fn check(&self) -> Result<(), String> {
            if self.room.seats > 0 { Ok(()) } else { Err("room.seats = 0: there is no such room".to_owned()) }
        }
    }

    const GOOD: &str = "[room]\nname = \"blue\"\nseats = 4\nguests = [\"a\", \"b\"]\n";

    fn read(text: &str, variables: &[(&str, &str)]) -> Result<Room, String> {
        let read = Sample::parse(Path::new("sample.toml"), text, variables);
        read.map(|sample| sample.room).map_err(|failure| failure.to_string())
    }

    #[test]
    fn the_environment_overrides_the_file() {
        assert_eq!(read(GOOD, &[]).unwrap().guests, ["a", "b"]);
        let variables = [
            ("SAMPLE_ROOM__NAME", "7"),
            ("SAMPLE_ROOM__SEATS", "9"),
            ("SAMPLE_ROOM__GUESTS", "x,y,z"),
            ("SAMPLE_ROOM__OPEN", "true"),
            ("OTHER_ROOM__NAME", "red"),
        ];
        let room = Room { name: "7".into(), seats: 9, guests: vec!["x".into(), "y".into(), "z".into()], open: true };
        assert_eq!(read(GOOD, &variables).unwrap(), room);
        assert_eq!(read(GOOD, &[("SAMPLE_ROOM__GUESTS", "solo")]).unwrap().guests, ["solo"]);
    }

    #[test]
    fn an_error_quotes_only_a_part_of_a_long_line() {
        let long = "x".repeat(200_000);
        for (text, word) in [(format!("{GOOD}{long}"), "line 5"), (format!("{GOOD}{long} = 1"), "expected one of")] {
            let message = read(&text, &[]).unwrap_err();
            assert!(message.len() < 1_000, "{message:.2000}");
            assert!(message.contains(word), "{message:.2000}");
        }
    }

    #[test]
    fn a_fraction_is_not_rounded() {
        let seats = |number: &str| read(&GOOD.replace('4', number), &[]).map(|room| room.seats);
        for number in ["0.4", "1.5", "-0.2", "nan", "inf", "1e30"] {
            let message = seats(number).unwrap_err();
            assert!(message.contains("room.seats"), "{message}");
            assert!(message.contains("expected an integer"), "{message}");
        }
        assert_eq!((seats("4.0"), seats("1e3")), (Ok(4), Ok(1_000)));
    }

    #[test]
    fn a_list_may_have_spaces_around_its_items() {
        assert_eq!(read(GOOD, &[("SAMPLE_ROOM__GUESTS", " x, y z , ")]).unwrap().guests, ["x", "y z"]);
    }

    #[test]
    fn kubernetes_service_variables_are_ignored_and_typos_are_not() {
        let links = [
            ("SAMPLE_PORT", "tcp://10.0.0.1:8645"),
            ("SAMPLE_PORT_8645_TCP", "tcp://10.0.0.1:8645"),
            ("SAMPLE_PORT_8645_TCP_ADDR", "10.0.0.1"),
            ("SAMPLE_SERVICE_HOST", "10.0.0.1"),
            ("SAMPLE_SERVICE_PORT_HTTP", "8645"),
            ("SAMPLE_N1_SERVICE_PORT", "8645"),
        ];
        assert_eq!(read(GOOD, &links).unwrap(), read(GOOD, &[]).unwrap());
        for typo in ["SAMPLE_ROOM_SEATS", "SAMPLE_PORT", "SAMPLE_ROOM__SERVICE_PORT"] {
            assert!(read(GOOD, &[(typo, "9")]).is_err(), "{typo}");
        }
    }

    #[test]
    fn errors_name_the_file_and_the_key() {
        type Case<'a> = (&'a str, &'a [(&'a str, &'a str)], &'a str);
        let cases: [Case<'_>; 7] = [
            ("[room]\nname = \"blue\"\nguests = []\n", &[], "seats"),
            ("[room]\nname = \"blue\"\nseats = 4\nguests = []\nchairs = 3\n", &[], "chairs"),
            ("[room]\nname = \"blue\"\nseats = \"many\"\nguests = []\n", &[], "seats"),
            ("[room\n", &[], "TOML"),
            (GOOD, &[("SAMPLE_ROOM__CHAIRS", "3")], "chairs"),
            (GOOD, &[("SAMPLE_ROMO__NAME", "x")], "romo"),
            (GOOD, &[("SAMPLE_ROOM__SEATS", "0")], "room.seats = 0"),
        ];
        for (text, variables, word) in cases {
            let message = read(text, variables).unwrap_err();
            assert!(message.contains("sample.toml"), "{message}");
            assert!(message.contains(word), "{message}");
            assert!(!message.contains('\n'), "{message}");
        }
        let missing = Sample::load(Path::new("/does/not/exist.toml")).unwrap_err();
        assert!(missing.to_string().contains("/does/not/exist.toml: cannot be read"), "{missing}");
    }
}
