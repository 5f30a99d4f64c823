use std::net::IpAddr;
use std::sync::Arc;

use futures_util::FutureExt;
use raftbank_httpd::internals::limits::connections::*;

#[test]
fn longest_idle_connection_makes_room_and_busy_ones_stay() {
    let connections = Connections::new(3, 4);
    let admit = |host: u8| connections.admit(IpAddr::from([127, 0, 0, host]));
    let is_evicted = |connection: &Arc<Connection>| connection.evicted().now_or_never().is_some();
    let [stranger, streaming, used, unused] = [2, 1, 1, 1].map(|host| admit(host).unwrap());
    let _stream = streaming.begin();
    drop(used.begin());
    assert!(used.is_busy(), "its response may still be buffered");
    used.flushed();

    let fourth = admit(1).unwrap();
    assert_eq!([&stranger, &streaming, &used, &unused].map(is_evicted), [false, false, false, true]);
    let _requests = [used.begin(), fourth.begin()];
    assert!(admit(1).is_none());
    let newcomer = admit(3).unwrap();
    assert!(is_evicted(&stranger));
    drop([stranger, unused]);
    assert_eq!(connections.count(), 4);
    assert!(connections.make_room() && is_evicted(&newcomer) && !connections.make_room());
}
