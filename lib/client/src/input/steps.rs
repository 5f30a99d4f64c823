//! The JSON of a transaction, as the gateway and `bankctl transaction` read it.

use std::fmt;
use std::time::Duration;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::json::{Amount, NewMetadata, null_as_default, optional_amount};

/// A transaction: steps that are executed in order, all or none.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NewTransaction {
    /// 1 to 128 steps, numbered from 0.
    #[cfg_attr(feature = "openapi", schema(min_items = 1, max_items = 128))]
    pub steps: Vec<NewStep>,
    /// Value date of all its movements, such as 2026-11-30. Default: the day of execution, in the ledger's time zone or else UTC.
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
        /// If true, it may overdraw the debited account, even a frozen one. Needs the role `force` and feature level 3.
        #[serde(default, deserialize_with = "null_as_default")]
        force: bool,
    },
    /// Creates a hold.
    Hold {
        /// The hold's own id, by which it is posted or voided. No request may have it.
        id: String,
        /// The account to debit, or several in order, as in a draw. Several need feature level 6.
        #[cfg_attr(feature = "openapi", schema(schema_with = Sources::name_or_list))]
        from: Sources,
        /// The account to credit.
        to: String,
        /// The amount to reserve.
        amount: Amount,
        /// The expected asset.
        asset: Option<String>,
        /// Seconds until the hold expires, up to 366 days.
        #[serde(rename = "expires_in_s", deserialize_with = "seconds")]
        #[cfg_attr(feature = "openapi", schema(value_type = u64))]
        expires_in: Duration,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
        /// If true, the hold must be posted by someone other than its creator.
        #[serde(default, deserialize_with = "null_as_default")]
        four_eyes: bool,
    },
    /// Posts (captures) a hold, and releases any remainder unless `final` is false.
    Post {
        /// The hold's id.
        hold: String,
        /// If absent: all that is still held.
        #[serde(default, deserialize_with = "optional_amount")]
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Replaces the hold's memo.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
        /// If false, the rest stays held for further posts. Needs an `amount` and feature level 3. Default: true.
        #[serde(rename = "final")]
        is_final: Option<bool>,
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
        #[serde(default)]
        #[cfg_attr(feature = "openapi", schema(value_type = Option<u8>))]
        step: StepChoice,
        /// If absent: whatever has not been refunded yet.
        #[serde(default, deserialize_with = "optional_amount")]
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
        /// If true, it may overdraw the debited account, even a frozen one. Needs the role `force` and feature level 3.
        #[serde(default, deserialize_with = "null_as_default")]
        force: bool,
    },
    /// Pays from several accounts in order. Needs feature level 3.
    Draw {
        /// Each gives what it has available. Only the last account may use its overdraft.
        from: Sources,
        /// The account to credit.
        to: String,
        /// The amount.
        #[serde(default, deserialize_with = "optional_amount")]
        #[cfg_attr(feature = "openapi", schema(required = true, nullable = false))]
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
    },
    /// Moves all that is available without an overdraft, which may be nothing. Needs feature level 3.
    Sweep {
        /// The accounts to empty.
        from: Sources,
        /// The account to credit.
        to: String,
        /// The expected asset.
        asset: Option<String>,
        /// Free text, up to 256 bytes of UTF-8.
        #[serde(default, deserialize_with = "null_as_default")]
        memo: String,
    },
    /// Changes the amount of an open hold, its expiry, or both. Needs feature level 3.
    Adjust {
        /// The hold's id.
        hold: String,
        /// The amount to hold from now on, besides what was already posted.
        #[serde(default, deserialize_with = "optional_amount")]
        #[cfg_attr(feature = "openapi", schema(nullable = false))]
        amount: Option<Amount>,
        /// The expected asset.
        asset: Option<String>,
        /// Seconds from now until the hold expires, up to 366 days.
        #[serde(rename = "expires_in_s", default, deserialize_with = "optional_seconds")]
        #[cfg_attr(feature = "openapi", schema(value_type = Option<u64>))]
        expires_in: Option<Duration>,
    },
    /// Opens an account, or reopens a closed one, with the transaction's metadata. Needs feature level 3.
    Open {
        /// The account's name. Later steps may use it.
        account: String,
        /// The account's asset, which cannot be changed later. Optional if the ledger has at most one asset.
        asset: Option<String>,
        /// How far the balance may go below 0: an amount, or `unlimited`.
        #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
        overdraft: Option<Amount>,
    },
}

fn seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    u64::deserialize(deserializer).map(Duration::from_secs)
}

fn optional_seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    Ok(Option::deserialize(deserializer)?.map(Duration::from_secs))
}

/// The field `step` of a refund.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepChoice {
    /// It is absent, which selects every step.
    #[default]
    All,
    /// It is `null`, which may be a number that got lost.
    Null,
    /// It names one step.
    One(u8),
}

impl StepChoice {
    /// The step, if it names one.
    pub fn number(self) -> Option<u8> {
        if let Self::One(number) = self { Some(number) } else { None }
    }
}

impl From<Option<u8>> for StepChoice {
    fn from(number: Option<u8>) -> Self {
        number.map_or(Self::All, Self::One)
    }
}

impl<'de> Deserialize<'de> for StepChoice {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Option::deserialize(deserializer)?.map_or(Self::Null, Self::One))
    }
}

/// The sources of a draw or a hold, as they were written: one account, or a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sources(pub Vec<String>);

impl Sources {
    /// Reads names that a person has separated by commas.
    pub fn typed(names: &str) -> Self {
        Self(names.split(',').map(|name| name.trim().to_owned()).collect())
    }
}

impl NewStep {
    /// A transfer that is not forced.
    pub fn transfer(
        from: impl Into<String>,
        to: impl Into<String>,
        amount: Amount,
        asset: Option<String>,
        memo: String,
    ) -> Self {
        Self::Transfer { from: from.into(), to: to.into(), amount, asset, memo, force: false }
    }
}

impl<'de> Deserialize<'de> for Sources {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Names;
        impl<'de> Visitor<'de> for Names {
            type Value = Sources;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an account name or a list of them")
            }

            fn visit_str<E: Error>(self, name: &str) -> Result<Sources, E> {
                Ok(Sources(vec![name.to_owned()]))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Sources, A::Error> {
                std::iter::from_fn(|| list.next_element().transpose()).collect::<Result<_, _>>().map(Sources)
            }
        }
        deserializer.deserialize_any(Names)
    }
}

#[cfg(feature = "openapi")]
mod schemas {
    use raftbank_ledger::SOURCES_MAX;
    use utoipa::openapi::schema::{ArrayBuilder, ObjectBuilder, Type};
    use utoipa::openapi::{RefOr, Schema};
    use utoipa::{PartialSchema, ToSchema};

    use super::Sources;

    impl Sources {
        /// The schema of a field that usually has one name. Generators of Go and Java cannot express the union.
        pub fn name_or_list() -> Schema {
            let description = format!(
                "The account to debit. A list of up to {SOURCES_MAX} is accepted too: each gives what it has available, \
                 in order, and only the last may use its overdraft. That needs feature level 6."
            );
            let name = ObjectBuilder::new().schema_type(Type::String).pattern(Some("^[A-Za-z0-9._:-]{1,64}$"));
            name.description(Some(description)).into()
        }
    }

    impl ToSchema for Sources {}

    impl PartialSchema for Sources {
        fn schema() -> RefOr<Schema> {
            let list = ArrayBuilder::new().items(String::schema()).min_items(Some(1)).max_items(Some(SOURCES_MAX));
            let description =
                format!("Up to {SOURCES_MAX} accounts to debit, in order. A single name is accepted too.");
            list.description(Some(description)).into()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::NewStep;

    #[test]
    fn sweep_takes_one_source_or_a_list() {
        for (from, expected) in [(json!("a"), &["a"][..]), (json!(["b", "a"]), &["b", "a"])] {
            let step = from_value(json!({ "op": "sweep", "from": from, "to": "c" })).expect("a step");
            assert!(matches!(step, NewStep::Sweep { from, .. } if from.0 == expected));
        }
    }

    #[test]
    fn misspelled_or_misplaced_fields_are_rejected() {
        let cases: [(Value, &str); 7] = [
            (json!({ "op": "draw", "from": "a", "to": "b", "amout": "1" }), "unknown field `amout`"),
            // Ignoring it would empty the account.
            (json!({ "op": "sweep", "from": "a", "to": "b", "amount": "1" }), "unknown field `amount`"),
            (json!({ "op": "draw", "from": 7, "to": "b" }), "an account name or a list"),
            (json!({ "op": "draw", "from": "a", "to": "b", "force": true }), "unknown field `force`"),
            (json!({ "op": "post", "hold": "h", "final": "false" }), "expected a boolean"),
            (json!({ "op": "adjust", "hold": "h", "memo": "late" }), "unknown field `memo`"),
            (json!({ "op": "open", "account": "a", "metadata": {} }), "unknown field `metadata`"),
        ];
        for (step, cause) in cases {
            let error = from_value::<NewStep>(step).expect_err(cause).to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
