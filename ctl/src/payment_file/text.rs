//! Decodes a file into lines of UTF-8, with limits on the file and on each line.

use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Read, Seek, Write};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use tempfile::SpooledTempFile;

use super::{at_line, bad_row};
use crate::failure::Failure;

/// The longest line or row. The cells that are used take less than 1 KiB.
pub const LINE_BYTES_MAX: usize = 64 << 10;
/// The most lines. Each costs time in every pass, and has an id under `--id-prefix` that must be looked up.
const LINES_MAX: u64 = 4_000_000;
/// The most lines without a letter or digit: as many as a spreadsheet has rows.
const EMPTY_LINES_MAX: u64 = 1 << 20;
/// A larger copy moves to an unnamed temporary file.
const MEMORY_BYTES_MAX: usize = 32 << 20;

pub const ENCODING_HINT: &str =
    "save the file as CSV in UTF-8, not as a workbook, or name its encoding: --encoding windows-1252 or utf-16le";

/// A private copy of the file, so that what is executed is what was checked, even from a pipe.
pub struct Text(SpooledTempFile);

pub type Reader<'a> = BufReader<&'a mut SpooledTempFile>;

impl Text {
    /// A byte order mark takes precedence over `encoding`, whose default is UTF-8.
    pub fn load(input: impl Read, bytes_max: u64, encoding: Option<&'static Encoding>) -> Result<Self, Failure> {
        // One extra byte detects a file that is too large.
        let mut input = input.take(bytes_max + 1);
        let decoder = encoding.unwrap_or(UTF_8).new_decoder();
        let decoded = Decoded { input: BufReader::new(&mut input), decoder, is_ended: false, is_malformed: false };
        let copied = Self::copy(Lines::new(BufReader::new(decoded)));
        if input.limit() == 0 {
            return Err(Failure::usage("file_too_large", format!("the file exceeds {bytes_max} bytes; split it")));
        }
        copied
    }

    /// The lines that follow the first `count`.
    pub fn lines_after(&mut self, count: u64) -> Result<Lines<Reader<'_>>, Failure> {
        self.0.rewind().map_err(|error| no_copy(&error))?;
        let mut lines = Lines::new(BufReader::new(&mut self.0));
        while lines.number < count && lines.text()?.is_some() {}
        Ok(lines)
    }

    fn copy(mut lines: Lines<impl BufRead>) -> Result<Self, Failure> {
        let mut out = BufWriter::new(SpooledTempFile::new_in(MEMORY_BYTES_MAX, raftbank_os::file::scratch_dir()));
        let mut empty_lines = 0;
        while let Some(line) = lines.text()? {
            empty_lines += u64::from(!line.bytes().any(|byte| byte.is_ascii_alphanumeric()));
            if empty_lines > EMPTY_LINES_MAX {
                return Err(too_many(EMPTY_LINES_MAX, "empty lines are allowed per file; remove them"));
            }
            if lines.number > LINES_MAX {
                return Err(too_many(LINES_MAX, "lines are allowed per file; split it"));
            }
            out.write_all(line.as_bytes()).map_err(|error| no_copy(&error))?;
        }
        Ok(Self(out.into_inner().map_err(|error| no_copy(error.error()))?))
    }
}

/// Lines that end in LF, CR LF or CR. A lone CR counts too: two rows on one line would get the same `PREFIX:LINE`.
pub struct Lines<R> {
    input: R,
    /// The number of the last line read, from 1.
    pub number: u64,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R) -> Self {
        Self { input, number: 0 }
    }

    /// The next line with its line end.
    pub fn text(&mut self) -> Result<Option<String>, Failure> {
        let mut line = Vec::new();
        let number = self.number + 1;
        while line.last() != Some(&b'\n') {
            let buffer = match self.input.fill_buf() {
                Ok(buffer) => buffer,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    return Err(at_line(number, bad_row(error.to_string(), ENCODING_HINT)));
                }
                Err(error) => return Err(Failure::usage("unreadable", format!("cannot read the file: {error}"))),
            };
            if buffer.is_empty() || (line.last() == Some(&b'\r') && buffer[0] != b'\n') {
                break;
            }
            let end = buffer.iter().position(|byte| matches!(byte, b'\r' | b'\n')).map_or(buffer.len(), |at| at + 1);
            line.extend_from_slice(&buffer[..end]);
            self.input.consume(end);
            if line.len() > LINE_BYTES_MAX {
                let message = format!("the line exceeds {LINE_BYTES_MAX} bytes");
                return Err(at_line(number, Failure::usage("bad_row", message)));
            }
        }
        self.number += u64::from(!line.is_empty());
        let line = String::from_utf8(line).map_err(|error| Failure::internal(error.to_string()))?;
        Ok((!line.is_empty()).then_some(line))
    }
}

/// Streams the input through the decoder, because a file may be larger than the memory that it is allowed.
struct Decoded<R> {
    input: R,
    decoder: Decoder,
    is_ended: bool,
    /// Reported only after the text before it, so that the error gets the right line.
    is_malformed: bool,
}

impl<R: BufRead> Read for Decoded<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while !self.is_ended && !self.is_malformed {
            let bytes = self.input.fill_buf()?;
            self.is_ended = bytes.is_empty();
            let (result, read, written) = self.decoder.decode_to_utf8_without_replacement(bytes, out, self.is_ended);
            self.input.consume(read);
            self.is_malformed = matches!(result, DecoderResult::Malformed(..));
            if written > 0 {
                return Ok(written);
            }
        }
        let message = format!("it is not valid {}", self.decoder.encoding().name());
        if self.is_malformed { Err(io::Error::new(ErrorKind::InvalidData, message)) } else { Ok(0) }
    }
}

pub fn too_many(limit: u64, what: &str) -> Failure {
    Failure::usage("too_many_rows", format!("at most {limit} {what} (nothing was executed)"))
}

fn no_copy(error: &io::Error) -> Failure {
    Failure::internal(format!("a large file needs a temporary copy, which failed: {error}"))
        .hint("set TMPDIR to a writable directory with free space")
}
