//! Turns the options of `token add` into a token, and refuses those that would not do what they seem to.
//!
//! These rules apply only to new tokens. A stored token keeps its meaning, and `token list` marks it.

use nix::unistd::User;
use raftbank_client::ledger::{Author, Hash, RequestId};
use raftbank_service::Failure;

use super::Token;
use super::commands::{bad_argument, expiry};
use crate::args::{AddArgs, Allow};
use crate::rights::{FieldNames, Limit, Rights, Role, Scope, ends_at_separator};

/// The token that the arguments describe, still without a secret.
pub fn token_of(args: AddArgs) -> Result<Token, Failure> {
    let AddArgs { name, roles, accounts, payees, up_to, ids, expires, allow, local: _, dev_secret_file: _ } = args;
    let name = Author::parse(&name).map_err(|error| bad_argument("name", error))?;
    let is_numeric_uid = !name.is_known();
    if is_numeric_uid {
        return Err(bad_argument("name", format!("{name} looks like a numeric user id; choose another name")));
    }
    let accounts = parse_all::<Scope>("--account", accounts)?;
    let payees = parse_all::<Scope>("--payee", payees)?;
    let up_to = parse_all::<Limit>("--up-to", up_to)?;
    let ids = ids.as_deref().map(RequestId::parse).transpose().map_err(|why| bad_argument("--ids", why))?;
    let expires = expiry(expires.as_deref())?;
    let rights = Rights { roles, accounts, payees, up_to };
    rights.validate(FieldNames::FLAGS).map_err(Failure::Usage)?;
    let token =
        Token { name, sha256: Hash::ZERO, old_sha256: None, expires, old_expires: None, ids, created_ms: None, rights };
    check_restrictions_apply(&token)?;
    if token.rights.has(Role::Spend) {
        check_spender(&token)?;
    }
    if allow != Some(Allow::PartialPrefixes) {
        check_prefixes(&token)?;
    }
    Ok(token)
}

fn parse_all<T: TryFrom<String, Error = String>>(flag: &str, texts: Vec<String>) -> Result<Vec<T>, Failure> {
    texts.into_iter().map(T::try_from).collect::<Result<_, _>>().map_err(|why| bad_argument(flag, why))
}

fn check_restrictions_apply(Token { rights, ids, .. }: &Token) -> Result<(), Failure> {
    let limits_payments = !rights.payees.is_empty() || !rights.up_to.is_empty();
    if rights.is_metrics_only() && (limits_payments || !rights.accounts.is_empty() || ids.is_some()) {
        let why = "cannot be combined with --account, --payee, --up-to or --ids: it only reads /metrics";
        return Err(bad_argument("--role metrics", why));
    }
    if rights.only_reads() && rights.has(Role::Audit) && !rights.covers_all() {
        let why = "would not restrict this token, because the audit role reads every account; use --role read";
        return Err(bad_argument("--account", why));
    }
    if limits_payments && !rights.may_pay() && !rights.has(Role::Approve) {
        let flag = if rights.payees.is_empty() { "--up-to" } else { "--payee" };
        return Err(bad_argument(flag, "limits payments, but these roles make none; omit it, or add a role that pays"));
    }
    Ok(())
}

fn check_spender(Token { name, ids, .. }: &Token) -> Result<(), Failure> {
    if User::from_name(name.as_str()).is_ok_and(|user| user.is_some()) {
        let why = format!(
            "{name} is also a user of this machine, whose holds would count as the token's own; choose another name, \
             such as customer:{name}"
        );
        return Err(bad_argument("name", why));
    }
    if ids.is_none() {
        return Err(Failure::Usage(format!(
            "the spend role needs --ids, or the token could take a request id that someone else will use; \
             begin the client's request ids with a prefix of its own, and add --ids {name}:"
        )));
    }
    Ok(())
}

fn check_prefixes(Token { rights, ids, .. }: &Token) -> Result<(), Failure> {
    const INSIST: &str = "or add --allow partial-prefixes";
    for (flag, scopes) in [("--account", &rights.accounts), ("--payee", &rights.payees)] {
        let Some(scope) = scopes.iter().find(|scope| scope.is_partial_prefix()) else { continue };
        let why = match String::from(scope.clone()).trim_end_matches('*') {
            // As from "$PREFIX*" with an unset variable.
            "" => format!("* matches every account; omit the option, {INSIST}"),
            start => format!("{start}* also matches {start}0; write {start} or '{start}:*', {INSIST}"),
        };
        return Err(bad_argument(flag, why));
    }
    if let Some(ids) = ids.as_ref().filter(|ids| !ends_at_separator(ids.as_str())) {
        return Err(bad_argument("--ids", format!("{ids} also matches ids such as {ids}0:1; write {ids}:, {INSIST}")));
    }
    Ok(())
}
