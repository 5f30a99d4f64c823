use raftbank_httpd::internals::events::block::Events;
use raftbank_httpd::internals::events::feed::{CACHE_BYTES_MAX, Cache};

#[test]
fn cache_is_bounded_in_bytes_and_keeps_the_last_block() {
    let mut cache = Cache::default();
    let heights = |cache: &Cache| Vec::from_iter((0..10).filter(|height| cache.get(*height).is_some()));
    for height in [5, 6, 7, 8, 0] {
        cache.insert(Events::of_bytes(height, CACHE_BYTES_MAX / 4));
    }
    assert_eq!(heights(&cache), [0, 7, 8]);
    cache.insert(Events::of_bytes(9, CACHE_BYTES_MAX));
    assert_eq!(heights(&cache), [9]);
}
