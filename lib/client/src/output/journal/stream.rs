//! Streams a journal: declarations, opening balances, then payments, all of one height.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{AccountQuery, ApiError, When};
use raftbank_ledger::{Account, Amount, Asset, Day, Metadata, Money, RequestId};

use super::account_types::{AccountType, AccountTypes, covers};
use super::{Audience, CsvWriter, JournalFormat, beancount, hledger};
use crate::input::names::usage_error;
use crate::{
    AccountStream, NodeClient, Part, Payment, PaymentFilter, PaymentStream, ReportPrefix, Span, SpanAccount, when,
};

/// A piece ends with the payment that reaches this size. A page of payments can yield far more text than its own size,
/// because every leg repeats the metadata.
const PIECE_BYTES: usize = 256 << 10;

/// The text of an export, in pieces of bounded size.
#[derive(Debug)]
pub struct JournalStream {
    node: NodeClient,
    payments: PaymentStream,
    /// The rest of the last page.
    unwritten: std::vec::IntoIter<Payment>,
    syntax: Syntax,
    types: AccountTypes,
    phase: Phase,
    today: Day,
    /// The date of the opening balances: the day before a span of days, or else that of the first payment.
    opening_date: Option<Day>,
    survey: AccountFacts,
    pub(super) payment_count: usize,
}

#[derive(Debug)]
enum Syntax {
    Hledger,
    Beancount,
    Csv(CsvWriter),
}

/// Each phase before the payments is one pass over the accounts, which may be too many to keep.
#[derive(Debug)]
enum Phase {
    CsvHeader,
    Survey(AccountStream),
    Declarations(AccountStream),
    Opening(AccountStream),
    Payments,
}

/// The facts about all accounts that the first lines depend on.
#[derive(Debug, Default)]
struct AccountFacts {
    assets: BTreeSet<Asset>,
    first_payment: Option<Day>,
    /// The `world` accounts that opening balances come from. They need not have a balance or a payment themselves.
    worlds: BTreeMap<Account, Asset>,
    has_opening: bool,
    /// The prefixes of account types that match no account so far.
    unused_prefixes: Vec<ReportPrefix>,
    /// The types that hledger would guess for accounts that have another.
    wrong_guesses: BTreeSet<AccountType>,
}

impl NodeClient {
    /// Streams the payments of a span, as this node has them. The hledger and beancount formats start with opening
    /// balances. `audience` matters only for CSV.
    ///
    /// # Errors
    /// As [`NodeClient::payments_stream`].
    pub async fn journal_stream(
        &self,
        format: JournalFormat,
        span: Span,
        audience: Audience,
    ) -> Result<JournalStream, ApiError> {
        let payments = self.payments_stream(PaymentFilter::default(), span).await?;
        let (syntax, phase) = match format {
            JournalFormat::Hledger => (Syntax::Hledger, Phase::Survey(payments.accounts())),
            JournalFormat::Beancount => (Syntax::Beancount, Phase::Survey(payments.accounts())),
            JournalFormat::Csv => {
                (Syntax::Csv(CsvWriter::new(audience, payments.has_metadata().await?)), Phase::CsvHeader)
            }
        };
        let opening_date = match span.from.and_then(when::before) {
            Some(When::Day(number)) => Day::of_number(number),
            _ => None,
        };
        let unwritten = Vec::new().into_iter();
        let survey = AccountFacts::default();
        let today = self.calendar().await?.today();
        Ok(JournalStream {
            node: self.clone(),
            payments,
            unwritten,
            syntax,
            types: AccountTypes::default(),
            phase,
            today,
            opening_date,
            survey,
            payment_count: 0,
        })
    }
}

impl JournalStream {
    /// Gives the accounts these types, and the amounts the signs that accountants expect. Call it before the first piece.
    ///
    /// # Errors
    /// `bad_argument`: the format is CSV, or the journal has begun.
    pub fn with_account_types(mut self, types: AccountTypes) -> Result<Self, ApiError> {
        if !matches!(self.phase, Phase::Survey(_) | Phase::CsvHeader) {
            return Err(usage_error("bad_argument", "the journal has begun, so its account types cannot change"));
        }
        if let Syntax::Csv(_) = self.syntax {
            types.require_empty()?;
        }
        self.survey.unused_prefixes = types.prefixes();
        Ok(Self { types, ..self })
    }

    /// Returns the next piece, which may be empty, or `None` once the journal is complete.
    ///
    /// # Errors
    /// As [`PaymentStream::next`]; the text so far is incomplete. `bad_argument`, before any text, if the ledger has no
    /// account under the prefix of an account type.
    pub async fn next(&mut self) -> Result<Option<String>, ApiError> {
        let mut out = String::new();
        match &mut self.phase {
            Phase::CsvHeader => {
                if let Syntax::Csv(writer) = &self.syntax {
                    writer.payment_header(&mut out);
                }
                self.phase = Phase::Payments;
            }
            Phase::Survey(accounts) => match accounts.next().await? {
                Some(accounts) => {
                    for account in &accounts {
                        self.survey.add(account, &self.types);
                    }
                }
                None => {
                    self.check_unused_prefixes().await?;
                    self.end_survey(&mut out);
                }
            },
            Phase::Declarations(accounts) => match accounts.next().await? {
                Some(accounts) => {
                    for account in &accounts {
                        self.declare_through(&mut out, account);
                    }
                }
                None => self.end_declarations(&mut out),
            },
            Phase::Opening(accounts) => match accounts.next().await? {
                Some(accounts) => self.write(&mut out, &opening(&accounts, self.opening_day())),
                None => self.phase = Phase::Payments,
            },
            Phase::Payments => return self.next_payments().await,
        }
        Ok(Some(out))
    }

    /// Blocks read so far, and in all.
    pub fn progress(&self) -> (u64, u64) {
        self.payments.progress()
    }

    /// A misspelt prefix would turn income into a liability. One whose accounts are merely idle in this span is fine.
    async fn check_unused_prefixes(&self) -> Result<(), ApiError> {
        for prefix in &self.survey.unused_prefixes {
            let query = AccountQuery { patterns: prefix.patterns(), ..AccountQuery::default() };
            if self.node.account_totals(query).await?.rows().is_empty() {
                let or_star = if prefix.is_whole_word() { format!(", or write '{prefix}*'") } else { String::new() };
                let message =
                    format!("no account is under the prefix {prefix} of an account type; correct it{or_star}");
                return Err(usage_error("bad_argument", message));
            }
        }
        Ok(())
    }

    /// Writes the first lines, which depend on all accounts, and moves on to the declarations.
    fn end_survey(&mut self, out: &mut String) {
        if let Syntax::Hledger = self.syntax {
            hledger::preamble(out, &self.survey.assets);
            for kind in &self.survey.wrong_guesses {
                hledger::prevent_guessing(out, *kind);
            }
        } else {
            out.push_str(beancount::PREAMBLE);
        }
        self.opening_date = self.opening_date.or(self.survey.first_payment).or(Some(self.today));
        self.phase = Phase::Declarations(self.payments.accounts());
    }

    /// Declares the `world` accounts that sort after all others, and moves on to the opening balances, if any.
    fn end_declarations(&mut self, out: &mut String) {
        for (world, asset) in std::mem::take(&mut self.survey.worlds) {
            self.declare(out, &world, asset, self.opening_day());
        }
        self.phase = if self.survey.has_opening { Phase::Opening(self.payments.accounts()) } else { Phase::Payments };
    }

    /// Returns the next piece of payments, or `None` after the last.
    async fn next_payments(&mut self) -> Result<Option<String>, ApiError> {
        if self.unwritten.as_slice().is_empty() {
            let Some(payments) = self.payments.next().await? else { return Ok(None) };
            self.payment_count += payments.len();
            self.unwritten = payments.into_iter();
        }
        let mut out = String::new();
        while out.len() < PIECE_BYTES
            && let Some(payment) = self.unwritten.next()
        {
            self.write(&mut out, &payment);
        }
        Ok(Some(out))
    }

    fn opening_day(&self) -> Day {
        self.opening_date.unwrap_or_else(when::today)
    }

    /// Declares an account, after the `world` accounts that sort before it.
    fn declare_through(&mut self, out: &mut String, account: &SpanAccount) {
        let mut is_declared = false;
        while self.survey.worlds.first_key_value().is_some_and(|(world, _)| *world <= account.account)
            && let Some((world, asset)) = self.survey.worlds.pop_first()
        {
            self.declare(out, &world, asset, self.opening_day());
            is_declared = world == account.account;
        }
        let first_use = if has_opening(account) { Some(self.opening_day()) } else { account.first_payment };
        if !is_declared && let Some(day) = first_use {
            self.declare(out, &account.account, account.asset, day);
        }
    }

    fn declare(&self, out: &mut String, account: &Account, asset: Asset, day: Day) {
        match self.syntax {
            Syntax::Hledger => hledger::declare(out, account, &self.types),
            _ => beancount::declare(out, account, asset, day, &self.types),
        }
    }

    fn write(&self, out: &mut String, payment: &Payment) {
        match &self.syntax {
            Syntax::Hledger => hledger::payment(out, payment, &self.types),
            Syntax::Beancount => beancount::payment(out, payment, &self.types),
            Syntax::Csv(writer) => writer.payment(out, payment),
        }
    }
}

impl AccountFacts {
    fn add(&mut self, account: &SpanAccount, types: &AccountTypes) {
        self.assets.insert(account.asset);
        let guessed = hledger::guessed_type(&account.account);
        self.wrong_guesses.extend(guessed.filter(|guessed| *guessed != types.of(&account.account)));
        self.unused_prefixes.retain(|prefix| !covers(prefix, &account.account));
        self.first_payment = self.first_payment.into_iter().chain(account.first_payment).min();
        if has_opening(account) {
            self.worlds.insert(Account::world(account.asset), account.asset);
            self.has_opening = true;
        }
    }
}

fn has_opening(account: &SpanAccount) -> bool {
    account.opening != 0 && !account.account.is_world()
}

/// The balances before the span, as one payment out of each `world`, so that a journal which begins in the middle ends
/// with the ledger's balances.
fn opening(accounts: &[SpanAccount], date: Day) -> Payment {
    let mut parts = Vec::new();
    for SpanAccount { account, asset, opening, .. } in accounts.iter().filter(|account| has_opening(account)) {
        let asset = *asset;
        let mut left = opening.unsigned_abs();
        // On a past day it may be more than one payment can move.
        while let Ok(amount) = Amount::new(u64::try_from(left).unwrap_or(u64::MAX).min(Amount::MAX)) {
            let account = account.clone();
            let world = Account::world(asset);
            let (from, to) = if *opening < 0 { (account, world) } else { (world, account) };
            parts.push(Part {
                from,
                to,
                amount: Money { amount, asset },
                memo: "opening balance".to_owned(),
                is_forced: false,
            });
            left -= u128::from(amount.get());
        }
    }
    Payment {
        metadata: Metadata::default(),
        date,
        height: 0,
        index: 0,
        id: RequestId::parse("opening").expect("letters"),
        verb: "opening",
        by: String::new(),
        pending: None,
        held_by: String::new(),
        reverses: None,
        parts,
    }
}
