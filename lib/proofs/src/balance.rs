//! Balance proofs: an account's state after a block, or its absence.

use std::fmt;

use raftbank_ledger::{Account, AccountState, Asset, Hash, Header, PlaceInTree, Salt, StateProof, account_key};

use crate::error::ProofError;
use crate::keys::Keys;
use crate::log_proof::LogProof;
use crate::receipt::{PROOF_BYTES_MAX, blinded, read_header, read_salt, write_header};
use crate::text::{self, Lines};

const WHAT: &str = "the balance proof";
const FIRST_LINE: &str = "raftbank balance v1";
/// Replaces the overdraft limit of a closed account.
const CLOSED: &str = "closed";

/// A proof of an account's state after a block, or of its absence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalanceProof {
    /// The account.
    pub account: Account,
    /// Its state; `None` if it did not exist.
    pub state: Option<AccountState>,
    /// The block's header.
    pub header: Header,
    /// The salt of the account's leaf, if it has a blinded one.
    pub salt: Option<Salt>,
    /// In a proof of absence: the key and value hash of the leaf on the account's path.
    pub other: Option<(Hash, Hash)>,
    /// The path from the account's leaf to the state root, nearest sibling first.
    pub siblings: Vec<Hash>,
    /// The proof that a checkpoint covers the block.
    pub log: LogProof,
}

/// The result of verifying a balance proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProvenBalance<'a> {
    /// The names of the checkpoint's signers; empty if no keys were given.
    pub signers: Vec<&'a str>,
}

impl BalanceProof {
    /// Reads a balance proof.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, PROOF_BYTES_MAX)?;
        lines.version("balance", 1)?;
        let account = Account::parse(lines.field("account")?).map_err(|error| ProofError::malformed(WHAT, error))?;
        if text::hash(WHAT, lines.field("key")?)? != account_key(&account) {
            return Err(ProofError::malformed(WHAT, "its key does not match the account"));
        }
        let state = match lines.field("balance")? {
            "none" => None,
            balance => Some(state(balance, lines.field("overdraft")?)?),
        };
        let header = read_header(WHAT, &mut lines)?;
        let salt = if state.is_some() { read_salt(WHAT, &header, &mut lines)? } else { None };
        let other = lines.optional_field("other")?.map(other_leaf).transpose()?;
        let siblings = lines.hashes(256)?;
        let proof = Self { account, state, header, salt, other, siblings, log: LogProof::read(lines)? };
        text::check_canonical(WHAT, text, &proof.to_string())?;
        Ok(proof)
    }

    /// Verifies the proof. Without keys, signatures are not checked.
    ///
    /// # Errors
    /// The proof is invalid.
    pub fn check<'a>(&self, keys: Option<&'a Keys>) -> Result<ProvenBalance<'a>, ProofError> {
        self.check_with(AccountState::hash, keys)
    }

    /// [`BalanceProof::check`] with the function that hashes an account's value in the state tree.
    pub(crate) fn check_with<'a>(
        &self,
        hash: fn(&AccountState) -> Hash,
        keys: Option<&'a Keys>,
    ) -> Result<ProvenBalance<'a>, ProofError> {
        let end = match (self.state, self.other) {
            (Some(state), None) => PlaceInTree::Value(blinded(hash(&state), self.salt.as_ref())),
            (None, Some((key, value))) => PlaceInTree::Other { key, value },
            (None, None) => PlaceInTree::Empty,
            (Some(_), Some(_)) => {
                return Err(ProofError::malformed(WHAT, "it has both a balance and another leaf"));
            }
        };
        let proof = StateProof { end, siblings: self.siblings.clone() };
        if proof.root(&account_key(&self.account))? != self.header.state_root {
            return Err(ProofError::NotProven("the proof does not match the block's state root".to_owned()));
        }
        Ok(ProvenBalance { signers: self.log.check(&self.header, keys)? })
    }
}

/// Reads `12.50 EUR`, or a whole number, and the overdraft.
fn state(balance: &str, overdraft: &str) -> Result<AccountState, ProofError> {
    let invalid = |what: &str| ProofError::malformed(WHAT, format!("its {what} is invalid"));
    let (number, code) = balance.split_once(' ').unwrap_or((balance, ""));
    let asset = Asset::with_decimals_of(number, code).map_err(|_| invalid("balance"))?;
    let balance = number.replacen('.', "", 1).parse().map_err(|_| invalid("balance"))?;
    let state = match overdraft {
        CLOSED => AccountState::new(asset, 0).closed(),
        text => AccountState::new(asset, asset.overdraft(text).map_err(|_| invalid("overdraft"))?),
    };
    Ok(state.with_balance(balance))
}

fn other_leaf(text: &str) -> Result<(Hash, Hash), ProofError> {
    let bytes = text::unbase64(WHAT, text)?;
    let (key, value) =
        bytes.split_at_checked(32).ok_or_else(|| ProofError::malformed(WHAT, "the other leaf is invalid"))?;
    let hash =
        |bytes: &[u8]| bytes.try_into().map(Hash).map_err(|_| ProofError::malformed(WHAT, "the other leaf is invalid"));
    Ok((hash(key)?, hash(value)?))
}

impl fmt::Display for BalanceProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { account, state, header, salt, other, siblings, log } = self;
        // The key binds the name. Otherwise an altered name could still verify, as the absence of another account.
        writeln!(f, "{FIRST_LINE}\naccount {account}\nkey {}", text::base64(&account_key(account).0))?;
        match state {
            Some(state) => {
                let overdraft = match state.is_closed() {
                    true => CLOSED.to_owned(),
                    false => state.asset.show_overdraft(state.overdraft()),
                };
                writeln!(f, "balance {}\noverdraft {overdraft}", state.asset.tell(state.balance))?;
            }
            None => writeln!(f, "balance none")?,
        }
        write_header(f, header, salt.as_ref())?;
        if let Some((key, value)) = other {
            writeln!(f, "other {}", text::base64(&[key.0, value.0].concat()))?;
        }
        for hash in siblings {
            writeln!(f, "{}", text::base64(&hash.0))?;
        }
        write!(f, "\n{log}")
    }
}
