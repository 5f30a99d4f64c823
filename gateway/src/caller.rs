//! Who asks: the token of a request, and its place among those that are under way.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use raftbank_client::ledger::{Account, Author, Block, Operation, Pending, RequestId, Step};
use raftbank_client::{ApiError, Found, NodeClient, Prepared};

use crate::app::App;
use crate::limits::Place;
use crate::problem::Problem;
use crate::rights::{Denied, Hold, Refunded, Role};
use crate::tokens::Token;

/// The address at the other end of the connection, as an extension of each request.
#[derive(Clone, Copy, Debug)]
pub struct Peer(pub IpAddr);

/// Somebody with a token, while a request is served.
#[derive(Debug)]
pub struct Caller {
    /// The token.
    pub token: Arc<Token>,
    app: Arc<App>,
    /// Given back with the answer.
    _place: Place<Author>,
}

impl Caller {
    /// Whoever has this secret.
    ///
    /// # Errors
    /// No token has it, it is only for metrics, or too many of its requests are under way.
    pub fn with_secret(app: &Arc<App>, secret: &str, peer: IpAddr) -> Result<Self, Problem> {
        let caller = Self::authenticate(app, secret, peer)?;
        // Here rather than in each route, so that a new route is closed to it by default.
        if caller.token.rights.is_metrics_only() {
            caller.need(Role::Read)?;
        }
        Ok(caller)
    }

    /// Checks that a request has a token of any role, `metrics` included.
    ///
    /// # Errors
    /// It has none, or too many of the token's requests are under way.
    pub fn check_any_token(app: &Arc<App>, parts: &Parts) -> Result<(), Problem> {
        let (secret, peer) = bearer(parts)?;
        Self::authenticate(app, secret, peer).map(drop)
    }

    fn authenticate(app: &Arc<App>, secret: &str, peer: IpAddr) -> Result<Self, Problem> {
        // It may just have been made, or revoked.
        app.look_at_tokens();
        let token = app.tokens.borrow().find(secret);
        let Some(token) = token else {
            if !app.limits.wrong_secret(peer) {
                return Err(too_many("too many invalid tokens from your address; retry later"));
            }
            tracing::warn!(%peer, "request rejected: unknown token");
            let why = "invalid token: it was revoked, or the secret is wrong or truncated";
            return Err(Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", why));
        };
        if let Some(expires) = token.expires.filter(|expires| expires.has_passed()) {
            tracing::warn!(token = %token.name, "request rejected: expired token");
            return Err(Problem::new(
                StatusCode::UNAUTHORIZED,
                "unauthorized",
                format!("this token expired at {expires}"),
            ));
        }
        let place = app.limits.begin(&token.name);
        let place =
            place.ok_or_else(|| too_many("this token exceeded its rate limit or has too many requests in flight"))?;
        Ok(Self { token, app: Arc::clone(app), _place: place })
    }

    /// The way to the bank, in this name.
    pub fn bank(&self) -> NodeClient {
        self.app.bank.on_behalf_of(self.token.name.as_str())
    }

    /// It may have a report made: a place among those of this token, to be kept until it is there.
    ///
    /// # Errors
    /// Others of this token are under way.
    pub fn report(&self) -> Result<Place<Author>, Problem> {
        let place = self.app.limits.report(&self.token.name);
        place.ok_or_else(|| too_many("this token has too many reports in flight; wait for one to finish"))
    }

    /// Counts a whole statement or an export against the token's limit, while the result is kept.
    ///
    /// # Errors
    /// The limit is reached.
    pub fn download(&self) -> Result<Place<Author>, Problem> {
        let place = self.app.limits.download(&self.token.name);
        place.ok_or_else(|| too_many("this token has too many statements and exports in flight; wait for one"))
    }

    /// Counts a streamed download against the gateway's limit, while the result is kept.
    ///
    /// # Errors
    /// The limit is reached.
    pub fn long_download(&self) -> Result<Place<()>, Problem> {
        let why = "the gateway is sending too many long statements and exports; retry later, or use pages";
        self.app.limits.long_download().ok_or_else(|| Problem::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", why))
    }

    /// Whether the token was revoked or changed, or has expired, since the request began.
    pub fn is_revoked(&self) -> bool {
        !self.app.tokens.borrow().have(&self.token)
    }

    /// It may send a batch, or read blocks: a place among those of this token, to be kept until the answer is sent.
    ///
    /// # Errors
    /// Too many others of this token are under way.
    pub fn large(&self) -> Result<Place<Author>, Problem> {
        let place = self.app.limits.large(&self.token.name);
        place.ok_or_else(|| too_many("this token has too many batches or block reads in flight; wait for one"))
    }

    /// It may send a batch of so many payments.
    ///
    /// # Errors
    /// Those are too many a second.
    pub fn send_many(&self, payments: usize) -> Result<(), Problem> {
        let more = u32::try_from(payments).unwrap_or(u32::MAX).saturating_sub(1);
        let fits = self.app.limits.count(&self.token.name, more);
        if fits { Ok(()) } else { Err(too_many("this batch exceeds the token's rate limit")) }
    }

    /// It has this role.
    ///
    /// # Errors
    /// It does not.
    pub fn need(&self, role: Role) -> Result<(), Problem> {
        self.told(self.token.rights.need(role))
    }

    /// It may read this account.
    ///
    /// # Errors
    /// It may not.
    pub fn see(&self, account: &Account) -> Result<(), Problem> {
        let sees = self.token.rights.sees(account);
        self.told(if sees { Ok(()) } else { Err(Denied::Account(account.clone())) })
    }

    /// It may read whatever is in the chain.
    ///
    /// # Errors
    /// It may not.
    pub fn see_all(&self) -> Result<(), Problem> {
        let sees = self.token.rights.sees_all();
        self.told(if sees { Ok(()) } else { Err(Denied::Role(Role::Audit)) })
    }

    /// It may get the receipt of a request that it can read.
    ///
    /// # Errors
    /// It may not.
    pub fn see_receipt(&self, found: &Found) -> Result<(), Problem> {
        self.told(self.token.rights.check_receipt(found, self.wrote(found)))
    }

    /// A balance proof after this block tells nothing about other accounts.
    ///
    /// # Errors
    /// It could.
    pub fn see_blinded(&self, block: &Block) -> Result<(), Problem> {
        self.told(if block.is_state_blinded() { Ok(()) } else { Err(Denied::Unblinded(block.header.height)) })
    }

    /// The hashes of this block and later ones cannot be matched against guesses.
    ///
    /// # Errors
    /// They could.
    pub fn see_block_hashes(&self, block: &Block) -> Result<(), Problem> {
        let denied = Denied::Spend("gets no consistency proof over blocks that are not blinded");
        self.told(if block.blinding.is_some() { Ok(()) } else { Err(denied) })
    }

    /// Looks up any request, without checking access. Handlers use [`lookup`](crate::api::lookup).
    ///
    /// # Errors
    /// There is none, or no node answers.
    pub async fn look_up(&self, id: &RequestId) -> Result<Found, ApiError> {
        let bank = self.bank();
        match bank.look_up(id).await {
            Err(error) if error.code == "unknown_request" => {
                // The node may be behind.
                bank.catch_up().await?;
                bank.look_up(id).await
            }
            found => found,
        }
    }

    /// Whether it wrote this request.
    pub fn wrote(&self, found: &Found) -> bool {
        self.token.is_author(found.entry.request.by.as_ref(), found.block.header.time_ms)
    }

    /// Whether it created this hold, as in [`Hold::is_own`].
    ///
    /// # Errors
    /// No node answers.
    pub async fn created(&self, id: &RequestId, hold: &Pending) -> Result<bool, ApiError> {
        if !self.token.rights.has(Role::Spend) {
            return Ok(hold.not_by.as_ref() == Some(&self.token.name));
        }
        Ok(self.wrote(&self.look_up(id).await?))
    }

    /// Whether it may learn that no request has this id. A write under an id that it may use would tell it anyway.
    pub fn may_learn_is_unused(&self, id: &RequestId) -> bool {
        !self.token.rights.is_confined() || self.app.tokens.borrow().check_id(&self.token, id).is_ok()
    }

    /// It may write under this id.
    ///
    /// # Errors
    /// The id is reserved for another token, or lacks this one's prefix.
    pub fn may_use(&self, id: &RequestId) -> Result<(), Problem> {
        self.told(self.app.tokens.borrow().check_id(&self.token, id))
    }

    /// Precedes reading the amount of a payment, which would tell whether a foreign payer exists and what it holds.
    /// Malformed names pass, and are refused there.
    ///
    /// # Errors
    /// It is restricted to accounts, and may not pay this way.
    pub fn may_name_payer(&self, from: &str, to: &str) -> Result<(), Problem> {
        if self.token.rights.sees_all() {
            return Ok(());
        }
        let (Ok(from), Ok(to)) = (Account::parse(from), Account::parse(to)) else { return Ok(()) };
        self.told(self.token.rights.check_payment(&from, &to))
    }

    /// It may ask for this under this id. `hold` is the pending transfer that a post or a void is about.
    ///
    /// # Errors
    /// It may not.
    pub fn may(&self, id: &RequestId, operation: &Operation, hold: Option<&Hold>) -> Result<(), Problem> {
        let id = self.app.tokens.borrow().check_id(&self.token, id);
        let by_id = matches!(operation, Operation::Post { .. } | Operation::Void { .. } | Operation::Reverse { .. });
        self.told(match id.and_then(|()| self.token.rights.check(operation, hold)) {
            // Whoever guesses an id does not learn whose payment it is.
            Err(Denied::Account(_)) if by_id => Err(Denied::Foreign),
            allowed => allowed,
        })
    }

    /// It may submit this transaction under this id.
    ///
    /// # Errors
    /// It may not; the problem names the step. Or nobody says how much is left to refund.
    pub async fn may_transact(&self, id: &RequestId, prepared: &Prepared) -> Result<(), Problem> {
        let (Token { name, rights, .. }, transaction) = (&*self.token, &prepared.transaction);
        let mut own_holds = BTreeSet::new();
        for id in transaction.ended_holds().filter(|id| transaction.hold_ids().all(|placed| placed != *id)) {
            if let Some(hold) = prepared.holds.get(id)
                && self.created(id, hold).await?
            {
                own_holds.insert(id.clone());
            }
        }
        let mut allowed = rights.check_transaction(name, &own_holds, prepared, &Refunded::new());
        let payments: Vec<RequestId> = transaction.refunded_ids().into_iter().cloned().collect();
        if matches!(allowed, Err((_, Denied::RefundOrPostLimit(_) | Denied::StepsLimit(_)))) && !payments.is_empty() {
            // What is left of the payments may be within the limit although they are not.
            let bank = self.bank();
            bank.catch_up().await?;
            let totals = bank.refund_totals(&payments).await?;
            let refunded = payments.into_iter().zip(totals).filter_map(|(id, total)| Some((id, total?))).collect();
            allowed = rights.check_transaction(name, &own_holds, prepared, &refunded);
        }
        self.may_use(id)?;
        for (number, step) in transaction.steps.iter().enumerate() {
            if let Step::Hold { id, .. } = step {
                self.may_use(id).map_err(|problem| problem.in_step(number))?;
            }
        }
        allowed.or_else(|(step, denied)| self.told(Err(denied)).map_err(|problem| problem.in_step(step)))
    }

    /// Logs a denial, and makes it the answer.
    pub fn deny(&self, denied: Denied) -> Problem {
        tracing::warn!(token = %self.token.name, "request rejected: {denied}");
        denied.into()
    }

    fn told(&self, allowed: Result<(), Denied>) -> Result<(), Problem> {
        allowed.map_err(|denied| self.deny(denied))
    }
}

fn too_many(why: &str) -> Problem {
    Problem::new(StatusCode::TOO_MANY_REQUESTS, "too_many_requests", why)
}

impl FromRequestParts<Arc<App>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        let (secret, peer) = bearer(parts)?;
        Self::with_secret(app, secret, peer)
    }
}

/// The secret in a request's `Authorization` header, and the address that it came from.
fn bearer(parts: &Parts) -> Result<(&str, IpAddr), Problem> {
    let value = parts.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let secret =
        value.and_then(|value| value.split_once(' ')).filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    let Some((_, secret)) = secret else {
        let why = "missing header Authorization: Bearer TOKEN; create a token with `raftbank-httpd token add`";
        return Err(Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", why));
    };
    let peer = parts.extensions.get::<Peer>().map_or(IpAddr::from([0, 0, 0, 0]), |peer| peer.0);
    Ok((secret.trim(), peer))
}
