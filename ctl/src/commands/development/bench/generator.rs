//! Generates requests cheaply: one transfer is encoded once, and each request patches digits in a copy.

use raftbank_ledger::{Account, Amount, Asset, Money, Operation, Request, RequestId};
use rand::rngs::StdRng;

use super::sampler::Sampler;

/// Prefix of every account name; seven digits follow.
pub const ACCOUNTS: &str = "bench:";
const ACCOUNT_DIGITS: usize = 7;
const SEQUENCE_DIGITS: usize = 12;
/// Size of each worker's range of sequence numbers.
const THREAD_IDS: u64 = 10_u64.pow(10);

/// The variable parts of one transfer or read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkItem {
    /// Unique within a run.
    pub sequence: u64,
    /// Payer, or the account that is read.
    pub from: u32,
    /// Payee.
    pub to: u32,
}

/// Generates one worker's items.
#[derive(Debug)]
pub struct Generator {
    sampler: Sampler,
    rng: StdRng,
    sequence: u64,
}

impl Generator {
    /// `index` is the worker's number, at most 99.
    pub fn new(sampler: Sampler, rng: StdRng, index: usize) -> Self {
        Self { sampler, rng, sequence: THREAD_IDS * index as u64 }
    }

    pub fn transfer(&mut self) -> WorkItem {
        let (from, to) = self.sampler.two(&mut self.rng);
        self.sequence += 1;
        WorkItem { sequence: self.sequence, from, to }
    }

    pub fn read(&mut self) -> WorkItem {
        let from = self.sampler.one(&mut self.rng);
        WorkItem { sequence: 0, from, to: from }
    }
}

/// An encoded transfer and the offsets of its variable digits.
#[derive(Clone, Debug)]
pub struct Template {
    bytes: Vec<u8>,
    sequence: usize,
    from: usize,
    to: usize,
}

impl Template {
    /// `run` becomes part of every request id.
    pub fn new(run: &str, asset: Asset) -> Self {
        // Placeholders that do not contain one another, so that each can be located.
        let sequence = 123_456_789_012_u64;
        let from = 7_654_321;
        let to = 9_876_543;
        let id = format!("{}{sequence:012}", prefix(run));
        let operation =
            Operation::Transfer { from: account(from), to: account(to), amount: amount(1, asset), memo: String::new() };
        let bytes = request(&id, operation).encode();
        // Exclude the asset code, which may contain the same digits, and the decimals, amount and memo length after it.
        let names = &bytes[..bytes.len() - asset.code().len() - 11];
        let find = |digits: String| {
            // Search backwards: the run id comes first and may contain the same digits.
            names.windows(digits.len()).rposition(|field| field == digits.as_bytes()).expect("what was just written")
        };
        let sequence = find(sequence.to_string());
        let from = find(from.to_string());
        let to = find(to.to_string());
        Self { bytes, sequence, from, to }
    }

    /// The canonical encoding of this transfer.
    pub fn transfer(&self, item: WorkItem) -> Vec<u8> {
        let mut bytes = self.bytes.clone();
        digits(&mut bytes[self.sequence..self.sequence + SEQUENCE_DIGITS], item.sequence);
        digits(&mut bytes[self.from..self.from + ACCOUNT_DIGITS], item.from.into());
        digits(&mut bytes[self.to..self.to + ACCOUNT_DIGITS], item.to.into());
        bytes
    }
}

/// Prefix of a run's request ids; twelve digits follow.
pub fn prefix(run: &str) -> String {
    format!("bench-{run}-")
}

pub fn name(number: u32) -> String {
    let mut name = Vec::with_capacity(ACCOUNTS.len() + ACCOUNT_DIGITS);
    name.extend_from_slice(ACCOUNTS.as_bytes());
    name.resize(ACCOUNTS.len() + ACCOUNT_DIGITS, b'0');
    digits(&mut name[ACCOUNTS.len()..], number.into());
    String::from_utf8(name).expect("letters and digits")
}

pub fn account(number: u32) -> Account {
    Account::parse(&name(number)).expect("letters, a colon and digits")
}

/// `units` of the asset's smallest unit.
pub fn amount(units: u64, asset: Asset) -> Money {
    Money { amount: Amount::new(units).expect("a small number above zero"), asset }
}

pub fn request(id: &str, operation: Operation) -> Request {
    let id = RequestId::parse(id).expect("letters, digits and dashes, of bounded length");
    Request::new(id, operation).expect("no memo, key or value")
}

/// Writes a zero-padded decimal number.
fn digits(field: &mut [u8], mut number: u64) {
    for digit in field.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn patched_template_equals_the_encoded_transfer() {
        // The second run's id and asset look like the digits that are searched for.
        for (run, asset) in
            [("00000000000000ff", Asset::NONE), ("7654321987654312", Asset::new("X9876543", 2).unwrap())]
        {
            let template = Template::new(run, asset);
            for (sequence, from, to) in [(0, 0, 1), (999_999_999_999, 9_999_999, 0), (7_654_321, 7_654_321, 9_876_543)]
            {
                let bytes = template.transfer(WorkItem { sequence, from, to });
                let operation = Operation::Transfer {
                    from: Account::parse(&format!("bench:{from:07}")).unwrap(),
                    to: Account::parse(&format!("bench:{to:07}")).unwrap(),
                    amount: amount(1, asset),
                    memo: String::new(),
                };
                let id = RequestId::parse(&format!("bench-{run}-{sequence:012}")).unwrap();
                assert_eq!(Request::decode(&bytes), Request::new(id, operation));
            }
        }
    }

    #[test]
    fn threads_never_use_the_same_id() {
        use rand::SeedableRng;
        let sampler = Sampler::new(super::super::args::Skew::Uniform, 10);
        let mut ids = std::collections::BTreeSet::new();
        for thread in 0..4 {
            let mut generator = Generator::new(sampler, StdRng::seed_from_u64(1), thread);
            assert!((0..1_000).all(|_| ids.insert(generator.transfer().sequence)));
        }
    }
}
