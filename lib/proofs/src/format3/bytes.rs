//! The hashed bytes of format 3.

use raftbank_ledger::{
    Account, Amount, Asset, Block, Entry, Hash, Header, Leg, Money, Operation, Outcome, Pending, Request, RequestId,
    merkle,
};

use super::OUTCOME_MAX;
use crate::error::ProofError;

/// Reads a block from its stored bytes. Its hashes are not checked.
///
/// # Errors
/// The bytes are not a block of format 3.
pub fn decode_block(bytes: &[u8]) -> Result<Block, ProofError> {
    let malformed = |why: String| ProofError::malformed("the block", why);
    let (header, entries) = Block::split(bytes).map_err(|error| malformed(error.to_string()))?;
    let header = Header::decode(header).map_err(|error| malformed(error.to_string()))?;
    let decode = |(index, entry): (usize, &[u8])| {
        decode_entry(&entry[4..]).ok_or_else(|| malformed(format!("request {index} is not one of format 3")))
    };
    Ok(Block {
        header,
        blinding: None,
        entries: entries.into_iter().enumerate().map(decode).collect::<Result<_, _>>()?,
    })
}

/// The leaf of the transaction tree for an entry that this module has read.
pub fn encode_entry(entry: &Entry) -> Vec<u8> {
    let mut out = Writer(Vec::with_capacity(96));
    out.0.extend_from_slice(&[0, 0, 0, 0, entry.request.operation.kind().byte()]);
    out.name(entry.request.id.as_str());
    match &entry.request.operation {
        Operation::Open { account, .. } => out.name(account.as_str()),
        Operation::Transfer { from, to, amount, memo } => {
            out.payment(from, to, *amount);
            out.sized::<2>(memo.as_bytes());
        }
        Operation::Credit { account, amount, .. } | Operation::Debit { account, amount, .. } => {
            out.name(account.as_str());
            out.u64(amount.amount.get());
        }
        Operation::Put { key, value } => {
            out.sized::<2>(key);
            out.sized::<4>(value);
        }
        Operation::Linked { legs } => {
            out.length::<2>(legs.len());
            for Leg { from, to, amount, memo } in legs {
                out.payment(from, to, *amount);
                out.sized::<2>(memo.as_bytes());
            }
        }
        Operation::Pending { from, to, amount, timeout_ms, memo, .. } => {
            out.payment(from, to, *amount);
            out.u64(*timeout_ms);
            out.sized::<2>(memo.as_bytes());
        }
        Operation::Post { pending, amount, .. } => {
            out.name(pending.as_str());
            out.u64(amount.map_or(0, |money| money.amount.get()));
        }
        Operation::Void { pending } => out.name(pending.as_str()),
        // Later verbs have no encoding, and these bytes are in no block.
        _ => {}
    }
    let Writer(mut bytes) = out;
    let length = u32::try_from(bytes.len() - 4).expect("requests are bounded");
    bytes[..4].copy_from_slice(&length.to_be_bytes());
    bytes.push(entry.outcome.byte());
    bytes
}

/// The transaction root of these entries.
pub fn transaction_root(entries: &[Entry]) -> Hash {
    merkle::root(&entries.iter().map(|entry| merkle::leaf_hash(&encode_entry(entry))).collect::<Vec<_>>())
}

/// The hash of a hold's value in the state tree.
pub fn hold_leaf(hold: &Pending) -> Hash {
    let mut out = Writer(vec![hold.status.byte()]);
    out.u64(hold.expires_ms);
    out.payment(hold.from.first(), &hold.to, hold.amount);
    out.u64(hold.posted);
    Hash::of(&[&out.0])
}

fn decode_entry(bytes: &[u8]) -> Option<Entry> {
    let mut entry = Reader(bytes);
    let mut request = Reader(entry.sized::<4>()?);
    let &[outcome @ ..=OUTCOME_MAX] = entry.0 else { return None };
    let verb = request.number::<1>()?;
    let id = request.id()?;
    let decoded = Request::new(id, request.operation(verb)?).ok()?;
    request.0.is_empty().then_some(Entry { request: decoded, outcome: Outcome::from_byte(outcome).ok()? })
}

struct Writer(Vec<u8>);

impl Writer {
    fn u64(&mut self, number: u64) {
        self.0.extend_from_slice(&number.to_be_bytes());
    }

    fn length<const BYTES: usize>(&mut self, length: usize) {
        self.0.extend_from_slice(&(length as u64).to_be_bytes()[8 - BYTES..]);
    }

    fn sized<const BYTES: usize>(&mut self, bytes: &[u8]) {
        self.length::<BYTES>(bytes.len());
        self.0.extend_from_slice(bytes);
    }

    fn name(&mut self, name: &str) {
        self.sized::<1>(name.as_bytes());
    }

    fn payment(&mut self, from: &Account, to: &Account, amount: Money) {
        self.name(from.as_str());
        self.name(to.as_str());
        self.u64(amount.amount.get());
    }
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn operation(&mut self, verb: u64) -> Option<Operation> {
        Some(match verb {
            1 => Operation::Open { account: self.account()?, asset: Asset::NONE, overdraft: 0 },
            2 => {
                let Leg { from, to, amount, memo } = self.leg()?;
                Operation::Transfer { from, to, amount, memo }
            }
            3 => Operation::Credit { account: self.account()?, amount: self.money()?, memo: String::new() },
            4 => Operation::Debit { account: self.account()?, amount: self.money()?, memo: String::new() },
            5 => Operation::Put { key: self.sized::<2>()?.to_vec(), value: self.sized::<4>()?.to_vec() },
            6 => Operation::Linked { legs: (0..self.number::<2>()?).map(|_| self.leg()).collect::<Option<_>>()? },
            7 => Operation::Pending {
                from: self.account()?,
                to: self.account()?,
                amount: self.money()?,
                timeout_ms: self.number::<8>()?,
                memo: self.text::<2>()?.to_owned(),
                four_eyes: false,
            },
            8 => {
                let pending = self.id()?;
                let amount = match self.number::<8>()? {
                    0 => None,
                    units => Some(Amount::new(units).ok()?.into()),
                };
                Operation::Post { pending, amount, memo: String::new() }
            }
            9 => Operation::Void { pending: self.id()? },
            _ => return None,
        })
    }

    fn leg(&mut self) -> Option<Leg> {
        let from = self.account()?;
        let to = self.account()?;
        let amount = self.money()?;
        Some(Leg { from, to, amount, memo: self.text::<2>()?.to_owned() })
    }

    fn account(&mut self) -> Option<Account> {
        Account::parse(self.text::<1>()?).ok()
    }

    fn id(&mut self) -> Option<RequestId> {
        RequestId::parse(self.text::<1>()?).ok()
    }

    fn money(&mut self) -> Option<Money> {
        Amount::new(self.number::<8>()?).ok().map(Money::from)
    }

    fn text<const BYTES: usize>(&mut self) -> Option<&'a str> {
        std::str::from_utf8(self.sized::<BYTES>()?).ok()
    }

    fn sized<const BYTES: usize>(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.number::<BYTES>()?).ok()?;
        self.0.split_off(..length)
    }

    fn number<const BYTES: usize>(&mut self) -> Option<u64> {
        Some(self.0.split_off(..BYTES)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }
}
