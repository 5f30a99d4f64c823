//! Metadata: key-value pairs that an application attaches to a request. They are hashed with it, and never affect its
//! outcome.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use crate::bytes::{DecodeError, Reader, put_bytes16, put_text8, utf8};

/// Maximum number of pairs.
pub const METADATA_PAIRS_MAX: usize = 16;
/// Maximum key length in UTF-8 bytes. The minimum is 1.
pub const METADATA_KEY_BYTES_MAX: usize = 64;
/// Maximum value length in UTF-8 bytes.
pub const METADATA_VALUE_BYTES_MAX: usize = 512;

/// Pairs of text, sorted by key. One word in size, so that requests without any stay small. Every node
/// decodes them several times, so short ones need no allocation of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata(Option<Arc<Vec<(SmolStr, SmolStr)>>>);

impl Serialize for Metadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

/// Without the limits of a request, because a report merges the pairs of several.
impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self::sorted(BTreeMap::deserialize(deserializer)?.into_iter().collect()))
    }
}

impl Metadata {
    fn sorted(pairs: Vec<(SmolStr, SmolStr)>) -> Self {
        Self((!pairs.is_empty()).then(|| Arc::new(pairs)))
    }

    fn pairs(&self) -> &[(SmolStr, SmolStr)] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Checks and sorts the pairs. A key has no control character, and no `=` or `:`, which end it in a search.
    ///
    /// # Errors
    /// Too many pairs, a key that is invalid or repeated, or a value that is too long.
    pub fn new<K: AsRef<str>, V: AsRef<str>>(pairs: impl IntoIterator<Item = (K, V)>) -> Result<Self, DecodeError> {
        let invalid = |why: String| Err(DecodeError::field("metadata", why));
        let pairs = pairs.into_iter();
        let mut all = Vec::<(SmolStr, SmolStr)>::with_capacity(pairs.size_hint().0.min(METADATA_PAIRS_MAX));
        for (key, value) in pairs {
            let key = key.as_ref();
            let value = value.as_ref();
            if all.len() == METADATA_PAIRS_MAX {
                return invalid(format!("at most {METADATA_PAIRS_MAX} pairs are allowed"));
            }
            if !(1..=METADATA_KEY_BYTES_MAX).contains(&key.len()) {
                return invalid(format!("a key has {} bytes; 1 to {METADATA_KEY_BYTES_MAX} are allowed", key.len()));
            }
            if key.contains(|c: char| c.is_control() || c == '=' || c == ':') {
                return invalid(format!("the key {key:?} contains '=', ':' or a control character"));
            }
            if value.len() > METADATA_VALUE_BYTES_MAX {
                let found = value.len();
                return invalid(format!(
                    "the value of {key:?} has {found} bytes; at most {METADATA_VALUE_BYTES_MAX} are allowed"
                ));
            }
            let Err(at) = all.binary_search_by_key(&key, |(other, _)| other) else {
                return invalid(format!("the key {key:?} is given twice"));
            };
            all.insert(at, (key.into(), value.into()));
        }
        Ok(Self::sorted(all))
    }

    /// True if there is no pair.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The pairs, sorted by the bytes of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.pairs().iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The pairs that a report shows for a line: its request's and the inherited ones. They are not checked and may
    /// exceed the limits of one request.
    pub fn merged<K: AsRef<str>, V: AsRef<str>>(pairs: impl IntoIterator<Item = (K, V)>) -> Self {
        let pairs = pairs.into_iter().map(|(key, value)| (key.as_ref().into(), value.as_ref().into()));
        Self::sorted(pairs.collect::<BTreeMap<_, _>>().into_iter().collect())
    }

    /// The value of a key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.iter().find_map(|(other, value)| (other == key).then_some(value))
    }

    /// Canonical bytes; empty if there are no pairs.
    #[inline]
    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        let Some(all) = &self.0 else { return };
        out.push(u8::try_from(all.len()).expect("the length was checked on construction"));
        for (key, value) in all.iter() {
            put_text8(out, key);
            put_bytes16(out, value.as_bytes());
        }
    }

    /// Reads at least one pair.
    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut pairs = Vec::new();
        for _ in 0..reader.u8("metadata")? {
            let key = reader.text8("metadata key")?;
            pairs.push((key, utf8(reader.bytes16(METADATA_VALUE_BYTES_MAX, "metadata value")?, "metadata value")?));
        }
        if pairs.is_empty() || !pairs.is_sorted_by_key(|(key, _)| *key) {
            return Err(DecodeError::field("metadata", "the pairs are missing or not sorted by key"));
        }
        Self::new(pairs)
    }
}
