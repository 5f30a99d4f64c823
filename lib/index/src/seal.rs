//! The file `seal`, which declares a directory complete and immutable. Index segments and sealed log ranges have one.
//!
//! It is text: `raftbank seal 1`, a line of the owner's fields, a line `LENGTH CRC32 PATH` for each file, and the CRC-32
//! of all that.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Component, Path, PathBuf};

use raftbank_os::file::sync_dir;

use crate::Error;

/// The file's name.
pub const NAME: &str = "seal";
const FIRST_LINE: &str = "raftbank seal 1";
const BUFFER_BYTES: usize = 256 << 10;

/// A sealed directory.
#[derive(Clone, Debug)]
pub struct Seal {
    /// The directory.
    pub dir: PathBuf,
    /// The owner's description of its contents.
    pub fields: Vec<u64>,
    files: Vec<(String, u64, u32)>,
}

impl Seal {
    /// Syncs and checksums every file, and then writes the seal. The caller syncs the parent directory. `meter`
    /// receives the bytes read.
    ///
    /// # Errors
    /// `Io`.
    pub fn write(dir: &Path, fields: Vec<u64>, meter: &mut dyn FnMut(u64)) -> Result<Self, Error> {
        let mut files = Vec::new();
        sync_and_sum(dir, "", &mut files, meter).map_err(Error::io("sealing", dir))?;
        let seal = Self { dir: dir.to_owned(), fields, files };
        let written = File::create(dir.join(NAME)).and_then(|mut file| {
            file.write_all(seal.text().as_bytes())?;
            file.sync_all()
        });
        written.and_then(|()| sync_dir(dir)).map_err(Error::io("sealing", dir))?;
        Ok(seal)
    }

    /// Stands in for a seal that cannot be read. It lists no files.
    pub fn lost(dir: PathBuf, fields: Vec<u64>) -> Self {
        Self { dir, fields, files: Vec::new() }
    }

    /// The contents of the file.
    pub fn text(&self) -> String {
        let mut text =
            format!("{FIRST_LINE}\n{}\n", self.fields.iter().map(u64::to_string).collect::<Vec<_>>().join(" "));
        for (name, length, crc) in &self.files {
            let _ = writeln!(text, "{length} {crc:08x} {name}");
        }
        let _ = writeln!(text, "{:08x}", crc32fast::hash(text.as_bytes()));
        text
    }

    /// This seal with the file `new` in place of `old`. It is not written.
    #[must_use]
    pub fn replacing(&self, old: &str, new: &str, length: u64, crc: u32) -> Self {
        let others = self.files.iter().filter(|(name, ..)| name != old).cloned();
        Self { files: others.chain([(new.to_owned(), length, crc)]).collect(), ..self.clone() }
    }

    /// Reads the seal, and checks that each file exists and has its length.
    ///
    /// # Errors
    /// `Corrupt` if the seal or a file is missing or wrong; `Io`.
    pub fn read(dir: &Path) -> Result<Self, Error> {
        let path = dir.join(NAME);
        let bytes = fs::read(&path).map_err(|error| unreadable(if dir.exists() { &path } else { dir }, error))?;
        let seal =
            parse(dir, &bytes).ok_or_else(|| Error::Corrupt(format!("{} fails its checksum", path.display())))?;
        for (name, length, _) in &seal.files {
            let path = dir.join(name);
            let found = fs::metadata(&path).map_err(|error| unreadable(&path, error))?.len();
            if found != *length {
                return Err(Error::Corrupt(format!("{} has {found} bytes instead of {length}", path.display())));
            }
        }
        Ok(seal)
    }

    /// The size of all files.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|(_, length, _)| length).sum()
    }

    /// The paths of the files, relative to the directory, with their lengths.
    pub fn files(&self) -> impl Iterator<Item = (&str, u64)> {
        self.files.iter().map(|(name, length, _)| (name.as_str(), *length))
    }

    /// Checks that `crc` is the checksum of a file.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn expect(&self, name: &str, crc: u32) -> Result<(), Error> {
        if self.files.iter().any(|(other, _, expected)| other == name && *expected == crc) {
            return Ok(());
        }
        Err(Error::Corrupt(format!("{} fails its checksum", self.dir.join(name).display())))
    }

    /// Reads one file and compares its checksum. `pace` receives the bytes read, and returns false to abort.
    ///
    /// # Errors
    /// `Corrupt`, `Io`.
    pub fn check(&self, name: &str, pace: &mut dyn FnMut(u64) -> bool) -> Result<bool, Error> {
        let path = self.dir.join(name);
        let crc = File::open(&path).and_then(|file| checksum(&file, pace)).map_err(|error| unreadable(&path, error))?;
        crc.map_or(Ok(false), |crc| self.expect(name, crc).map(|()| true))
    }

    /// [`Seal::check`] of every file, from the disk and not from the page cache.
    ///
    /// # Errors
    /// `Corrupt`, `Io`.
    pub fn scrub(&self, pace: &mut dyn FnMut(u64) -> bool) -> Result<bool, Error> {
        for (name, _) in self.files() {
            if let Ok(file) = File::open(self.dir.join(name)) {
                // Advice only: without it the check still finds what the cache holds.
                let _ = rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed);
            }
            if !self.check(name, pace)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Converts an error of reading a file that must exist.
pub fn unreadable(path: &Path, error: io::Error) -> Error {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::IsADirectory => {
            Error::Corrupt(format!("{} is missing", path.display()))
        }
        _ => Error::io("reading", path)(error),
    }
}

fn parse(dir: &Path, bytes: &[u8]) -> Option<Seal> {
    let text = std::str::from_utf8(bytes).ok()?;
    let (body, crc) = text.split_at_checked(text.len().checked_sub(9)?)?;
    let mut lines = body.lines();
    if crc != format!("{:08x}\n", crc32fast::hash(body.as_bytes())) || lines.next()? != FIRST_LINE {
        return None;
    }
    let fields = lines.next()?.split(' ').map(|field| field.parse().ok()).collect::<Option<_>>()?;
    let file = |line: &str| {
        let (length, rest) = line.split_once(' ')?;
        let (crc, name) = rest.split_once(' ')?;
        // The seal may come from another machine, and its names are joined to paths.
        Path::new(name).components().all(|part| matches!(part, Component::Normal(_))).then_some(())?;
        Some((name.to_owned(), length.parse().ok()?, u32::from_str_radix(crc, 16).ok()?))
    };
    Some(Seal { dir: dir.to_owned(), fields, files: lines.map(file).collect::<Option<_>>()? })
}

fn sync_and_sum(
    dir: &Path,
    prefix: &str,
    files: &mut Vec<(String, u64, u32)>,
    meter: &mut dyn FnMut(u64),
) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            sync_and_sum(&entry.path(), &format!("{name}/"), files, meter)?;
        } else if name != NAME {
            let file = File::open(entry.path())?;
            file.sync_all()?;
            let crc = checksum(&file, &mut |bytes| {
                meter(bytes);
                true
            })?;
            files.push((name, file.metadata()?.len(), crc.unwrap_or_default()));
        }
    }
    sync_dir(dir)
}

/// Whether a file ends with the CRC-32 of the rest. `None` if `pace` aborted.
pub(crate) fn ends_with_checksum(path: &Path, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<Option<bool>> {
    let mut file = File::open(path)?;
    let (Some(length), mut stored) = (file.metadata()?.len().checked_sub(4), [0; 4]) else { return Ok(Some(false)) };
    let Some(crc) = checksum((&file).take(length), pace)? else { return Ok(None) };
    file.read_exact(&mut stored).map(|()| Some(stored == crc.to_be_bytes()))
}

/// The CRC-32 of all that is left to read. `None` if `pace` aborted.
///
/// # Errors
/// Those of reading.
pub fn checksum(mut file: impl Read, pace: &mut dyn FnMut(u64) -> bool) -> io::Result<Option<u32>> {
    let mut hasher = crc32fast::Hasher::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok(Some(hasher.finalize())),
            Ok(count) if pace(count as u64) => hasher.update(&buffer[..count]),
            Ok(_) => return Ok(None),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}
