//! The format of one `[[token]]` entry, which older gateways must be able to parse too.
//!
//! They reject a whole file that has an unknown role or limit, and would then miss revocations and fail to start. So:
//!
//! - The role `metrics`, unknown to 0.2.0, is stored as no role and an account that cannot be opened.
//! - Rights unknown to 0.3.0 go into a `[token.rights]` table. The keys that older versions read then hold a
//!   placeholder: an expired metrics token. They still reserve its name and ids and can revoke it, but even a secret
//!   that their `token renew` issues for it reaches no account.
//! - 0.4.0 disables an entry with an unknown key, such as `payees`, and keeps its text.

use raftbank_client::ledger::{Author, Hash, RequestId};
use serde::{Deserialize, Serialize};

use super::{Expiry, Token};
use crate::rights::{FieldNames, Limit, Rights, Role, Scope};

const METRICS_SCOPE: &str = "world:METRICSONLY";
/// A real metrics token has no limit, so this identifies a placeholder that has lost its table.
const PLACEHOLDER_LIMIT: &str = "1";

/// The text from one `[[token]]` to the next.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Section {
    token: [Stored; 1],
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    name: Author,
    sha256: Hex,
    old_sha256: Option<Hex>,
    expires: Option<Expiry>,
    old_expires: Option<Expiry>,
    ids: Option<RequestId>,
    roles: Vec<Role>,
    accounts: Option<Vec<Scope>>,
    up_to: Option<Limit>,
    created_ms: Option<u64>,
    rights: Option<Extended>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Extended {
    created_ms: Option<u64>,
    expires: Option<Expiry>,
    old_expires: Option<Expiry>,
    accounts: Option<Vec<Scope>>,
    payees: Option<Vec<Scope>>,
    up_to: Option<Vec<Limit>>,
    /// Required and last, so that a truncated copy of the table is invalid.
    roles: Vec<Role>,
}

/// A hash as text.
#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Hex(pub Hash);

impl TryFrom<String> for Hex {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse().map(Self).map_err(|_| format!("invalid hash {text:?}"))
    }
}

impl From<Hex> for String {
    fn from(hex: Hex) -> Self {
        hex.0.to_string()
    }
}

/// Whether these rights need the `[token.rights]` table.
pub fn is_extended(rights: &Rights) -> bool {
    !rights.roles.iter().all(|role| role.is_known_to_0_3())
        || rights.up_to.iter().any(Limit::is_per_asset)
        || !rights.payees.is_empty()
}

fn metrics_scope() -> Option<Vec<Scope>> {
    Some(vec![Scope::try_from(METRICS_SCOPE.to_owned()).expect("an account name")])
}

/// A restriction as [`Rights`] has it. Only an absent list lifts the restriction, and no release wrote an empty one.
fn read_list<T>(key: &str, list: Option<Vec<T>>) -> Result<Vec<T>, String> {
    if list.as_ref().is_some_and(Vec::is_empty) {
        return Err(format!("`{key}` is empty; list at least one, or remove the key to lift this restriction"));
    }
    Ok(list.unwrap_or_default())
}

fn stored_list<T>(list: Vec<T>) -> Option<Vec<T>> {
    if list.is_empty() { None } else { Some(list) }
}

fn placeholder_limit() -> Option<Limit> {
    Limit::try_from(PLACEHOLDER_LIMIT.to_owned()).ok()
}

impl Section {
    /// The token; `None` if an older version has dropped its rights. An error names the key at fault.
    pub fn token(self) -> Result<Option<Token>, String> {
        let [
            Stored { name, sha256, old_sha256, expires, old_expires, ids, roles, accounts, up_to, created_ms, rights },
        ] = self.token;
        let is_metrics = roles.is_empty() && accounts == metrics_scope();
        let is_placeholder = is_metrics && up_to == placeholder_limit();
        let Extended { created_ms, expires, old_expires, accounts, payees, up_to, roles } = match rights {
            Some(extended) if is_placeholder && expires == Some(Expiry::EPOCH) => extended,
            Some(_) => {
                return Err("`roles`, `accounts`, `up_to` and `expires` above [token.rights] are placeholders for \
                            older gateways; restore them, and edit those in [token.rights]"
                    .to_owned());
            }
            None if is_placeholder => return Ok(None),
            None => {
                let (roles, accounts) = if is_metrics { (vec![Role::Metrics], None) } else { (roles, accounts) };
                let up_to = up_to.map(|limit| vec![limit]);
                Extended { created_ms, expires, old_expires, accounts, payees: None, up_to, roles }
            }
        };
        let rights = Rights {
            roles,
            accounts: read_list("accounts", accounts)?,
            payees: read_list("payees", payees)?,
            up_to: read_list("up_to", up_to)?,
        };
        rights.validate(FieldNames::KEYS)?;
        let sha256 = sha256.0;
        let old_sha256 = old_sha256.map(|hex| hex.0);
        Ok(Some(Token { name, sha256, old_sha256, expires, old_expires, ids, created_ms, rights }))
    }
}

/// The text of a token's entry.
pub fn render(token: &Token) -> String {
    let Token { name, sha256, old_sha256, expires, old_expires, ids, created_ms, rights } = token.clone();
    let is_extended = is_extended(&rights);
    let is_metrics = rights.is_metrics_only();
    let Rights { mut roles, accounts, payees, mut up_to } = rights;
    let accounts = stored_list(accounts);
    // Every other role includes it.
    roles.retain(|role| *role != Role::Metrics);
    let placeholder = Stored {
        name,
        sha256: Hex(sha256),
        old_sha256: old_sha256.map(Hex),
        expires: Some(Expiry::EPOCH),
        old_expires: old_sha256.map(|_| Expiry::EPOCH),
        ids,
        roles: Vec::new(),
        accounts: metrics_scope(),
        up_to: placeholder_limit(),
        created_ms: None,
        rights: None,
    };
    let stored = if is_metrics {
        Stored { expires, old_expires, up_to: None, ..placeholder }
    } else if is_extended {
        let payees = stored_list(payees);
        let up_to = stored_list(up_to);
        let rights = Some(Extended { created_ms, expires, old_expires, accounts, payees, up_to, roles });
        Stored { rights, ..placeholder }
    } else {
        Stored { expires, old_expires, roles, accounts, up_to: up_to.pop(), created_ms, ..placeholder }
    };
    toml::to_string(&Section { token: [stored] }).expect("it is a TOML table") + "\n"
}
