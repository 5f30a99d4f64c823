//! The genesis file, which defines the initial members and block 0.

use std::collections::BTreeMap;
use std::path::Path;

use raftbank_ledger::{
    Block, Day, Genesis, GenesisError, GenesisInfo, Hash, LEVEL_MAX, MemberKey, MemberNumber, NodeName, Private,
};
use raftbank_os::file::read_text;
use raftbank_service::Failure;

use crate::failure::invalid;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Block 0, and the parameters that the daemon needs from it.
#[derive(Clone, Debug)]
pub struct GenesisBlock {
    /// Block 0.
    pub block: Block,
    /// The hash of block 0.
    pub cluster_id: Hash,
    /// The cluster's name.
    pub name: String,
    /// The initial members.
    pub members: BTreeMap<NodeName, MemberKey>,
    /// Leading zero bits of each block's hash.
    pub difficulty: u8,
}

#[derive(serde::Deserialize)]
struct LevelOnly {
    level: u32,
}

/// Format 3 listed the members by name, without keys.
#[derive(serde::Deserialize)]
struct NamesOnly {
    members: Vec<String>,
}

const FORMAT_3: &str = "lists its members without keys, as in format 3. To keep that ledger, run \
    `raftbankd --migrate OLD_DATA_DIR --config FILE` on one member only; all others join that one with \
    `raftbankd --init --join FILE` (see guide/migration.md). For a new cluster, replace the list with \
    a [members] table of the lines that `raftbankd --key` prints on each node";

impl GenesisBlock {
    /// Reads and validates a genesis file.
    pub fn load(path: &Path) -> Result<Self, Failure> {
        let fail = |what: String| Failure::Usage(format!("genesis file {}: {what}", path.display()));
        let text = read_text(path, FILE_BYTES_MAX)
            .map_err(|error| Failure::unreadable(path, error, fail))?
            .ok_or_else(|| fail(format!("is longer than {FILE_BYTES_MAX} bytes")))?;
        Self::parse(path, &text)
    }

    /// Like [`GenesisBlock::load`], but with the file's contents in `text`.
    pub fn parse(path: &Path, text: &str) -> Result<Self, Failure> {
        // The parser quotes an unknown key or a bad name in full, so bound the message.
        let fail = |what: String| {
            Failure::Usage(format!("genesis file {}: {}", path.display(), raftbank_codec::excerpt(&what, 600)))
        };
        // First, because a later level may bring keys that are unknown here.
        if let Some(level) =
            toml::from_str::<LevelOnly>(text).ok().map(|file| file.level).filter(|level| *level > LEVEL_MAX)
        {
            return Err(fail(GenesisError::LevelNewer(level).to_string()));
        }
        let genesis: Genesis = toml::from_str(text).map_err(|error| match toml::from_str::<NamesOnly>(text) {
            Ok(file) if !file.members.is_empty() => fail(FORMAT_3.to_owned()),
            _ => fail(format!("is not valid: {}", describe_error(text, &error))),
        })?;
        if let Some(Err(why)) = genesis.time_zone.as_deref().map(raftbank_os::zone::checked_name) {
            return Err(fail(format!("is not valid: time_zone: {why}")));
        }
        let block = genesis.block().map_err(|error| fail(format!("is not valid: {}", Private(error))))?;
        Self::of_block(block)
    }

    /// Reads the parameters from block 0.
    pub fn of_block(block: Block) -> Result<Self, Failure> {
        let info = Genesis::from_block(&block);
        let GenesisInfo { name, members, difficulty, .. } =
            info.map_err(|violation| invalid(&violation, violation.to_string()))?;
        Ok(Self { cluster_id: block.hash(), block, name, members, difficulty })
    }

    /// Objects to a genesis time in the future. Ledger time never goes back, so every payment would get that date.
    pub fn check_time(&self, path: &Path) -> Result<(), String> {
        let time_ms = self.block.header.time_ms;
        let now_ms = raftbank_os::time::now_ms();
        if time_ms <= now_ms + raftbank_node::FAR_AHEAD_MS {
            return Ok(());
        }
        Err(format!(
            "genesis file {}: time_ms = {time_ms} is in the future ({}), so payments would get future dates. \
             This machine's clock says {now_ms} ({}): correct the clock or, for a new ledger, time_ms on every member",
            path.display(),
            Day::of(time_ms),
            Day::of(now_ms)
        ))
    }

    /// Returns the number and key of an initial member.
    pub fn founder(&self, id: &NodeName) -> Result<(MemberNumber, &MemberKey), Failure> {
        let found = (1..).zip(&self.members).find(|(_, (name, _))| *name == id);
        found.map(|(number, (_, key))| (number, key)).ok_or_else(|| {
            let members = self.names();
            Failure::Usage(format!(
                "node.id = \"{id}\" is not an initial member of this cluster: the genesis file lists {members}. To \
                 add it, run `bankctl cluster add` on an existing member"
            ))
        })
    }

    /// Returns the names of the initial members, separated by commas.
    pub fn names(&self) -> String {
        self.members.keys().map(NodeName::as_str).collect::<Vec<_>>().join(", ")
    }
}

/// The keys that an error may quote. Their values are confidential.
const KEYS: [&str; 17] = [
    "name",
    "salt",
    "members",
    "difficulty",
    "engine",
    "level",
    "time_ms",
    "time_zone",
    "assets",
    "asset",
    "overdraft",
    "accounts",
    "balance",
    "transfers",
    "from",
    "to",
    "amount",
];

/// Describes a parse error without quoting the file, which holds the salt and balances.
fn describe_error(text: &str, error: &toml::de::Error) -> String {
    let what = without_values(error.message());
    let Some(before) = error.span().and_then(|span| text.get(..span.start)) else { return what };
    let number = before.matches('\n').count() + 1;
    let line = text.lines().nth(number - 1).unwrap_or_default();
    let key = line.split('=').next().map(str::trim).filter(|key| KEYS.contains(key));
    match key {
        Some(key) => format!("line {number}, {key}: {what}"),
        None => format!("line {number}: {what}"),
    }
}

/// Puts a parser message on one line, and removes the value that serde quotes, as in "invalid type: floating point
/// `1.5`, expected u64".
fn without_values(message: &str) -> String {
    let message = message.split_whitespace().collect::<Vec<_>>().join(" ");
    let Some((kind, rest)) = message.split_once(": ").filter(|(kind, _)| kind.starts_with("invalid ")) else {
        return message;
    };
    // Search from the end, because the value may contain these words.
    let expected = rest.rfind(", expected ").map_or("", |at| &rest[at..]);
    let unexpected = rest.split(['`', '"']).next().unwrap_or_default();
    // Without a quote there is no value: "invalid type: map, expected a sequence".
    if unexpected.len() == rest.len() { message } else { format!("{kind}: {}{expected}", unexpected.trim_end()) }
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::{MemberKey, NodeName, without_private};

    use super::GenesisBlock;

    const GOOD: &str = r#"
name = "test"
salt = "a salt"
difficulty = 8
time_ms = 1700000000000
[members]
n1 = "0101010101010101010101010101010101010101010101010101010101010101"
n2 = "0202020202020202020202020202020202020202020202020202020202020202"
n3 = "0303030303030303030303030303030303030303030303030303030303030303"
[[accounts]]
name = "alice"
balance = 100
"#;

    fn load(text: &str) -> Result<GenesisBlock, String> {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let path = dir.path().join("genesis.toml");
        std::fs::write(&path, text).expect("written");
        GenesisBlock::load(&path).map_err(|failure| {
            assert_eq!(failure.exit_code(), 2);
            failure.to_string()
        })
    }

    #[test]
    fn finds_the_number_and_key_of_an_initial_member() {
        let genesis = load(GOOD).expect("valid");
        let founder = |name| genesis.founder(&NodeName::parse(name).expect("valid"));
        assert_eq!(founder("n3").expect("a member"), (3, &MemberKey([3; 32])));
        let failure = founder("n4").expect_err("no member");
        assert_eq!(failure.exit_code(), 2);
        assert!(failure.to_string().contains("n1, n2, n3"), "{failure}");
    }

    #[test]
    fn invalid_genesis_errors_name_the_file_and_the_key() {
        for (text, word) in [
            (GOOD.replace("salt =", "sallt ="), "sallt"),
            (GOOD.replace("balance = 100", "balance = 1.5"), "balance"),
            (GOOD.replace("balance = 100", "balance = -5"), "balance"),
            (GOOD.replace("difficulty = 8", "difficulty = 25"), "difficulty"),
            (GOOD.replace("0303", "0101"), "n3"),
            (GOOD.replace("difficulty = 8", "level = 0"), "level 0"),
            (GOOD.replace("difficulty = 8", "level = 99\nnovelty = 1"), "written by a newer version"),
            (GOOD.replace("difficulty = 8", "level = 5\ntime_zone = 'Europe/Berln'"), "Europe/Berln"),
            (GOOD.replace("difficulty = 8", "time_zone = 'Europe/Berlin'"), "needs level = 5"),
            ("name =".to_owned(), "genesis.toml"),
        ] {
            let message = load(&text).expect_err("must be refused");
            assert!(message.contains(word), "{word:?} missing in {message:?}");
            assert!(message.contains("genesis.toml"), "{word:?} missing in {message:?}");
            assert!(!message.contains('\n'), "{message:?}");
        }
    }

    #[test]
    fn errors_quote_no_values() {
        for (text, words) in [
            (GOOD.replace("\"a salt\"", "\"s4lt"), ["line 3", "salt"]),
            (GOOD.replace("\"a salt\"", "s4lt"), ["line 3", "salt"]),
            (GOOD.replace("\"a salt\"", "31337"), ["line 3", "salt"]),
            (GOOD.replace("\"a salt\"", "\"s4lt\" \"s4lt\""), ["line 3", "salt"]),
            (GOOD.replace("= 100", "= 31337.5"), ["line 12", "balance"]),
            (GOOD.replace("= 1700000000000", "= \"31337, expected 31337\""), ["line 5, time_ms", "expected"]),
            (GOOD.replace("= 100", "= \"31337 EUR\""), ["balance of alice", "not an amount"]),
            (GOOD.replace("= 100", "= -31337"), ["line 12", "balance"]),
            (GOOD.replace("balance = 100", "overdraft = -31337"), ["line 12", "overdraft"]),
            (GOOD.replace("\"alice\"", "7331.5"), ["line 11", "name"]),
        ] {
            let message = load(&text).expect_err("must be refused");
            assert!(words.iter().all(|word| message.contains(word)), "{words:?} missing in {message:?}");
            // Confidential parts are marked, and removed wherever others can read the message.
            let message = without_private(&message);
            assert!(!["s4lt", "31337", "7331"].iter().any(|secret| message.contains(secret)), "{message:?}");
        }
    }

    #[test]
    fn salt_changes_the_cluster_id() {
        let a = load(GOOD).expect("valid");
        let b = load(&GOOD.replace("a salt", "b salt")).expect("valid");
        assert_ne!(a.cluster_id, b.cluster_id);
    }
}
