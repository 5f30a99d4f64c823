//! Settings of the whole cluster, such as its API tokens: values under reserved keys that administrators write.
//!
//! A setting is written by an ordinary `put`, so programs of earlier levels still decode its block. The ledger only
//! stores it. Below [`LEVEL_SETTINGS`] such a `put` is refused as `reserved_key`, so old chains replay unchanged.

/// The feature level from which settings can be written.
pub const LEVEL_SETTINGS: u32 = 5;
/// The start of every setting's key.
pub const SETTINGS_PREFIX: &[u8] = b"raftbank/settings/";

/// The key of the IANA name of the ledger's time zone.
pub const TIME_ZONE_KEY: &[u8] = b"raftbank/settings/time-zone";

/// Whether this is the key of a setting.
pub fn is_setting(key: &[u8]) -> bool {
    key.starts_with(SETTINGS_PREFIX)
}
