//! Buffers text that a node sends at its own pace, for a client that may read it more slowly.

use std::io::{self, BufWriter, Read, Seek, Write};

use futures_util::stream::{self, Stream};
use raftbank_client::ApiError;
use raftbank_client::api::FailKind;
use tempfile::SpooledTempFile;

/// Text beyond this size moves to an unnamed temporary file.
const MEMORY_BYTES_MAX: usize = 1 << 20;
const PIECE_BYTES: u64 = 64 << 10;

/// The text so far, or the first error.
#[derive(Debug)]
pub struct Spool(io::Result<BufWriter<SpooledTempFile>>);

impl Default for Spool {
    fn default() -> Self {
        Self(Ok(BufWriter::new(SpooledTempFile::new_in(MEMORY_BYTES_MAX, raftbank_os::file::scratch_dir()))))
    }
}

impl Spool {
    /// Appends text. An error surfaces as the first piece.
    pub fn push(&mut self, text: impl AsRef<[u8]>) {
        if let Ok(file) = &mut self.0
            && let Err(error) = file.write_all(text.as_ref())
        {
            self.0 = Err(error);
        }
    }

    /// Reads the text back.
    pub fn into_pieces(self) -> impl Stream<Item = Result<Vec<u8>, ApiError>> {
        let file = self.0.and_then(|file| {
            let mut file = file.into_inner()?;
            file.rewind().map(|()| file)
        });
        let read = |file: io::Result<SpooledTempFile>| -> io::Result<_> {
            let mut file = file?;
            let mut piece = Vec::new();
            (&mut file).take(PIECE_BYTES).read_to_end(&mut piece)?;
            Ok((!piece.is_empty()).then_some((piece, Ok(file))))
        };
        let failed = |error| {
            ApiError::new(
                FailKind::Internal,
                "internal",
                format!("cannot buffer the report in a temporary file: {error}"),
            )
        };
        stream::try_unfold(file, move |file| std::future::ready(read(file).map_err(failed)))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::TryStreamExt;

    use super::{MEMORY_BYTES_MAX, PIECE_BYTES, Spool};

    #[tokio::test]
    async fn long_text_comes_back_whole_in_bounded_pieces() {
        let mut spool = Spool::default();
        let line = "größe\n".repeat(1_000);
        let count = 2 * MEMORY_BYTES_MAX / line.len();
        for _ in 0..count {
            spool.push(&line);
        }
        let pieces: Vec<Vec<u8>> = spool.into_pieces().try_collect().await.expect("a temporary file");
        assert!(pieces.iter().all(|piece| piece.len() as u64 <= PIECE_BYTES));
        assert!(pieces.concat() == line.repeat(count).as_bytes());
    }
}
