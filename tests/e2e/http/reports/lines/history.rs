//! A seeded random history, and the movements that it must show. It shares no code with the ledger's interpretation.

use std::collections::{BTreeMap, BTreeSet};

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::http::{Api, hold, op, transfer, with};

pub const ACCOUNTS: [&str; 3] = ["a0", "a1", "a2"];

/// Money that moved, or the terms of a hold.
#[derive(Clone, Debug, Default)]
pub struct Expected {
    pub request: String,
    /// Its step, if it is part of a transaction.
    pub step: Option<usize>,
    pub from: String,
    pub to: String,
    pub amount: u64,
    pub memo: String,
    /// The values of `order` that its page shows: its own and the inherited ones.
    pub orders: BTreeSet<String>,
    /// The one that finds it: its own, or else the nearest inherited one.
    pub order: Option<String>,
    /// The hold that it captures.
    pub captures: Option<String>,
    /// The payment or hold that it refunds.
    pub refunds: Option<String>,
}

#[derive(Clone, Default)]
pub struct History {
    pub movements: Vec<Expected>,
    /// The voids, which are found by the metadata of their holds although they move nothing.
    pub voids: Vec<Expected>,
    pub refused: Vec<String>,
    /// Every hold, as it was placed.
    holds: BTreeMap<String, Expected>,
    open: Vec<String>,
}

struct Generator(ChaCha8Rng);

impl History {
    /// Sends this many random requests.
    pub fn send(api: &Api, seed: u64, requests: usize) -> Self {
        let mut history = Self::default();
        let mut random = Generator(ChaCha8Rng::seed_from_u64(seed));
        for number in 0..requests {
            let id = format!("r{number}");
            let mut after = history.clone();
            let order = (random.below(2) == 0).then(|| format!("order-{number}."));
            let orders = order.iter().cloned().collect();
            let own = Expected { request: id.clone(), orders, order: order.clone(), ..Expected::default() };
            let (path, mut body) = match random.below(2) {
                0 => single_verb(random.step(&history, &mut after, own)),
                _ => {
                    let step = |step| random.step(&history, &mut after, Expected { step: Some(step), ..own.clone() });
                    let mut steps: Vec<_> = (0..2 + number % 2).map(step).collect();
                    steps.extend((random.below(6) == 0).then(|| op("transfer", transfer("a0", "a1", "999999999"))));
                    ("/v1/transactions".to_owned(), json!({ "steps": steps }))
                }
            };
            if let Some(order) = order {
                body["metadata"] = json!({ "order": order });
            }
            let answer = api.post(&path, &id, &body);
            match answer.status {
                201 => history = after,
                422 => history.refused.push(id),
                _ => panic!("{path} {body}: {}", answer.text),
            }
        }
        history
    }
}

impl Generator {
    fn below(&mut self, end: usize) -> usize {
        self.0.next_u64() as usize % end
    }

    /// A random step, whose result is recorded in `after`. Only what committed `before` can be refunded.
    fn step(&mut self, before: &History, after: &mut History, mut line: Expected) -> Value {
        let name = format!("{}-{}", line.request, line.step.unwrap_or(0));
        let own_memo =
            |random: &mut Self, one_in| if random.below(one_in) == 0 { format!("memo {name}.") } else { String::new() };
        let paid: Vec<_> = before.movements.iter().filter(|paid| paid.refunds.is_none()).collect();
        match self.below(10) {
            kind @ 0..=3 if !after.open.is_empty() && (kind > 0 || line.step.is_some()) => {
                let id = after.open.remove(self.below(after.open.len()));
                let held = after.holds[&id].clone();
                line.orders.extend(held.orders);
                line.order = line.order.or(held.order);
                if self.below(6) == 0 {
                    after.voids.push(line);
                    return json!({ "op": "void", "hold": id });
                }
                let memo = own_memo(self, 4);
                line.from = held.from;
                line.to = held.to;
                line.amount = held.amount - self.below(2) as u64;
                line.memo = first_memo([&memo, &held.memo]);
                line.captures = Some(id.clone());
                let step = json!({ "op": "post", "hold": id, "amount": line.amount.to_string(), "memo": memo });
                after.movements.push(line);
                step
            }
            4..=5 if !paid.is_empty() => {
                let paid = paid[self.below(paid.len())];
                let memo = own_memo(self, 4);
                // The single verb always records a refund of a capture under the id of the hold.
                let by_hold = paid.captures.as_ref().filter(|_| line.step.is_none() || self.below(2) == 0);
                let (id, step, inherited) = match by_hold {
                    Some(hold) => (hold, None, &before.holds[hold].memo),
                    None => (&paid.request, paid.step, &paid.memo),
                };
                line.orders.extend(paid.orders.clone());
                line.order = line.order.or_else(|| paid.order.clone());
                line.from = paid.to.clone();
                line.to = paid.from.clone();
                line.amount = 1;
                line.memo = first_memo([&memo, inherited]);
                line.refunds = Some(id.clone());
                after.movements.push(line);
                json!({ "op": "reverse", "request": id, "step": step, "amount": "1", "memo": memo })
            }
            kind => {
                let from = self.below(3);
                line.from = ACCOUNTS[from].to_owned();
                line.to = ACCOUNTS[(from + 1 + self.below(2)) % 3].to_owned();
                line.amount = 10 + self.below(20) as u64;
                line.memo = own_memo(self, 1);
                let terms = if kind == 9 { transfer } else { hold };
                let step = with(terms(&line.from, &line.to, &line.amount.to_string()), "memo", &line.memo);
                if kind == 9 {
                    after.movements.push(line);
                    return op("transfer", step);
                }
                let id = if line.step.is_some() { format!("h-{name}") } else { line.request.clone() };
                after.open.push(id.clone());
                after.holds.insert(id.clone(), line);
                op("hold", with(step, "id", &id))
            }
        }
    }
}

fn first_memo(memos: [&String; 2]) -> String {
    memos.into_iter().find(|memo| !memo.is_empty()).cloned().unwrap_or_default()
}

/// The route and body of the single request that does the same as a step.
fn single_verb(mut step: Value) -> (String, Value) {
    let mut take =
        |field: &str| step.as_object_mut().unwrap().remove(field).and_then(|text| text.as_str().map(str::to_owned));
    let verb = take("op").unwrap();
    let target = take("hold").or(take("request")).or(take("id")).unwrap_or_default();
    let path = match verb.as_str() {
        "transfer" | "hold" => format!("/v1/{verb}s"),
        "reverse" => format!("/v1/requests/{target}/reverse"),
        _ => format!("/v1/holds/{target}/{verb}"),
    };
    (path, step)
}
