//! Undoes what e-mail and text editors do to a file, before it is parsed.
//!
//! This is safe because the result is still parsed strictly, and every hash and signature is checked against it.

use encoding_rs::UTF_8;

use crate::error::ProofError;

/// The number of bytes to read of a file whose canonical form has at most `bytes_max`. UTF-16, line endings and
/// indentation make it longer. [`normalize`] rejects a file that reaches this limit.
pub const fn read_limit(bytes_max: usize) -> u64 {
    4 * bytes_max as u64 + 1
}

/// The canonical text of a receipt, proof, checkpoint, request, keys file or join file: UTF-8 without a byte order
/// mark, no blanks around a line, no empty lines around the text, and a line feed after each line.
///
/// # Errors
/// The file is too long, or is neither UTF-8 nor UTF-16 with a byte order mark.
pub fn normalize(bytes: &[u8], bytes_max: usize) -> Result<String, ProofError> {
    if bytes.len() as u64 >= read_limit(bytes_max) {
        return Err(ProofError::malformed("the file", format!("it is longer than {bytes_max} bytes")));
    }
    let (text, encoding, has_errors) = UTF_8.decode(bytes);
    if has_errors {
        let why = format!("it is not valid {}; use the original file, or save it as UTF-8", encoding.name());
        return Err(ProofError::malformed("the file", why));
    }
    // A file that was converted to CRLF twice ends its lines with CR CR LF.
    let lines =
        text.trim_start_matches('\u{feff}').split('\n').flat_map(|line| line.trim_end_matches('\r').split('\r'));
    let mut canonical = String::with_capacity(text.len() + 2);
    for line in lines.map(|line| line.trim_matches([' ', '\t', '\u{a0}'])).skip_while(|line| line.is_empty()) {
        canonical.extend([line, "\n"]);
    }
    while canonical.ends_with("\n\n") {
        canonical.pop();
    }
    // A checkpoint without signatures does end with an empty line.
    if canonical.lines().nth_back(2).is_some_and(is_origin) {
        canonical.push('\n');
    }
    Ok(canonical)
}

fn is_origin(line: &str) -> bool {
    line.strip_prefix("raftbank/").is_some_and(|cluster| !cluster.contains('/'))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::normalize;

    const TEXT: &str = "request {\"memo\":\" 5 € für  Tee \"}\n\n— n1 AAAA\n";

    #[test]
    fn encoding_is_that_of_the_byte_order_mark_or_else_utf_8() {
        let marked = format!("\u{feff}{TEXT}");
        let files: [Vec<u8>; 3] = [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for file in files {
            assert_eq!(normalize(&file, 100).unwrap(), TEXT, "{file:?}");
        }
        normalize(b"5 \x80 f\xfcr Tee", 100).unwrap_err();
        normalize(b"\xff\xfea", 100).unwrap_err();
        normalize(b"\xff\xfe\x00\xd8", 100).unwrap_err();
    }

    #[test]
    fn only_line_endings_and_outer_blanks_are_normalized() {
        for end in ["\n", "\r\n", "\r", "\r\r\n", " \t\n", "\n    ", "\u{a0}\r\n"] {
            for file in [TEXT.replace('\n', end), format!("\n{TEXT}\n").replace('\n', end)] {
                assert_eq!(normalize(file.as_bytes(), 100).unwrap(), TEXT, "{file:?}");
            }
        }
        assert_eq!(normalize(TEXT.trim_end().as_bytes(), 100).unwrap(), TEXT);
        assert_eq!(normalize(b" \n", 100).unwrap(), "");
        for kept in ["a\n\n\nb\n", "raftbank/00\n9\nAAAA\n\n"] {
            assert_eq!(normalize(kept.as_bytes(), 100).unwrap(), kept);
        }
    }

    #[test]
    fn file_that_reaches_the_read_limit_is_rejected() {
        assert_eq!(normalize(b"a       ", 2).unwrap(), "a\n");
        normalize(b"a        ", 2).unwrap_err();
    }
}
