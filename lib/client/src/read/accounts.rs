//! Reads of accounts, assets and holds, decoded into the ledger's types.

use std::collections::HashMap;

use raftbank_api::{
    ApiError, BalanceAfter, BalanceAtReply, BalanceReply, FactsQuery, FailKind, HeldReply, HeldRow, IdsReply,
    IndexQuery, MovementRow, NodeReply, Query, StateQuery,
};
use raftbank_ledger::{
    Account, AccountState, Asset, Assets, Balance, Entry, Hash, NameError, OVERDRAFT_UNLIMITED, Pending, RequestId,
    Salt,
};

use crate::transport::{answer, damaged};
use crate::{Moved, NodeClient};

/// An account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountNow {
    /// Its name.
    pub name: Account,
    /// Its balance, asset and overdraft.
    pub state: AccountState,
    /// The amount on hold.
    pub held: Balance,
    /// The net effect of the writes in flight at the responding node.
    pub pending: Balance,
    /// Height of the last block in the balance.
    pub height: u64,
    /// Whether this was a local rather than a linearizable read.
    pub local: bool,
}

impl AccountNow {
    /// The available balance, including the overdraft.
    pub fn available(&self) -> Balance {
        available(&self.state, self.held)
    }

    /// [`Self::available`] for display; `None` if the overdraft is unlimited.
    pub fn spending_limit(&self) -> Option<Balance> {
        (self.state.overdraft() != OVERDRAFT_UNLIMITED).then(|| self.available())
    }
}

/// An account after a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountAfter {
    /// Its name.
    pub name: Account,
    /// Its balance, asset and overdraft.
    pub state: AccountState,
    /// The amount on hold.
    pub held: Balance,
}

impl AccountAfter {
    /// The available balance, including the overdraft.
    pub fn available(&self) -> Balance {
        available(&self.state, self.held)
    }

    /// [`Self::available`] for display; `None` if the overdraft is unlimited.
    pub fn spending_limit(&self) -> Option<Balance> {
        (self.state.overdraft() != OVERDRAFT_UNLIMITED).then(|| self.available())
    }
}

fn available(state: &AccountState, held: Balance) -> Balance {
    state.balance.saturating_add(state.overdraft().into()).saturating_sub(held)
}

/// An account after a block, with its state proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountProven {
    /// Its state; `None` if it did not exist.
    pub state: Option<AccountState>,
    /// The block's height.
    pub height: u64,
    /// The key and value hash of the leaf that occupies a missing account's position.
    pub other: Option<(Hash, Hash)>,
    /// The sibling hashes from the account's position up to the root.
    pub siblings: Vec<Hash>,
    /// The salt of a blinded leaf.
    pub salt: Option<Salt>,
}

/// All accounts, `world` included; the balances of each asset add up to 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accounts {
    /// The height at which they were read.
    pub height: u64,
    /// Sorted by name.
    pub rows: Vec<(Account, AccountState)>,
}

/// A page of holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The height at which they were read.
    pub height: u64,
    /// That block's timestamp in Unix milliseconds, which is the ledger's current time.
    pub time_ms: u64,
    /// Sorted by expiry time.
    pub rows: Vec<(RequestId, Pending)>,
    /// The cursor for the next page, if there may be one.
    pub next: Option<(u64, String)>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// An account.
    pub async fn balance(&self, account: impl Into<String>, local: bool) -> Result<AccountNow, ApiError> {
        let query = StateQuery::Account { account: account.into(), with_metadata: false };
        account_now(answer!(self.local_if(local).read(query).await?, NodeReply::Account(account) => account.balance)?)
    }

    /// An account after a block, or after the newest, with its proof. For `progress` see
    /// [`NodeClient::accounts_at`].
    pub async fn balance_at(
        &self,
        account: impl Into<String>,
        height: Option<u64>,
        progress: impl FnMut(u64, u64),
    ) -> Result<AccountProven, ApiError> {
        let reply = self.read_slowly(IndexQuery::BalanceProof { account: account.into(), height }, progress).await?;
        let BalanceAtReply { state, height, other, siblings, salt, .. } =
            answer!(reply, NodeReply::BalanceAt(balance) => *balance)?;
        Ok(AccountProven {
            state: state.map(|state| account_state(&state)).transpose()?,
            height,
            other: other.map(|(key, value)| (Hash(key), Hash(value))),
            siblings: siblings.into_iter().map(Hash).collect(),
            salt: salt.map(Salt),
        })
    }

    /// Lists the open holds. `after` is the cursor of the previous page.
    pub async fn held(&self, account: Option<String>, after: Option<(u64, String)>) -> Result<Held, ApiError> {
        self.held_among(Vec::from_iter(account), after).await
    }

    /// [`NodeClient::held`] for up to [`HELD_ACCOUNTS_MAX`](raftbank_api::HELD_ACCOUNTS_MAX) accounts. Without any, it
    /// lists all open holds.
    pub async fn held_among(&self, accounts: Vec<String>, after: Option<(u64, String)>) -> Result<Held, ApiError> {
        held(self.read(StateQuery::OpenHolds { accounts, needs_approval: false, after }).await?)
    }

    /// Lists the open holds that need a second person's approval, like [`NodeClient::held`].
    pub async fn awaiting_approval(&self, after: Option<(u64, String)>) -> Result<Held, ApiError> {
        held(self.read(StateQuery::OpenHolds { accounts: Vec::new(), needs_approval: true, after }).await?)
    }

    /// Lists the holds that expired before they were captured or voided, in order of expiry, up to `until_ms`. `after`
    /// is the cursor of the previous page, or a time in Unix milliseconds with an empty id. The list is complete only
    /// up to [`Held::time_ms`].
    ///
    /// Some may still be marked pending, because a burst of expiries is recorded over several blocks. They can no
    /// longer be captured.
    pub async fn expired(&self, after: (u64, String), until_ms: u64) -> Result<Held, ApiError> {
        held(self.read(StateQuery::ExpiredHolds { after, until_ms }).await?)
    }

    /// The holds with these ids, in any status.
    pub async fn held_by_id(&self, ids: Vec<String>) -> Result<Held, ApiError> {
        let IdsReply { height, time_ms, rows } = self.ids(ids.clone()).await?;
        let rows = ids.into_iter().zip(rows).filter_map(|(id, row)| Some(HeldRow { id, pending: row.hold? })).collect();
        held(NodeReply::Held(HeldReply { height, time_ms, rows, next: None }))
    }

    /// What the state records under each of these ids.
    pub(crate) async fn ids(&self, ids: Vec<String>) -> Result<IdsReply, ApiError> {
        let count = ids.len();
        answer!(self.read(StateQuery::Ids(ids)).await?, NodeReply::Ids(reply) if reply.rows.len() == count => reply)
    }

    /// The ledger's assets, and the asset of each of these accounts; `None` for one that does not exist.
    pub async fn assets(&self, accounts: &[&Account]) -> Result<(Assets, Vec<Option<Asset>>), ApiError> {
        let mut assets = Assets::default();
        let mut of_accounts = Vec::with_capacity(accounts.len());
        // Without accounts, one request still fetches the assets.
        let parts = accounts.chunks(FactsQuery::ACCOUNTS_MAX).chain(accounts.is_empty().then_some(&[][..]));
        for part in parts {
            let query =
                FactsQuery { accounts: part.iter().map(ToString::to_string).collect(), ..FactsQuery::default() };
            let reply = answer!(self.read(Query::Facts(Box::new(query))).await?, NodeReply::Facts(reply) => reply)?;
            assets = Assets::decode(&reply.assets).map_err(damaged)?;
            let codes: HashMap<String, String> = reply.accounts.into_iter().collect();
            of_accounts.extend(part.iter().map(|account| assets.get(codes.get(account.as_str())?)));
        }
        Ok((assets, of_accounts))
    }

    /// The ledger's assets.
    pub(crate) async fn all_assets(&self) -> Result<Assets, ApiError> {
        let (assets, _) = self.assets(&[]).await?;
        Ok(assets)
    }
}

pub(crate) fn moved(MovementRow { height, index, time_ms, entry }: MovementRow) -> Result<Moved, ApiError> {
    let entry = Entry::decode(&entry).map_err(damaged)?;
    Ok(Moved { height, index, time_ms, entry, related: Vec::new() })
}

pub(crate) fn account_now(reply: BalanceReply) -> Result<AccountNow, ApiError> {
    let BalanceReply { account, state, held, pending, height, local } = reply;
    Ok(AccountNow { name: name(&account)?, state: account_state(&state)?, held, pending, height, local })
}

/// Accounts after a write.
pub(crate) fn after(balances: Vec<BalanceAfter>) -> Result<Vec<AccountAfter>, ApiError> {
    let row = |BalanceAfter { account, state, held }| {
        Ok(AccountAfter { name: name(&account)?, state: account_state(&state)?, held })
    };
    balances.into_iter().map(row).collect()
}

pub(crate) fn account_rows(rows: Vec<(String, Vec<u8>)>) -> Result<Vec<(Account, AccountState)>, ApiError> {
    rows.into_iter().map(|(account, state)| Ok((name(&account)?, account_state(&state)?))).collect()
}

fn held(reply: NodeReply) -> Result<Held, ApiError> {
    let HeldReply { height, time_ms, rows, next } = answer!(reply, NodeReply::Held(held) => held)?;
    let row = |HeldRow { id, pending }| {
        let id = RequestId::parse(&id).map_err(misnamed)?;
        Ok((id, Pending::decode(&pending).map_err(damaged)?))
    };
    Ok(Held { height, time_ms, rows: rows.into_iter().map(row).collect::<Result<_, ApiError>>()?, next })
}

/// Decodes an account state from a response.
///
/// # Errors
/// The bytes are malformed.
pub fn account_state(bytes: &[u8]) -> Result<AccountState, ApiError> {
    AccountState::decode(bytes).map_err(damaged)
}

fn name(text: &str) -> Result<Account, ApiError> {
    Account::parse(text).map_err(misnamed)
}

fn misnamed(error: NameError) -> ApiError {
    ApiError::new(FailKind::Corruption, "bad_name", format!("the node sent an invalid name: {error}"))
}
