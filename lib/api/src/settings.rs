//! The cluster's settings, and the keys that are in use; `docs/reference/formats.md` specifies their values.

use serde::{Deserialize, Serialize};

/// Followed by the hash of a secret: the token that it belongs to.
pub const TOKEN_PREFIX: &str = "raftbank/settings/token/";
/// Followed by the hash of a revoked secret: the name of its token. No key is ever deleted, so this is final.
pub const REVOKED_PREFIX: &str = "raftbank/settings/revoked/";
/// Followed by a prefix of request ids that stays reserved without a token.
pub const IDS_PREFIX: &str = "raftbank/settings/ids/";

/// Error code: a conditional write was not executed, because its setting exists.
pub const SETTING_EXISTS: &str = "setting_exists";

/// Error code: a day cannot be closed before it has ended. Without a time zone, the chain records that refusal.
pub const PERIOD_NOT_PAST: &str = "period_not_past";
/// Error code: the node does not know the time zone.
pub const UNKNOWN_TIME_ZONE: &str = "unknown_time_zone";

/// A page ends with the setting that takes it beyond this size.
pub const PAGE_BYTES: usize = 1 << 20;

/// One setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// Its whole key.
    #[serde(with = "serde_bytes")]
    pub key: Vec<u8>,
    /// Its value.
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

impl Setting {
    /// Creates one.
    pub fn new(key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> Self {
        Self { key: key.into(), value: value.into() }
    }
}

/// The settings in a node's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsReply {
    /// The chain's feature level.
    pub level: u32,
    /// A height since which no setting has changed: that of the last change, or of the node's start.
    pub version: u64,
    /// Whether the node has a leader, and has applied all that the leader has reported.
    pub is_current: bool,
    /// In the order of their keys.
    pub rows: Vec<Setting>,
    /// Whether more follow the last row.
    pub has_more: bool,
    /// The time zone, which is one of the settings, and the date there. It fails if the node lacks the zone.
    pub calendar: Result<CalendarReply, crate::ApiError>,
}

/// The ledger's time zone and date in a node's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CalendarReply {
    /// The zone's IANA name, if one is set.
    pub time_zone: Option<String>,
    /// The value date that a payment without one would get now, as `YYYYMMDD`.
    pub today: u32,
}
