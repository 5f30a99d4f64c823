//! Reads of accounts, assets and holds, decoded into the ledger's types.

use raftbank_api::{
    ASSETS_ASKED_MAX, AccountsReply, ApiError, BalanceAfter, BalanceAtReply, BalanceReply, FailKind, HELD_ROWS_MAX,
    HeldReply, HeldRow, MovedReply, MovementRow, NodeReply, NodeRequest, When,
};
use raftbank_ledger::{
    Account, AccountState, Asset, Assets, Balance, Entry, Hash, NameError, OVERDRAFT_UNLIMITED, Pending, RequestId,
    Salt,
};

use crate::transport::{answer, damaged, unexpected};
use crate::{Around, Moved, NodeClient, Stream};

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
    /// The salt of a blinded leaf, from [`NodeClient::salted_balance_at`].
    pub salt: Option<Salt>,
}

impl AccountProven {
    fn of(
        BalanceAtReply { state, height, other, siblings, .. }: BalanceAtReply,
        salt: Option<Salt>,
    ) -> Result<Self, ApiError> {
        Ok(Self {
            state: state.map(|state| account_state(&state)).transpose()?,
            height,
            other: other.map(|(key, value)| (Hash(key), Hash(value))),
            siblings: siblings.into_iter().map(Hash).collect(),
            salt,
        })
    }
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

/// Requests of a span, one after the other.
#[derive(Debug)]
pub struct Movements<P> {
    stream: Stream<NodeRequest>,
    progress: P,
    rows: std::vec::IntoIter<MovementRow>,
    /// Set at the end of a window of history: the lines before it, and whether the span has more.
    pub(crate) window: (u64, bool),
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// An account.
    pub async fn balance(&self, account: impl Into<String>, local: bool) -> Result<AccountNow, ApiError> {
        let request = NodeRequest::Balance { account: account.into(), local, timeout_ms: 0 };
        account_now(answer!(self.ask(request).await?, NodeReply::Balance(balance) => balance)?)
    }

    /// An account after a block, or after this node's last one, with its proof. For `progress` see
    /// [`NodeClient::accounts_at`].
    pub async fn balance_at(
        &self,
        account: impl Into<String>,
        height: Option<u64>,
        progress: impl FnMut(u64, u64),
    ) -> Result<AccountProven, ApiError> {
        let reply = self.last(NodeRequest::BalanceAt { account: account.into(), height }, progress).await?;
        AccountProven::of(answer!(reply, NodeReply::BalanceAt(balance) => balance)?, None)
    }

    /// [`NodeClient::balance_at`] with the salt that a proof needs from feature level 3 on.
    pub async fn salted_balance_at(
        &self,
        account: impl Into<String>,
        height: u64,
        progress: impl FnMut(u64, u64),
    ) -> Result<AccountProven, ApiError> {
        let reply = self.last(NodeRequest::SaltedBalanceAt { account: account.into(), height }, progress).await?;
        let (balance, salt) = answer!(reply, NodeReply::SaltedBalanceAt { balance, salt } => (balance, salt))?;
        AccountProven::of(balance, salt.map(Salt))
    }

    /// Lists the open holds. `after` is the cursor of the previous page.
    pub async fn held(&self, account: Option<String>, after: Option<(u64, String)>) -> Result<Held, ApiError> {
        held(self.ask(NodeRequest::Held { account, after }).await?)
    }

    /// Lists the holds that expired before they were captured or voided, in order of expiry, up to `until_ms`. `after`
    /// is the cursor of the previous page, or a time in Unix milliseconds with an empty id. The list is complete only
    /// up to [`Held::time_ms`].
    ///
    /// Some may still be marked pending, because a burst of expiries is recorded over several blocks. They can no
    /// longer be captured.
    pub async fn expired(&self, after: (u64, String), until_ms: u64) -> Result<Held, ApiError> {
        held(self.ask(NodeRequest::Expired { after, until_ms }).await?)
    }

    /// The holds with these ids, in any status.
    pub async fn held_by_id(&self, ids: Vec<String>) -> Result<Held, ApiError> {
        held(self.ask(NodeRequest::HeldById { ids }).await?)
    }

    /// The ledger's assets, and the asset of each of these accounts; `None` for one that the node does not know.
    pub async fn assets(&self, accounts: &[&Account]) -> Result<(Assets, Vec<Option<Asset>>), ApiError> {
        let mut assets = Assets::default();
        let mut of_accounts = Vec::with_capacity(accounts.len());
        // Without accounts, one request still fetches the assets.
        let parts = accounts.chunks(ASSETS_ASKED_MAX).chain(accounts.is_empty().then_some(&[][..]));
        for part in parts {
            let accounts = part.iter().map(ToString::to_string).collect();
            let reply = self.ask(NodeRequest::Assets { accounts }).await?;
            let (encoded, codes) = answer!(reply, NodeReply::Assets { assets, of } => (assets, of))?;
            assets = Assets::decode(&encoded).map_err(damaged)?;
            of_accounts.extend(codes.into_iter().map(|code| assets.get(&code?)));
        }
        Ok((assets, of_accounts))
    }

    /// The ledger's assets.
    pub(crate) async fn all_assets(&self) -> Result<Assets, ApiError> {
        let (assets, _) = self.assets(&[]).await?;
        Ok(assets)
    }

    /// For each payment, the refunded amount in minor units (for a linked transfer, the number of legs) and the id of
    /// the latest refund.
    pub async fn returned(&self, ids: &[RequestId]) -> Result<Vec<Option<(u64, String)>>, ApiError> {
        let mut found = Vec::with_capacity(ids.len());
        for part in ids.chunks(HELD_ROWS_MAX) {
            let ids = part.iter().map(|id| id.as_str().to_owned()).collect();
            let reply = self.ask(NodeRequest::Returned { ids }).await?;
            found.extend(answer!(reply, NodeReply::Returned { rows } if rows.len() == part.len() => rows)?);
        }
        Ok(found)
    }

    /// The requests of a span that name this account, or all that move money, in the order of the chain. For `progress`
    /// see [`NodeClient::accounts_at`].
    pub async fn movements<P: FnMut(u64, u64)>(
        &self,
        account: Option<&Account>,
        (from, to): (Option<When>, Option<When>),
        progress: P,
    ) -> Result<Movements<P>, ApiError> {
        let account = account.map(ToString::to_string);
        self.rows(NodeRequest::Movements { account, from, to, after: None }, progress).await
    }

    /// The rows that a request streams.
    pub(crate) async fn rows<P: FnMut(u64, u64)>(
        &self,
        request: NodeRequest,
        progress: P,
    ) -> Result<Movements<P>, ApiError> {
        Ok(Movements {
            stream: self.stream(request).await?,
            progress,
            rows: Vec::new().into_iter(),
            window: (0, false),
        })
    }
}

impl<P: FnMut(u64, u64)> Movements<P> {
    /// The next request; after the last one, what lies around the span.
    ///
    /// # Errors
    /// As [`Stream::next`]; corruption if the node sends something else.
    pub async fn next(&mut self) -> Result<Result<Moved, Around>, ApiError> {
        loop {
            if let Some(row) = self.rows.next() {
                return moved(row).map(Ok);
            }
            match self.stream.next().await? {
                NodeReply::Progress { done, total } => (self.progress)(done, total),
                NodeReply::Movements { rows } => self.rows = rows.into_iter(),
                NodeReply::Moved(moved) => return around(moved).map(Err),
                NodeReply::History(end) => {
                    self.window = (end.left_out, end.has_more);
                    return around(end.moved).map(Err);
                }
                other => return Err(unexpected(&other)),
            }
        }
    }
}

pub(crate) fn moved(MovementRow { height, index, time_ms, entry, hold }: MovementRow) -> Result<Moved, ApiError> {
    let hold = hold.map(|(pending, memo)| Pending::decode(&pending).map(|pending| (pending, memo)));
    let entry = Entry::decode(&entry).map_err(damaged)?;
    let hold = hold.transpose().map_err(damaged)?;
    Ok(Moved { height, index, time_ms, entry, hold, related: Vec::new() })
}

fn around(MovedReply { from, to, before, after, state }: MovedReply) -> Result<Around, ApiError> {
    Ok(Around { from, to, before, after, state: state.map(|state| account_state(&state)).transpose()? })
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

pub(crate) fn accounts(reply: NodeReply) -> Result<Accounts, ApiError> {
    let AccountsReply { height, accounts } = answer!(reply, NodeReply::Accounts(all) => all)?;
    Ok(Accounts { height, rows: account_rows(accounts)? })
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
