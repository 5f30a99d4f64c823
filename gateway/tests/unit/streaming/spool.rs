use futures_util::TryStreamExt;
use raftbank_httpd::internals::streaming::spool::{MEMORY_BYTES_MAX, PIECE_BYTES, Spool};

#[tokio::test]
async fn long_text_comes_back_whole_in_bounded_pieces() {
    let (mut spool, line) = (Spool::default(), "größe\n".repeat(1_000));
    let count = 2 * MEMORY_BYTES_MAX / line.len();
    (0..count).for_each(|_| spool.push(&line));
    let pieces: Vec<Vec<u8>> = spool.into_pieces().try_collect().await.expect("a temporary file");
    assert!(pieces.iter().all(|piece| piece.len() as u64 <= PIECE_BYTES));
    assert!(pieces.concat() == line.repeat(count).as_bytes());
}
