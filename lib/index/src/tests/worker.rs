//! The background threads.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::chain::{open_index, scratch};
use super::damage::{LIMITS, serve};
use super::random::Random;
use super::replayed::Comparison;
use crate::Worker;

#[test]
fn queries_are_correct_during_flushes_and_merges() {
    let (chain, mut random) = Random::chain(3, 30, LIMITS);
    let dir = scratch();
    let indexer = open_index(dir.path(), LIMITS).unwrap();
    let index = indexer.index().clone();
    let worker = Worker::start(indexer).unwrap();
    for (height, block) in (0_u64..).zip(&chain.blocks) {
        worker
            .push(block.encode(), chain.deltas[height as usize].clone(), (height == 9).then(|| b"note".to_vec()))
            .unwrap();
        if height % 3 == 2 {
            Comparison::new(&chain, &index.view_through(height - 1).unwrap()).queries(&mut random).unwrap();
        }
    }
    assert_eq!(index.view_through(chain.head()).unwrap().notes().unwrap(), [(9, b"note".to_vec())]);

    worker.push(chain.blocks[1].encode(), chain.deltas[1].clone(), None).unwrap();
    let error = index.view_through(chain.head() + 1).err().expect("the block does not follow");
    assert!(error.to_string().starts_with("block 31"), "{error}");
    assert!(index.archived().is_err());
    assert!(worker.flush().is_err());
    drop((worker, index));
    serve(dir.path(), &chain, &mut random).unwrap();
}

/// The node asks in every step, and must not wait for a reader that was preempted.
#[test]
fn archived_height_is_readable_while_the_index_is_locked() {
    let (chain, _) = Random::chain(3, 5, LIMITS);
    let dir = scratch();
    let indexer = open_index(dir.path(), LIMITS).unwrap();
    let index = indexer.index().clone();
    assert_eq!(index.archived().unwrap(), None);
    let worker = Worker::start(indexer).unwrap();
    for (block, delta) in chain.blocks.iter().zip(&chain.deltas) {
        worker.push(block.encode(), delta.clone(), None).unwrap();
    }
    worker.flush_through(chain.head()).unwrap();

    let locked = index.lock();
    let reader = index.clone();
    let (sender, answer) = mpsc::channel();
    thread::spawn(move || sender.send(reader.archived().unwrap()));
    // Only a failing run waits this long.
    let archived = answer.recv_timeout(Duration::from_secs(60));
    drop(locked);
    assert_eq!(archived, Ok(Some(chain.head())));
}
