//! The cluster's tokens, as settings on the chain.
//!
//! Each secret has one setting with its token's rights, and a second one once it is revoked. Neither ever changes, so
//! copies of any age can be merged, and no order of writes can undo a revocation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftbank_client::api::settings::{IDS_PREFIX, REVOKED_PREFIX, Setting, TOKEN_PREFIX};
use raftbank_client::ledger::{Author, Hash, RequestId};
use serde::{Deserialize, Serialize};

use super::entry::Hex;
use super::{Expiry, Token};
use crate::rights::{FieldNames, Limit, Rights, Role, Scope};

/// The value of a secret's setting. One with an unknown field does not work, since that field may be a restriction.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Record {
    name: Author,
    roles: Vec<Role>,
    accounts: Vec<Scope>,
    payees: Vec<Scope>,
    up_to: Vec<Limit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ids: Option<RequestId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires: Option<Expiry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replaces: Option<Hex>,
}

/// One secret of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Secret {
    /// Without a previous secret, which is a [`Secret`] of its own.
    pub token: Arc<Token>,
    /// The secret that was the token's newest before this one.
    pub replaces: Option<Hash>,
}

impl Secret {
    /// The setting that makes it valid.
    pub fn setting(&self) -> Setting {
        let Token { name, sha256, expires, ids, created_ms, rights, .. } = Token::clone(&self.token);
        let Rights { roles, accounts, payees, up_to } = rights;
        let replaces = self.replaces.map(Hex);
        let record = Record { name, roles, accounts, payees, up_to, ids, expires, created_ms, replaces };
        Setting::new(format!("{TOKEN_PREFIX}{sha256}"), serde_json::to_vec(&record).expect("it has no map"))
    }

    fn parse(sha256: Hash, value: &[u8]) -> Result<Self, String> {
        let record: Record = serde_json::from_slice(value).map_err(|error| error.to_string())?;
        let Record { name, roles, accounts, payees, up_to, ids, expires, created_ms, replaces } = record;
        let rights = Rights { roles, accounts, payees, up_to };
        rights.validate(FieldNames::KEYS)?;
        let token = Token { name, sha256, old_sha256: None, expires, old_expires: None, ids, created_ms, rights };
        Ok(Self { token: Arc::new(token), replaces: replaces.map(|hex| hex.0) })
    }
}

/// The key that exists once this secret is revoked.
pub fn revoked_key(sha256: Hash) -> String {
    format!("{REVOKED_PREFIX}{sha256}")
}

/// The setting that revokes a secret of the token with this name.
pub fn revocation(sha256: Hash, name: &str) -> Setting {
    Setting::new(revoked_key(sha256), name)
}

/// The setting that keeps a prefix of request ids reserved.
pub fn reservation(ids: &RequestId) -> Setting {
    Setting::new(format!("{IDS_PREFIX}{ids}"), "")
}

/// The tokens and revocations on the chain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChainTokens {
    /// The secrets that are not revoked, by their hash.
    pub live: BTreeMap<Hash, Secret>,
    /// The name of each revoked secret's token.
    pub revoked: BTreeMap<Hash, String>,
    /// The id prefixes of revoked tokens.
    pub reserved: BTreeSet<RequestId>,
    /// Why some settings were left out.
    pub problems: Vec<String>,
}

impl ChainTokens {
    /// Reads the settings that concern tokens.
    pub fn of(settings: &[Setting]) -> Self {
        let mut chain = Self::default();
        for setting in settings {
            let key = String::from_utf8_lossy(&setting.key);
            if let Err(why) = chain.insert(&key, &setting.value) {
                chain.problems.push(format!("setting {key:?} is ignored: {}", why.escape_debug()));
            }
        }
        chain.drop_revoked();
        chain
    }

    fn insert(&mut self, key: &str, value: &[u8]) -> Result<(), String> {
        if let Some(hash) = key.strip_prefix(TOKEN_PREFIX) {
            let Hex(sha256) = hash.to_owned().try_into()?;
            self.live.insert(sha256, Secret::parse(sha256, value)?);
        } else if let Some(hash) = key.strip_prefix(REVOKED_PREFIX) {
            let Hex(sha256) = hash.to_owned().try_into()?;
            self.revoked.insert(sha256, String::from_utf8_lossy(value).into_owned());
        } else if let Some(ids) = key.strip_prefix(IDS_PREFIX) {
            self.reserved.insert(RequestId::parse(ids).map_err(|error| error.to_string())?);
        }
        Ok(())
    }

    fn drop_revoked(&mut self) {
        for sha256 in self.revoked.keys() {
            self.reserved.extend(self.live.remove(sha256).and_then(|secret| secret.token.ids.clone()));
        }
    }

    /// Adds the revocations of another copy, which may be newer.
    pub fn keep_revocations(&mut self, other: &Self) {
        for (sha256, name) in &other.revoked {
            self.revoked.entry(*sha256).or_insert_with(|| name.clone());
        }
        self.drop_revoked();
    }

    /// Settings from which [`ChainTokens::of`] gets the same tokens.
    pub fn settings(&self) -> impl Iterator<Item = Setting> {
        let revocations = self.revoked.iter().map(|(sha256, name)| revocation(*sha256, name));
        self.live.values().map(Secret::setting).chain(revocations).chain(self.reserved.iter().map(reservation))
    }

    /// Whether the chain has this secret, revoked or not.
    pub fn knows(&self, sha256: &Hash) -> bool {
        self.live.contains_key(sha256) || self.revoked.contains_key(sha256)
    }

    /// The live secrets of the token with this name.
    pub fn secrets_of(&self, name: &str) -> Vec<&Secret> {
        self.live.values().filter(|secret| secret.token.name.as_str() == name).collect()
    }

    /// The newest secret of each token, by name.
    pub fn newest(&self) -> BTreeMap<&str, &Secret> {
        let replaced: BTreeSet<Hash> = self.live.values().filter_map(|secret| secret.replaces).collect();
        let newest = self.live.values().filter(|secret| !replaced.contains(&secret.token.sha256));
        newest.map(|secret| (secret.token.name.as_str(), secret)).collect()
    }
}
