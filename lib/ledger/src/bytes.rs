//! Canonical bytes: big-endian integers and length-prefixed fields, with exactly one encoding per value.

/// The reason why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end too early.
    #[error("unexpected end of data while reading {0}")]
    Truncated(&'static str),
    /// Bytes are left over.
    #[error("{0} trailing bytes")]
    Trailing(usize),
    /// A field has an invalid value.
    #[error("{field}: {why}")]
    Field {
        /// The field.
        field: &'static str,
        /// The reason.
        why: String,
    },
    /// A verb, outcome, version or feature level beyond those that this build knows.
    #[error("written by a newer version of raftbank: this version does not support {0}")]
    Newer(String),
}

impl DecodeError {
    pub(crate) fn newer(what: &str, value: impl std::fmt::Display) -> Self {
        Self::Newer(format!("{what} {value}"))
    }

    /// The bytes may be valid for a later version, so they are no evidence of corruption.
    pub fn is_newer(&self) -> bool {
        matches!(self, Self::Newer(_))
    }

    #[cold]
    fn too_long(field: &'static str, length: usize, max: usize) -> Self {
        Self::field(field, format!("{length} bytes; at most {max} are allowed"))
    }

    #[cold]
    pub(crate) fn field(field: &'static str, why: impl ToString) -> Self {
        Self::Field { field, why: why.to_string() }
    }
}

/// A cursor over canonical bytes. It borrows, so a forged length prefix allocates nothing.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    #[inline]
    pub fn take(&mut self, count: usize, field: &'static str) -> Result<&'a [u8], DecodeError> {
        match self.0.split_at_checked(count) {
            Some((taken, rest)) => {
                self.0 = rest;
                Ok(taken)
            }
            None => Err(DecodeError::Truncated(field)),
        }
    }

    #[inline]
    pub fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], DecodeError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N, field)?);
        Ok(array)
    }

    #[inline]
    pub fn u8(&mut self, field: &'static str) -> Result<u8, DecodeError> {
        self.array::<1>(field).map(|[byte]| byte)
    }

    #[inline]
    pub fn u16(&mut self, field: &'static str) -> Result<u16, DecodeError> {
        self.array(field).map(u16::from_be_bytes)
    }

    #[inline]
    pub fn u32(&mut self, field: &'static str) -> Result<u32, DecodeError> {
        self.array(field).map(u32::from_be_bytes)
    }

    #[inline]
    pub fn u64(&mut self, field: &'static str) -> Result<u64, DecodeError> {
        self.array(field).map(u64::from_be_bytes)
    }

    /// Text after a one-byte length.
    #[inline]
    pub fn text8(&mut self, field: &'static str) -> Result<&'a str, DecodeError> {
        let length = self.u8(field)?;
        utf8(self.take(usize::from(length), field)?, field)
    }

    /// Bytes after a two-byte length of at most `max`.
    #[inline]
    pub fn bytes16(&mut self, max: usize, field: &'static str) -> Result<&'a [u8], DecodeError> {
        let length = usize::from(self.u16(field)?);
        self.bounded(length, max, field)
    }

    /// Bytes after a four-byte length of at most `max`.
    #[inline]
    pub fn bytes32(&mut self, max: usize, field: &'static str) -> Result<&'a [u8], DecodeError> {
        let length = usize::try_from(self.u32(field)?).unwrap_or(usize::MAX);
        self.bounded(length, max, field)
    }

    #[inline]
    fn bounded(&mut self, length: usize, max: usize, field: &'static str) -> Result<&'a [u8], DecodeError> {
        if length > max {
            return Err(DecodeError::too_long(field, length, max));
        }
        self.take(length, field)
    }

    #[inline]
    pub fn end(self) -> Result<(), DecodeError> {
        if self.0.is_empty() { Ok(()) } else { Err(DecodeError::Trailing(self.0.len())) }
    }
}

#[inline]
pub(crate) fn utf8<'a>(bytes: &'a [u8], field: &'static str) -> Result<&'a str, DecodeError> {
    // Most requests have empty fields, and the call costs more than this test.
    if bytes.is_empty() {
        return Ok("");
    }
    std::str::from_utf8(bytes).map_err(|_| DecodeError::field(field, "not UTF-8"))
}

/// Writes text after a one-byte length. The length was checked when the value was constructed.
#[inline]
pub(crate) fn put_text8(out: &mut Vec<u8>, text: &str) {
    put_bytes8(out, text.as_bytes());
}

#[inline]
pub(crate) fn put_bytes8(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(u8::try_from(bytes.len()).expect("names are bounded"));
    out.extend_from_slice(bytes);
}

#[inline]
pub(crate) fn put_bytes16(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&u16::try_from(bytes.len()).expect("the length was checked on construction").to_be_bytes());
    out.extend_from_slice(bytes);
}

pub(crate) fn put_bytes32(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&u32::try_from(bytes.len()).expect("the length was checked on construction").to_be_bytes());
    out.extend_from_slice(bytes);
}

/// Prefixes the output of `write` with its four-byte length.
#[inline]
pub(crate) fn put_prefixed32(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    write(out);
    let length = u32::try_from(out.len() - start - 4).expect("the length was checked on construction");
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}
