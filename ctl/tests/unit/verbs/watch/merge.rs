use bankctl::internals::verbs::watch::merge::Merge;
use raftbank_api::WatchEvent;

#[test]
fn each_new_event_is_printed_once_even_if_its_node_dies_within_a_block() {
    let block = |height| WatchEvent::Block { height, hash: [0; 32], requests: 1 };
    let balance = |name: &str| WatchEvent::Balance { account: name.to_owned(), state: Vec::new(), height: 5 };
    let chain = [block(4), balance("old"), block(5), balance("a"), balance("b"), block(6)];
    let mut merge = Merge::new(2, 0, 4);
    let mut printed = Vec::from_iter(chain[2..4].iter().filter_map(|event| merge.accept(0, event.clone())));
    merge.end(0);
    assert!(!merge.has_ended());
    printed.extend(chain.iter().filter_map(|event| merge.accept(1, event.clone())));
    assert_eq!(printed, chain[2..]);
    assert_eq!([5, 7, 9].map(|height| merge.gap_before(&block(height))), [None, None, Some(7..=8)]);
}
