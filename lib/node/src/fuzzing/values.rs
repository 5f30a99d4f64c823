//! Accounts, ids and amounts, drawn from small sets so that requests collide.

use raftbank_ledger::{Account, Amount, Leg, Money, RequestId};

use super::program::Program;

/// The number of nodes.
pub(super) const MEMBERS: u8 = 3;
/// The only account with an overdraft. Its limit changes, so its balance may be below the current one.
pub(super) const OVERDRAWN: &str = "carol";

pub(super) fn account(program: &mut Program<'_>) -> Account {
    let name = ["alice", "bob", OVERDRAWN, "world"][usize::from(program.byte() % 4)];
    Account::parse(name).expect("a name")
}

pub(super) fn id(program: &mut Program<'_>) -> RequestId {
    RequestId::parse(&format!("id-{}", program.byte() % 32)).expect("an id")
}

/// Returns no author, one of two, or an invalid name.
pub(super) fn author(program: &mut Program<'_>) -> String {
    ["", "ann", "ben", "no name"][usize::from(program.byte() % 4)].to_owned()
}

pub(super) fn money(program: &mut Program<'_>) -> Money {
    let units = match program.byte() {
        0 => Amount::MAX,
        units @ 1..100 => units.into(),
        _ => 100,
    };
    Amount::new(units).expect("an amount").into()
}

pub(super) fn leg(program: &mut Program<'_>) -> Leg {
    Leg { from: account(program), to: account(program), amount: money(program), memo: String::new() }
}
