//! Requests and their canonical bytes (`docs/reference/formats.md`).

use crate::accounts::OVERDRAFT_UNLIMITED;
use crate::amount::Amount;
use crate::asset::{Asset, Money};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_bytes32, put_text8};
use crate::day::Day;
use crate::hash::Hash;
use crate::members::{MemberChange, NOTE_BYTES_MAX};
use crate::names::{Account, Author, RequestId};
use crate::verb::Verb;

/// Longest memo, in bytes of UTF-8.
pub const MEMO_BYTES_MAX: usize = 256;
/// Longest key, in bytes; the shortest has one.
pub const KEY_BYTES_MAX: usize = 256;
/// Longest value, in bytes.
pub const VALUE_BYTES_MAX: usize = 64 * 1024;

/// Fewest legs of a linked transfer.
pub const LEGS_MIN: usize = 2;
/// Most legs of a linked transfer. With the longest names and memos they take 51 KiB.
pub const LEGS_MAX: usize = 128;
/// Longest timeout of a pending transfer, in milliseconds: 366 days. The shortest is 1.
pub const TIMEOUT_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1_000;

const DIGEST_DOMAIN: &[u8] = b"raftbank/request/1\n";

/// One transfer of several that are done together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leg {
    /// Who pays.
    pub from: Account,
    /// Who is paid.
    pub to: Account,
    /// How much.
    pub amount: Money,
    /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
    pub memo: String,
}

/// What a request does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Opens an account with balance 0, or one again that was closed.
    Open {
        /// The account.
        account: Account,
        /// What it counts, for ever.
        asset: Asset,
        /// How far below 0 payments may take it, up to [`OVERDRAFT_UNLIMITED`].
        overdraft: u64,
    },
    /// Moves money between two accounts.
    Transfer {
        /// Who pays.
        from: Account,
        /// Who is paid.
        to: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
    },
    /// Cash in: from `world` to the account.
    Credit {
        /// Who is paid.
        account: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
    },
    /// Cash out: from the account to `world`.
    Debit {
        /// Who pays.
        account: Account,
        /// How much.
        amount: Money,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
    },
    /// Sets a key of the key-value store.
    Put {
        /// 1 to [`KEY_BYTES_MAX`] bytes.
        key: Vec<u8>,
        /// At most [`VALUE_BYTES_MAX`] bytes.
        value: Vec<u8>,
    },
    /// Several transfers, each on what those before it left: all of them, or none.
    Linked {
        /// [`LEGS_MIN`] to [`LEGS_MAX`].
        legs: Vec<Leg>,
    },
    /// Reserves money for a transfer that is posted or voided later, under this request's id.
    Pending {
        /// Who will pay.
        from: Account,
        /// Who will be paid.
        to: Account,
        /// At most how much.
        amount: Money,
        /// 1 to [`TIMEOUT_MS_MAX`], counted from the time of the block that the request is in.
        timeout_ms: u64,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
        /// Only another author may post it.
        four_eyes: bool,
    },
    /// Moves the money of a pending transfer; what is left of it is free again.
    Post {
        /// The id of the pending transfer.
        pending: RequestId,
        /// How much; `None`: all of it.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
    },
    /// Frees the money of a pending transfer.
    Void {
        /// The id of the pending transfer.
        pending: RequestId,
    },
    /// Changes who is in the bank.
    Member(MemberChange),
    /// Changes how far below 0 payments may take an account. What is used already stays used.
    Overdraft {
        /// The account.
        account: Account,
        /// What it counts.
        asset: Asset,
        /// Up to [`OVERDRAFT_UNLIMITED`].
        overdraft: u64,
    },
    /// Closes an account that has nothing and owes nothing.
    Close {
        /// The account.
        account: Account,
    },
    /// Adds an asset to a bank that has some.
    Asset(Asset),
    /// Moves money back along a payment: not more in all than went.
    Reverse {
        /// The payment, as the chain has it.
        original: Box<Original>,
        /// How much; `None` for linked transfers, which are reversed as a whole.
        amount: Option<Money>,
        /// Free text of at most [`MEMO_BYTES_MAX`] bytes.
        memo: String,
    },
}

/// A payment that is reversed. The bank compares it with what it knows of the id, so no block has to be read again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Original {
    /// Its id. That of a posted pending transfer is the one that it was reserved under.
    pub id: RequestId,
    /// Its value date, if it was given one.
    pub date: Option<Day>,
    /// A transfer, a credit, a debit, a pending or a linked one.
    pub operation: Operation,
}

impl Operation {
    /// Who pays whom, in a request that moves or reserves the money of one transfer.
    pub(crate) fn payment(&self) -> Option<(Account, Account, Money)> {
        match self {
            Self::Transfer { from, to, amount, .. } | Self::Pending { from, to, amount, .. } => {
                Some((from.clone(), to.clone(), *amount))
            }
            Self::Credit { account, amount, .. } => Some((Account::world(amount.asset), account.clone(), *amount)),
            Self::Debit { account, amount, .. } => Some((account.clone(), Account::world(amount.asset), *amount)),
            _ => None,
        }
    }

    /// What such a request says about it.
    pub(crate) fn memo(&self) -> &str {
        match self {
            Self::Transfer { memo, .. }
            | Self::Pending { memo, .. }
            | Self::Credit { memo, .. }
            | Self::Debit { memo, .. } => memo,
            _ => "",
        }
    }

    /// It moves money at once, and so has a value date.
    pub fn moves_money(&self) -> bool {
        match self.kind() {
            Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Post | Verb::Reverse => true,
            Verb::Open
            | Verb::Put
            | Verb::Pending
            | Verb::Void
            | Verb::Member
            | Verb::Overdraft
            | Verb::Close
            | Verb::Asset => false,
        }
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.kind().name()
    }

    /// Its row in the table of verbs.
    pub fn kind(&self) -> Verb {
        match self {
            Self::Open { .. } => Verb::Open,
            Self::Transfer { .. } => Verb::Transfer,
            Self::Credit { .. } => Verb::Credit,
            Self::Debit { .. } => Verb::Debit,
            Self::Put { .. } => Verb::Put,
            Self::Linked { .. } => Verb::Linked,
            Self::Pending { .. } => Verb::Pending,
            Self::Post { .. } => Verb::Post,
            Self::Void { .. } => Verb::Void,
            Self::Member(_) => Verb::Member,
            Self::Overdraft { .. } => Verb::Overdraft,
            Self::Close { .. } => Verb::Close,
            Self::Asset(_) => Verb::Asset,
            Self::Reverse { .. } => Verb::Reverse,
        }
    }

    /// What an id stands for: verb, value date and arguments.
    fn put_asked(&self, date: Option<Day>, out: &mut Vec<u8>) {
        out.push(self.kind().byte());
        Day::put(date, out);
        self.put_arguments(out);
    }

    /// The digest of that.
    pub(crate) fn digest(&self, date: Option<Day>) -> Hash {
        let mut asked = Vec::new();
        self.put_asked(date, &mut asked);
        Hash::of(&[DIGEST_DOMAIN, &asked])
    }
}

/// A write, identified for ever by its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Unique over all verbs.
    pub id: RequestId,
    /// Who asks; the node that takes it says so. The same request of somebody else is a repeat.
    pub by: Option<Author>,
    /// The day that its money is counted for, if not that of its block.
    pub date: Option<Day>,
    /// What it does.
    pub operation: Operation,
}

impl Request {
    /// Makes a request, checking the bounds that its types do not.
    ///
    /// # Errors
    /// A memo, key or value of the wrong length.
    pub fn new(id: RequestId, operation: Operation) -> Result<Self, DecodeError> {
        operation.check()?;
        Ok(Self { id, by: None, date: None, operation })
    }

    /// The same, asked by this author.
    #[must_use]
    pub fn by(self, author: Option<Author>) -> Self {
        Self { by: author, ..self }
    }

    /// The same with a value date.
    ///
    /// # Errors
    /// It moves no money.
    pub fn dated(self, date: Option<Day>) -> Result<Self, DecodeError> {
        self.operation.check_date(date)?;
        Ok(Self { date, ..self })
    }

    /// The verb, as `bankctl` spells it.
    pub fn verb(&self) -> &'static str {
        self.operation.verb()
    }

    /// Canonical bytes: verb, id, author, value date, arguments.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(self.operation.kind().byte());
        put_text8(out, self.id.as_str());
        put_text8(out, self.by.as_ref().map_or("", Author::as_str));
        Day::put(self.date, out);
        self.operation.put_arguments(out);
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Request::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let request = Self::read(&mut reader)?;
        reader.end()?;
        Ok(request)
    }

    /// What an id stands for: a digest of verb, value date and arguments, without id and author.
    pub fn digest(&self) -> Hash {
        self.operation.digest(self.date)
    }

    /// The digests of these requests, in their order.
    pub(crate) fn digests<'a>(requests: impl Iterator<Item = &'a Self>) -> Vec<Hash> {
        let (mut asked, mut ends) = (Vec::new(), Vec::with_capacity(requests.size_hint().0));
        for request in requests {
            request.operation.put_asked(request.date, &mut asked);
            ends.push(asked.len());
        }
        let mut digests = Vec::with_capacity(ends.len());
        let mut begin = 0;
        let messages = ends.into_iter().map(|end| [DIGEST_DOMAIN, &asked[std::mem::replace(&mut begin, end)..end]]);
        Hash::of_each(messages, &mut digests);
        digests
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let verb = verb(reader, "verb")?;
        let id = request_id(reader, "id")?;
        let by = match reader.text8("author")? {
            "" => None,
            name => Some(Author::parse(name).map_err(|error| DecodeError::field("author", error))?),
        };
        let date = Day::read(reader)?;
        // Made in its place: to move it costs as much as to read it.
        let request = Self { id, by, date, operation: Operation::read(verb, reader)? };
        request.operation.check()?;
        request.operation.check_date(date)?;
        Ok(request)
    }
}

impl Original {
    /// Checks that it can be reversed, and that this much is a part of it.
    fn check(&self, amount: Option<Money>) -> Result<(), DecodeError> {
        // Its memos and bounds are those of a request.
        self.operation.check()?;
        self.operation.check_date(self.date)?;
        let fits = match (&self.operation, amount) {
            (Operation::Linked { .. }, None) => true,
            (operation, Some(amount)) => operation.payment().is_some_and(|(.., whole)| whole.asset == amount.asset),
            _ => false,
        };
        if fits { Ok(()) } else { Err(DecodeError::field("original", "it cannot be reversed by this much")) }
    }
}

impl Operation {
    /// Checks the bounds that its types do not.
    fn check(&self) -> Result<(), DecodeError> {
        let bounded = |field, found: usize, min: usize, max: usize, unit: &str| match found {
            _ if (min..=max).contains(&found) => Ok(()),
            _ if min == 0 => Err(DecodeError::field(field, format!("{found} {unit}; at most {max} are allowed"))),
            _ => Err(DecodeError::field(field, format!("{found} {unit}; {min} to {max} are allowed"))),
        };
        let memo_fits = |memo: &str| bounded("memo", memo.len(), 0, MEMO_BYTES_MAX, "bytes");
        match self {
            Self::Transfer { memo, .. }
            | Self::Credit { memo, .. }
            | Self::Debit { memo, .. }
            | Self::Post { memo, .. } => memo_fits(memo)?,
            Self::Reverse { original, amount, memo } => {
                original.check(*amount)?;
                memo_fits(memo)?;
            }
            Self::Open { overdraft, .. } | Self::Overdraft { overdraft, .. } if *overdraft > OVERDRAFT_UNLIMITED => {
                return Err(DecodeError::field("overdraft", format!("{overdraft}; at most {OVERDRAFT_UNLIMITED}")));
            }
            Self::Asset(Asset::NONE) => return Err(DecodeError::field("asset", "a code is expected")),
            Self::Put { key, value } => {
                bounded("key", key.len(), 1, KEY_BYTES_MAX, "bytes")?;
                bounded("value", value.len(), 0, VALUE_BYTES_MAX, "bytes")?;
            }
            Self::Linked { legs } => {
                bounded("legs", legs.len(), LEGS_MIN, LEGS_MAX, "transfers")?;
                legs.iter().try_for_each(|leg| memo_fits(&leg.memo))?;
            }
            Self::Pending { timeout_ms, memo, .. } => {
                if !(1..=TIMEOUT_MS_MAX).contains(timeout_ms) {
                    let why = format!("{timeout_ms} ms; 1 to {TIMEOUT_MS_MAX} (366 days) are allowed");
                    return Err(DecodeError::field("timeout", why));
                }
                memo_fits(memo)?;
            }
            Self::Member(MemberChange::Signed { note }) => {
                bounded("note", note.len(), 0, NOTE_BYTES_MAX, "bytes")?;
            }
            Self::Member(MemberChange::Refound { identity: Hash::ZERO, .. }) => {
                return Err(DecodeError::field("identity", "zeros are none"));
            }
            Self::Open { .. }
            | Self::Void { .. }
            | Self::Member(_)
            | Self::Overdraft { .. }
            | Self::Close { .. }
            | Self::Asset(_) => {}
        }
        Ok(())
    }

    /// Checks that it can have this value date.
    fn check_date(&self, date: Option<Day>) -> Result<(), DecodeError> {
        if date.is_some() && !self.moves_money() {
            return Err(DecodeError::field("date", format!("a request of the kind {} has none", self.verb())));
        }
        Ok(())
    }

    fn put_arguments(&self, out: &mut Vec<u8>) {
        match self {
            Self::Open { account, asset, overdraft } | Self::Overdraft { account, asset, overdraft } => {
                put_text8(out, account.as_str());
                asset.encode_into(out);
                out.extend_from_slice(&overdraft.to_be_bytes());
            }
            Self::Close { account } => put_text8(out, account.as_str()),
            Self::Asset(asset) => asset.encode_into(out),
            Self::Reverse { original, amount, memo } => {
                put_text8(out, original.id.as_str());
                original.operation.put_asked(original.date, out);
                out.extend_from_slice(&amount.map_or(0, |money| money.amount.get()).to_be_bytes());
                put_bytes16(out, memo.as_bytes());
            }
            Self::Transfer { from, to, amount, memo } => put_transfer(out, from, to, *amount, memo),
            Self::Credit { account, amount, memo } | Self::Debit { account, amount, memo } => {
                put_text8(out, account.as_str());
                amount.encode_into(out);
                put_bytes16(out, memo.as_bytes());
            }
            Self::Put { key, value } => {
                put_bytes16(out, key);
                put_bytes32(out, value);
            }
            Self::Linked { legs } => {
                let count = u16::try_from(legs.len()).expect("bounded when it was made");
                out.extend_from_slice(&count.to_be_bytes());
                for Leg { from, to, amount, memo } in legs {
                    put_transfer(out, from, to, *amount, memo);
                }
            }
            Self::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
                put_transfer(out, from, to, *amount, memo);
                out.extend_from_slice(&timeout_ms.to_be_bytes());
                out.push(u8::from(*four_eyes));
            }
            Self::Post { pending, amount, memo } => {
                put_text8(out, pending.as_str());
                match amount {
                    Some(amount) => amount.encode_into(out),
                    // All of it: no asset, and 0.
                    None => out.extend_from_slice(&[0; 10]),
                }
                put_bytes16(out, memo.as_bytes());
            }
            Self::Void { pending } => put_text8(out, pending.as_str()),
            Self::Member(change) => change.encode_into(out),
        }
    }

    fn read(kind: Verb, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match kind {
            Verb::Open => {
                let (account, asset, overdraft) = terms(reader)?;
                Self::Open { account, asset, overdraft }
            }
            Verb::Transfer => {
                let Leg { from, to, amount, memo } = leg(reader)?;
                Self::Transfer { from, to, amount, memo }
            }
            Verb::Credit => {
                Self::Credit { account: account(reader, "account")?, amount: Money::read(reader)?, memo: memo(reader)? }
            }
            Verb::Debit => {
                Self::Debit { account: account(reader, "account")?, amount: Money::read(reader)?, memo: memo(reader)? }
            }
            Verb::Put => Self::Put {
                key: reader.bytes16(KEY_BYTES_MAX, "key")?.to_vec(),
                value: reader.bytes32(VALUE_BYTES_MAX, "value")?.to_vec(),
            },
            Verb::Linked => {
                // The count allocates nothing: each leg takes bytes that are there.
                let count = usize::from(reader.u16("legs")?);
                if !(LEGS_MIN..=LEGS_MAX).contains(&count) {
                    let why = format!("{count} transfers; {LEGS_MIN} to {LEGS_MAX} are allowed");
                    return Err(DecodeError::field("legs", why));
                }
                Self::Linked { legs: (0..count).map(|_| leg(reader)).collect::<Result<_, _>>()? }
            }
            Verb::Pending => {
                let Leg { from, to, amount, memo } = leg(reader)?;
                let timeout_ms = reader.u64("timeout")?;
                let four_eyes = match reader.u8("four eyes")? {
                    flag @ 0..=1 => flag == 1,
                    other => return Err(DecodeError::field("four eyes", format!("{other}; 0 or 1 is expected"))),
                };
                Self::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            Verb::Post => {
                let pending = request_id(reader, "pending")?;
                let mut behind = *reader;
                let amount = if behind.take(10, "amount")? == [0; 10] {
                    *reader = behind;
                    None
                } else {
                    Some(Money::read(reader)?)
                };
                Self::Post { pending, amount, memo: memo(reader)? }
            }
            Verb::Void => Self::Void { pending: request_id(reader, "pending")? },
            Verb::Member => Self::Member(MemberChange::read(reader)?),
            Verb::Overdraft => {
                let (account, asset, overdraft) = terms(reader)?;
                Self::Overdraft { account, asset, overdraft }
            }
            Verb::Close => Self::Close { account: account(reader, "account")? },
            Verb::Asset => Self::Asset(Asset::read(reader)?),
            Verb::Reverse => {
                let id = request_id(reader, "original")?;
                // So nothing is read within itself without end.
                let verb = verb(reader, "verb of the original")?;
                if !matches!(verb, Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Pending) {
                    return Err(DecodeError::field("original", "it moved no money that can be given back"));
                }
                let date = Day::read(reader)?;
                let operation = Self::read(verb, reader)?;
                let amount = match reader.u64("amount")? {
                    0 => None,
                    units => {
                        let asset = operation.payment().map_or(Asset::NONE, |(.., whole)| whole.asset);
                        let amount = Amount::new(units).map_err(|error| DecodeError::field("amount", error))?;
                        Some(Money { amount, asset })
                    }
                };
                Self::Reverse { original: Box::new(Original { id, date, operation }), amount, memo: memo(reader)? }
            }
        })
    }
}

fn verb(reader: &mut Reader<'_>, field: &'static str) -> Result<Verb, DecodeError> {
    match reader.u8(field)? {
        0 => Err(DecodeError::field(field, "0 is none")),
        byte => Verb::from_byte(byte).ok_or_else(|| DecodeError::newer("verb", byte)),
    }
}

fn put_transfer(out: &mut Vec<u8>, from: &Account, to: &Account, amount: Money, memo: &str) {
    put_text8(out, from.as_str());
    put_text8(out, to.as_str());
    amount.encode_into(out);
    put_bytes16(out, memo.as_bytes());
}

fn leg(reader: &mut Reader<'_>) -> Result<Leg, DecodeError> {
    let (from, to) = (account(reader, "from")?, account(reader, "to")?);
    Ok(Leg { from, to, amount: Money::read(reader)?, memo: memo(reader)? })
}

fn terms(reader: &mut Reader<'_>) -> Result<(Account, Asset, u64), DecodeError> {
    Ok((account(reader, "account")?, Asset::read(reader)?, reader.u64("overdraft")?))
}

fn memo(reader: &mut Reader<'_>) -> Result<String, DecodeError> {
    crate::bytes::utf8(reader.bytes16(MEMO_BYTES_MAX, "memo")?, "memo").map(str::to_owned)
}

fn request_id(reader: &mut Reader<'_>, field: &'static str) -> Result<RequestId, DecodeError> {
    RequestId::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}

fn account(reader: &mut Reader<'_>, field: &'static str) -> Result<Account, DecodeError> {
    Account::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}
