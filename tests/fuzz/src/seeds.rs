//! Writes seed corpora into the directory named on the command line. The other targets need no seeds.

// The instrumented crates call into libFuzzer, so this program must link it too.
extern crate libfuzzer_sys;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, Genesis, Hash, LEVEL_MAX, Members};
use raftbank_proofs::{Export, Join, KeyKind, SignerKey};

fn main() -> io::Result<()> {
    let corpora = std::env::args().nth(1).expect("usage: seeds DIRECTORY");
    let add = |target: &str, seeds: BTreeSet<Vec<u8>>| {
        let dir = Path::new(&corpora).join(target);
        std::fs::create_dir_all(&dir)?;
        (0..).zip(seeds).try_for_each(|(number, seed)| std::fs::write(dir.join(format!("seed-{number}")), seed))
    };
    let mut proofs = files("tests/vectors")?;
    let blocks: Vec<Block> = proofs.iter().flat_map(|file| Export::new(&file[..]).map_while(Result::ok)).collect();
    let entries = blocks.iter().flat_map(|block| &block.entries);
    let ledger = entries.flat_map(|entry| [entry.encode(), entry.request.encode()]);
    add("ledger", ledger.chain(blocks.iter().map(Block::encode)).collect())?;
    let format3 = std::fs::read(repository("tests/releases/0.2.0-early/export.jsonl"))?;
    let lines = proofs.iter().chain([&format3]).flat_map(|file| file.split(|byte| *byte == b'\n'));
    let lines = lines.filter(|line| line.starts_with(b"{\"cluster_id\"") && line.len() < 8_192);
    add("export_line", lines.map(|line| [&[0, 0], line].concat()).collect())?;
    add("backup_manifest", [manifest().into()].into())?;
    proofs.extend(blocks.into_iter().find_map(join).map(|join| join.to_string().into()));
    proofs.extend(SignerKey::new("n1", KeyKind::Node, &[7; 32]).map(|key| key.secret().into()));
    add("proofs", proofs)?;
    let payment_files: [&[u8]; 4] = [
        b"\0a,b,12.50,1,\"rent, \"\"May\"\"\nJune\",2024-11-30\na,b,3,2\n",
        b"\0sep=;\r\nWages\r\nFrom;To;Amount;Currency;Date;Dept\r\na;b;1.234,50;EUR;30.11.2024;caf\xc3\xa9\r\n",
        b"\0a\tb\t$1,234.50\t\t\tNov 30, 2024 1:05 PM\n",
        b"\0\xff\xfea\0,\0b\0,\x001\0",
    ];
    add("batch_csv", payment_files.map(Vec::from).into())?;
    add("config", files("etc")?)?;
    add("stored", raftbank_store::fuzzing::seeds().into())?;
    add("wire", raftbank_wire::fuzzing::handshakes().into())?;
    // Advance time until there is a leader.
    add("node_step", (0..16).map(|setup| vec![setup, 0, 0, 63]).collect())
}

/// The contents of all files in a directory of the repository.
fn files(dir: &str) -> io::Result<BTreeSet<Vec<u8>>> {
    std::fs::read_dir(repository(dir))?.map(|file| std::fs::read(file?.path())).collect()
}

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

/// A manifest of empty files, without its checksum line.
fn manifest() -> String {
    let zero = Hash::ZERO;
    let empty = Hash::of(&[]);
    let files = ["keys.txt", "checkpoint.txt", "000000000000-000000000001.blocks.gz"]
        .map(|name| format!("[[files]]\nname = \"{name}\"\nbytes = 0\nsha256 = \"{empty}\"\n"));
    format!(
        "# raftbank backup v1\ncluster = \"{zero}\"\nprevious = \"{zero}\"\ncreated_ms = 1\nlocal = false\nheight = 1\n\
         head = \"{zero}\"\n{}",
        files.concat()
    )
}

/// The join file of an initial member, if this is block 0.
fn join(genesis: Block) -> Option<Join> {
    let members = Members::founders(&Genesis::from_block(&genesis).ok()?.members);
    let (number, node) = members.iter().next().map(|(number, member)| (number, member.name.clone()))?;
    let relays = vec!["relay:7400".into()];
    Some(Join { node, number, relays, secret: "secret".into(), members, genesis, level: LEVEL_MAX })
}
