//! A request as one row of a list, reduced to what a token may see of it.

use std::collections::BTreeMap;

use raftbank_client::ledger::{Account, Day, EntryLine, LineKind, Step};
use raftbank_client::{ApiError, Calendar, Moved, NodeClient, principal_lines};
use raftbank_frontend::payment::{Summary, listed_day};

use crate::rights::{Rights, Scope};
use crate::ui::shared::activity;
use crate::ui::shared::payment_summary::{detail, is_forced, read_progress};

/// One row.
#[derive(Debug)]
pub struct Row {
    pub moved: Moved,
    pub summary: Summary,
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
            let summary = Summary::of(&moved.entry, lines, &progress, calendar.today());
            Self::new(moved, lines, summary, rights, calendar)
        };
        Ok(requests.iter().zip(&lines).map(row).collect())
    }

    fn new(moved: &Moved, lines: &[EntryLine<'_>], summary: Summary, rights: &Rights, calendar: &Calendar) -> Self {
        let request = &moved.entry.request;
        let steps = request.transaction().map_or(&[][..], |all| &all.steps);
        let main = summary.main.map(|at| &lines[at]);
        let lineless: Vec<_> =
            moved.entry.refused_refund_parties().filter(|(_, account)| rights.sees(account)).collect();
        // A sweep of nothing has no line, and neither has a declined step whose amount or hold is unknown.
        let is_visible = |(number, kind): &(usize, LineKind)| match steps.get(*number) {
            Some(Step::Draw { from, to, .. }) => from.iter().chain([to]).any(|account| rights.sees(account)),
            _ => *kind != LineKind::Open && (rights.sees_all() || lineless.iter().any(|(step, _)| step == number)),
        };
        let first = || request.operation.steps().map(|step| step.kind).enumerate().find(is_visible);
        let (number, kind) = main.map(|line| (line.step, line.kind)).or_else(first).unzip();
        let step = number.and_then(|number| steps.get(number));
        let label = match (step, kind) {
            (Some(Step::Draw { amount: None, .. }), _) => "Sweep",
            (_, Some(kind)) => kind.label(),
            // Its other steps may be another token's.
            (_, None) if !steps.is_empty() && !rights.sees_all() => "Transaction",
            (_, None) => activity::kind(&request.operation),
        };
        let (payers, mut payees) = main.map(|main| parties(main, &principal_lines(lines))).unwrap_or_default();
        if let Some(main) = main.filter(|main| main.kind == LineKind::Refund) {
            // The payer of a declined refund stands in for the sources that the token may not see.
            payees.retain(|payee| *payee != *main.from);
            for (_, source) in lineless.iter().filter(|(step, _)| *step == main.step) {
                if !payees.contains(source) && !payers.contains(source) {
                    payees.push(Account::clone(source));
                }
            }
        }
        let memo = if summary.memo.is_empty() { step.map_or("", Step::memo) } else { &summary.memo };
        let metadata = main.map_or_else(|| request.metadata.iter().collect(), |line| line.metadata(&request.metadata));
        Self {
            date: listed_day(&moved.entry, moved.time_ms, calendar.day_of(moved.time_ms)),
            detail: detail(&summary, &moved.entry, lines, rights),
            is_forced: is_forced(&moved.entry, lines, rights),
            is_payment: kind.is_some(),
            memo: memo.to_owned(),
            metadata: metadata.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            moved: moved.clone(),
            summary,
            kind,
            label,
            payers,
            payees,
        }
    }
}

fn parties(main: &EntryLine<'_>, lines: &[EntryLine<'_>]) -> (Vec<Account>, Vec<Account>) {
    let [payers, payees] = [0, 1].map(|side| {
        let mut accounts = vec![main.accounts()[side].clone()];
        for account in lines.iter().map(|line| line.accounts()[side]) {
            if !main.accounts().contains(&account) && !accounts.contains(account) {
                accounts.push(account.clone());
            }
        }
        accounts
    });
    (payers, payees)
}
