//! Microbenchmarks of trees, proofs, signatures and chain verification, next to this machine's raw SHA-256.

use std::hint::black_box;
use std::time::{Duration, Instant};

use anyhow::Result;
use raftbank_ledger::{Hash, LogTree, Smt, Verifier, merkle};
use raftbank_proofs::{Keys, Receipt};

use crate::vectors::SampleLedger;

/// Measures and prints everything. Build with `--release`.
pub fn measure() -> Result<()> {
    trees(sha256());
    proofs()
}

/// The mean time of `work`, over at least 200 ms.
fn time(mut work: impl FnMut()) -> Duration {
    let mut runs = 1_u32;
    loop {
        let begun = Instant::now();
        for _ in 0..runs {
            work();
        }
        let took = begun.elapsed();
        if took >= Duration::from_millis(200) {
            return took / runs;
        }
        runs = runs.saturating_mul(2);
    }
}

fn micros(time: Duration) -> String {
    format!("{:.2} µs", time.as_secs_f64() * 1e6)
}

/// Measures raw SHA-256. Returns the time to hash one tree node.
fn sha256() -> Duration {
    let block = vec![7_u8; 1 << 20];
    let bulk = time(|| {
        black_box(Hash::of(&[&block]));
    });
    let left = Hash([1; 32]);
    let right = Hash([2; 32]);
    let node = time(|| {
        black_box(merkle::node_hash(black_box(&left), &right));
    });
    println!("SHA-256 of 1 MiB                    {:>10.0} MiB/s", 1.0 / bulk.as_secs_f64());
    println!("SHA-256 of a tree's node, 65 bytes  {:>10}", micros(node));
    node
}

/// Measures the cost of a block's changes in trees of different sizes.
fn trees(node: Duration) {
    println!(
        "\n{:<28} {:>12} {:>14} {:>14}",
        "keys or blocks in the tree", "state, 100 keys", "node hashes", "log, one block"
    );
    for size in [1_000_u64, 10_000, 100_000, 1_000_000] {
        let key = |number: u64| Hash::of(&[&number.to_be_bytes()]);
        let mut tree = Smt::default();
        tree.set((0..size).map(|number| (key(number), key(number))).collect());
        let changes: Vec<(Hash, Hash)> = (0..100).map(|number| (key(number * (size / 100)), Hash([9; 32]))).collect();
        let state = time(|| drop(black_box(tree.plan(&[], changes.clone()))));
        let mut log = LogTree::default();
        for number in 0..size {
            log.push(key(number));
        }
        let push = time(|| drop(black_box(log.clone().push(Hash([3; 32])))));
        let hashes = state.as_secs_f64() / node.as_secs_f64();
        println!("{size:<28} {:>15} {hashes:>14.0} {:>14}", micros(state), micros(push));
    }
}

fn proofs() -> Result<()> {
    let mut ledger = SampleLedger::new("pepper")?;
    ledger.grow(500)?;
    let size = ledger.blocks.len();
    let keys: Keys = ledger.keys()?;
    let text = ledger.head(size).text();
    let signer = &ledger.signers[0];
    let public = ledger.signers[0].verifier();
    let signature = signer.sign(&text, 0);
    println!("\nsign a checkpoint                   {:>10}", micros(time(|| drop(black_box(signer.sign(&text, 0))))));
    println!("verify a signature                  {:>10}", micros(time(|| assert!(public.verify(&text, &signature)))));
    let receipt = ledger.receipt(300, 0, size).to_string();
    let check = time(|| {
        let receipt = Receipt::parse(&receipt).expect("a receipt");
        receipt.check(None, Some(&keys)).expect("a good one");
    });
    println!("check a receipt of {} bytes       {:>10}", receipt.len(), micros(check));
    let bytes: Vec<Vec<u8>> = ledger.blocks.iter().map(|block| block.encode()).collect();
    let begun = Instant::now();
    let mut verifier = Verifier::new(&bytes[0])?;
    for block in &bytes[1..] {
        verifier.push(block)?;
    }
    let took = begun.elapsed().as_secs_f64();
    let blocks = verifier.blocks() as f64;
    let requests = verifier.transactions() as f64;
    println!(
        "verify a small chain in memory      {:>10.0} blocks/s {:>10.0} requests/s",
        blocks / took,
        requests / took
    );
    Ok(())
}
