#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::PermissionsExt;

use raftbank_client::api::settings::Setting;

use super::chain::ChainTokens;
use super::secret::PREFIX;
use super::*;
use crate::args::{AddArgs, Allow};
use crate::config::Http;
use crate::rights::Role;

fn add(path: &Path, args: AddArgs) -> Result<String, Failure> {
    commands::add(path, args).map(|issued| issued.secret)
}

fn renew(path: &Path, name: &str, end_old: bool, expires: Option<&str>) -> Result<Option<String>, Failure> {
    if end_old {
        commands::end_old(path, name).map(|()| None)
    } else {
        commands::renew(path, name, expires).map(|issued| Some(issued.secret))
    }
}

fn revoke(path: &Path, name: &str) -> Result<(), Failure> {
    commands::revoke(path, name).map(drop)
}

fn list(path: &Path) -> Result<String, Failure> {
    Ok(listing::table(&Document::load(path)?, &Default::default(), &Default::default(), false))
}

fn works(path: &Path, secret: &str) -> bool {
    let tokens = Tokens::load(path).unwrap();
    tokens.find(secret).is_some_and(|token| tokens.have(&token))
}

fn problems(path: &Path) -> String {
    Tokens::load(path).and_then(|tokens| tokens.check(path)).err().map(|error| error.to_string()).unwrap_or_default()
}

fn args(name: &str, ids: Option<&str>) -> AddArgs {
    let roles = vec![Role::Pay, Role::Read];
    let accounts = vec!["shop:*".to_owned()];
    AddArgs {
        name: name.to_owned(),
        roles,
        accounts,
        up_to: vec!["10.5".to_owned()],
        ids: ids.map(str::to_owned),
        expires: None,
        payees: Vec::new(),
        allow: None,
        local: false,
        dev_secret_file: None,
    }
}

#[test]
fn secret_authenticates_until_it_is_revoked() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tokens.toml");
    assert_eq!(Tokens::load(&path).unwrap().count(), 0);
    let secret = add(&path, args("shop", None)).unwrap();
    assert_eq!(secret.len(), PREFIX.len() + 43, "256 bits");
    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.contains(&secret[PREFIX.len()..]), "{text}");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let tokens = Tokens::load(&path).unwrap();
    let token = tokens.find(&secret).unwrap();
    assert_eq!((token.name.as_str(), token.rights.roles.len()), ("shop", 2));
    assert!(tokens.find(&secret[1..]).is_none());
    assert!(tokens.find("").is_none());
    assert!(add(&path, args("shop", None)).is_err(), "one token has the name");
    assert!(list(&path).unwrap().contains("shop  pay,read  shop:*    10.5   -"), "{}", list(&path).unwrap());
    let newer = renew(&path, "shop", false, None).unwrap().unwrap();
    let both = Tokens::load(&path).unwrap();
    assert!(both.have(&token), "the old one works still");
    assert!(both.find(&newer).is_some(), "the old one works still");
    assert_eq!(renew(&path, "shop", true, None).unwrap(), None);
    let one = Tokens::load(&path).unwrap();
    assert!(!one.have(&token));
    assert!(one.find(&newer).is_some());
    assert!(renew(&path, "x", true, None).is_err());
    let token = one.find(&newer).unwrap();
    revoke(&path, "shop").unwrap();
    assert!(!Tokens::load(&path).unwrap().have(&token));
    assert!(revoke(&path, "shop").is_err());
}

#[test]
fn write_restores_the_mode_and_leaves_no_temporary_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    add(&path, args("first", None)).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
    add(&path, args("second", None)).unwrap();
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2, "the tokens file and its lock");
}

#[test]
fn id_prefix_is_reserved_for_its_token() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tokens.toml");
    let [shop, other] = ["shop:", "other:"].map(|ids| add(&path, args(&ids[..4], Some(ids))).unwrap());
    let free = add(&path, args("free", None)).unwrap();
    for ids in ["shop:", "shop:1:"] {
        assert!(add(&path, args("late", Some(ids))).is_err(), "{ids}");
    }
    let shorter = AddArgs { allow: Some(Allow::PartialPrefixes), ..args("late", Some("sho")) };
    assert!(add(&path, shorter).is_err());
    let tokens = Tokens::load(&path).unwrap();
    let may =
        |secret: &str, id: &str| tokens.check_id(&tokens.find(secret).unwrap(), &RequestId::parse(id).unwrap()).is_ok();
    assert!(may(&shop, "shop:7"));
    assert!(!may(&shop, "7"));
    assert!(!may(&other, "shop:7"));
    assert!(may(&free, "7"));
    assert!(!may(&free, "shop:7"));
    let gone = tokens.find(&shop).unwrap();
    revoke(&path, "shop").unwrap();
    let tokens = Tokens::load(&path).unwrap();
    let id = RequestId::parse("shop:7").unwrap();
    assert_eq!(tokens.check_id(&gone, &id), Err(Denied::Revoked));
    assert!(tokens.check_id(&tokens.find(&free).unwrap(), &id).is_err(), "its ids are nobody's");
    assert!(add(&path, args("next", Some("shop:"))).is_ok(), "but for one that takes its place");
}

#[test]
fn metrics_token_is_stored_without_a_role_that_older_gateways_reject() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tokens.toml");
    let metrics =
        AddArgs { roles: vec![Role::Metrics], accounts: Vec::new(), up_to: Vec::new(), ..args("scraper", None) };
    assert!(add(&path, AddArgs { accounts: vec!["a".to_owned()], ..metrics.clone() }).is_err());
    let only = add(&path, metrics).unwrap();
    let both = add(&path, AddArgs { roles: vec![Role::Metrics, Role::Pay], ..args("shop", None) }).unwrap();
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains("roles = []\naccounts = [\"world:METRICSONLY\"]"), "{text}");
    assert!(!text.contains("metrics"), "{text}");
    let tokens = Tokens::load(&path).unwrap();
    assert!(tokens.find(&only).unwrap().rights.is_metrics_only());
    assert_eq!(tokens.find(&both).unwrap().rights.roles, [Role::Pay]);
    assert!(list(&path).unwrap().contains("scraper  metrics  -"));
}

#[test]
fn expiring_token_is_unknown_to_older_gateways_and_never_becomes_permanent() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tokens.toml");
    let secret = add(&path, AddArgs { expires: Some("2999-01-01".to_owned()), ..args("temp", None) }).unwrap();
    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.contains(&Hash::of(&[secret.as_bytes()]).to_string()), "what 0.2.0 looks up");
    assert!(list(&path).unwrap().ends_with("2999-01-02T00:00:00Z\n"));
    let works = |secret: &str| works(&path, secret);
    assert!(works(&secret));

    fs::write(&path, text.replace("expires = ", "# ")).unwrap();
    assert!(!works(&secret), "as 0.2.0 would rewrite the file");

    fs::write(&path, text.replace("2999-01-02", "2020-01-02")).unwrap();
    assert!(!works(&secret));
    assert!(list(&path).unwrap().ends_with("(expired)\n"));
    assert!(renew(&path, "temp", false, None).unwrap_err().to_string().contains("--expires"));
    let renewed = renew(&path, "temp", false, Some("1h")).unwrap().unwrap();
    assert!(works(&renewed));
    assert!(!works(&secret));
}

#[test]
fn malformed_file_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tokens.toml");
    for text in ["[[token]]\nname = \"a\"\n", "token = 1", "\u{0}"] {
        fs::write(&path, text).unwrap();
        assert!(problems(&path).contains("tokens.toml"), "{text}");
    }
}

#[test]
fn invalid_entry_disables_only_its_token_and_survives_rewrites() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let till = add(&path, args("till", Some("till:"))).unwrap();
    let entry = fs::read_to_string(&path).unwrap();
    for (good, bad, key) in [
        ("accounts =", "account =", "`account`"),
        ("up_to =", "up-to =", "`up-to`"),
        ("name =", "nmae =", "`nmae`"),
        ("\"pay\"", "\"pya\"", "`roles`"),
        ("[\"shop:*\"]", "\"shop:*\"", "`accounts`"),
        ("\"10.5\"", "10.5", "`up_to`"),
        ("accounts =", "[limits]\naccounts =", "`limits`"),
        ("accounts =", "[[token.limits]]\naccounts =", "`limits`"),
        ("[[token]]", "[[tokens]]", "`tokens`"),
    ] {
        let edited = entry.replace(good, bad);
        fs::write(&path, &edited).unwrap();
        let other = add(&path, args("other", None)).unwrap();
        let renewed = renew(&path, "other", false, None).unwrap().unwrap();
        assert!(!works(&path, &till), "{bad}");
        assert!(works(&path, &other), "{bad}");
        assert!(works(&path, &renewed), "{bad}");
        let line = entry.lines().position(|line| line.contains(good)).unwrap() + 1;
        let found = problems(&path);
        assert!(found.contains(&format!("line {line}:")), "{bad}: {found}");
        assert!(found.contains(key), "{bad}: {found}");
        assert!(add(&path, args("late", Some("till:"))).is_err());
        assert!(renew(&path, "till", false, None).is_err());
        revoke(&path, "other").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap().trim_end(), edited.trim_end());
        revoke(&path, "till").unwrap();
        assert_eq!(problems(&path), "", "{bad}");
        assert!(fs::read_to_string(&path).unwrap().contains("reserved = [\"till:\"]"));
    }
}

#[test]
fn other_spellings_of_the_file_load_and_can_be_edited() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let first = add(&path, args("first", Some("a:"))).unwrap();
    let text = fs::read_to_string(&path).unwrap();
    let fields = text.lines().filter(|line| line.contains(" = ")).collect::<Vec<_>>().join(", ");
    for text in [
        format!("\u{feff}{}", text.replace('\n', "\r\n")),
        format!("\u{feff}{}", text[text.find("[[").unwrap()..].trim_end()),
        text.replace("[[token]]", "reserved = [\n  'b:', # gone\n]\n  [[ \"token\" ]] # the till"),
        format!("token = [{{ {fields} }}]"),
    ] {
        fs::write(&path, &text).unwrap();
        let second = add(&path, args("second", None)).unwrap();
        assert!(works(&path, &first), "{text}");
        revoke(&path, "first").unwrap();
        assert!(!works(&path, &first), "{text}");
        assert!(works(&path, &second), "{text}");
        assert!(problems(&path).is_empty(), "{text}");
        let whole: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
        assert_eq!(whole["reserved"].as_array().unwrap().len(), 1 + usize::from(text.contains("b:")));
    }
    fs::write(&path, "token = []\n").unwrap();
    assert!(works(&path, &add(&path, args("first", None)).unwrap()));
    fs::write(&path, format!("reserve = []\n{text}")).unwrap();
    assert!(works(&path, &first));
    assert!(problems(&path).contains("line 1: unknown key `reserve`"));
}

#[test]
#[ignore = "slow"]
fn full_file_takes_no_new_secret_but_revocations_take_effect() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let [first, second] = ["first", "second"].map(|name| add(&path, args(name, None)).unwrap());
    let text = fs::read_to_string(&path).unwrap();
    let padded = |bytes: usize| format!("#{}\n{text}", "-".repeat(bytes - text.len() - 2));
    let full = padded(storage::WRITE_BYTES_MAX - 10);
    fs::write(&path, &full).unwrap();
    assert!(add(&path, args("third", None)).unwrap_err().to_string().contains("4 MiB"));
    assert!(renew(&path, "first", false, None).is_err());
    assert!(fs::read_to_string(&path).unwrap() == full);

    fs::write(&path, padded(storage::WRITE_BYTES_MAX + 1_000)).unwrap();
    revoke(&path, "first").unwrap();
    assert!(!works(&path, &first));
    assert!(works(&path, &second));
}

#[test]
fn revocation_reaches_a_gateway_that_cannot_load_the_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let secrets = ["first", "second", "third"].map(|name| add(&path, args(name, None)).unwrap());
    let loaded = Tokens::load(&path).unwrap();
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.replace("\"10.5\"", "\"10.5")).unwrap();
    assert!(add(&path, args("fourth", None)).is_err());
    assert!(loaded.without_revoked(&path).is_none());
    revoke(&path, "first").unwrap();
    revoke(&path, "third").unwrap();
    let left = loaded.without_revoked(&path).unwrap();
    assert_eq!(secrets.each_ref().map(|secret| left.find(secret).is_some()), [false, true, false]);

    fs::write(&path, fs::read_to_string(&path).unwrap().replace("\"10.5", "\"10.5\"")).unwrap();
    assert_eq!(secrets.each_ref().map(|secret| works(&path, secret)), [false, true, false]);
    add(&path, args("first", None)).unwrap();
    assert!(Tokens::load(&path).unwrap().without_revoked(&path).is_none(), "the name is in use again");
}

#[test]
fn revoke_removes_every_entry_with_the_name() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let secrets = ["one", "two"].map(|name| add(&path, args(name, None)).unwrap());
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("\"two\"", "\"one\"")).unwrap();
    revoke(&path, "one").unwrap();
    assert!(!secrets.iter().any(|secret| works(&path, secret)));
}

#[test]
fn older_gateways_find_no_rights_in_a_token_with_a_new_role_or_restriction() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let spend = AddArgs { roles: vec![Role::Spend], expires: Some("1h".to_owned()), ..args("new", Some("new:")) };
    let force = AddArgs { roles: vec![Role::Pay, Role::Force], ..args("new", Some("new:")) };
    for roles in [vec![Role::Force], vec![Role::Spend, Role::Force]] {
        assert!(add(&path, AddArgs { roles, ..force.clone() }).unwrap_err().to_string().contains("force"));
    }
    let payee = AddArgs { payees: vec!["shop".to_owned()], ..args("new", Some("new:")) };
    for new in [spend, force, payee, AddArgs { up_to: vec!["5:EUR".to_owned()], ..args("new", Some("new:")) }] {
        let old_secret = add(&path, new.clone()).unwrap();
        let secret = renew(&path, "new", false, None).unwrap().unwrap();
        assert!(works(&path, &secret));
        assert!(works(&path, &old_secret));
        let token = Tokens::load(&path).unwrap().find(&secret).unwrap();
        assert_eq!((&token.rights.roles, token.expires.is_some()), (&new.roles, new.expires.is_some()));

        let text = fs::read_to_string(&path).unwrap();
        for salt in [&b""[..], b"\xff"] {
            assert!(!text.contains(&Hash::of(&[salt, secret.as_bytes()]).to_string()), "what they look up");
        }
        fs::write(&path, text.replace("roles = []", "roles = [\"pay\"]")).unwrap();
        assert!(!works(&path, &secret), "an edit is not ignored");
        assert!(problems(&path).contains("[token.rights]"), "an edit is not ignored");

        // The keys that their commands keep. 0.2.0 also drops `expires`.
        let kept = &text[..text.find("[token.rights]").unwrap()];
        assert!(kept.contains("roles = []\naccounts = [\"world:METRICSONLY\"]"), "{kept}");
        assert!(kept.contains("new:"), "{kept}");
        for rewritten in
            [kept.to_owned(), kept.replace("expires = ", "x = ").replace("old_x", "#").replace("\nx", "\n#")]
        {
            fs::write(&path, rewritten).unwrap();
            assert!(!works(&path, &secret));
            assert!(!works(&path, &old_secret));
            assert!(problems(&path).is_empty());
            assert!(list(&path).unwrap().contains("(disabled)"));
            assert!(renew(&path, "new", false, Some("1h")).is_err());
        }
        revoke(&path, "new").unwrap();
    }
}

#[test]
fn spend_token_owns_its_name_and_only_what_was_written_since_its_creation() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let spend = |name| AddArgs { roles: vec![Role::Spend], ..args(name, Some("ada:")) };
    assert!(add(&path, spend("root")).unwrap_err().to_string().contains("user"));
    let secret = add(&path, spend("ada")).unwrap();
    let token = Tokens::load(&path).unwrap().find(&secret).unwrap();
    let name = Some(&token.name);
    let created_ms = token.created_ms.unwrap();
    assert!(token.is_author(name, created_ms));
    assert!(!token.is_author(name, created_ms - 1));
    assert!(!token.is_author(None, created_ms));

    add(&path, args("shop", None)).unwrap();
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("\"shop\"", "\"ada\"")).unwrap();
    assert!(!works(&path, &secret));
    assert!(problems(&path).contains("same name"));
}

#[test]
fn payees_survive_renewal_and_losing_them_ends_the_token() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let spend =
        |payee: &str| AddArgs { roles: vec![Role::Spend], payees: vec![payee.to_owned()], ..args("ada", Some("ada:")) };
    for payee in ["", "a,b", "*:shop"] {
        assert!(add(&path, spend(payee)).unwrap_err().to_string().contains("--payee"), "{payee}");
    }
    add(&path, spend("merchant:*")).unwrap();
    let secret = renew(&path, "ada", false, None).unwrap().unwrap();
    renew(&path, "ada", true, None).unwrap();
    assert!(works(&path, &secret));
    assert!(list(&path).unwrap().ends_with("  merchant:*\n"));

    let text = fs::read_to_string(&path).unwrap();
    assert!(!text.contains(&Scheme::Extended.hash(&secret).to_string()), "what 0.4.0 looks up");
    for (edit, problem) in [("#", ""), ("payee =", "`payee`"), ("payees = [] #", "`payees` is empty")] {
        fs::write(&path, text.replace("payees =", edit)).unwrap();
        assert!(!works(&path, &secret), "{edit}");
        assert!(problems(&path).contains(problem), "{edit}");
    }
}

#[test]
fn empty_list_in_the_file_disables_its_token() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("tokens.toml");
    let plain = args("plain", None);
    let extended = AddArgs { up_to: vec!["5:EUR".to_owned()], payees: vec!["a".to_owned()], ..args("extended", None) };
    for (new, list) in [
        (&plain, r#"accounts = ["shop:*"]"#),
        (&plain, r#"roles = ["pay", "read"]"#),
        (&extended, r#"accounts = ["shop:*"]"#),
        (&extended, r#"up_to = ["5:EUR"]"#),
        (&extended, r#"roles = ["pay", "read"]"#),
    ] {
        fs::write(&path, "").unwrap();
        let secret = add(&path, new.clone()).unwrap();
        let key = list.split(' ').next().unwrap();
        fs::write(&path, fs::read_to_string(&path).unwrap().replace(list, &format!("{key} = []"))).unwrap();
        assert!(!works(&path, &secret), "{list}");
        assert!(problems(&path).contains(&format!("`{key}` is empty")), "{list}: {}", problems(&path));
    }
}

#[test]
fn chosen_secret_is_neither_empty_nor_that_of_another_token() {
    let directory = tempfile::tempdir().unwrap();
    let [path, file] = ["tokens.toml", "secret"].map(|name| directory.path().join(name));
    let taken = add(&path, args("shop", None)).unwrap();
    for (secret, is_accepted) in [("\n", false), (taken.as_str(), false), ("test", true)] {
        fs::write(&file, secret).unwrap();
        let added = add(&path, AddArgs { dev_secret_file: Some(file.clone()), ..args("dev", None) });
        assert_eq!(added.is_ok(), is_accepted, "{secret}");
    }
    assert!(works(&path, "test"));
}

#[test]
fn id_is_reserved_exactly_if_it_begins_with_a_prefix() {
    let prefixes = ["a", "ab:", "abc", "b:1", "b:12:", "c:c"];
    let words = |length: u32| {
        let letter = |number: usize, at: u32| ["a", "b", "c", ":", "1", "2"][number / 6_usize.pow(at) % 6];
        (0..6_usize.pow(length)).map(move |number| (0..length).map(|at| letter(number, at)).collect::<String>())
    };
    for first in 0..prefixes.len() {
        let tokens =
            Tokens { prefixes: prefixes[first..].iter().map(ToString::to_string).collect(), ..Tokens::default() };
        for id in (1..=5).flat_map(words) {
            assert_eq!(tokens.is_reserved(&id), prefixes[first..].iter().any(|prefix| id.starts_with(prefix)), "{id}");
        }
    }
}

#[test]
fn older_copy_of_the_chain_revives_no_secret_even_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let config = Http { tokens: folder.path().join("tokens.toml"), cluster_tokens: true, ..Http::default() };
    let mut token = definition::token_of(args("shop", Some("shop:"))).unwrap();
    secret::assign(&mut token, "secret");
    let revocation = chain::revocation(token.sha256, "shop");
    let added = [chain::Secret { token: Arc::new(token.clone()), replaces: None }.setting()];
    let works_with = |cluster: u8, settings: &[Setting]| {
        let store = TokenStore::open(&config).unwrap();
        store.set_chain(Some(Hash([cluster; 32])), ChainTokens::of(settings));
        assert!(store.borrow().is_reserved("shop:1"));
        assert_eq!(TokenStore::open(&config).unwrap().find("secret"), store.find("secret"), "a start without a node");
        store.find("secret").is_some_and(|found| *found == token)
    };
    assert!(works_with(1, &added));
    assert!(!works_with(1, &[added[0].clone(), revocation]));
    assert!(!works_with(1, &added), "a node that lags");
    assert!(works_with(2, &added), "a restored cluster");
}

#[test]
fn setting_with_an_unknown_restriction_disables_only_its_token() {
    let setting = |byte: u8, extra: &str| {
        let value = format!(r#"{{"name":"a","roles":["read"],"accounts":[],"payees":[],"up_to":[]{extra}}}"#);
        Setting::new(format!("raftbank/settings/token/{}", Hash([byte; 32])), value)
    };
    let other = Setting::new("raftbank/settings/other", "x");
    let chain = ChainTokens::of(&[setting(1, r#","networks":[]"#), setting(2, ""), other]);
    assert!(chain.live.keys().eq([&Hash([2; 32])]));
    assert!(matches!(&chain.problems[..], [problem] if problem.contains("networks")), "{chain:?}");
}

#[test]
fn cluster_limits_the_number_and_size_of_tokens() {
    cluster::check_room(cluster::TOKENS_MAX).unwrap();
    assert!(cluster::check_room(cluster::TOKENS_MAX + 1).unwrap_err().to_string().contains("at most 50000 tokens"));
    let accounts = (0..10_000).map(|number| format!("shop:{number}")).collect();
    let token = Arc::new(definition::token_of(AddArgs { accounts, ..args("shop", None) }).unwrap());
    let refusal = cluster::setting_of(&chain::Secret { token, replaces: None }).unwrap_err();
    assert!(refusal.to_string().contains("by prefix"), "{refusal}");
}
