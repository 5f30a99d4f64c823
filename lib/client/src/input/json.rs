//! The values in the JSON that applications send: amounts and metadata.

use std::fmt;

use raftbank_api::ApiError;
use raftbank_ledger::{Asset, Metadata};
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::input::money;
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

/// For `deserialize_with` on an optional amount, whose absence means everything. `JSON.stringify` turns `NaN` into
/// `null`, so `null` does not mean that.
///
/// # Errors
/// The value is neither `null` nor an amount.
pub fn optional_amount<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Amount>, D::Error> {
    let amount = Option::deserialize(deserializer)?;
    let why = "the amount is null; write it as a string, such as \"12.50\", or leave the field out";
    Ok(Some(amount.unwrap_or_else(|| Amount::Lost(why.to_owned()))))
}

/// An amount as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Amount {
    /// A string from a program.
    Text(String),
    /// A JSON integer. A number with a decimal point does not parse, because a JSON library may have rounded it.
    Number(String),
    /// What a person has typed.
    Typed(String),
    /// The caller seems to have meant an amount, but none arrived. The text says why, and what to write instead.
    Lost(String),
}

impl Amount {
    /// Its digits.
    pub fn text(&self) -> &str {
        match self {
            Self::Text(text) | Self::Number(text) | Self::Typed(text) => text,
            Self::Lost(_) => "",
        }
    }

    /// The refusal of an amount that has two readings in this asset.
    pub fn doubt(&self, asset: Asset) -> Option<ApiError> {
        let why = match self {
            Self::Typed(text) => money::doubt(text, asset)?,
            // Other payment APIs take cents as integers, so that 1250 means 12.50 there.
            Self::Number(text) if asset.decimals() > 0 => {
                let whole = money::read(text, asset).ok()?;
                let cents = asset.show(text.parse().ok()?);
                let whole = asset.show(whole.into());
                format!("the JSON number {text} is ambiguous in {asset}: write the string \"{whole}\" or \"{cents}\"")
            }
            _ => return None,
        };
        Some(usage_error("bad_amount", why))
    }
}

impl From<String> for Amount {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Written;
        impl Visitor<'_> for Written {
            type Value = Amount;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an amount as a string, such as \"12.50\"")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Amount, E> {
                Ok(Amount::Text(text.to_owned()))
            }

            fn visit_u64<E: Error>(self, number: u64) -> Result<Amount, E> {
                Ok(Amount::Number(number.to_string()))
            }

            fn visit_i64<E: Error>(self, number: i64) -> Result<Amount, E> {
                Ok(Amount::Number(number.to_string()))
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
                               accepted. A JSON integer is accepted only if the asset has no decimals.";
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
