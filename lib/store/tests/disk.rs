//! Models what a kill or a power cut would leave of a real directory.

use crate::sparse;
use std::{
    collections::HashMap,
    ffi::OsString,
    fs::{self, File},
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    sync::Arc,
};

#[derive(Clone, Copy, Debug)]
pub enum Crash {
    Kill,
    /// A power cut that loses every unsynced byte, but no name.
    DataLost,
    /// A power cut that also undoes every unsynced change to a directory.
    NamesLost,
}

const PAGE_BYTES: usize = 4096;

/// A file without its pages of zeros: sled's are 16 MiB long and almost empty.
#[derive(Default)]
struct Contents {
    length: u64,
    pages: Vec<(u64, Vec<u8>)>,
}

/// Directories (`None`) and files, parents first.
pub struct Image(Vec<(PathBuf, Option<Arc<Contents>>)>);

impl Image {
    pub fn restore(&self, dir: &Path) {
        for (path, bytes) in &self.0 {
            match bytes {
                Some(contents) => {
                    let file = File::create(dir.join(path)).unwrap();
                    file.set_len(contents.length).unwrap();
                    for (offset, page) in &contents.pages {
                        file.write_all_at(page, *offset).unwrap();
                    }
                }
                None => fs::create_dir(dir.join(path)).unwrap(),
            }
        }
    }
}

/// Kept open, so that its inode number is not reused.
#[derive(Clone)]
struct Inode {
    file: Arc<File>,
    inode: u64,
    is_dir: bool,
}

impl Inode {
    fn open(path: &Path) -> Option<Self> {
        let file = File::open(path).ok()?;
        let metadata = file.metadata().unwrap();
        Some(Self { file: Arc::new(file), inode: metadata.ino(), is_dir: metadata.is_dir() })
    }

    fn bytes(&self) -> Arc<Contents> {
        let mut pages = Vec::new();
        for (start, bytes) in sparse::extents(&self.file) {
            let all = (start..).step_by(PAGE_BYTES).zip(bytes.chunks(PAGE_BYTES));
            pages.extend(
                all.filter(|(_, page)| **page != [0; PAGE_BYTES]).map(|(offset, page)| (offset, page.to_vec())),
            );
        }
        Arc::new(Contents { length: self.file.metadata().unwrap().len(), pages })
    }
}

fn list(dir: &Path) -> Vec<(OsString, Inode)> {
    let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
    entries.filter_map(|entry| Some((entry.file_name(), Inode::open(&entry.path())?))).collect()
}

/// The contents of each file and directory as of its last sync, by inode.
pub struct Disk {
    root: PathBuf,
    files: HashMap<u64, (Inode, Arc<Contents>)>,
    dirs: HashMap<u64, (Inode, Vec<(OsString, Inode)>)>,
}

impl Disk {
    /// Treats the current contents of `root` as synced.
    pub fn new(root: &Path) -> Self {
        let mut disk = Self { root: root.to_owned(), files: HashMap::new(), dirs: HashMap::new() };
        disk.sync(Path::new(""));
        for (path, _) in &disk.image(Crash::Kill).0 {
            disk.sync(path);
        }
        disk
    }

    pub fn sync(&mut self, path: &Path) {
        let path = self.root.join(path);
        let Some(node) = Inode::open(&path) else { return };
        if !node.is_dir {
            let bytes = node.bytes();
            self.files.insert(node.inode, (node, bytes));
            return;
        }
        // A rename is atomic, also between two directories.
        let entries = list(&path);
        for (_, others) in self.dirs.values_mut() {
            others.retain(|(_, other)| entries.iter().all(|(_, entry)| entry.inode != other.inode));
        }
        self.dirs.insert(node.inode, (node, entries));
    }

    pub fn image(&self, crash: Crash) -> Image {
        let mut image = Vec::new();
        let mut dirs = vec![(PathBuf::new(), Inode::open(&self.root).unwrap())];
        while let Some((dir, node)) = dirs.pop() {
            let entries = match crash {
                Crash::NamesLost => self.dirs.get(&node.inode).map(|(_, entries)| entries.clone()).unwrap_or_default(),
                Crash::Kill | Crash::DataLost => list(&self.root.join(&dir)),
            };
            for (name, node) in entries {
                let bytes = (!node.is_dir).then(|| match crash {
                    Crash::Kill => node.bytes(),
                    _ => self.files.get(&node.inode).map(|(_, bytes)| Arc::clone(bytes)).unwrap_or_default(),
                });
                image.push((dir.join(&name), bytes));
                dirs.extend(node.is_dir.then(|| (dir.join(name), node)));
            }
        }
        Image(image)
    }
}
