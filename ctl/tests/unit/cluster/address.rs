use bankctl::internals::cluster::address::{Address, Placement};

#[test]
fn accepts_ip_addresses_and_host_names_with_or_without_a_port() {
    for (typed, canonical) in [
        ("10.0.0.11", "10.0.0.11:7400"),
        ("10.0.0.11:7500", "10.0.0.11:7500"),
        ("fd00::11", "[fd00::11]:7400"),
        ("fd00::11:7500", "[fd00::11:7500]:7400"),
        ("[FD00:0::11]", "[fd00::11]:7400"),
        ("[fd00::11]:7500", "[fd00::11]:7500"),
        ("::ffff:10.0.0.11", "10.0.0.11:7400"),
        ("Ledger-1.Example.org", "ledger-1.example.org:7400"),
        ("db1:7500", "db1:7500"),
    ] {
        let address: Address = typed.parse().expect(typed);
        assert_eq!((address.to_string().as_str(), canonical.parse()), (canonical, Ok(address)));
    }
}

#[tokio::test]
async fn an_address_that_can_be_bound_need_not_be_local() {
    for (host, is_local) in [("127.0.0.1", true), ("127.0.1.1", true), ("255.255.255.255", false)] {
        assert_eq!(host.parse::<Address>().expect(host).is_local().await.ok(), Some(is_local), "{host}");
    }
}

#[test]
fn errors_name_the_cause() {
    for (typed, word) in [
        ("10.0.0.11", "NAME=ADDRESS"),
        ("..=10.0.0.11", "dot"),
        ("n1=", "host name"),
        ("n1=10.0.0.256", "host name"),
        ("n1=10.0.11", "host name"),
        ("n1=10.0.0.11/24", "host name"),
        ("n1=http://db1", "port"),
        ("n1=root@db1", "host name"),
        ("n1=db1\"", "host name"),
        ("n1=0.0.0.0", "one machine"),
        ("n1=fe80::1", "link-local"),
        ("n1=db1:443", "1024"),
        ("n1=db1:70000", "65535"),
    ] {
        let error = typed.parse::<Placement>().expect_err(typed);
        assert!(error.contains(word), "{typed}: {error}");
    }
}
