//! A request as one row of a list, reduced to what a token may see of it.

use std::collections::BTreeMap;

use raftbank_client::ledger::{Account, Asset, Balance, Day, EntryLine, LineKind, Request, Step};
use raftbank_client::payment::{Summary, listed_day};
use raftbank_client::{ApiError, Calendar, Moved, NodeClient, headline_amounts, principal_lines};

use crate::rights::{Rights, Scope};
use crate::ui::shared::activity;
use crate::ui::shared::payment_summary::{detail, is_forced, read_progress};

/// One row.
#[derive(Debug)]
pub struct Row {
    pub moved: Moved,
    pub summary: Summary,
    /// What the request itself has moved in each asset, in minor units. Refunds are negative.
    pub moved_units: Vec<(Asset, Balance)>,
    /// By how much it has changed the balances of the accounts that the list is about, likewise.
    pub changes: Vec<(Asset, Balance)>,
    /// A sentence on its state.
    pub detail: String,
    pub is_forced: bool,
    /// The day under which it is listed.
    pub date: Day,
    /// Whether it is about money.
    pub is_payment: bool,
    /// The kind of its main step.
    pub kind: Option<LineKind>,
    /// Its type, as pages name it.
    pub label: &'static str,
    /// The payer of the main line, then the other accounts that pay and are not its payee.
    pub payers: Vec<Account>,
    /// The payee of the main line, then the other accounts that are paid and are not its payer.
    pub payees: Vec<Account>,
    pub memo: String,
    /// Its own pairs, and those that its main line inherits.
    pub metadata: BTreeMap<String, String>,
}

impl Row {
    /// The rows of requests that the token may see, with their present states. With a `focus`, a row has only the
    /// lines of those accounts.
    ///
    /// # Errors
    /// No node responds.
    pub async fn read(
        client: &NodeClient,
        rights: &Rights,
        calendar: &Calendar,
        focus: Option<&Scope>,
        requests: &[Moved],
    ) -> Result<Vec<Self>, ApiError> {
        let is_shown =
            |account: &Account| rights.sees(account) && focus.is_none_or(|focus| focus.covers(account.as_str()));
        let shown = |moved| {
            Moved::lines(moved).into_iter().filter(|line| line.accounts().into_iter().any(is_shown)).collect::<Vec<_>>()
        };
        let lines: Vec<_> = requests.iter().map(shown).collect();
        let entries: Vec<_> = requests.iter().zip(&lines).map(|(moved, lines)| (&moved.entry, &lines[..])).collect();
        let progress = read_progress(client, &entries).await?;
        let row = |(moved, lines): (&Moved, &Vec<EntryLine<'_>>)| {
            let summary = Summary::of(&moved.entry, lines, &progress, calendar.today(), is_shown);
            let changes = lines.iter().filter(|line| line.moved).map(|line| {
                let [from, to] = line.accounts().map(|account| Balance::from(is_shown(account)));
                (line.amount.asset, (to - from) * Balance::from(line.amount))
            });
            Self { changes: changes.collect(), ..Self::new(moved, lines, summary, rights, calendar) }
        };
        Ok(requests.iter().zip(&lines).map(row).collect())
    }

    fn new(moved: &Moved, lines: &[EntryLine<'_>], summary: Summary, rights: &Rights, calendar: &Calendar) -> Self {
        let request = &moved.entry.request;
        let main = summary.main.map(|at| &lines[at]);
        let refund_parties: Vec<_> =
            moved.entry.refused_refund_parties().filter(|(_, account)| rights.sees(account)).collect();
        let main_step = match main {
            Some(line) => Some((line.step, line.kind)),
            None => first_visible_step(request, &refund_parties, rights),
        };
        let (number, kind) = main_step.unzip();
        let step = number.and_then(|number| steps_of(request).get(number));
        let (payers, payees) = main.map(|main| parties(main, lines, &refund_parties)).unwrap_or_default();
        let memo = if summary.memo.is_empty() { step.map_or("", Step::memo) } else { &summary.memo };
        let metadata = match main {
            Some(line) => line.metadata(&request.metadata),
            None => request.metadata.iter().collect(),
        };
        Self {
            date: listed_day(&moved.entry, moved.time_ms, calendar.day_of(moved.time_ms)),
            detail: detail(&summary, &moved.entry, lines, rights),
            is_forced: is_forced(&moved.entry, lines, rights),
            is_payment: kind.is_some(),
            memo: memo.to_owned(),
            metadata: metadata.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            moved: moved.clone(),
            moved_units: moved_units(lines),
            changes: Vec::new(),
            summary,
            kind,
            label: label(request, step, kind, rights),
            payers,
            payees,
        }
    }
}

/// [`Row::moved_units`]. A hold moves nothing: its captures do.
fn moved_units(lines: &[EntryLine<'_>]) -> Vec<(Asset, Balance)> {
    let moved = lines.iter().filter(|line| line.moved).cloned();
    let (refunds, payments): (Vec<_>, Vec<_>) = moved.partition(|line| line.kind == LineKind::Refund);
    let signed =
        |lines, sign| headline_amounts(lines).into_iter().map(move |sum| (sum.asset, sign * Balance::from(sum)));
    signed(&payments, 1).chain(signed(&refunds, -1)).collect()
}

/// The steps of a transaction. Other requests have none.
fn steps_of(request: &Request) -> &[Step] {
    request.transaction().map_or(&[], |transaction| &transaction.steps)
}

/// The number and kind of the step that stands for a request without a main line. A sweep of nothing has no line, and
/// neither has a declined step whose amount or hold is unknown.
///
/// `refund_parties` are the visible accounts of declined refunds, each with the number of its step.
fn first_visible_step(
    request: &Request,
    refund_parties: &[(usize, &Account)],
    rights: &Rights,
) -> Option<(usize, LineKind)> {
    let is_visible = |(number, kind): &(usize, LineKind)| match steps_of(request).get(*number) {
        Some(Step::Draw { from, to, .. }) => from.iter().chain([to]).any(|account| rights.sees(account)),
        _ => *kind != LineKind::Open && (rights.sees_all() || refund_parties.iter().any(|(step, _)| step == number)),
    };
    request.operation.steps().map(|step| step.kind).enumerate().find(is_visible)
}

/// The type of a request whose main step is `step`, of this `kind`.
fn label(request: &Request, step: Option<&Step>, kind: Option<LineKind>, rights: &Rights) -> &'static str {
    match (step, kind) {
        (Some(Step::Draw { amount: None, .. }), _) => "Sweep",
        (_, Some(kind)) => kind.label(),
        // Its other steps may be another token's.
        (_, None) if !steps_of(request).is_empty() && !rights.sees_all() => "Transaction",
        (_, None) => activity::kind(&request.operation),
    }
}

/// [`Row::payers`] and [`Row::payees`].
fn parties(
    main: &EntryLine<'_>,
    lines: &[EntryLine<'_>],
    refund_parties: &[(usize, &Account)],
) -> (Vec<Account>, Vec<Account>) {
    let [payer, payee] = main.accounts();
    let mut payers = vec![payer.clone()];
    let mut payees = vec![payee.clone()];
    let add = |accounts: &mut Vec<Account>, account: &Account| {
        if account != payer && account != payee && !accounts.contains(account) {
            accounts.push(account.clone());
        }
    };
    for line in principal_lines(lines) {
        let [from, to] = line.accounts();
        add(&mut payers, from);
        add(&mut payees, to);
    }
    if main.kind == LineKind::Refund {
        // The payer of a declined refund stands in for the sources that the token may not see.
        payees.retain(|payee| *payee != *main.from);
        for (_, source) in refund_parties.iter().filter(|(step, _)| *step == main.step) {
            if !payees.contains(source) && !payers.contains(source) {
                payees.push(Account::clone(source));
            }
        }
    }
    (payers, payees)
}
