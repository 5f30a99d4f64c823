//! Authenticates a request, and checks its token's permissions and limits.

mod writes;

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use futures_util::future::BoxFuture;
use raftbank_client::ledger::{Account, Author, Block, Pending, RequestId};
use raftbank_client::{ApiError, Consistency, Found, NodeClient};

use crate::access_log;
use crate::app::App;
use crate::limits::{Permit, Turn};
use crate::problem::Problem;
use crate::rights::{Denied, Role};
use crate::tokens::Token;

/// The address at the other end of the connection, as an extension of each request.
#[derive(Clone, Copy, Debug)]
pub struct Peer(pub IpAddr);

/// An authenticated client, for the duration of one request.
#[derive(Debug)]
pub struct Caller {
    /// The token.
    pub token: Arc<Token>,
    /// Linearizable, unless a quorum check of this request already covers its reads.
    pub consistency: Consistency,
    app: Arc<App>,
    /// Released with the response.
    _permit: Permit<Author>,
}

impl Caller {
    /// Authenticates a secret.
    ///
    /// # Errors
    /// No token has this secret, the token is only for metrics, or it has too many requests in flight.
    pub async fn with_secret(app: &Arc<App>, secret: &str, peer: IpAddr) -> Result<Self, Problem> {
        let caller = Self::authenticate(app, secret, peer).await?;
        // Here rather than in each route, so that a new route is closed to it by default.
        if caller.token.rights.is_metrics_only() {
            caller.need(Role::Read)?;
        }
        Ok(caller)
    }

    /// Checks that a request has a token of any role, `metrics` included.
    ///
    /// # Errors
    /// There is no valid token, or it has too many requests in flight.
    pub async fn check_any_token(app: &Arc<App>, parts: &Parts) -> Result<(), Problem> {
        let (secret, peer) = bearer(parts)?;
        Self::authenticate(app, secret, peer).await.map(drop)
    }

    async fn authenticate(app: &Arc<App>, secret: &str, peer: IpAddr) -> Result<Self, Problem> {
        let mut token = app.tokens.find(secret);
        if token.is_none() && app.tokens.may_be_new(secret) {
            token = find_new(app, secret).await?;
        }
        let Some(token) = token else {
            if !app.limits.wrong_secret(peer) {
                return Err(too_many("too many invalid tokens from your address; retry later"));
            }
            tracing::warn!(%peer, "request rejected: unknown token");
            let why = "invalid token: it was revoked, or the secret is wrong or truncated, or it was created at another \
                       gateway and this one does not share it (gateway.md, Cluster tokens)";
            return Err(Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", why));
        };
        access_log::note_token(&token.name);
        if let Some(expires) = token.expires.filter(|expires| expires.has_passed()) {
            tracing::warn!(token = %token.name, "request rejected: expired token");
            return Err(Problem::new(
                StatusCode::UNAUTHORIZED,
                "unauthorized",
                format!("this token expired at {expires}"),
            ));
        }
        let permit = app.limits.begin(&token.name);
        let permit =
            permit.ok_or_else(|| too_many("this token exceeded its rate limit or has too many requests in flight"))?;
        Ok(Self { token, consistency: Consistency::Linearizable, app: Arc::clone(app), _permit: permit })
    }

    /// A client that acts on behalf of this token. The leader refuses its writes once the secret is revoked, even if
    /// this gateway has not heard of that.
    pub fn client(&self) -> NodeClient {
        let client = self.app.client.reading(self.consistency);
        client.on_behalf_of(self.token.name.as_str()).unless(self.token.revoked_key().as_bytes())
    }

    /// Waits for the token's turn to run a short read. Keep it until the read is complete, and take no second one.
    ///
    /// # Errors
    /// The wait is too long.
    pub async fn short_read(&self) -> Result<Turn, Problem> {
        let turn = self.app.limits.reads.wait(&self.token.name).await;
        turn.ok_or_else(|| too_many("this read waited too long behind others; send fewer at a time"))
    }

    /// As [`Caller::short_read`], for a report.
    ///
    /// # Errors
    /// The wait is too long.
    pub async fn long_read(&self) -> Result<Turn, Problem> {
        let turn = self.app.limits.reports.wait(&self.token.name).await;
        turn.ok_or_else(|| too_many("this token has too many reports in flight; wait for one to finish"))
    }

    /// Waits for the token's turn to run a batch of this size.
    ///
    /// # Errors
    /// The wait is too long.
    pub async fn batch(&self, bytes: usize) -> Result<Turn, Problem> {
        let why = "this batch waited too long behind others and was not sent; retry it, and send fewer at a time";
        let turn = self.app.limits.batches.wait_for(&self.token.name, bytes).await;
        turn.ok_or_else(|| Problem::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", why))
    }

    /// Acquires one of the token's permits for whole statements and exports.
    ///
    /// # Errors
    /// The limit is reached.
    pub fn download(&self) -> Result<Permit<Author>, Problem> {
        let permit = self.app.limits.download(&self.token.name);
        permit
            .ok_or_else(|| too_many("this token has too many statements and exports in flight; wait for one to finish"))
    }

    /// Acquires one of the gateway's permits for streamed downloads.
    ///
    /// # Errors
    /// The limit is reached.
    pub fn long_download(&self) -> Result<Permit<()>, Problem> {
        let why = "the gateway is sending too many long statements and exports; retry later, or use pages";
        self.app.limits.long_download().ok_or_else(|| Problem::new(StatusCode::SERVICE_UNAVAILABLE, "overloaded", why))
    }

    /// Whether the token was revoked or changed, or has expired, since the request began.
    pub fn is_revoked(&self) -> bool {
        !self.app.tokens.borrow().have(&self.token)
    }

    /// Acquires one of the token's permits for batches and block reads. Keep it until the response is sent.
    ///
    /// # Errors
    /// The token has too many of them in flight.
    pub fn large(&self) -> Result<Permit<Author>, Problem> {
        let permit = self.app.limits.large(&self.token.name);
        permit
            .ok_or_else(|| too_many("this token has too many batches or block reads in flight; wait for one to finish"))
    }

    /// Counts the payments of a batch against the token's rate limit.
    ///
    /// # Errors
    /// The token has reached its limit for now, or the batch alone exceeds it.
    pub fn send_many(&self, payments: usize) -> Result<(), Problem> {
        let payments = u32::try_from(payments).unwrap_or(u32::MAX);
        let max = self.app.limits.requests_per_second();
        if payments > max {
            let why = format!(
                "this batch has {payments} transfers, but a token may send {max} per second; send at most {max} at a time"
            );
            let problem = Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "batch_too_large", why);
            return Err(Problem { transfers_max: Some(max), ..problem });
        }
        let fits = self.app.limits.count_batch(&self.token.name, payments);
        if fits { Ok(()) } else { Err(too_many("this token has reached its rate limit; retry in a second")) }
    }

    /// Checks that the token has a role.
    ///
    /// # Errors
    /// The role is missing.
    pub fn need(&self, role: Role) -> Result<(), Problem> {
        self.enforce(self.token.rights.need(role))
    }

    /// Checks that the token may read an account.
    ///
    /// # Errors
    /// Access is denied.
    pub fn see(&self, account: &Account) -> Result<(), Problem> {
        let sees = self.token.rights.sees(account);
        self.enforce(if sees { Ok(()) } else { Err(Denied::Account(account.clone())) })
    }

    /// Checks that the token may read the whole chain.
    ///
    /// # Errors
    /// Access is denied.
    pub fn see_all(&self) -> Result<(), Problem> {
        let sees = self.token.rights.sees_all();
        self.enforce(if sees { Ok(()) } else { Err(Denied::Role(Role::Audit)) })
    }

    /// Checks that the token may get the receipt of the whole of a request that it can read.
    ///
    /// # Errors
    /// Access is denied.
    pub fn see_receipt(&self, found: &Found) -> Result<(), Problem> {
        self.enforce(self.check_receipt(found))
    }

    /// As [`Caller::see_receipt`], without logging a denial.
    ///
    /// # Errors
    /// Access is denied.
    pub fn check_receipt(&self, found: &Found) -> Result<(), Denied> {
        self.token.rights.check_receipt(found, self.wrote(found))
    }

    /// Checks that a balance proof at this block reveals nothing about other accounts.
    ///
    /// # Errors
    /// The block's state is not fully blinded.
    pub fn see_blinded(&self, block: &Block) -> Result<(), Problem> {
        self.enforce(if block.is_state_blinded() { Ok(()) } else { Err(Denied::Unblinded(block.header.height)) })
    }

    /// Checks that the hashes of this block and later ones cannot be matched against guesses.
    ///
    /// # Errors
    /// The block is not blinded.
    pub fn see_block_hashes(&self, block: &Block) -> Result<(), Problem> {
        let denied = Denied::Narrow("cannot get a consistency proof over blocks that are not blinded");
        self.enforce(if block.blinding.is_some() { Ok(()) } else { Err(denied) })
    }

    /// Looks up any request, without checking access. Handlers use [`lookup`](crate::api::lookup).
    ///
    /// # Errors
    /// The request does not exist, or no node responds.
    pub async fn look_up(&self, id: &RequestId) -> Result<Found, ApiError> {
        self.app.client.look_up_entry(id).await
    }

    /// Whether it wrote this request.
    pub fn wrote(&self, found: &Found) -> bool {
        self.token.is_author(found.entry.request.by.as_ref(), found.block.header.time_ms)
    }

    /// Whether it created this hold, as in [`Hold::is_own`](crate::rights::Hold::is_own).
    ///
    /// # Errors
    /// No node responds.
    pub async fn created(&self, id: &RequestId, hold: &Pending) -> Result<bool, ApiError> {
        let placing = if self.token.rights.has(Role::Spend) { Some(self.look_up(id).await?) } else { None };
        let placed = placing.as_ref().map(|found| (found.entry.request.by.as_ref(), found.block.header.time_ms));
        Ok(self.is_creator(hold, placed))
    }

    /// [`Caller::created`], given the author and the time of the request that placed the hold.
    pub fn is_creator(&self, hold: &Pending, placed: Option<(Option<&Author>, u64)>) -> bool {
        if !self.token.rights.has(Role::Spend) {
            return hold.not_by.as_ref() == Some(&self.token.name);
        }
        placed.is_some_and(|(author, time_ms)| self.token.is_author(author, time_ms))
    }

    /// Whether it may learn that no request has this id. A write under an id that it may use would tell it anyway.
    pub fn may_learn_is_unused(&self, id: &RequestId) -> bool {
        self.token.rights.sees_all() || self.app.tokens.borrow().check_id(&self.token, id).is_ok()
    }

    /// Logs a denial and converts it to a problem.
    pub fn deny(&self, denied: Denied) -> Problem {
        tracing::warn!(token = %self.token.name, "request rejected: {denied}");
        denied.into()
    }

    fn enforce(&self, allowed: Result<(), Denied>) -> Result<(), Problem> {
        allowed.map_err(|denied| self.deny(denied))
    }
}

/// Boxed, because every handler's future would otherwise have room for it.
fn find_new<'a>(app: &'a App, secret: &'a str) -> BoxFuture<'a, Result<Option<Arc<Token>>, Problem>> {
    Box::pin(async move {
        app.token_follower.find(secret).await.map_err(|error| {
            let why = format!("this gateway does not know your token, and cannot ask the cluster: {error}");
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, &error.code, why)
        })
    })
}

fn too_many(why: &str) -> Problem {
    Problem::new(StatusCode::TOO_MANY_REQUESTS, "too_many_requests", why)
}

impl FromRequestParts<Arc<App>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        let (secret, peer) = bearer(parts)?;
        Self::with_secret(app, secret, peer).await
    }
}

/// The secret in the `Authorization` header.
pub fn bearer_secret(headers: &HeaderMap) -> Option<&str> {
    let (scheme, secret) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| secret.trim())
}

/// A request's secret, and the address that it came from.
fn bearer(parts: &Parts) -> Result<(&str, IpAddr), Problem> {
    let Some(secret) = bearer_secret(&parts.headers) else {
        let why = "missing header Authorization: Bearer TOKEN; create a token with `raftbank-httpd token add`";
        return Err(Problem::new(StatusCode::UNAUTHORIZED, "unauthorized", why));
    };
    let peer = parts.extensions.get::<Peer>().map_or(IpAddr::from([0, 0, 0, 0]), |peer| peer.0);
    Ok((secret, peer))
}
