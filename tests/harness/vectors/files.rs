//! The valid and invalid files of `tests/vectors/`, and the expected verdict on each.

use anyhow::Result;
use raftbank_ledger::{Hash, merkle};
use raftbank_proofs::{Checkpoint, ProofError, ReceiptRequest, block_json, entry_json};
use serde_json::json;

use super::SampleLedger;

/// The size of the newest checkpoint.
const SIZE: usize = 9;

/// A file of the vectors.
pub struct File {
    /// Its name in the directory.
    pub name: String,
    /// Its content.
    pub text: String,
}

/// A call of a verifier, and its expected exit code.
pub struct Case {
    /// As `verifier/verify.py` takes them.
    pub args: Vec<String>,
    /// 0 if valid; 6 if invalid; 2 if the call lacks an argument, or the file is of a newer version.
    pub exit: u8,
    /// The description in the manifest.
    pub why: &'static str,
}

/// All files.
pub fn files() -> Result<Vec<File>> {
    Ok(all()?.0)
}

/// All cases.
pub fn cases() -> Result<Vec<Case>> {
    Ok(all()?.1)
}

/// The cases as JSON, for verifiers in other languages.
pub fn manifest() -> Result<String> {
    let cases = cases()?;
    let lines: Vec<String> =
        cases.iter().map(|case| json!({"args": case.args, "exit": case.exit, "why": case.why}).to_string()).collect();
    Ok(format!("[\n{}\n]\n", lines.join(",\n")))
}

/// Collects the files and cases.
#[derive(Default)]
pub(super) struct Vectors {
    files: Vec<File>,
    cases: Vec<Case>,
}

impl Vectors {
    pub(super) fn file(&mut self, name: &str, text: impl ToString) -> String {
        self.files.push(File { name: name.to_owned(), text: text.to_string() });
        name.to_owned()
    }

    pub(super) fn case(&mut self, exit: u8, why: &'static str, args: &[&str]) {
        let args = args.iter().map(|arg| (*arg).to_owned()).collect();
        self.cases.push(Case { args, exit, why });
    }

    /// Adds a file, and a case that checks it against `keys.txt`.
    pub(super) fn checked(&mut self, exit: u8, why: &'static str, kind: &str, name: &str, text: impl ToString) {
        let name = self.file(name, text);
        self.case(exit, why, &[kind, &name, "--keys", "keys.txt"]);
    }
}

fn all() -> Result<(Vec<File>, Vec<Case>)> {
    let ledger = SampleLedger::new("pepper")?;
    let other = SampleLedger::new("salt")?;
    let mut vectors = Vectors::default();
    vectors.file("keys.txt", ledger.keys()?);
    vectors.file("keys-witness.txt", ledger.keys_with_witness()?);
    vectors.file("keys-other.txt", other.keys()?);
    exports(&ledger, &mut vectors);
    checkpoints(&ledger, &other, &mut vectors);
    receipts(&ledger, &other, &mut vectors)?;
    resaved(&ledger, &mut vectors)?;
    unknown_signers(&ledger, &other, &mut vectors);
    balances(&ledger, &mut vectors)?;
    consistency(&ledger, &other, &mut vectors);
    super::two_phase::all(&mut vectors)?;
    super::money::all(&mut vectors)?;
    super::members::all(&mut vectors)?;
    super::retired::all(&mut vectors)?;
    super::witnesses::all(&ledger, &mut vectors)?;
    super::levels::all(&mut vectors)?;
    super::attestations::all(&mut vectors)?;
    super::blinding::all(&mut vectors)?;
    super::market::all(&mut vectors)?;
    super::wallet::all(&mut vectors)?;
    super::several_payers::all(&mut vectors)?;
    super::movements::all(&mut vectors)?;
    Ok((vectors.files, vectors.cases))
}

fn exports(ledger: &SampleLedger, vectors: &mut Vectors) {
    let lines: Vec<String> = ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect();
    let chain = vectors.file("chain.jsonl", lines.concat());
    vectors.case(0, "a complete chain", &["export", &chain]);
    vectors.case(
        0,
        "a chain and its head",
        &["export", &chain, "--checkpoint", "checkpoint-9.txt", "--keys", "keys.txt"],
    );
    vectors.case(
        0,
        "a chain that has grown",
        &["export", &chain, "--checkpoint", "checkpoint-4.txt", "--keys", "keys.txt"],
    );
    let cut = vectors.file("bad-chain-cut.jsonl", lines[..7].concat());
    vectors.case(0, "a cut tail looks like a chain", &["export", &cut]);
    vectors.case(
        6,
        "a checkpoint shows it",
        &["export", &cut, "--checkpoint", "checkpoint-9.txt", "--keys", "keys.txt"],
    );
    let bad =
        vectors.file("bad-chain-amount.jsonl", lines.concat().replacen("\"amount\":\"5\"", "\"amount\":\"6\"", 1));
    vectors.case(6, "an altered amount", &["export", &bad]);
    let bad = vectors.file("bad-chain-gap.jsonl", [&lines[..3], &lines[4..]].concat().concat());
    vectors.case(6, "a block is missing", &["export", &bad]);
    let bad = vectors.file("bad-chain-spaces.jsonl", lines.concat().replacen("\"amount\":", "\"amount\": ", 1));
    vectors.case(6, "another spelling", &["export", &bad]);
    let bad = vectors.file("bad-chain-half.jsonl", &lines.concat()[..lines.concat().len() - 40]);
    vectors.case(6, "half a line", &["export", &bad]);
}

fn checkpoints(ledger: &SampleLedger, other: &SampleLedger, vectors: &mut Vectors) {
    for size in [1, 4, 7, 9] {
        vectors.checked(0, "a head", "checkpoint", &format!("checkpoint-{size}.txt"), ledger.checkpoint(size));
    }
    vectors.checked(0, "signed by all", "checkpoint", "checkpoint-9-all.txt", ledger.signed_by(SIZE, &[0, 1, 2]));
    let cosigned = vectors.file("checkpoint-9-cosigned.txt", ledger.cosigned(SIZE));
    vectors.case(0, "with a witness", &["checkpoint", &cosigned, "--keys", "keys-witness.txt"]);
    vectors.case(0, "a witness that is not in the keys file", &["checkpoint", &cosigned, "--keys", "keys.txt"]);
    vectors.case(6, "the witness is missing", &["checkpoint", "checkpoint-9.txt", "--keys", "keys-witness.txt"]);
    vectors.case(6, "keys of another bank", &["checkpoint", "checkpoint-9.txt", "--keys", "keys-other.txt"]);
    vectors.checked(6, "a minority", "checkpoint", "bad-checkpoint-minority.txt", ledger.signed_by(SIZE, &[2]));
    vectors.checked(6, "one signer twice", "checkpoint", "bad-checkpoint-twice.txt", ledger.signed_by(SIZE, &[0, 0]));
    vectors.checked(6, "another bank", "checkpoint", "bad-checkpoint-other.txt", other.checkpoint(SIZE));
    let mut mixed = ledger.checkpoint(SIZE);
    mixed.signatures = ledger.checkpoint(7).signatures;
    vectors.checked(6, "signatures of another head", "checkpoint", "bad-checkpoint-moved.txt", mixed);
    let text = ledger.checkpoint(SIZE).to_string();
    vectors.checked(0, "CRLF", "checkpoint", "checkpoint-crlf.txt", text.replace('\n', "\r\n"));
    vectors.checked(6, "a leading zero", "checkpoint", "bad-checkpoint-zero.txt", text.replacen("\n9\n", "\n09\n", 1));
    vectors.checked(
        6,
        "an extension line",
        "checkpoint",
        "bad-checkpoint-extension.txt",
        text.replacen("\n\n", "\nx\n\n", 1),
    );
    vectors.checked(0, "no last line feed", "checkpoint", "checkpoint-end.txt", text.trim_end());
}

fn receipts(ledger: &SampleLedger, other: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let mut long = None;
    for (height, index, entry) in ledger.requests().filter(|(height, index, _)| *height != 6 || index % 10 == 0) {
        let receipt = ledger.receipt(height, index, SIZE);
        let name = format!("receipt-{}.txt", entry.request.id.as_str().replace(':', "-"));
        let name = vectors.file(&name, &receipt);
        if matches!(receipt.request, ReceiptRequest::Leaf(_)) {
            let detached = vectors.file("request-long.json", format!("{}\n", entry_json(entry)));
            vectors.case(0, "the request apart", &["receipt", &name, "--keys", "keys.txt", "--request", &detached]);
            vectors.case(2, "the request is missing", &["receipt", &name, "--keys", "keys.txt"]);
            long = Some(detached);
        } else {
            vectors.case(0, "a receipt", &["receipt", &name, "--keys", "keys.txt"]);
        }
    }
    let detached = long.unwrap_or_default();
    vectors.case(
        6,
        "the request of another receipt",
        &["receipt", "receipt-r1.txt", "--keys", "keys.txt", "--request", &detached],
    );
    vectors.case(6, "keys of another bank", &["receipt", "receipt-r1.txt", "--keys", "keys-other.txt"]);

    let good = ledger.receipt(2, 2, SIZE);
    let mut bad = good.clone();
    bad.hashes.swap(0, 1);
    vectors.checked(6, "swapped siblings", "receipt", "bad-receipt-swapped.txt", bad);
    let mut bad = good.clone();
    bad.index = 3;
    vectors.checked(6, "another place", "receipt", "bad-receipt-place.txt", bad);
    let mut bad = good.clone();
    bad.log.hashes.pop();
    vectors.checked(6, "a hash is missing", "receipt", "bad-receipt-short.txt", bad);
    let mut bad = good.clone();
    bad.log.checkpoint = ledger.checkpoint(7);
    vectors.checked(6, "a tree of another size", "receipt", "bad-receipt-size.txt", bad);
    let mut bad = good.clone();
    bad.log.checkpoint = other.checkpoint(SIZE);
    vectors.checked(6, "the checkpoint of another bank", "receipt", "bad-receipt-bank.txt", bad);
    vectors.checked(6, "another bank's receipt", "receipt", "bad-receipt-other.txt", other.receipt(2, 2, SIZE));
    vectors.checked(6, "a request that never was", "receipt", "bad-receipt-forged.txt", forged(ledger)?);
    // An inner node of the transaction tree, passed off as a request's leaf.
    let mut bad = good.clone();
    let leaves: Vec<Hash> = ledger.blocks[2].entries.iter().map(|entry| merkle::leaf_hash(&entry.encode())).collect();
    bad.request = ReceiptRequest::Leaf(merkle::node_hash(&leaves[2], &leaves[3]));
    bad.hashes.remove(0);
    bad.index = 1;
    vectors.checked(6, "a node passed off as a leaf", "receipt", "bad-receipt-node.txt", bad);
    let text = good.to_string();
    vectors.checked(6, "something behind it", "receipt", "bad-receipt-more.txt", format!("{text}\nx\n"));
    vectors.checked(
        6,
        "a version that there is not",
        "receipt",
        "bad-receipt-version.txt",
        text.replacen("receipt v1", "receipt v0", 1),
    );
    Ok(())
}

/// Files as editors and mail clients leave them.
fn resaved(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let mailed = |text: String| format!("\u{feff}\n{text}\n").replace('\n', " \r\n\t");
    let text = ledger.receipt(1, 0, SIZE).to_string();
    vectors.checked(0, "CRLF", "receipt", "receipt-crlf.txt", text.replace('\n', "\r\n"));
    let keys = vectors.file("keys-mailed.txt", mailed(ledger.keys()?.to_string()));
    let receipt = vectors.file("receipt-mailed.txt", mailed(text.clone()));
    vectors.case(0, "a byte order mark, CRLF and outer blanks", &["receipt", &receipt, "--keys", &keys]);
    vectors.checked(
        0,
        "outer blanks",
        "balance",
        "balance-mailed.txt",
        mailed(ledger.balance("bob", 8, SIZE)?.to_string()),
    );
    let proof = vectors.file("consistency-mailed.txt", mailed(ledger.consistency(4, SIZE).to_string()));
    vectors.case(0, "outer blanks", &["consistency", "checkpoint-4.txt", &proof, "--keys", &keys]);
    let altered = mailed(text.replacen("\"amount\":\"5\"", "\"amount\":\"6\"", 1));
    vectors.checked(6, "another amount, with outer blanks", "receipt", "bad-receipt-mailed.txt", altered);
    let spaced = text.replacen("\"memo\":\"", "\"memo\":\" ", 1);
    vectors.checked(6, "a blank inside a line", "receipt", "bad-receipt-blank.txt", spaced);
    Ok(())
}

/// Signatures of keys that are not in the keys file neither harm nor help.
fn unknown_signers(ledger: &SampleLedger, other: &SampleLedger, vectors: &mut Vectors) {
    let good = ledger.receipt(1, 0, SIZE);
    let with = |signatures| {
        let mut receipt = good.clone();
        receipt.log.checkpoint.signatures = signatures;
        receipt
    };
    let all = ledger.signed_by(SIZE, &[0, 1, 2]).signatures;
    let foreign = other.checkpoint(SIZE).signatures;
    vectors.checked(0, "an unknown witness", "receipt", "receipt-cosigned.txt", with(ledger.cosigned(SIZE).signatures));
    let mut renewed = all.clone();
    renewed[2].id[0] ^= 1;
    vectors.checked(0, "a known name with an unknown key", "receipt", "receipt-unknown-key.txt", with(renewed));
    let minority = with([&all[..1], &foreign].concat());
    vectors.checked(6, "unknown keys make no majority", "receipt", "bad-receipt-strangers.txt", minority);
    let crowd = with(all.iter().chain(foreign.iter().cycle()).take(33).cloned().collect());
    vectors.checked(6, "more than 32 signatures", "receipt", "bad-receipt-crowd.txt", crowd);
    let mut broken = all;
    broken[2].signature[0] ^= 1;
    vectors.checked(6, "a known key's signature fails", "receipt", "bad-receipt-signature.txt", with(broken));
}

/// A receipt with a larger amount and a matching block header, but the proofs of the genuine one.
fn forged(ledger: &SampleLedger) -> Result<raftbank_proofs::Receipt, ProofError> {
    let mut receipt = ledger.receipt(1, 0, SIZE);
    if let ReceiptRequest::Whole(entry) = &receipt.request {
        let line = entry_json(entry).to_string().replace("\"amount\":\"5\"", "\"amount\":\"500\"");
        let entry = raftbank_proofs::parse_entry(&line)?;
        receipt.header.transaction_root = merkle::leaf_hash(&entry.encode());
        receipt.request = ReceiptRequest::Whole(entry);
    }
    Ok(receipt)
}

fn balances(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let asked = [("alice", 0), ("alice", 1), ("bob", 8), ("world", 0), ("world", 8), ("carol", 1), ("carol", 8)];
    let absent =
        [("nobody", 0), ("nobody", 8), ("eve", 0), ("eve", 8), ("mallory", 8), ("account-20", 5), ("account-20", 6)];
    for (account, height) in asked.into_iter().chain(absent) {
        let name = format!("balance-{account}-{height}.txt");
        vectors.checked(0, "a balance", "balance", &name, ledger.balance(account, height, SIZE)?);
    }
    let good = ledger.balance("alice", 8, SIZE)?;
    let mut bad = good.clone();
    bad.state = bad.state.map(|state| state.with_balance(state.balance + 1));
    vectors.checked(6, "another balance", "balance", "bad-balance-more.txt", bad);
    let mut bad = good.clone();
    bad.state = None;
    vectors.checked(6, "an account denied", "balance", "bad-balance-denied.txt", bad);
    let mut bad = good.clone();
    bad.siblings.swap(0, 1);
    vectors.checked(6, "swapped siblings", "balance", "bad-balance-swapped.txt", bad);
    let mut bad = ledger.balance("alice", 1, SIZE)?;
    bad.header = ledger.blocks[8].header.clone();
    bad.log = good.log.clone();
    vectors.checked(6, "the balance of another height", "balance", "bad-balance-height.txt", bad);
    let mut bad = ledger.balance("nobody", 8, SIZE)?;
    bad.account = good.account;
    vectors.checked(6, "another account is missing", "balance", "bad-balance-account.txt", bad);
    Ok(())
}

fn consistency(ledger: &SampleLedger, other: &SampleLedger, vectors: &mut Vectors) {
    for (old, new) in [(1, 4), (1, 9), (4, 7), (4, 9), (7, 9), (9, 9)] {
        let name = vectors.file(&format!("consistency-{old}-{new}.txt"), ledger.consistency(old, new));
        let old = format!("checkpoint-{old}.txt");
        vectors.case(0, "an extension", &["consistency", &old, &name, "--keys", "keys.txt"]);
    }
    vectors.case(
        6,
        "the proof of another size",
        &["consistency", "checkpoint-4.txt", "consistency-7-9.txt", "--keys", "keys.txt"],
    );
    let old = vectors.file("bad-consistency-old.txt", Checkpoint { head: other.head(4), signatures: Vec::new() });
    vectors.case(
        6,
        "an older head that nobody signed",
        &["consistency", &old, "consistency-4-9.txt", "--keys", "keys.txt"],
    );
    let mut bad = ledger.consistency(7, 9);
    bad.hashes.swap(0, 1);
    let name = vectors.file("bad-consistency-swapped.txt", bad);
    vectors.case(6, "swapped hashes", &["consistency", "checkpoint-7.txt", &name, "--keys", "keys.txt"]);
    let mut bad = ledger.consistency(4, 9);
    bad.new = ledger.checkpoint(7);
    let name = vectors.file("bad-consistency-size.txt", bad);
    vectors.case(6, "another newer size", &["consistency", "checkpoint-4.txt", &name, "--keys", "keys.txt"]);
}
