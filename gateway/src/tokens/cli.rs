//! Runs `raftbank-httpd token`: decides whether a command concerns the file or the cluster, and prints its results.

use std::collections::BTreeSet;
use std::path::Path;

use raftbank_client::api::UPGRADE_REQUIRED;
use raftbank_client::ledger::Hash;
use raftbank_client::text::visible;
use raftbank_service::{EXIT_INTERNAL, Failure, output};

use super::chain::{ChainTokens, revocation};
use super::cluster::Revoked;
use super::commands::{self, Issued};
use super::definition::token_of;
use super::document::{Document, TokenTable};
use super::kept::{self, ClusterCopy};
use super::node::{Node, failure};
use super::{PROBLEMS_MAX, Token, cluster, delivery, import, listing, storage};
use crate::args::{AddArgs, TokenCommand};
use crate::config::Config;

/// Runs a subcommand, and returns the exit code.
///
/// # Errors
/// An argument is invalid, the tokens file cannot be used, or the cluster does not take the change.
pub fn run(config: &Config, command: &TokenCommand) -> Result<u8, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(Failure::io("cannot start the async runtime"))?;
    let path = &config.http.tokens;
    // Leniently, because `revoke` works on any file.
    let document = Document::parse(&String::from_utf8_lossy(&storage::read(path, usize::MAX)?));
    let uses_cluster = config.http.cluster_tokens || document.uses_cluster;
    let cli = Cli { path, document, uses_cluster, node: Node::new(config) };
    runtime.block_on(async {
        match command {
            TokenCommand::Add(args) => cli.add(args).await,
            TokenCommand::Renew { name, end_old: true, .. } => cli.end_old(name).await,
            TokenCommand::Renew { name, expires, .. } => cli.renew(name, expires.as_deref()).await,
            TokenCommand::List { local } => cli.list(*local).await,
            TokenCommand::Revoke { name, local: true } => cli.revoke_local(name),
            TokenCommand::Revoke { name, local: false } => cli.revoke(name).await,
            TokenCommand::Import => cli.import().await,
        }
    })?;
    Ok(0)
}

struct Cli<'a> {
    path: &'a Path,
    /// The file when the command began.
    document: Document,
    uses_cluster: bool,
    node: Node,
}

impl Cli<'_> {
    async fn add(&self, args: &AddArgs) -> Result<(), Failure> {
        let token = token_of(args.clone())?;
        // A fast hash protects only random secrets, so a chosen one stays off the chain.
        let wants_local = !self.uses_cluster || args.local || args.dev_secret_file.is_some();
        let is_local = wants_local || self.node.lacks_settings().await;
        // A development cluster keeps its token in the file, even if that was once imported.
        if is_local && args.dev_secret_file.is_none() {
            let taken = cluster::used_on(&self.known_tokens().await, &BTreeSet::new());
            taken.check(&token)?;
        }
        let issued = if is_local {
            commands::add(self.path, args.clone())?
        } else {
            cluster::add(&self.node, self.path, token).await?
        };
        self.deliver(&args.name, &issued, is_local, None).await?;
        output::note(format_args!(
            "Created token {}. The secret is shown only once; store it like a password.",
            args.name
        ));
        if is_local && !wants_local {
            output::note("Only this machine's gateway accepts it, until: bankctl upgrade finalize, then token import");
        }
        announce(&issued);
        if !is_local {
            warn(&self.node.unreached().await);
        }
        Ok(())
    }

    async fn renew(&self, name: &str, expires: Option<&str>) -> Result<(), Failure> {
        let chain = self.known_tokens().await;
        let is_local = self.is_in_file_only(name, &chain) && (self.has_entry(name) || !self.uses_cluster);
        let issued = if is_local {
            commands::renew(self.path, name, expires)?
        } else {
            cluster::renew(&self.node, self.path, name, expires).await?
        };
        self.deliver(name, &issued, is_local, self.entries(name).next()).await?;
        let old = match issued.old_expires {
            Some(end) if end.has_passed() => format!("The old secret expired at {end}."),
            Some(end) => format!("The old secret stays valid until {end}, or until: token renew {name} --end-old"),
            None => format!("The old secret stays valid until: token renew {name} --end-old"),
        };
        output::note(format_args!("Renewed token {name}. {old}"));
        announce(&issued);
        if !is_local {
            warn(&self.node.unreached().await);
        }
        Ok(())
    }

    /// Prints a new secret, or withdraws it. Otherwise `--end-old` would keep it, and end the secret in use.
    /// `before` is the file's entry that it has replaced.
    async fn deliver(
        &self,
        name: &str,
        issued: &Issued,
        is_local: bool,
        before: Option<&Token>,
    ) -> Result<(), Failure> {
        let Err(lost) = delivery::print(&issued.secret) else { return Ok(()) };
        let withdrawn = if is_local {
            commands::withdraw(self.path, issued.sha256, before.cloned()).map_err(|error| error.to_string())
        } else {
            self.node.write(vec![revocation(issued.sha256, name)]).await.map_err(|error| error.to_string())
        };
        let outcome = match withdrawn {
            Ok(()) => format!("the new secret of token {name} was withdrawn; repeat the command"),
            Err(why) => format!("{} ({why})", cluster::stranded(name)),
        };
        let text = format!("cannot write to standard output: {lost}; {outcome}");
        Err(Failure::Other { exit_code: EXIT_INTERNAL, text })
    }

    async fn end_old(&self, name: &str) -> Result<(), Failure> {
        let chain = self.known_tokens().await;
        let in_file: BTreeSet<_> = self.entries(name).filter_map(|token| token.old_sha256).collect();
        let mut secrets = cluster::old_secrets(&chain, name);
        secrets.extend(&in_file);
        self.revoke_here(name, &chain, &mut secrets)?;
        let has_entry = self.entries(name).next().is_some();
        if has_entry {
            commands::end_old(self.path, name)?;
            self.record_removal(name, in_file);
        }
        if has_entry && secrets.is_empty() && self.is_in_file_only(name, &chain) {
            note_no_old_secret(name);
            return Ok(());
        }
        let done = format!("Revoked the old secret of token {name}");
        self.revoke_everywhere(name, &secrets, has_entry, cluster::old_secrets, &done).await
    }

    /// Also for a token of the file, which other gateways may have copied.
    async fn revoke(&self, name: &str) -> Result<(), Failure> {
        let chain = self.known_tokens().await;
        let in_file = self.secrets_in_file(name);
        let mut secrets = cluster::all_secrets(&chain, name);
        if !secrets.is_empty() && in_file.iter().any(|sha256| !chain.knows(sha256)) {
            output::note(format_args!("The cluster and this machine's file each have a token {name}; revoking both."));
        }
        secrets.extend(&in_file);
        secrets.extend(not_on_chain(kept::removals(self.path)?, name, &chain));
        self.revoke_here(name, &chain, &mut secrets)?;
        let has_entry = self.has_entry(name);
        if has_entry {
            warn(&commands::revoke(self.path, name)?);
            self.record_removal(name, in_file);
        } else if secrets.is_empty() {
            // A broken file may be the reason why the name was not found.
            Document::load(self.path)?;
        }
        self.revoke_everywhere(name, &secrets, has_entry, cluster::all_secrets, &format!("Revoked token {name}")).await
    }

    fn revoke_local(&self, name: &str) -> Result<(), Failure> {
        if self.uses_cluster && !self.has_entry(name) && self.document.fatal.is_none() {
            let name = visible(name);
            let why =
                format!("token {name} does not exist in this machine's tokens file; for a cluster token, omit --local");
            return Err(Failure::Usage(why));
        }
        let warnings = commands::revoke(self.path, name)?;
        output::note(format_args!("Removed token {name} from this machine's tokens file."));
        warn(&warnings);
        self.record_removal(name, self.secrets_in_file(name));
        Ok(())
    }

    /// The secrets have ended either way, so a failure is only a warning.
    fn record_removal(&self, name: &str, secrets: BTreeSet<Hash>) {
        if !secrets.is_empty()
            && let Err(error) = kept::add_removals(self.path, name, secrets)
        {
            warn(&[format!("importing an older copy of the tokens file would revive the secret: {error}")]);
        }
    }

    fn secrets_in_file(&self, name: &str) -> BTreeSet<Hash> {
        self.document.entries.iter().filter(|entry| entry.is_named(name)).flat_map(TokenTable::secrets).collect()
    }

    /// Ends secrets at this gateway, and adds those that an earlier run has ended only here.
    fn revoke_here(&self, name: &str, chain: &ChainTokens, secrets: &mut BTreeSet<Hash>) -> Result<(), Failure> {
        secrets.extend(not_on_chain(kept::revocations(self.path)?, name, chain));
        if secrets.is_empty() { Ok(()) } else { kept::revoke(self.path, name, secrets.iter().copied()) }
    }

    async fn revoke_everywhere(
        &self,
        name: &str,
        secrets: &BTreeSet<Hash>,
        has_entry: bool,
        select: fn(&ChainTokens, &str) -> BTreeSet<Hash>,
        done: &str,
    ) -> Result<(), Failure> {
        let is_sole_member = self.node.is_sole_member().await;
        match cluster::revoke(&self.node, name, secrets, select).await {
            Ok(Revoked::Earlier) if !has_entry => Err(Failure::Usage(format!("token {name} is revoked already"))),
            Ok(Revoked::NoSuchToken) if !has_entry => Err(commands::unknown(name)),
            Ok(Revoked::NoSuchSecret) => {
                note_no_old_secret(name);
                Ok(())
            }
            Ok(_) => {
                output::note(format_args!("{done}."));
                warn(&self.node.unreached().await);
                Ok(())
            }
            Err(error) if error.code == UPGRADE_REQUIRED && secrets.is_empty() && !has_entry => {
                Err(commands::unknown(name))
            }
            // The chain cannot record it, and no other machine needs to learn of it.
            Err(error) if error.code == UPGRADE_REQUIRED && is_sole_member => {
                output::note(format_args!("{done}."));
                Ok(())
            }
            Err(error) if secrets.is_empty() && !has_entry => {
                let name = visible(name);
                Err(failure(&format!("nothing was revoked: this machine knows no such secret of token {name}"), &error))
            }
            Err(error) => {
                let what = format!(
                    "{done} only locally, at this machine's gateway. Other gateways may still accept it: run this \
                     command on each of them, and again as root on a member that reaches a quorum"
                );
                Err(failure(&what, &error))
            }
        }
    }

    async fn list(&self, is_local: bool) -> Result<(), Failure> {
        let mut warnings = Vec::new();
        let current = if self.uses_cluster && !is_local { Some(self.node.tokens().await) } else { None };
        let chain = match current {
            Some(Ok(chain)) => chain,
            Some(Err(error)) if error.code != UPGRADE_REQUIRED => {
                return Err(failure("cannot list the cluster's tokens; for those known here, add --local", &error));
            }
            _ => self.known_tokens().await,
        };
        let document = Document::load(self.path)?;
        let mut revoked_here = kept::removals(self.path)?;
        for token in document.entries.iter().filter_map(|entry| entry.token()) {
            revoked_here.remove(&token.sha256);
        }
        revoked_here.extend(kept::revocations(self.path)?);
        let table = listing::table(&document, &chain, &revoked_here, self.uses_cluster);
        output::text(&table)?;
        if table.contains(listing::MARK) {
            output::note(format_args!(
                "{} marks a spend token that can take anyone's request ids, or a prefix that does not end at a \
                 separator: cust:1* also matches cust:10. To narrow such a token, revoke it and add it again.",
                listing::MARK
            ));
        }
        let renewed = listing::renewed(&document, &chain, &revoked_here);
        if !renewed.is_empty() {
            output::note(format_args!(
                "Their old secret works until token renew --end-old: {}.",
                some_of(&renewed, ", ")
            ));
        }
        let own = document.entries.iter().filter_map(|entry| entry.token()).filter(|token| !chain.knows(&token.sha256));
        let own: Vec<_> = own.map(|token| token.name.to_string()).collect();
        if self.uses_cluster && !own.is_empty() {
            output::note(format_args!("Only in this machine's tokens file: {}.", some_of(&own, ", ")));
        }
        if !self.uses_cluster && !chain.live.is_empty() {
            warnings
                .push("this gateway accepts none of the cluster's tokens; set http.cluster_tokens = true".to_owned());
        }
        if !chain.problems.is_empty() {
            warnings.push(some_of(&chain.problems, "; "));
        }
        warn(&warnings);
        super::Tokens::of(&document).check(self.path)
    }

    async fn import(&self) -> Result<(), Failure> {
        let import::Imported { moved, present, revoked, ended, problems } = import::run(&self.node, self.path).await?;
        let names = if moved.is_empty() { String::new() } else { format!(": {}", some_of(&moved, ", ")) };
        output::note(format_args!("Tokens moved to the cluster, with their secrets: {}{names}.", moved.len()));
        if !moved.is_empty() {
            output::note("Check them: an outdated file may have a token that was revoked in another copy.");
        }
        if !ended.is_empty() {
            output::note(format_args!("Revoked everywhere, as they were in this file: {}.", some_of(&ended, ", ")));
        }
        if present > 0 {
            output::note(format_args!("Tokens that the cluster had already: {present}."));
        }
        if !revoked.is_empty() {
            output::note(format_args!("Dropped, because they are revoked: {}.", some_of(&revoked, ", ")));
        }
        output::note(
            "Stop copying the tokens file. A gateway with http.cluster_tokens = false needs this command too.",
        );
        warn(&self.node.unreached().await);
        if problems.is_empty() {
            return Ok(());
        }
        let problems = some_of(&problems, "; ");
        Err(storage::invalid(
            self.path,
            format!("these stay in the file; revoke them with --local, or keep them: {problems}"),
        ))
    }

    /// The cluster's tokens as far as this machine knows them, without waiting for a quorum.
    async fn known_tokens(&self) -> ChainTokens {
        match self.node.local_tokens().await {
            Ok(chain) => chain,
            // Whoever needs the cluster reports why it does not respond.
            Err(_) => ClusterCopy::load(self.path).unwrap_or_default().tokens,
        }
    }

    /// Whether the cluster has nothing to do with the token that this name means here.
    fn is_in_file_only(&self, name: &str, chain: &ChainTokens) -> bool {
        let is_imported = self.entries(name).any(|token| chain.live.contains_key(&token.sha256));
        let is_shadowed = !self.uses_cluster && self.has_entry(name);
        !is_imported && (is_shadowed || chain.secrets_of(name).is_empty())
    }

    fn has_entry(&self, name: &str) -> bool {
        self.document.entries.iter().any(|entry| entry.is_named(name))
    }

    /// The file's valid entries with this name.
    fn entries(&self, name: &str) -> impl Iterator<Item = &Token> {
        self.document.entries.iter().filter_map(|entry| entry.token()).filter(move |token| token.name.as_str() == name)
    }
}

/// The secrets of this token that have ended only on this machine.
fn not_on_chain(ended: kept::Revocations, name: &str, chain: &ChainTokens) -> Vec<Hash> {
    let own = ended.into_iter().filter(|(sha256, owner)| owner == name && !chain.revoked.contains_key(sha256));
    own.map(|(sha256, _)| sha256).collect()
}

fn note_no_old_secret(name: &str) {
    output::note(format_args!("Token {name} has no old secret, so nothing was revoked. Its only secret stays valid."));
}

/// The first few items.
fn some_of(items: &[String], separator: &str) -> String {
    let listed = items[..items.len().min(PROBLEMS_MAX)].join(separator);
    match items.len().saturating_sub(PROBLEMS_MAX) {
        0 => listed,
        more => format!("{listed}{separator}{more} more"),
    }
}

/// Says when a new secret expires.
fn announce(Issued { expires, warnings, .. }: &Issued) {
    if let Some(expires) = expires {
        output::note(format_args!("The new secret expires at {expires}."));
    }
    warn(warnings);
}

fn warn(warnings: &[String]) {
    for warning in warnings {
        output::note(format_args!("warning: {warning}"));
    }
}
