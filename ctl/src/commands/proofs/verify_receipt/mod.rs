//! `verify-receipt`: checks a receipt, a balance proof or a checkpoint. Needs no server.

mod facts;
mod flows;
mod summary;

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::{signer, when};
use raftbank_ledger::{Entry, Header, LineKind, MovementLeaf, MovementRecord, Outcome};
use raftbank_proofs::{
    BalanceProof, Checkpoint, Head, Keys, MOVEMENT_RECEIPT_BYTES_MAX, MovementReceipt, ProofError, Receipt,
    ReceiptRequest, entry_json, format3, has_proof_layout, movement_json,
};
use serde_json::{Value, json};

use self::facts::{Fact, State};
use crate::context::Context;
use crate::failure::Failure;
use crate::files::{self, unproven};
use crate::output::{Out, describe};

/// `verify-receipt`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Works offline and detects the file type from its first line. Only exit code 0 means that the proof is valid.
A valid receipt can prove that a payment was refused: read its state.

Examples:
  bankctl verify-receipt invoice-17.txt --keys keys.txt
  bankctl verify-receipt logo.txt --request logo.json --keys keys.txt   # if it holds only a hash
  bankctl balance alice --at 12 --proof | bankctl verify-receipt - --keys keys.txt")]
pub struct VerifyReceiptArgs {
    /// A receipt, balance proof or checkpoint (`-`: standard input).
    file: PathBuf,
    /// Keys file of the members and witnesses that must have signed it.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// The request as one line of JSON, needed if the receipt contains only its hash.
    #[arg(long, value_name = "FILE")]
    request: Option<PathBuf>,
}

/// The largest request file: a transaction of 192 KiB, each byte of which may take six in JSON.
const REQUEST_BYTES_MAX: usize = 2 << 20;

pub fn run(context: &Context, args: VerifyReceiptArgs) -> Result<(), Failure> {
    let keys_file = keys_needed(args.keys.as_deref())?;
    let paths = [Some(args.file.as_path()), Some(keys_file), args.request.as_deref()];
    files::one_stdin(paths.into_iter().flatten())?;
    let keys = files::keys(keys_file)?;
    // The parsers of the other formats have lower limits.
    let text = files::canonical(&args.file, MOVEMENT_RECEIPT_BYTES_MAX)?;
    let request = args.request.as_deref().map(request).transpose()?;
    let proven = check(&args.file, &text, request.as_ref(), &keys)?;
    proven.print(context.out);
    Ok(())
}

/// Requires `--keys`.
pub fn keys_needed(keys: Option<&Path>) -> Result<&Path, Failure> {
    keys.ok_or_else(|| {
        Failure::usage("keys_needed", "verification needs the cluster's public keys: pass --keys FILE")
            .hint("run bankctl keys --history > keys.txt once against a node you trust, and keep the file")
    })
}

/// A request that is supplied apart from its receipt.
#[derive(Debug)]
pub enum Supplied {
    Current(Entry),
    Format3(Entry),
}

fn request(path: &Path) -> Result<Supplied, Failure> {
    let text = files::canonical(path, REQUEST_BYTES_MAX)?;
    let line = text.strip_suffix('\n').unwrap_or(&text);
    let request = if format3::is_entry(line) {
        format3::parse_entry(line).map(Supplied::Format3)
    } else {
        raftbank_proofs::parse_entry(line).map(Supplied::Current)
    };
    request.map_err(|error| unproven(path, &error))
}

/// The statement that a valid proof makes.
#[derive(Debug)]
pub struct Proven {
    /// The result line of text output.
    pub sentence: String,
    /// Every proven field for text output, the state first.
    pub facts: Vec<Fact>,
    /// What became of the request, if the proof is a receipt.
    state: Option<State>,
    /// The fields for JSON output. Text output starts with their `summary`.
    pub fields: Value,
    /// The checkpoint that the proof rests on.
    pub head: Head,
    /// The checkpoint's signers.
    pub signers: Vec<String>,
    /// The number of nodes in the keys file.
    pub nodes: usize,
}

impl Proven {
    /// Creates a statement that rests on a checkpoint with these signers.
    pub fn new(sentence: String, fields: Value, head: &Head, signers: &[&str], keys: &Keys) -> Self {
        let signers = signers.iter().map(|name| (*name).to_owned()).collect();
        Self {
            sentence,
            facts: Vec::new(),
            state: None,
            fields,
            head: head.clone(),
            signers,
            nodes: keys.nodes().len(),
        }
    }

    /// Adds the signers who are no longer voters, if there are any.
    fn with_signers_left(mut self, keys: &Keys) -> Self {
        let left_at = |name: &String| Some((signer(name).to_owned(), keys.left_at(name, self.head.size)?));
        let left: Vec<_> = self.signers.iter().filter_map(left_at).collect();
        if !left.is_empty() {
            self.fields["notice"] = json!(summary::of_signers_left(&left));
            self.fields["signers_left"] = left.iter().map(|(name, _)| name.as_str()).collect();
        }
        self
    }

    /// Prints the statement.
    pub fn print(&self, out: Out) {
        let Head { cluster_id, size, root } = &self.head;
        let names: Vec<&str> = self.signers.iter().map(|name| signer(name)).collect();
        let mut object = self.fields.clone();
        object["ok"] = json!(true);
        object["origin"] = json!(raftbank_proofs::origin(cluster_id));
        object["size"] = json!(size);
        object["root"] = json!(root.to_string());
        object["signers"] = json!(names);
        out.result(object, || {
            let result = format!(
                "{}    {}\nsigned by  {} (the bank has {})\nhead       {size} blocks, root {root}\nbank       {}",
                out.green("proven:"),
                self.sentence,
                names.join(", "),
                raftbank_client::words::counted(self.nodes, "node"),
                raftbank_proofs::origin(cluster_id)
            );
            if self.facts.is_empty() { result } else { self.with_summary_and_facts(result, out) }
        });
    }

    /// The text for a receipt or a balance proof, around the `result` that every proof has.
    fn with_summary_and_facts(&self, result: String, out: Out) -> String {
        let mut lines = Vec::new();
        // A refusal or force has the first line to itself: scripts look for it there.
        if let Some(state @ (State::Refused(_) | State::Forced)) = self.state {
            lines.push(out.red(&state.to_string()));
        }
        lines.push(self.fields["summary"].as_str().unwrap_or_default().to_owned());
        lines.push(result);
        if let Some(notice) = self.fields["notice"].as_str() {
            lines.push(notice.to_owned());
        }
        lines.push(String::new());
        lines.extend(self.facts.iter().map(|(label, text)| format!("{label:<10} {text}")));
        lines.join("\n")
    }
}

/// Verifies a receipt, a balance proof or a checkpoint.
pub fn check(path: &Path, text: &str, request: Option<&Supplied>, keys: &Keys) -> Result<Proven, Failure> {
    let first = text.lines().next().unwrap_or_default();
    let fail = |error| rejection(path, text, &error);
    let without_request = |proven| match request {
        None => Ok(proven),
        Some(_) => Err(Failure::usage("bad_argument", "--request applies only to receipts, and this file is not one")),
    };
    if MovementReceipt::is_format_of(text) {
        let receipt = MovementReceipt::parse(text).map_err(fail)?;
        let signers = receipt.check(Some(keys)).map_err(fail)?;
        return match (request, receipt.leaf.entry()) {
            (Some(_), None) => {
                let message = "this receipt proves one account's movements, not a whole request";
                Err(Failure::usage("bad_argument", message).hint("leave out --request"))
            }
            (Some(given), Some(entry)) if !matches!(given, Supplied::Current(given) if given == entry) => {
                Err(fail(another_request()))
            }
            _ => Ok(proven_movements(&receipt, &signers, keys)),
        };
    }
    if first.starts_with("raftbank receipt") {
        return receipt(text, request, keys).map_err(fail)?.ok_or_else(|| {
            let message = "this receipt contains only the hash of its request; pass the request with --request FILE";
            Failure::usage("request_needed", message).hint("bankctl receipt ID --request-out FILE")
        });
    }
    if first.starts_with("raftbank balance") && format3::is_balance(text) {
        let (proof, signers) = format3::check_balance(text, Some(keys)).map_err(fail)?;
        return without_request(balance(&proof, &signers, keys));
    }
    if first.starts_with("raftbank balance") {
        let proof = BalanceProof::parse(text).map_err(fail)?;
        let signers = proof.check(Some(keys)).map_err(fail)?.signers;
        return without_request(balance(&proof, &signers, keys));
    }
    if first.starts_with("raftbank/") {
        let checkpoint = Checkpoint::parse(text).map_err(fail)?;
        let signers = checkpoint.check(keys).map_err(fail)?;
        let height = checkpoint.head.size - 1;
        let sentence = format!("the chain had {} blocks, up to height {height}", checkpoint.head.size);
        let fields = json!({ "kind": "checkpoint", "height": height });
        return without_request(Proven::new(sentence, fields, &checkpoint.head, &signers, keys));
    }
    if ["raftbank receipt v", "raftbank balance v"].iter().any(|start| text.contains(start)) {
        let why = "other text stands before the proof".to_owned();
        return Err(fail(ProofError::Malformed { what: "the file", why }));
    }
    let failure = files::not_valid("malformed", "the file is not a receipt, balance proof or checkpoint");
    let hint = if first.starts_with("old ") {
        "to verify a consistency proof: bankctl verify-consistency OLD PROOF --keys FILE"
    } else {
        "request a new copy: bankctl receipt ID, bankctl balance ACCOUNT --proof or bankctl checkpoint"
    };
    Err(failure.hint(hint))
}

/// Says whether a proof was damaged in transit, was altered, or needs other keys.
fn rejection(path: &Path, text: &str, error: &ProofError) -> Failure {
    let failure = unproven(path, error);
    let is_checkpoint = text.starts_with("raftbank/");
    let is_damaged =
        if is_checkpoint { matches!(error, ProofError::Malformed { .. }) } else { !has_proof_layout(text) };
    let because = |words: &str| Failure { message: format!("{words}: {}", failure.message), ..failure.clone() };
    if error.is_newer() {
        return failure;
    }
    if is_damaged {
        return because("damaged in transit, it seems").hint(
            "ask for the original file as an attachment. It must have no other text; from a JSON response, save only \
             the field `receipt` or `proof`",
        );
    }
    if error.needs_other_keys() { failure } else { because("altered or forged") }
}

/// `None` if the receipt is valid as far as it goes, but its request was not supplied.
fn receipt(text: &str, request: Option<&Supplied>, keys: &Keys) -> Result<Option<Proven>, ProofError> {
    let (receipt, inline) =
        if format3::is_receipt(text) { format3::parse_receipt(text)? } else { (Receipt::parse(text)?, None) };
    let inline = inline.map(Supplied::Format3);
    let current = |request| {
        let proven = receipt.check(request, Some(keys))?;
        Ok(Some(proven_request(&receipt, &proven.entry, entry_json, &proven.signers, keys)))
    };
    match (request.or(inline.as_ref()), &receipt.request) {
        (Some(Supplied::Format3(entry)), _) => {
            let signers = format3::check_request(&receipt, entry, Some(keys))?;
            Ok(Some(proven_request(&receipt, entry, format3::entry_json, &signers, keys)))
        }
        (Some(Supplied::Current(_)), _) if inline.is_some() => Err(another_request()),
        (Some(Supplied::Current(entry)), _) => current(Some(entry)),
        (None, ReceiptRequest::Whole(_)) => current(None),
        (None, ReceiptRequest::Leaf(leaf)) => receipt.check_leaf(*leaf, Some(keys)).map(|_| None),
    }
}

fn another_request() -> ProofError {
    ProofError::NotProven("the receipt is for another request".to_owned())
}

fn proven_request(
    receipt: &Receipt,
    entry: &Entry,
    json: fn(&Entry) -> Value,
    signers: &[&str],
    keys: &Keys,
) -> Proven {
    let mut movements = MovementRecord::all_of(entry, None);
    // The format has no such kinds: they are transfers from or to a world account.
    for movement in movements.iter_mut().filter(|each| matches!(each.kind, LineKind::Deposit | LineKind::Withdrawal)) {
        movement.kind = LineKind::Transfer;
    }
    let claim = Claim::of_entry(entry, json(entry), &movements, receipt.header.time_ms);
    claim.proven(&receipt.header, receipt.index, &receipt.log.checkpoint.head, signers, keys)
}

fn proven_movements(
    MovementReceipt { leaf, header, log, .. }: &MovementReceipt,
    signers: &[&str],
    keys: &Keys,
) -> Proven {
    let claim = match leaf.entry() {
        Some(entry) => Claim::of_entry(entry, entry_json(entry), &leaf.movements, header.time_ms),
        None => Claim::of_account(leaf, header.time_ms),
    };
    claim.proven(header, leaf.index, &log.checkpoint.head, signers, keys)
}

/// What a receipt says, apart from its place in the chain.
struct Claim<'a> {
    result: String,
    state: State,
    facts: Vec<Fact>,
    fields: Value,
    movements: &'a [MovementRecord],
}

impl<'a> Claim<'a> {
    fn of_entry(entry: &Entry, request: Value, movements: &'a [MovementRecord], time_ms: u64) -> Self {
        let fields = json!({ "request": request, "summary": summary::of_entry(entry, movements, time_ms) });
        let state = State::of(entry.outcome, movements);
        Self {
            result: describe::entry(entry),
            state,
            facts: facts::of_entry(entry, movements, time_ms),
            fields,
            movements,
        }
    }

    fn of_account(leaf: &'a MovementLeaf, time_ms: u64) -> Self {
        let account = leaf.account().expect("a leaf without an entry has an account");
        let movements = &leaf.movements;
        let mut fields = json!({
            "account": account.as_str(), "request": { "id": leaf.id().as_str(), "outcome": "committed" },
            "summary": summary::of_movements(movements, Some(account), time_ms, leaf.date()),
        });
        if let Some(date) = leaf.date() {
            fields["request"]["date"] = json!(date.to_string());
        }
        let noun = if movements.len() == 1 { "movement" } else { "movements" };
        let result = format!("request {}: {} {noun} of {account}: committed", leaf.id(), movements.len());
        let state = State::of(Outcome::Committed, movements);
        Self { result, state, facts: facts::of_account(account, leaf, time_ms), fields, movements }
    }

    fn proven(self, header: &Header, index: u32, head: &Head, signers: &[&str], keys: &Keys) -> Proven {
        let Self { result, state, facts, mut fields, movements } = self;
        let height = header.height;
        let time = when::local(header.time_ms);
        fields["kind"] = json!("receipt");
        fields["height"] = json!(height);
        fields["index"] = json!(index);
        fields["time_ms"] = json!(header.time_ms);
        fields["movements"] = movements.iter().map(movement_json).collect();
        let sentence = format!("{result}\nplace      block {height}, request {index}, made at {time}");
        Proven { facts, state: Some(state), ..Proven::new(sentence, fields, head, signers, keys) }
            .with_signers_left(keys)
    }
}

fn balance(proof: &BalanceProof, signers: &[&str], keys: &Keys) -> Proven {
    let BalanceProof { account, state, header, log, .. } = proof;
    let height = header.height;
    let time = when::local(header.time_ms);
    let what = match state {
        Some(state) => format!("account {account} had a balance of {}", state.asset.tell(state.balance)),
        None => format!("there was no account {account}"),
    };
    let balance = state.map(|state| state.asset.show(state.balance));
    let mut fields = json!({
        "kind": "balance", "account": account.as_str(), "balance": balance, "height": height, "time_ms": header.time_ms,
        "summary": summary::of_balance(account, state.as_ref(), header.time_ms),
    });
    if let Some(asset) = state.map(|state| state.asset).filter(|asset| !asset.is_none()) {
        fields["asset"] = json!(asset.code());
    }
    let sentence = format!("{what}\nplace      after block {height}, made at {time}");
    let proven = Proven::new(sentence, fields, &log.checkpoint.head, signers, keys).with_signers_left(keys);
    Proven { facts: facts::of_balance(account, state.as_ref(), header.time_ms), ..proven }
}

#[cfg(test)]
mod tests;
