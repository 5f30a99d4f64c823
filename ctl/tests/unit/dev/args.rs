use bankctl::internals::args::asset_definition as asset;
use bankctl::internals::dev::args::{accounts, address, pair, secret};

#[test]
fn initial_accounts_are_parsed() {
    let found = accounts("alice:100,a:b:0").unwrap();
    let found: Vec<_> = found.iter().map(|(name, (balance, _))| (name.as_str(), balance.as_str())).collect();
    assert_eq!(found, [("a:b", "0"), ("alice", "100")]);
    let found = accounts("a:b:1.50:EUR").unwrap();
    assert_eq!(found.into_values().next(), Some(("1.50".to_owned(), Some("EUR".to_owned()))));
    assert_eq!(["EUR", "GOLD:0"].map(|text| asset(text).unwrap().decimals()), [2, 0]);
    assert!(asset("EUR:x").is_err() && asset("eur").is_err());
    for (text, why) in [
        ("", "an account and an amount"),
        ("alice", "an account and an amount"),
        ("alice:1,", "an account and an amount"),
        ("al ice:1", "an account name"),
        ("alice:-1", "must be positive"),
        ("alice:1,5", "alice:1"),
        ("alice:1,alice:2", "alice is listed twice"),
        ("world:1", "built in"),
        (&(0..1_001).map(|at| format!("a{at}:1")).collect::<Vec<_>>().join(","), "at most 1000"),
    ] {
        let message = accounts(text).unwrap_err();
        assert!(message.contains(why), "{text:.40}: {message}");
    }
}

#[test]
fn simple_secrets_and_addresses_are_accepted() {
    for text in ["x", "dev", "p@ss:w0rd!", "-a_b", "c2VjcmV0+/==", "test\r\n"] {
        assert_eq!(secret(text).unwrap(), text.trim());
    }
    for text in ["", " ", "--slow", "a b", "a;b", "a\nb", "é", &"x".repeat(513)] {
        assert!(secret(text).is_err(), "{text}");
    }
    assert_eq!(address("localhost:80").unwrap(), address("127.0.0.1:80").unwrap());
    for text in ["8645", ":8645", "127.0.0.1", "127.0.0.1:65536", "http://127.0.0.1:80"] {
        assert!(address(text).is_err(), "{text}");
    }
}

#[test]
fn pair_needs_two_distinct_nodes() {
    assert_eq!(pair("n1,n2").unwrap(), ["n1", "n2"]);
    for text in ["", "n1", "n1,n1", "n1,n2,n3"] {
        assert!(pair(text).is_err(), "{text}");
    }
}
