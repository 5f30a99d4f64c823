//! The tokens and their file. Of each secret only the SHA-256 is kept: whoever reads the file can't ask for anything.
//!
//! A 0.2.0 gateway ignores `expires`, so it must not recognise a secret that has one. Such a secret is hashed behind a byte
//! that no text contains. The rest of its entry is as usual, so 0.2.0 still reads the file, keeps the token's id prefix
//! reserved, and can revoke it.

mod expiry;

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use atomic_write_file::AtomicWriteFile;
use atomic_write_file::unix::OpenOptionsExt as _;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use raftbank_client::ledger::{Author, Hash, RequestId};
use raftbank_service::Failure;
use rand::TryRng;
use rand::rngs::SysRng;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::expiry::Expiry;
use crate::args::AddArgs;
use crate::rights::{Denied, Limit, Rights, Role, Scope};

/// Begins each token, so that people and programs that look for leaked secrets know what it is.
const BEGINS: &str = "raftbank_";
/// Random bytes of a secret.
const SECRET_BYTES: usize = 32;
/// Longest file, in bytes.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Stands for the role `metrics` in the file. A 0.2.0 gateway rejects a whole file that has an unknown role, so it would miss
/// revocations and fail to start. To it, a metrics token has no roles and is limited to an account that cannot be opened.
const METRICS_SCOPE: &str = "world:METRICSONLY";

/// Hashed before a secret that expires. It is not valid UTF-8.
const EXPIRING: &[u8] = b"\xff";

const HEAD: &str = "# API tokens, managed by `raftbank-httpd token`. This file holds only hashes, no secrets.\n\n";

/// A token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Token {
    /// Who has it: the author of its requests.
    pub name: Author,
    /// SHA-256 of the whole token.
    #[serde(serialize_with = "write_hash", deserialize_with = "read_hash")]
    pub sha256: Hash,
    /// That of the secret that it had before, as long as that one works, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    old_sha256: Option<String>,
    /// When the secret stops working.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<Expiry>,
    /// The same for the secret before, which a renewal does not extend.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    old_expires: Option<Expiry>,
    /// Begins the ids of its requests, and nobody else's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<RequestId>,
    /// What it allows.
    #[serde(flatten, serialize_with = "write_rights", deserialize_with = "read_rights")]
    pub rights: Rights,
}

impl Token {
    /// Whether its time is up.
    pub fn has_expired(&self) -> bool {
        self.expires.is_some_and(Expiry::has_passed)
    }

    /// Returns once its time is up.
    pub async fn expiry(&self) {
        let Some(expires) = self.expires else { return std::future::pending().await };
        while let Some(remaining) = expires.remaining() {
            // In stages, because the clock may be set meanwhile.
            tokio::time::sleep(remaining.min(Duration::from_secs(1))).await;
        }
    }
}

#[derive(Default, Deserialize, Serialize)]
struct Stored {
    /// Beginnings of ids that a token had which was revoked. Only one that is made for them may use them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    reserved: Vec<RequestId>,
    #[serde(default, rename = "token")]
    tokens: Vec<Token>,
}

/// All tokens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tokens {
    by_sha256: BTreeMap<Hash, Arc<Token>>,
    /// Ids that begin so belong to one token each.
    prefixes: Vec<RequestId>,
}

impl Tokens {
    /// Reads the file. If there is none, there are no tokens.
    ///
    /// # Errors
    /// It cannot be read, or says what cannot be.
    pub fn load(path: &Path) -> Result<Self, Failure> {
        let Stored { reserved, tokens } = read(path)?;
        let prefixes = tokens.iter().filter_map(|token| token.ids.clone()).chain(reserved).collect();
        let mut by_sha256 = BTreeMap::new();
        for mut token in tokens {
            let expires = token.old_expires.take();
            if let Some(old) = token.old_sha256.take() {
                let sha256 =
                    old.parse().map_err(|_| Failure::Usage(format!("{}: invalid hash {old:?}", path.display())))?;
                by_sha256.insert(sha256, Arc::new(Token { sha256, expires, ..token.clone() }));
            }
            by_sha256.insert(token.sha256, Arc::new(token));
        }
        Ok(Self { by_sha256, prefixes })
    }

    /// The token with this secret, even if it has expired.
    pub fn find(&self, secret: &str) -> Option<Arc<Token>> {
        // A 0.2.0 program that rewrites the file drops `expires`. That must end the token, and not make it permanent.
        let expiring = || self.by_sha256.get(&sha256(secret, true)).filter(|token| token.expires.is_some());
        self.by_sha256.get(&sha256(secret, false)).or_else(expiring).cloned()
    }

    /// This token still stands, with the same rights.
    pub fn have(&self, token: &Token) -> bool {
        !token.has_expired() && self.by_sha256.get(&token.sha256).is_some_and(|now| **now == *token)
    }

    /// The token may use this id now.
    ///
    /// # Errors
    /// It is kept for another one, the token is limited to others, or it does not stand any more.
    pub fn check_id(&self, token: &Token, id: &RequestId) -> Result<(), Denied> {
        if !self.have(token) {
            return Err(Denied::Revoked);
        }
        let begins = |prefix: &RequestId| id.as_str().starts_with(prefix.as_str());
        match &token.ids {
            Some(prefix) if !begins(prefix) => {
                Err(Denied::Id(format!("request id {id} must start with your token's prefix, {prefix}")))
            }
            None if self.prefixes.iter().any(begins) => {
                Err(Denied::Id(format!("request id {id} has a prefix reserved for another token; choose another id")))
            }
            _ => Ok(()),
        }
    }

    /// How many secrets there are.
    pub fn count(&self) -> usize {
        self.by_sha256.len()
    }
}

/// Makes a token and returns its secret.
///
/// # Errors
/// The name or the ids are taken, an argument cannot be, or the file cannot be written.
pub fn add(path: &Path, args: AddArgs) -> Result<String, Failure> {
    let wrong = |what: &str, why: String| Failure::Usage(format!("{what}: {why}"));
    let name = Author::parse(&args.name).map_err(|error| wrong("name", error.to_string()))?;
    if !name.is_known() {
        return Err(wrong("name", format!("{name} looks like a numeric user id; choose another name")));
    }
    let accounts = args.accounts.into_iter().map(Scope::try_from).collect::<Result<_, _>>();
    let accounts = accounts.map_err(|why| wrong("--account", why))?;
    let up_to = args.up_to.map(Limit::try_from).transpose().map_err(|why| wrong("--up-to", why))?;
    let ids = args.ids.as_deref().map(RequestId::parse).transpose().map_err(|why| wrong("--ids", why.to_string()))?;
    let expires = expiry(args.expires.as_deref())?;

    let rights = Rights { roles: args.roles, accounts, up_to };
    if rights.is_metrics_only() && (!rights.accounts.is_empty() || rights.up_to.is_some() || ids.is_some()) {
        return Err(wrong(
            "--role metrics",
            "cannot be combined with --account, --up-to or --ids: it only reads /metrics".to_owned(),
        ));
    }

    let _lock = lock(path)?;
    let mut stored = read(path)?;
    let tokens = &mut stored.tokens;
    if tokens.iter().any(|token| token.name == name) {
        return Err(wrong(
            "name",
            format!("token {name} already exists; to replace it, first run: raftbank-httpd token revoke {name}"),
        ));
    }
    let overlaps = |other: &RequestId, ids: &RequestId| {
        other.as_str().starts_with(ids.as_str()) || ids.as_str().starts_with(other.as_str())
    };
    if let Some(ids) = &ids
        && let Some(Token { name, ids: Some(other), .. }) =
            tokens.iter().find(|token| token.ids.as_ref().is_some_and(|other| overlaps(other, ids)))
    {
        return Err(wrong("--ids", format!("prefix {ids} overlaps {other} of token {name}; choose another prefix")));
    }
    let secret = secret()?;
    let sha256 = sha256(&secret, expires.is_some());
    tokens.push(Token { name, sha256, old_sha256: None, expires, old_expires: None, ids, rights });
    write(path, &stored)?;
    Ok(secret)
}

fn expiry(argument: Option<&str>) -> Result<Option<Expiry>, Failure> {
    argument.map(Expiry::from_argument).transpose().map_err(|why| Failure::Usage(format!("--expires: {why}")))
}

fn secret() -> Result<String, Failure> {
    let mut random = [0; SECRET_BYTES];
    SysRng
        .try_fill_bytes(&mut random)
        .map_err(|error| Failure::io("cannot generate a secret")(io::Error::other(error)))?;
    Ok(format!("{BEGINS}{}", URL_SAFE_NO_PAD.encode(random)))
}

/// Gives a token a new secret and returns it. The one before works until `end_old`, which only does that. Without
/// `expires`, the new secret expires when the old one does.
///
/// # Errors
/// There is none of this name, or the file cannot be written.
pub fn renew(path: &Path, name: &str, end_old: bool, expires: Option<&str>) -> Result<Option<String>, Failure> {
    let expires = expiry(expires)?;
    let _lock = lock(path)?;
    let mut stored = read(path)?;
    let token = stored.tokens.iter_mut().find(|token| token.name.as_str() == name).ok_or_else(|| unknown(name))?;
    if token.has_expired() && expires.is_none() && !end_old {
        return Err(Failure::Usage(format!("token {name} has expired; renew it with --expires")));
    }
    let made = if end_old { None } else { Some(secret()?) };
    token.old_sha256 = made.as_ref().map(|_| token.sha256.to_string());
    token.old_expires = made.as_ref().and(token.expires);
    if let Some(secret) = &made {
        token.expires = expires.or(token.expires);
        token.sha256 = sha256(secret, token.expires.is_some());
    }
    write(path, &stored)?;
    Ok(made)
}

fn unknown(name: &str) -> Failure {
    Failure::Usage(format!("token {name} does not exist; see raftbank-httpd token list"))
}

/// Takes a token back. Its ids stay reserved for one that takes its place.
///
/// # Errors
/// There is none of this name, or the file cannot be written.
pub fn revoke(path: &Path, name: &str) -> Result<(), Failure> {
    let _lock = lock(path)?;
    let mut stored = read(path)?;
    let place = stored.tokens.iter().position(|token| token.name.as_str() == name).ok_or_else(|| unknown(name))?;
    let ids = stored.tokens.remove(place).ids;
    stored.reserved.extend(ids.filter(|ids| !stored.reserved.contains(ids)));
    write(path, &stored)
}

/// All tokens as a table.
///
/// # Errors
/// The file cannot be read.
pub fn list(path: &Path) -> Result<String, Failure> {
    let joined = |items: Vec<String>, none: &str| if items.is_empty() { none.to_owned() } else { items.join(",") };
    let head = ["NAME", "ROLES", "ACCOUNTS", "UP TO", "IDS", "EXPIRES"].map(str::to_owned);
    let row = |Token { name, ids, rights, expires, .. }: Token| {
        let unlimited = if rights.is_metrics_only() { "-" } else { "all" };
        let Rights { roles, accounts, up_to } = rights;
        [
            name.to_string(),
            joined(roles.iter().map(ToString::to_string).collect(), "-"),
            joined(accounts.into_iter().map(String::from).collect(), unlimited),
            up_to.map_or_else(|| "-".to_owned(), String::from),
            ids.map_or_else(|| "-".to_owned(), |ids| format!("{ids}...")),
            match expires {
                None => "-".to_owned(),
                Some(expires) if expires.has_passed() => format!("{expires} (expired)"),
                Some(expires) => expires.to_string(),
            },
        ]
    };
    let rows: Vec<[String; 6]> = std::iter::once(head).chain(read(path)?.tokens.into_iter().map(row)).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let widths = [0, 1, 2, 3, 4, 5].map(width);
    let line = |row: &[String; 6]| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    Ok(rows.iter().map(line).collect())
}

fn sha256(secret: &str, expires: bool) -> Hash {
    Hash::of(&[if expires { EXPIRING } else { b"" }, secret.as_bytes()])
}

fn write_hash<S: Serializer>(hash: &Hash, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(hash)
}

fn read_hash<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Hash, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
}

fn metrics_scope() -> Vec<Scope> {
    vec![Scope::try_from(METRICS_SCOPE.to_owned()).expect("an account name")]
}

fn write_rights<S: Serializer>(rights: &Rights, serializer: S) -> Result<S::Ok, S::Error> {
    let mut stored = rights.clone();
    // Every other role includes it.
    stored.roles.retain(|role| *role != Role::Metrics);
    if rights.is_metrics_only() {
        stored.accounts = metrics_scope();
    }
    stored.serialize(serializer)
}

fn read_rights<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Rights, D::Error> {
    let rights = Rights::deserialize(deserializer)?;
    if rights.roles.is_empty() && rights.accounts == metrics_scope() {
        return Ok(Rights { roles: vec![Role::Metrics], accounts: Vec::new(), ..rights });
    }
    Ok(rights)
}

fn unusable(path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let path = path.to_owned();
    move |error| match error.kind() {
        io::ErrorKind::PermissionDenied => {
            let (uid, path) = (rustix::process::geteuid().as_raw(), path.display());
            let user = raftbank_service::user_name(uid).unwrap_or_else(|| uid.to_string());
            Failure::Usage(format!(
                "http.tokens = \"{path}\" cannot be used: {error}; the file and its directory must belong to the gateway's \
                 user, and this process runs as {user}"
            ))
        }
        _ => Failure::of_setting("http.tokens", &path, error),
    }
}

/// One writer at a time.
fn lock(path: &Path) -> Result<File, Failure> {
    let file = OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(path.with_extension("lock"))
        .map_err(unusable(path))?;
    file.lock().map_err(unusable(path))?;
    Ok(file)
}

fn read(path: &Path) -> Result<Stored, Failure> {
    let wrong = |why: String| Failure::Usage(format!("http.tokens = \"{}\": {why}", path.display()));
    let length = match fs::metadata(path) {
        Ok(metadata) => metadata.len(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Stored::default()),
        Err(error) => return Err(unusable(path)(error)),
    };
    if length > FILE_BYTES_MAX {
        return Err(wrong(format!("the file exceeds {FILE_BYTES_MAX} bytes")));
    }
    let text = fs::read_to_string(path).map_err(unusable(path))?;
    toml::from_str(&text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        wrong(format!("line {}: {}", before.matches('\n').count() + 1, error.message()))
    })
}

/// Replaces the file atomically and durably. If root writes it, it is handed to the directory's owner, so that the
/// gateway's user can still read it.
fn write(path: &Path, stored: &Stored) -> Result<(), Failure> {
    let text = toml::to_string(stored).map_err(|error| Failure::Usage(error.to_string()))?;
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let replace = || {
        // By default the crate copies mode and owner from the old file, which a restore may have left wrong.
        let mut file = AtomicWriteFile::options().mode(0o600).preserve_mode(false).preserve_owner(false).open(path)?;
        let (owner, created) = (fs::metadata(directory)?, file.metadata()?);
        if (owner.uid(), owner.gid()) != (created.uid(), created.gid()) && created.uid() == 0 {
            fchown(file.as_file(), Some(owner.uid()), Some(owner.gid()))?;
        }
        file.write_all(format!("{HEAD}{text}").as_bytes())?;
        file.commit()
    };
    replace().map_err(unusable(path))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn args(name: &str, ids: Option<&str>) -> AddArgs {
        let (roles, accounts) = (vec![Role::Pay, Role::Read], vec!["shop:*".to_owned()]);
        AddArgs {
            name: name.to_owned(),
            roles,
            accounts,
            up_to: Some("10.5".to_owned()),
            ids: ids.map(str::to_owned),
            expires: None,
        }
    }

    #[test]
    fn a_token_is_known_by_its_secret_until_it_is_revoked() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tokens.toml");
        assert_eq!(Tokens::load(&path).unwrap().count(), 0);
        let secret = add(&path, args("shop", None)).unwrap();
        assert_eq!(secret.len(), BEGINS.len() + 43, "256 bits");
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains(&secret[BEGINS.len()..]), "{text}");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        let tokens = Tokens::load(&path).unwrap();
        let token = tokens.find(&secret).unwrap();
        assert_eq!((token.name.as_str(), token.rights.roles.len()), ("shop", 2));
        assert!(tokens.find(&secret[1..]).is_none() && tokens.find("").is_none());
        assert!(add(&path, args("shop", None)).is_err(), "one token has the name");
        assert!(list(&path).unwrap().contains("shop  pay,read  shop:*    10.5   -"), "{}", list(&path).unwrap());
        let newer = renew(&path, "shop", false, None).unwrap().unwrap();
        let both = Tokens::load(&path).unwrap();
        assert!(both.have(&token) && both.find(&newer).is_some(), "the old one works still");
        assert_eq!(renew(&path, "shop", true, None).unwrap(), None);
        let one = Tokens::load(&path).unwrap();
        assert!(!one.have(&token) && one.find(&newer).is_some() && renew(&path, "x", true, None).is_err());
        let token = one.find(&newer).unwrap();
        revoke(&path, "shop").unwrap();
        assert!(!Tokens::load(&path).unwrap().have(&token) && revoke(&path, "shop").is_err());
    }

    #[test]
    fn a_write_restores_the_mode_and_leaves_no_temporary_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("tokens.toml");
        add(&path, args("first", None)).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        add(&path, args("second", None)).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2, "the tokens file and its lock");
    }

    #[test]
    fn nobody_can_take_an_id_that_another_token_will_need() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tokens.toml");
        let [shop, other] = ["shop:", "other:"].map(|ids| add(&path, args(&ids[..4], Some(ids))).unwrap());
        let free = add(&path, args("free", None)).unwrap();
        for ids in ["shop:", "sho", "shop:1"] {
            assert!(add(&path, args("late", Some(ids))).is_err(), "{ids}");
        }
        let tokens = Tokens::load(&path).unwrap();
        let may = |secret: &str, id: &str| {
            tokens.check_id(&tokens.find(secret).unwrap(), &RequestId::parse(id).unwrap()).is_ok()
        };
        assert!(may(&shop, "shop:7") && !may(&shop, "7") && !may(&other, "shop:7"));
        assert!(may(&free, "7") && !may(&free, "shop:7"));
        let gone = tokens.find(&shop).unwrap();
        revoke(&path, "shop").unwrap();
        let tokens = Tokens::load(&path).unwrap();
        let id = RequestId::parse("shop:7").unwrap();
        assert_eq!(tokens.check_id(&gone, &id), Err(Denied::Revoked));
        assert!(tokens.check_id(&tokens.find(&free).unwrap(), &id).is_err(), "its ids are nobody's");
        assert!(add(&path, args("next", Some("shop:"))).is_ok(), "but for one that takes its place");
    }

    #[test]
    fn a_metrics_token_is_stored_without_a_role_that_older_gateways_reject() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tokens.toml");
        let metrics =
            AddArgs { roles: vec![Role::Metrics], accounts: Vec::new(), up_to: None, ..args("scraper", None) };
        assert!(add(&path, AddArgs { accounts: vec!["a".to_owned()], ..metrics.clone() }).is_err());
        let only = add(&path, metrics).unwrap();
        let both = add(&path, AddArgs { roles: vec![Role::Metrics, Role::Pay], ..args("shop", None) }).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("roles = []\naccounts = [\"world:METRICSONLY\"]") && !text.contains("metrics"), "{text}");
        let tokens = Tokens::load(&path).unwrap();
        assert!(tokens.find(&only).unwrap().rights.is_metrics_only());
        assert_eq!(tokens.find(&both).unwrap().rights.roles, [Role::Pay]);
        assert!(list(&path).unwrap().contains("scraper  metrics  -"));
    }

    #[test]
    fn an_expiring_token_is_unknown_to_older_gateways_and_never_becomes_permanent() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tokens.toml");
        let secret = add(&path, AddArgs { expires: Some("2999-01-01".to_owned()), ..args("temp", None) }).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains(&Hash::of(&[secret.as_bytes()]).to_string()), "what 0.2.0 looks up");
        assert!(list(&path).unwrap().ends_with("2999-01-02T00:00:00Z\n"));
        let works = |secret: &str| {
            let tokens = Tokens::load(&path).unwrap();
            tokens.find(secret).is_some_and(|token| tokens.have(&token))
        };
        assert!(works(&secret));

        fs::write(&path, text.replace("expires = ", "dropped = ")).unwrap();
        assert!(!works(&secret), "as 0.2.0 would rewrite the file");

        fs::write(&path, text.replace("2999-01-02", "2020-01-02")).unwrap();
        assert!(!works(&secret) && list(&path).unwrap().ends_with("(expired)\n"));
        assert!(renew(&path, "temp", false, None).unwrap_err().to_string().contains("--expires"));
        let renewed = renew(&path, "temp", false, Some("1h")).unwrap().unwrap();
        assert!(works(&renewed) && !works(&secret));
    }

    #[test]
    fn a_file_that_says_nonsense_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tokens.toml");
        for text in ["[[token]]\nname = \"a\"\n", "token = 1", "\u{0}"] {
            fs::write(&path, text).unwrap();
            assert!(Tokens::load(&path).unwrap_err().to_string().contains("tokens.toml"), "{text}");
        }
    }
}
