use std::io::ErrorKind;

use bankctl::internals::dev::port::Port;

#[test]
fn an_address_is_reserved_once_although_nobody_listens_yet() {
    let first = Port::on_loopback(0).expect("a free port");
    assert_eq!(Port::reserve(first.address).expect_err("it is taken").kind(), ErrorKind::AddrInUse);
    assert_ne!(Port::on_loopback(first.address.port()).expect("another port").address, first.address);
}
