//! Vectors of feature level 4: a chain with every kind of movement, its movement receipts, and forgeries of both.

use anyhow::{Context, Result, ensure};
use raftbank_ledger::{
    Account, Block, Day, Hash, Header, LEVEL_MOVEMENTS, Leg, MovementLeaf, MovementTree, Operation, RequestId, Step,
    pow,
};
use raftbank_proofs::{MovementReceipt, entry_json};

use super::SampleLedger;
use super::files::Vectors;
use super::levels::{export, raise};
use super::market::{capture, hold, refund, transfer};
use super::money::{account, leg, pay, post, request, reverse};
use super::wallet::{Script, adjust, chargeback, draw, force, open, partial};

const KEYS: &str = "movement-keys.txt";
/// 2027-03-05 09:30 UTC.
const NOW_MS: u64 = 1_804_239_000_000;

impl SampleLedger {
    /// The receipt of an account's movements in a request or, without an account, that of a single capture.
    pub fn movement_receipt(&self, height: usize, index: usize, account: Option<&Account>) -> Option<MovementReceipt> {
        let block = &self.blocks[height];
        let holds = self.states[height].pendings();
        let entry = &block.entries[index];
        let hold = entry.request.operation.ended_hold_of_single_verb().and_then(|id| holds.get(id));
        let leaf = MovementLeaf::of(index as u32, entry, hold, account)?;
        let log = self.log_proof(height, self.checkpoint(self.blocks.len()));
        MovementReceipt::of(block, leaf, |id| holds.get(id), log)
    }

    /// The same by id. An empty `name` means no account.
    pub(super) fn movements_in(&self, id: &str, name: &str) -> Result<MovementReceipt> {
        let (height, index, _) =
            self.requests().find(|(.., entry)| entry.request.id.as_str() == id).context("an id")?;
        self.movement_receipt(height, index, account(name).ok().as_ref()).with_context(|| format!("{name} in {id}"))
    }
}

/// An export as 0.4.0 writes it at level 4.
pub fn without_movement_roots(export: &str) -> String {
    let mut parts = export.split("\"movement_root\":");
    let first = parts.next();
    first.into_iter().chain(parts.map(|part| part.split_once(',').map_or(part, |(_, rest)| rest))).collect()
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let mut script = Script::new()?;
    for part in &[finalize, payments, holds, refunds] {
        part(&mut script)?;
    }
    let ledger = script.ledger;
    vectors.file(KEYS, ledger.keys()?);
    [exports, receipts, changed, rearranged].iter().try_for_each(|part| part(&ledger, vectors))
}

/// Block 1 raises the level, so it has no movement tree yet. Block 2 has no leaves, and block 3 has two.
fn finalize(script: &mut Script) -> Result<()> {
    script.add("committed", raise("finalize", LEVEL_MOVEMENTS)?);
    script.run("onboard", "committed", ["promo:ada", "cash:ada", "fees"].map(|name| open(name, 0)))?;
    let funds = [("promo:ada", "5.00 EUR"), ("cash:ada", "900.00 EUR"), ("alice", "900.00 EUR")];
    script.run("funds", "committed", funds.map(|(to, amount)| transfer("world:EUR", to, amount)))?;
    script.commit(NOW_MS)?;
    script.add("committed", request("rent", "kim", pay("alice", "shop", "12.50 EUR", "rent"))?);
    script.run("short", "insufficient_funds", [transfer("fees", "shop", "1.00 EUR")])?;
    script.run("nothing", "committed", [draw(&["fees"], "shop", None)])?;
    script.commit(NOW_MS)?;
    script.run("book", "committed", [hold("bike", "500.00 EUR", false)])?;
    script.commit(NOW_MS)
}

fn payments(script: &mut Script) -> Result<()> {
    let price = Leg { memo: "Café \"Müller\"\n".into(), ..leg("cash:ada", "shop", "30.00 EUR")? };
    let purchase = || vec![Ok(Step::Transfer(price.clone())), transfer("shop", "fees", "0.90 EUR")];
    script.run("purchase", "committed", purchase())?;
    script.run("twin", "committed", purchase())?;
    script.add("committed", script.transaction("dated", purchase())?.dated(Day::new(2027, 11, 30))?);
    let legs = vec![price, leg("shop", "fees", "0.50 EUR")?];
    script.add("committed", request("split", "kim", Ok(Operation::Linked { legs }))?);
    script.run("wallet", "committed", [draw(&["promo:ada", "cash:ada"], "shop", Some("8.00 EUR"))])?;
    let undone = [transfer("cash:ada", "shop", "500.00 EUR"), transfer("shop", "cash:ada", "499.99 EUR")];
    script.run("undone", "committed", undone)?;
    let circle = [("cash:ada", "shop"), ("shop", "fees"), ("fees", "alice"), ("alice", "cash:ada")];
    script.run("circle", "committed", circle.map(|(from, to)| transfer(from, to, "500.00 EUR")))?;
    let wages = || ["alice", "cash:ada", "promo:ada", "fees"].map(|to| transfer("shop", to, "2.00 EUR"));
    script.run("wages", "committed", wages())?;
    let funded = wages().into_iter().chain([transfer("world:EUR", "shop", "7.00 EUR")]);
    script.run("funded", "committed", funded.collect::<Vec<_>>())?;
    script.run("fine", "committed", [force("alice", "fees", "3.00 EUR"), transfer("cash:ada", "shop", "1.00 EUR")])?;
    script.commit(NOW_MS)
}

fn holds(script: &mut Script) -> Result<()> {
    script.run("lower", "committed", [adjust("bike", Some("0.01 EUR"), None)])?;
    script.add("committed", request("capture", "kim", post("bike", None))?);
    script.run("arrive", "committed", [hold("stay", "90.00 EUR", false), partial("stay", "20.00 EUR")])?;
    script.add("committed", request("leave", "kim", post("stay", Some("25.00 EUR")))?);
    let shrunk = [hold("tab", "500.00 EUR", false), adjust("tab", Some("0.02 EUR"), None), capture("tab", None)];
    script.run("shrunk", "committed", shrunk)?;
    let void = Ok(Step::Void { hold: RequestId::parse("bluff")? });
    script.run("dropped", "committed", [hold("bluff", "500.00 EUR", false), void])?;
    let steps = [hold("all", "4.00 EUR", false), partial("all", "4.00 EUR"), hold("spare", "6.00 EUR", false)];
    script.run("emptied", "committed", steps)?;
    script.add("committed", request("void", "kim", Ok(Operation::Void { pending: RequestId::parse("spare")? }))?);
    script.commit(NOW_MS)
}

fn refunds(script: &mut Script) -> Result<()> {
    script.run("back-purchase", "committed", [refund("purchase", None, None)])?;
    script.run("back-capture", "committed", [refund("capture", None, None), refund("stay", None, Some("1.00 EUR"))])?;
    script.run("chargeback", "committed", [chargeback("wallet")])?;
    for (id, amount) in [("split", None), ("rent", Some("2.50 EUR"))] {
        let operation = reverse(script.find(id).context("a payment")?, amount);
        script.add("committed", request(&format!("back-{id}"), "kim", operation)?);
    }
    script.commit(NOW_MS)
}

fn exports(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let blocks = &ledger.blocks;
    let chain = export(&ledger.blocks);
    let head = vectors.file("movement-checkpoint.txt", ledger.checkpoint(blocks.len()));
    for (name, why, text) in [
        ("movement-chain.jsonl", "a chain that is finalized to level 4", chain.clone()),
        ("movement-chain-0.4.0.jsonl", "an export without `movement_root`", without_movement_roots(&chain)),
    ] {
        let file = vectors.file(name, text);
        vectors.case(0, why, &["export", &file, "--checkpoint", &head, "--keys", KEYS]);
    }

    // The chain up to a block that has this root and a matching hash.
    let with_root = |height: usize, blinding_hash: Option<Hash>| -> Result<String> {
        let header = Header { blinding_hash, ..blocks[height].header.clone() };
        let header = Header { nonce: pow::mine(&header, 0, 1 << 20).context("a nonce")?, ..header };
        Ok(export(&blocks[..height]) + &export(&[Block { header, ..blocks[height].clone() }]))
    };
    let blinding = |height: usize| blocks[height].blinding.context("a seed");
    let wrong = with_root(3, blocks[4].movement_root())?;
    let early = MovementTree::of(&blocks[1], |_| None);
    let stated = |height: usize, root: Hash| {
        let line = without_movement_roots(&export(&blocks[height..=height]));
        export(&blocks[..height]) + &line.replacen("\"nonce\"", &format!("\"movement_root\":\"{root}\",\"nonce\""), 1)
    };
    for (name, why, text) in [
        ("omitted", "a wrong movement root that the export omits", without_movement_roots(&wrong)),
        ("wrong", "the movement root of another block", wrong),
        ("missing", "a block with leaves and no movement root", with_root(3, Some(blinding(3)?.hash()))?),
        ("needless", "a movement root without leaves", with_root(2, blocks[3].movement_root())?),
        ("early", "a movement root at level 3", with_root(1, early.root(&blinding(1)?))?),
        ("field", "a genuine block with another `movement_root`", stated(3, Hash::ZERO)),
        ("blinding", "the blinding hash as `movement_root`", stated(2, blinding(2)?.hash())),
    ] {
        let file = vectors.file(&format!("bad-movement-root-{name}.jsonl"), text);
        vectors.case(6, why, &["export", &file]);
    }
    Ok(())
}

fn receipts(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    for (name, ids) in [
        ("cash:ada", "purchase dated split wallet undone circle fine back-purchase back-split chargeback"),
        ("shop", "purchase wages funded"),
        ("alice", "book lower capture arrive shrunk dropped emptied void fine back-capture back-rent"),
        ("", "capture leave"),
    ] {
        for id in ids.split(' ') {
            let stem = format!("movement-receipt-{id}-{}", name.replace(':', "-"));
            let file = vectors.file(&format!("{}.txt", stem.trim_end_matches('-')), ledger.movements_in(id, name)?);
            let why = if name.is_empty() { "a capture with its movement" } else { "an account's movements" };
            vectors.case(0, why, &["receipt", &file, "--keys", KEYS]);
        }
    }
    for id in ["rent", "purchase", "circle", "funded", "capture"] {
        let file = vectors.file(&format!("movement-receipt-{id}-v1.txt"), ledger.receipt_of(id)?.0);
        vectors.case(0, "a whole request at level 4", &["receipt", &file, "--keys", KEYS]);
    }
    let balance = vectors.file("movement-balance.txt", ledger.balance("cash:ada", 4, ledger.blocks.len())?);
    vectors.case(0, "a balance after a block with a movement root", &["balance", &balance, "--keys", KEYS]);

    let entry = entry_json(ledger.movements_in("capture", "")?.leaf.entry().context("an entry")?);
    let request = vectors.file("movement-request-capture.json", format!("{entry}\n"));
    for (exit, why, file) in [
        (0, "a capture and its request", "movement-receipt-capture.txt"),
        (6, "a capture and another request", "movement-receipt-leave.txt"),
        (2, "an account's receipt cannot prove a request", "movement-receipt-capture-alice.txt"),
    ] {
        vectors.case(exit, why, &["receipt", file, "--keys", KEYS, "--request", &request]);
    }
    vectors.case(6, "keys of another bank", &["receipt", "movement-receipt-capture.txt", "--keys", "keys.txt"]);
    Ok(())
}

fn refuse(vectors: &mut Vectors, name: &str, why: &'static str, text: impl ToString) {
    let file = vectors.file(&format!("bad-movement-receipt-{name}.txt"), text);
    vectors.case(6, why, &["receipt", &file, "--keys", KEYS]);
}

fn changed(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let purchase = ("purchase", "cash:ada");
    let forced = ("chargeback", "cash:ada");
    let single = ("capture", "");
    for (name, why, (id, account), old, new) in [
        ("amount", "another amount", purchase, r#""30.00""#, r#""300.00""#),
        ("decimals", "the same units with other decimals", purchase, r#""30.00""#, r#""3000""#),
        ("payee", "another payee", purchase, r#""shop""#, r#""fees""#),
        ("memo", "another memo", purchase, "Café", "Cafe"),
        ("id", "the id of an equal request", purchase, "id purchase", "id twin"),
        ("account", "the payer's movements as all of the payee's", purchase, "account cash:ada", "account shop"),
        ("index", "another place in the block", purchase, "index 0", "index 1"),
        ("undated", "a dropped value date", ("dated", "cash:ada"), "date 2027-11-30\n", ""),
        ("kind", "a hold as a capture", ("book", "alice"), r#""kind":"hold""#, r#""kind":"capture""#),
        ("unknown", "an unknown kind", purchase, r#""transfer""#, r#""future""#),
        ("unforced", "a forced refund without its mark", forced, r#""force":true,"#, ""),
        ("force-false", "false for a forced refund", forced, r#""force":true"#, r#""force":false"#),
        ("refunds", "the refund of another payment", forced, r#""wallet""#, r#""twin""#),
        ("no-hold", "an empty id for none", purchase, r#""kind""#, r#""hold":"","kind""#),
        ("captured", "a capture of what was first held", single, r#""0.01""#, r#""500.00""#),
        ("hold", "the capture of another hold", single, r#""hold":"bike""#, r#""hold":"stay""#),
        ("author", "a capture by another author", single, r#""kim""#, r#""lee""#),
        ("v1", "a movement receipt as version 1", single, "receipt v2", "receipt v1"),
    ] {
        let text = ledger.movements_in(id, account)?.to_string();
        ensure!(text.contains(old), "{old} is not in {text}");
        refuse(vectors, name, why, text.replacen(old, new, 1));
    }
    let text = ledger.receipt_of("capture")?.0.replacen("receipt v1", "receipt v2", 1);
    refuse(vectors, "v2", "a receipt of version 1 as a movement receipt", text);
    Ok(())
}

fn rearranged(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let good = ledger.movements_in("undone", "cash:ada")?;
    let sibling = ledger.movements_in("purchase", "cash:ada")?;
    let payee = ledger.movements_in("undone", "shop")?;
    let later = ledger.movements_in("chargeback", "cash:ada")?;
    let mut forge = |name, why, forgery: &dyn Fn(&mut MovementReceipt)| {
        let mut bad = good.clone();
        forgery(&mut bad);
        refuse(vectors, name, why, bad);
    };
    forge("dropped", "a payment without the step that takes it back", &|bad| bad.leaf.movements.truncate(1));
    forge("empty", "no movements", &|bad| bad.leaf.movements.clear());
    forge("added", "a movement twice", &|bad| bad.leaf.movements.extend_from_within(..1));
    forge("reordered", "movements in another order", &|bad| bad.leaf.movements.reverse());
    forge("other-request", "another request's movements", &|bad| {
        bad.leaf.movements.clone_from(&sibling.leaf.movements)
    });
    forge("other-account", "the path of another account with equal movements", &|bad| bad.path = payee.path.clone());
    forge("other-block", "another block", &|bad| {
        bad.header = later.header.clone();
        bad.log = later.log.clone();
    });
    forge("salt", "the salt of another leaf", &|bad| bad.path.salt = payee.path.salt);
    forge("short", "a path without the blinding hash", &|bad| _ = bad.path.siblings.pop());
    forge("root", "a dropped movement and a matching root", &|bad| {
        bad.leaf.movements.truncate(1);
        bad.header.blinding_hash = Some(bad.path.root(&bad.leaf));
    });
    Ok(())
}
