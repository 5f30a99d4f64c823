//! Configuration: one TOML file, each key of which an environment variable can override.

use std::collections::HashMap;
use std::io::Read;
use std::path::Path;

use config::{Environment, File, FileFormat};
use raftbank_codec::excerpt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::failure::Failure;

/// Longest configuration file, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Longest path of a Unix socket, in bytes (`sockaddr_un` less its final zero).
const SOCKET_PATH_BYTES_MAX: usize = 107;

/// All that a daemon reads at its start. A type that denies unknown fields makes unknown keys errors, in the file and in the
/// environment alike.
pub trait Settings: DeserializeOwned {
    /// Begins the names of the variables: with `RAFTBANKD`, `RAFTBANKD_NODE__ID=n1` overrides `id` of `[node]`.
    const PREFIX: &'static str;

    /// Looks at the values that their types alone don't restrict.
    ///
    /// # Errors
    /// The first that cannot be: its key, and what is wrong.
    fn check(&self) -> Result<(), String>;

    /// Reads `path` and the environment, and checks every value.
    ///
    /// # Errors
    /// One sentence that names the file, and the key if it is about one.
    fn load(path: &Path) -> Result<Self, Failure> {
        let mut text = String::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text))
            .map_err(|error| wrong(path, &format!("cannot be read: {error}")))?;
        if text.len() as u64 > FILE_BYTES_MAX {
            return Err(wrong(path, &format!("is longer than {FILE_BYTES_MAX} bytes")));
        }
        read(path, &text, None)
    }

    /// As [`Settings::load`], with `text` in place of the file's and `variables` in place of the environment's.
    ///
    /// # Errors
    /// As [`Settings::load`].
    fn parse(path: &Path, text: &str, variables: &[(&str, &str)]) -> Result<Self, Failure> {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        read(path, text, Some(variables.collect()))
    }
}

/// Without `variables` it takes those of the process.
fn read<T: Settings>(path: &Path, text: &str, variables: Option<HashMap<String, String>>) -> Result<T, Failure> {
    let environment = Environment::with_prefix(T::PREFIX).prefix_separator("_").separator("__").source(variables);
    let settings: T = config::Config::builder()
        .add_source(File::from_str(text, FileFormat::Toml))
        .add_source(environment)
        .build()
        .and_then(config::Config::try_deserialize)
        .map_err(|error| wrong(path, &error.to_string()))?;
    settings.check().map_err(|what| wrong(path, &what))?;
    Ok(settings)
}

/// Reads a list of strings, or one string with commas between its items, as a variable of the environment has it.
///
/// # Errors
/// It is neither.
pub fn list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a list of strings")]
    enum List {
        Items(Vec<String>),
        Line(String),
    }
    Ok(match List::deserialize(deserializer)? {
        List::Items(items) => items,
        List::Line(line) => line.split(',').filter(|item| !item.is_empty()).map(str::to_owned).collect(),
    })
}

/// A sentence on one line. The parser quotes the offending line or value, however long.
fn wrong(path: &Path, what: &str) -> Failure {
    let what = what.split_whitespace().collect::<Vec<_>>().join(" ");
    Failure::Usage(format!("configuration {}: {}", path.display(), excerpt(&what, 600)))
}

/// Checks the path of a Unix socket that the setting `key` names.
///
/// # Errors
/// It is empty or too long.
pub fn check_socket(key: &str, path: &Path) -> Result<(), String> {
    match path.as_os_str().len() {
        0 => Err(format!("{key} is empty: give a path")),
        1..=SOCKET_PATH_BYTES_MAX => Ok(()),
        length => Err(format!("{key} is {length} bytes long: a socket's path may have {SOCKET_PATH_BYTES_MAX}")),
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
            assert!(message.len() < 1_000 && message.contains(word), "{message:.2000}");
        }
    }

    #[test]
    fn what_is_wrong_is_said_with_file_and_key() {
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
            assert!(message.contains("sample.toml") && message.contains(word), "{message}");
            assert!(!message.contains('\n'), "{message}");
        }
        let missing = Sample::load(Path::new("/does/not/exist.toml")).unwrap_err();
        assert!(missing.to_string().contains("/does/not/exist.toml: cannot be read"), "{missing}");
    }
}
