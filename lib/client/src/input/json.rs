//! The values in the JSON that applications send: amounts and metadata.

use std::fmt;

use raftbank_api::ApiError;
use raftbank_ledger::Metadata;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::input::names::usage_error;

/// For `deserialize_with` on an optional field that is no `Option`: `null` is the same as an absent field.
///
/// # Errors
/// The value is neither `null` nor a `T`.
pub fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// An amount as it was written: a string, or an integer. A number with a decimal point is refused, because a JSON
/// parser may have rounded it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Amount(pub String);

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Written;
        impl Visitor<'_> for Written {
            type Value = Amount;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an amount as a string, such as \"12.50\"")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Amount, E> {
                Ok(Amount(text.to_owned()))
            }

            fn visit_u64<E: Error>(self, number: u64) -> Result<Amount, E> {
                Ok(Amount(number.to_string()))
            }

            fn visit_i64<E: Error>(self, number: i64) -> Result<Amount, E> {
                Ok(Amount(number.to_string()))
            }
        }
        deserializer.deserialize_any(Written)
    }
}

/// Metadata as it was written. Unlike a map, it keeps a repeated key, so that this can be refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewMetadata(pub Vec<(String, String)>);

impl NewMetadata {
    /// Checks it against the ledger's limits.
    ///
    /// # Errors
    /// `bad_metadata`.
    pub fn check(self) -> Result<Metadata, ApiError> {
        Metadata::new(self.0).map_err(|error| usage_error("bad_metadata", error))
    }
}

impl<'de> Deserialize<'de> for NewMetadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Pairs;
        impl<'de> Visitor<'de> for Pairs {
            type Value = NewMetadata;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("metadata as an object of strings")
            }

            fn visit_unit<E: Error>(self) -> Result<NewMetadata, E> {
                Ok(NewMetadata::default())
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<NewMetadata, A::Error> {
                std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(NewMetadata)
            }
        }
        deserializer.deserialize_any(Pairs)
    }
}

#[cfg(feature = "openapi")]
mod schemas {
    use utoipa::openapi::schema::{ObjectBuilder, SchemaType};
    use utoipa::openapi::{RefOr, Schema, Type};
    use utoipa::{PartialSchema, ToSchema};

    use super::{Amount, NewMetadata};

    fn of(kind: Type) -> ObjectBuilder {
        ObjectBuilder::new().schema_type(SchemaType::Type(kind))
    }

    impl ToSchema for Amount {}

    impl PartialSchema for Amount {
        fn schema() -> RefOr<Schema> {
            let description = "A decimal string in the asset's precision, such as \"12.50\"; extra trailing zeros are \
                               accepted. So is a JSON integer, as whole units and not as cents, with a warning if the \
                               asset has decimals.";
            of(Type::String).pattern(Some(r"^[0-9]+(\.[0-9]+)?$")).description(Some(description)).into()
        }
    }

    impl ToSchema for NewMetadata {}

    impl PartialSchema for NewMetadata {
        fn schema() -> RefOr<Schema> {
            let description = "Up to 16 pairs of text. A key has 1 to 64 bytes and no `=`, `:` or control character; a \
                               value has up to 512 bytes. Needs feature level 2.";
            let values = of(Type::String).max_length(Some(512));
            of(Type::Object)
                .additional_properties(Some(values))
                .max_properties(Some(16))
                .description(Some(description))
                .into()
        }
    }
}
