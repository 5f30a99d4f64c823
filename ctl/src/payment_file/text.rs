//! Decodes a file into lines of UTF-8, with limits on the file and on each line.

use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Read, Seek, Write};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use tempfile::SpooledTempFile;

use super::at_line;
use crate::failure::Failure;

/// The longest line or row. The cells that are used take less than 1 KiB.
pub const LINE_BYTES_MAX: usize = 64 << 10;
/// The most lines. Each costs time in every pass, and has an id under `--id-prefix` that must be looked up.
const LINES_MAX: u64 = 4_000_000;
/// The most lines without a letter or digit: as many as a spreadsheet has rows.
const EMPTY_LINES_MAX: u64 = 1 << 20;
/// A larger copy moves to an unnamed temporary file.
const MEMORY_BYTES_MAX: usize = 32 << 20;

const ENCODING_HINT: &str = "save the file as UTF-8, or name its encoding: --encoding windows-1252 (for example)";

/// A private copy of the file, so that what is executed is what was checked, even from a pipe.
pub struct Text(SpooledTempFile);

pub type Reader<'a> = BufReader<&'a mut SpooledTempFile>;

impl Text {
    pub fn load(
        input: impl Read,
        bytes_max: u64,
        encoding: Option<&'static Encoding>,
        warnings: &mut Vec<String>,
    ) -> Result<Self, Failure> {
        // One extra byte detects a file that is too large.
        let mut input = input.take(bytes_max + 1);
        let mut head = Vec::new();
        input.by_ref().take(4).read_to_end(&mut head).map_err(|error| unreadable(&error))?;
        let declared = declared(&head)?.or(encoding);
        let whole = BufReader::new(head.as_slice().chain(&mut input));
        let copied = match declared {
            Some(encoding) => copy(decoded(whole, encoding)),
            None => copy(whole),
        };
        if input.limit() == 0 {
            return Err(Failure::usage("file_too_large", format!("the file exceeds {bytes_max} bytes; split it")));
        }
        let (mut text, clues) = copied?;
        let Some(line) = clues.not_utf8 else { return Ok(text) };
        let failure = match (clues.utf8, clues.not_western) {
            (Some(other), _) => at_line(line, bad_text(format!("it is not UTF-8, but line {other} is"))),
            (None, Some(line)) => at_line(line, bad_text("it is neither UTF-8 nor Windows-1252".to_owned())),
            (None, None) => {
                warnings.push(format!("line {line} is not UTF-8: reading the file as Windows-1252 (see --encoding)"));
                return Ok(copy(decoded(text.reader()?, WINDOWS_1252))?.0);
            }
        };
        Err(failure)
    }

    /// The lines that follow the first `count`.
    pub fn lines_after(&mut self, count: u64) -> Result<Lines<Reader<'_>>, Failure> {
        let mut lines = Lines::new(self.reader()?);
        while lines.number < count && lines.bytes()?.is_some() {}
        Ok(lines)
    }

    fn reader(&mut self) -> Result<Reader<'_>, Failure> {
        self.0.rewind().map_err(|error| no_copy(&error))?;
        Ok(BufReader::new(&mut self.0))
    }
}

/// Detects the encoding from the first four bytes.
fn declared(head: &[u8]) -> Result<Option<&'static Encoding>, Failure> {
    let refuse = |what: &str| {
        let message = format!("the file is {what} (nothing was executed)");
        Err(Failure::usage("bad_row", message).hint("save it as CSV in UTF-8"))
    };
    match head {
        b"PK\x03\x04" | b"\xd0\xcf\x11\xe0" => refuse("a workbook or an archive, not CSV"),
        b"\xff\xfe\0\0" | b"\0\0\xfe\xff" => refuse("UTF-32"),
        [1..=0x7f, 0, 1..=0x7f, 0] => Ok(Some(UTF_16LE)),
        [0, 1..=0x7f, 0, 1..=0x7f] => Ok(Some(UTF_16BE)),
        _ => Ok(Encoding::for_bom(head).map(|(encoding, _)| encoding)),
    }
}

/// The first line of each kind. ASCII lines fit every encoding.
#[derive(Default)]
struct EncodingClues {
    utf8: Option<u64>,
    not_utf8: Option<u64>,
    not_western: Option<u64>,
}

fn copy(input: impl BufRead) -> Result<(Text, EncodingClues), Failure> {
    let mut out = BufWriter::new(SpooledTempFile::new_in(MEMORY_BYTES_MAX, raftbank_os::file::scratch_dir()));
    let mut lines = Lines::new(input);
    let mut clues = EncodingClues::default();
    let mut empty_lines = 0;
    while let Some(line) = lines.bytes()? {
        empty_lines += u64::from(!line.iter().any(u8::is_ascii_alphanumeric));
        if empty_lines > EMPTY_LINES_MAX {
            return Err(too_many(EMPTY_LINES_MAX, "empty lines are allowed per file; remove them"));
        }
        if lines.number > LINES_MAX {
            return Err(too_many(LINES_MAX, "lines are allowed per file; split it"));
        }
        if std::str::from_utf8(&line).is_err() {
            clues.not_utf8.get_or_insert(lines.number);
            // Any bytes decode as Windows-1252. But five of them are unassigned, and Western languages have no words
            // made of accented letters only, as Cyrillic or Chinese text would appear to be.
            let unassigned = line.iter().any(|byte| [0x81, 0x8d, 0x8f, 0x90, 0x9d].contains(byte));
            if unassigned || line.split(|byte| byte.is_ascii() || *byte == 0xa0).any(|run| run.len() >= 4) {
                clues.not_western.get_or_insert(lines.number);
            }
        } else if !line.is_ascii() {
            clues.utf8.get_or_insert(lines.number);
        }
        out.write_all(&line).map_err(|error| no_copy(&error))?;
    }
    Ok((Text(out.into_inner().map_err(|error| no_copy(error.error()))?), clues))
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
        let text = self.bytes()?.map(String::from_utf8).transpose();
        text.map_err(|_| at_line(self.number, bad_text(format!("it is not valid {}", UTF_8.name()))))
    }

    fn bytes(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        let mut line = Vec::new();
        let number = self.number + 1;
        while line.last() != Some(&b'\n') {
            let buffer = match self.input.fill_buf() {
                Ok(buffer) => buffer,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    return Err(at_line(number, bad_text(error.to_string())));
                }
                Err(error) => return Err(unreadable(&error)),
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
        Ok((!line.is_empty()).then_some(line))
    }
}

/// The input as UTF-8, without its byte order mark.
fn decoded(input: impl BufRead, encoding: &'static Encoding) -> impl BufRead {
    BufReader::new(DecodedText {
        input,
        decoder: encoding.new_decoder_with_bom_removal(),
        ended: false,
        malformed: false,
    })
}

struct DecodedText<R> {
    input: R,
    decoder: Decoder,
    ended: bool,
    /// Reported only after the text before it, so that the error gets the right line.
    malformed: bool,
}

impl<R: BufRead> Read for DecodedText<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while !self.ended && !self.malformed {
            let bytes = self.input.fill_buf()?;
            self.ended = bytes.is_empty();
            let (result, read, written) = self.decoder.decode_to_utf8_without_replacement(bytes, out, self.ended);
            self.input.consume(read);
            self.malformed = matches!(result, DecoderResult::Malformed(..));
            if written > 0 {
                return Ok(written);
            }
        }
        if self.malformed {
            let message = format!("it is not valid {}", self.decoder.encoding().name());
            return Err(io::Error::new(ErrorKind::InvalidData, message));
        }
        Ok(0)
    }
}

fn too_many(limit: u64, what: &str) -> Failure {
    Failure::usage("too_many_rows", format!("at most {limit} {what} (nothing was executed)"))
}

fn bad_text(message: String) -> Failure {
    Failure::usage("bad_row", message).hint(ENCODING_HINT)
}

fn unreadable(error: &io::Error) -> Failure {
    Failure::usage("unreadable", format!("cannot read the file: {error}"))
}

fn no_copy(error: &io::Error) -> Failure {
    Failure::internal(format!("a large file needs a temporary copy, which failed: {error}"))
        .hint("set TMPDIR to a writable directory with free space")
}
