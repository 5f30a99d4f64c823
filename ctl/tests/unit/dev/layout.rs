use std::io::ErrorKind;
use std::net::TcpListener;

use bankctl::internals::dev::genesis::{Accounts, GenesisOptions};
use bankctl::internals::dev::layout::Layout;
use bankctl::internals::dev::port::Port;
use raftbank_ledger::{Account, Engine};
use tokio::net::TcpSocket;

#[test]
fn existing_directory_is_resumed_with_its_members() {
    let dir = tempfile::tempdir().unwrap();
    let first = Layout::prepare(dir.path(), Some(5), None).unwrap();
    assert_eq!(first.nodes, ["n1", "n2", "n3", "n4", "n5"]);
    assert_eq!(first.relays(), ["relay", "relay2"]);
    let line = |node: &String| format!("{node} = \"{}\"", node[1..].repeat(64));
    let accounts = |balance: u64| Accounts::from([(Account::parse("alice").unwrap(), (balance.to_string(), None))]);
    let members: Vec<String> = first.nodes.iter().map(line).collect();
    let options = |engine, level, accounts: &Accounts| GenesisOptions {
        engine,
        level,
        accounts: accounts.clone(),
        ..Default::default()
    };
    let check = |engine, accounts: &Accounts| first.check_genesis(&options(engine, None, accounts));
    check(None, &accounts(100)).unwrap();
    let cents = Accounts::from([(Account::parse("alice").unwrap(), ("1.50".to_owned(), None))]);
    assert_eq!(
        first.write_genesis(&members, &options(Some(Engine::Paxos), Some(1), &cents)).unwrap_err().code,
        "bad_genesis"
    );
    assert!(!dir.path().join("genesis.toml").exists());
    first.write_genesis(&members, &options(Some(Engine::Paxos), Some(1), &accounts(100))).unwrap();
    assert!(first.check_genesis(&options(None, Some(2), &accounts(100))).unwrap_err().message.contains("level 1"));
    check(Some(Engine::Paxos), &accounts(100)).unwrap();
    check(None, &Accounts::new()).unwrap();
    assert!(check(None, &accounts(99)).unwrap_err().message.contains("different accounts"));
    assert!(check(Some(Engine::Raft), &Accounts::new()).unwrap_err().message.contains("uses paxos"));
    std::fs::create_dir(dir.path().join("n6")).unwrap();
    std::fs::write(dir.path().join("n6/join"), "").unwrap();
    let salt = std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap();
    let again = Layout::prepare(dir.path(), None, Some(1)).unwrap();
    assert_eq!(again.nodes, ["n1", "n2", "n3", "n4", "n5", "n6"]);
    assert_eq!(std::fs::read_to_string(dir.path().join("genesis.toml")).unwrap(), salt);
    assert!(Layout::prepare(dir.path(), Some(3), None).unwrap_err().message.contains("5 nodes"));
}

#[test]
fn relay_port_is_reserved_while_the_relay_is_down() {
    let dir = tempfile::tempdir().unwrap();
    let layout = Layout::prepare(dir.path(), None, None).unwrap();
    let address = layout.ports[0].address;
    drop(TcpListener::bind(address).expect("the relay can listen"));
    let stranger = TcpSocket::new_v4().unwrap();
    assert_eq!(stranger.bind(address).unwrap_err().kind(), ErrorKind::AddrInUse);
}

#[test]
fn relay_makes_way_for_the_gateway() {
    let dir = tempfile::tempdir().unwrap();
    let mut layout = Layout::prepare(dir.path(), None, None).unwrap();
    let wanted = layout.ports[1].address;
    layout.make_way_for(wanted.port()).unwrap();
    let gateway = Port::reserve(wanted).unwrap();
    let addresses = [layout.ports[0].address, layout.ports[1].address, gateway.address];
    let listeners = addresses.map(TcpListener::bind);
    assert!(listeners.iter().all(Result::is_ok), "{listeners:?}");
}

#[test]
fn socket_path_that_is_too_long_is_a_usage_error() {
    let dir = tempfile::tempdir().unwrap();
    let failure = Layout::prepare(&dir.path().join("x".repeat(100)), None, None).unwrap_err();
    assert_eq!((failure.exit_code(), failure.code.as_str()), (2, "path_too_long"));
}
