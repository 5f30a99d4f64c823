//! The JSON that applications send: a transaction as the gateway and `bankctl transaction` read it, amounts and
//! metadata.

use std::fmt;

use raftbank_api::ApiError;
use raftbank_ledger::Metadata;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::input::names::usage_error;

/// A transaction: steps that are executed in order, all or none.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NewTransaction {
    /// 1 to 128 steps, numbered from 0.
    #[cfg_attr(feature = "openapi", schema(min_items = 1, max_items = 128))]
    pub steps: Vec<NewStep>,
    /// Value date of all its movements, such as 2026-11-30. Default: the day of execution, in UTC.
    #[cfg_attr(feature = "openapi", schema(format = Date))]
    pub date: Option<String>,
    /// Up to 16 pairs of text.
    #[serde(default)]
    pub metadata: NewMetadata,
}

/// One step of a transaction. `op` names its kind.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(tag = "op", rename_all = "lowercase", deny_unknown_fields)]
pub enum NewStep {
    /// Moves money between two accounts.
    Transfer {
        /// The account to debit.
        from: String,
        /// The account to credit.
        to: String,
        /// The amount.
        amount: Amount,
        /// The expected asset. If the amount would be in a different one, nothing is executed.
        asset: Option<String>,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
    },
    /// Creates a hold.
    Hold {
        /// The hold's own id, by which it is posted or voided. No request may have it.
        id: String,
        /// The account to debit.
        from: String,
        /// The account to credit.
        to: String,
        /// The amount to reserve.
        amount: Amount,
        /// The expected asset.
        asset: Option<String>,
        /// Seconds until the hold expires, up to 366 days.
        expires_in_s: u64,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
        /// If true, the hold must be posted by someone other than its creator.
        #[serde(default, deserialize_with = "null_as_default")]
        four_eyes: bool,
    },
    /// Posts (captures) a hold, and releases any remainder.
    Post {
        /// The hold's id.
        hold: String,
        /// If absent or `null`: the full amount.
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Replaces the hold's memo.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
    },
    /// Voids a hold.
    Void {
        /// The hold's id.
        hold: String,
    },
    /// Refunds a payment, or one step or leg of it.
    Reverse {
        /// The id of the payment, or of a hold that was posted.
        request: String,
        /// The step of a transaction or the leg of a linked transfer, from 0. If absent: all of them, the last first.
        step: Option<u8>,
        /// If absent or `null`: whatever has not been refunded yet.
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
    },
}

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
    use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, SchemaType};
    use utoipa::openapi::{RefOr, Schema, Type};
    use utoipa::{PartialSchema, ToSchema};

    use super::{Amount, NewMetadata};

    fn of(kind: Type) -> ObjectBuilder {
        ObjectBuilder::new().schema_type(SchemaType::Type(kind))
    }

    impl ToSchema for Amount {}

    impl PartialSchema for Amount {
        fn schema() -> RefOr<Schema> {
            let text = of(Type::String).pattern(Some(r"^[0-9]+(\.[0-9]+)?$"));
            let description = "A decimal string in the asset's precision, such as \"12.50\"; extra trailing zeros are \
                               accepted. Whole amounts may also be JSON integers.";
            OneOfBuilder::new()
                .item(text)
                .item(of(Type::Integer).minimum(Some(1)))
                .description(Some(description))
                .into()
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
