//! Reads a block that was executed before, without decoding its plain payments. Their [`Changes`](crate::Changes) say
//! the rest.

use super::block::{ENTRY_BYTES_MAX, Entry, Header, read_prefix};
use crate::bytes::{DecodeError, Reader};
use crate::day::Day;
use crate::money::outcome::Outcome;
use crate::money::verb::Verb;
use crate::trees::blinding::Blinding;

/// An encoded block, with the fields that all entries have.
#[derive(Clone, Debug)]
pub struct Outline<'a> {
    /// The header.
    pub header: Header,
    /// As [`Block::blinding`](crate::Block::blinding).
    pub blinding: Option<Blinding>,
    /// The bytes of the header and the blinding.
    pub prefix: &'a [u8],
    /// The bytes of the entries, each after its length.
    pub body: &'a [u8],
    /// All entries.
    pub entries: Vec<EntryOutline<'a>>,
    /// The entries that are not plain, with their indexes. A plain entry has no metadata, refers to no other request,
    /// and is an open, transfer, credit, debit, linked transfer or hold.
    pub decoded: Vec<(u32, Entry)>,
}

/// The fields that every entry has.
#[derive(Clone, Copy, Debug)]
pub struct EntryOutline<'a> {
    /// The request's id.
    pub id: &'a [u8],
    /// Its verb.
    pub verb: Verb,
    /// Its value date.
    pub date: Option<Day>,
    /// Its outcome.
    pub outcome: Outcome,
    /// Where it ends in [`Outline::body`].
    pub end: u32,
}

impl<'a> Outline<'a> {
    /// Reads an encoded block. The arguments of plain entries are not validated.
    ///
    /// # Errors
    /// The bytes do not have the shape of a block.
    pub fn read(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        Self::read_with(bytes, Vec::new())
    }

    /// [`Outline::read`] for a caller that has decoded these bytes already, and gives up their entries.
    ///
    /// # Errors
    /// As `read`.
    pub fn read_with(bytes: &'a [u8], known: Vec<Entry>) -> Result<Self, DecodeError> {
        let mut known = known.into_iter();
        let mut reader = Reader(bytes);
        let (header, blinding) = read_prefix(&mut reader)?;
        let (prefix, body) = bytes.split_at(bytes.len() - reader.0.len());
        let mut entries = Vec::with_capacity((header.request_count as usize).min(body.len() / size_of::<u64>()));
        let mut decoded = Vec::new();
        for index in 0..header.request_count {
            let entry = reader.bytes32(ENTRY_BYTES_MAX, "entry")?;
            let known = known.next();
            let mut fields = Reader(entry);
            let mut request = Reader(fields.bytes32(ENTRY_BYTES_MAX, "request")?);
            let outcome = Outcome::from_byte(fields.u8("outcome")?)?;
            // The flag of metadata makes this byte that of no verb.
            let verb = match Verb::from_byte(request.u8("verb")?) {
                Some(
                    plain @ (Verb::Open | Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Pending),
                ) => plain,
                _ => {
                    let entry = known.map_or_else(|| Entry::decode(entry), Ok)?;
                    let verb = entry.request.operation.kind();
                    decoded.push((index, entry));
                    verb
                }
            };
            let mut name = |field| request.u8(field).and_then(|length| request.take(length.into(), field));
            let id = name("id")?;
            let _ = name("author")?;
            let date = Day::read(&mut request)?;
            let end = (body.len() - reader.0.len()) as u32;
            entries.push(EntryOutline { id, verb, date, outcome, end });
        }
        reader.end()?;
        Ok(Self { header, blinding, prefix, body, entries, decoded })
    }
}
