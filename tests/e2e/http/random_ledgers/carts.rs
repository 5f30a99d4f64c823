//! Transactions with several holds, which are then captured, voided or left to expire.

use anyhow::{Result, ensure};
use raftbank_ledger::{Account, Balance, Entry, Leg, Outcome, Request, Step};
use raftbank_tests::simulators::kernel::Rng;
use serde_json::Value;

use super::chain::{Chain, cents, id, partial_capture, transaction};

const CARTS: u64 = 12;

/// Adds two blocks for each cart: one places it, and one ends some of its holds.
pub fn add(chain: &mut Chain, seed: u64) -> Result<()> {
    let mut rng = Rng::new(seed);
    let [from, to] = [Account::parse("guest")?, Account::parse("hotel")?];
    let leg = |units| Leg { from: from.clone(), to: to.clone(), amount: cents(units), memo: String::new() };
    for cart in 0..CARTS {
        let holds: Vec<_> = (0..rng.range(2, 3)).map(|item| id(&format!("item-{cart}-{item}"))).collect();
        let mut steps = Vec::from_iter(rng.chance(250).then(|| Step::Transfer(leg(rng.range(1, 90)))));
        let mut ends = Vec::new();
        for hold in holds {
            steps.push(Step::hold(hold.clone(), leg(rng.range(10, 90)), 500, false));
            let end = match rng.below(5) {
                0 => Step::Post { hold, amount: None, memo: String::new() },
                1 => partial_capture(&hold, rng.range(1, 9)),
                2 | 3 => Step::Void { hold },
                _ => continue,
            };
            if rng.chance(200) { steps.push(end) } else { ends.push(end) }
        }
        chain.push(vec![Request::new(id(&format!("cart-{cart}")), transaction(steps))?], chain.time_ms() + 100)?;
        if !ends.is_empty() {
            chain.push(vec![Request::new(id(&format!("end-{cart}")), transaction(ends))?], chain.time_ms() + 100)?;
        }
    }
    Ok(())
}

/// Compares the lookup of a cart, whose holds have all ended, with the sum of the chain's movements.
pub fn check(chain: &Chain, cart: &Entry, found: &Value) -> Result<()> {
    if !cart.request.id.as_str().starts_with("cart-") {
        return Ok(());
    }
    ensure!(cart.outcome == Outcome::Committed, "{found}");
    let mut units = 0;
    for (_, entry) in chain.entries() {
        for line in chain.movements(entry) {
            let is_own = entry.request.id == cart.request.id || cart.ids().any(|own| line.hold == Some(own));
            units += if is_own { Balance::from(line.amount) } else { 0 };
        }
    }
    let mut states = ["captured", "completed"];
    if units == 0 {
        states = ["voided", "expired"];
        units = cart
            .lines(&[])
            .iter()
            .filter(|line| line.kind == raftbank_ledger::LineKind::Hold)
            .map(|line| Balance::from(line.amount))
            .sum();
    }
    let payment = &found["payment"];
    ensure!(payment["amounts"][0]["amount"] == cents(1).asset.show(units), "the blocks have {units}: {found}");
    ensure!(states.iter().any(|state| payment["state"] == *state), "{found}");
    Ok(())
}
