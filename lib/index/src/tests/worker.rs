//! The background threads.

use super::chain::{open_index, scratch};
use super::damage::{LIMITS, serve};
use super::random::Random;
use super::replayed::Comparison;
use crate::Worker;

#[test]
fn queries_are_correct_during_flushes_and_merges() {
    let ((chain, mut random), dir) = (Random::chain(3, 30, LIMITS), scratch());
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
    assert!(index.archived().is_err() && worker.flush().is_err());
    drop((worker, index));
    serve(dir.path(), &chain, &mut random).unwrap();
}
