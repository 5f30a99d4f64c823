//! A token's limit holds at execution, although holds can grow after the gateway has read them.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::{io, thread};

use raftbank_client::api::WriteOutcome;
use raftbank_client::request_id;
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::gateway::Gateway;
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

/// In the metadata of a write that the [`Gate`] stops. No read that precedes the write contains that.
const MARKER: &str = "racing";

/// A proxy for a node's socket. It stops a write after the gateway has authorized it, and before the node has it.
struct Gate {
    stopped: Receiver<()>,
    resume: Sender<()>,
}

impl Gate {
    fn open(path: &Path, node: PathBuf) -> Self {
        let listener = UnixListener::bind(path).unwrap();
        let (stop, stopped) = mpsc::channel();
        let (resume, resumed) = mpsc::channel();
        let resumed = Arc::new(Mutex::new(resumed));
        thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let mut node = UnixStream::connect(&node).unwrap();
                let stop = stop.clone();
                let resumed = resumed.clone();
                let mut replies = node.try_clone().unwrap();
                let mut back = client.try_clone().unwrap();
                thread::spawn(move || io::copy(&mut replies, &mut back));
                thread::spawn(move || {
                    let mut buffer = vec![0; 1 << 16];
                    while let Ok(length @ 1..) = client.read(&mut buffer) {
                        let bytes = &buffer[..length];
                        if bytes.windows(MARKER.len()).any(|window| window == MARKER.as_bytes())
                            && stop.send(()).is_ok()
                        {
                            let _ = resumed.lock().unwrap().recv();
                        }
                        node.write_all(bytes)?;
                    }
                    node.shutdown(Shutdown::Both)
                });
            }
        });
        Self { stopped, resume }
    }
}

fn post(hold: &str) -> Value {
    json!({ "op": "post", "hold": hold })
}

fn part(hold: &str, amount: &str) -> Value {
    json!({ "op": "post", "hold": hold, "amount": amount, "final": false })
}

fn adjust(hold: &str, amount: &str) -> Value {
    json!({ "op": "adjust", "hold": hold, "amount": amount })
}

#[tokio::test]
async fn a_hold_that_grows_after_the_check_is_refused_at_execution() {
    let cluster = Cluster::start(Plan { level: 2, ..Plan::new(1) }).await.unwrap();
    let socket = cluster.file("gate.sock");
    let gate = Gate::open(&socket, cluster.sockets().remove(0));
    let gateway = Gateway::start_at(&cluster, &[socket]).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "pay"]).unwrap();
    let api = Api { cluster, gateway, token };
    let till = api.add_token("till --role pay --up-to 100");
    for id in ["old", "single", "step", "fits", "open"] {
        api.commit("/v1/holds", id, &hold("a0", "a1", "50"));
    }
    assert_eq!(api.outcome(&till, "/v1/holds/old/post", "before", &json!({})), "201", "level 2 takes no limit");
    // The gateway has seen level 2, and must not rely on that.
    let node = api.cluster.node(0).within(PATIENCE);
    node.finalize(&request_id("upgrade").unwrap(), 3).await.unwrap();
    api.commit("/v1/transactions", "first", &steps([part("open", "10")]));

    let fee = || op("transfer", transfer("a1", "a2", "30"));
    let mut races = [
        ("/v1/holds/single/post", json!({}), vec![adjust("single", "101")], "exceeds_limit"),
        ("/v1/transactions", steps([post("step"), fee()]), vec![adjust("step", "71")], "exceeds_limit"),
        ("/v1/transactions", steps([post("fits"), fee()]), vec![adjust("fits", "70")], ""),
        ("/v1/requests/open/reverse", json!({}), vec![adjust("open", "500"), part("open", "91")], "exceeds_limit"),
    ];
    let api = Arc::new(api);
    for (number, (path, body, meanwhile, code)) in races.iter_mut().enumerate() {
        body["metadata"] = json!({ "is": MARKER });
        let write = {
            let api = Arc::clone(&api);
            let till = till.clone();
            let path = *path;
            let body = body.clone();
            thread::spawn(move || api.gateway.write(&till, path, &format!("race-{number}"), &body).unwrap())
        };
        gate.stopped.recv_timeout(PATIENCE).unwrap();
        let meanwhile: Vec<_> = meanwhile.iter().map(|step| serde_json::from_value(step.clone()).unwrap()).collect();
        let meanwhile = node.transaction(&meanwhile).await.unwrap();
        let meanwhile = raftbank_client::request(request_id(&format!("raise-{number}")).unwrap(), None, meanwhile);
        assert_eq!(node.write(&meanwhile.unwrap()).await.unwrap().outcome, WriteOutcome::Committed);
        gate.resume.send(()).unwrap();
        let response = write.join().unwrap();
        assert_eq!(response.code(), *code, "{}", response.text);
    }
    drop(gate);

    for (number, (path, body, _, code)) in races.iter().enumerate() {
        let retry = api.gateway.write(&till, path, &format!("race-{number}"), body).unwrap();
        assert_eq!((retry.code(), &retry.json["duplicate"]), (*code, &json!(true)), "{}", retry.text);
        if !code.is_empty() {
            assert_eq!(api.outcome(&till, path, "fresh", body), "403 above_limit", "the read tells early");
        }
    }
    assert_eq!(api.get("/v1/accounts/a0").json["held"], (101 + 71 + 409).to_string());
}

#[tokio::test]
async fn no_arrangement_of_wallet_steps_evades_a_limit() {
    let api = Api::upgraded(Plan::new(1)).await;
    let till = api.add_token("till --role pay,force --up-to 100");
    let draw = |amount: &str| json!({ "op": "draw", "from": ["a2", "a0"], "to": "a1", "amount": amount });
    let refund = |id: &str| json!({ "op": "reverse", "request": id });
    let pay = |amount: &str| op("transfer", transfer("a0", "a1", amount));
    let mut forced = pay("101");
    forced["force"] = json!(true);
    for (id, amount) in [("small", "10"), ("large", "1000")] {
        api.commit("/v1/holds", id, &hold("a0", "a1", amount));
    }
    api.commit("/v1/transactions", "night", &steps([part("large", "60")]));
    api.commit("/v1/transactions", "drawn", &steps([draw("101")]));
    const NO: &str = "403 above_limit";
    for (all, wanted) in [
        (vec![draw("100")], "200"),
        (vec![draw("60"), draw("41")], NO),
        (vec![json!({ "op": "sweep", "from": ["a0"], "to": "a1" })], NO),
        (vec![forced], NO),
        (vec![adjust("small", "101")], NO),
        (vec![adjust("small", "100"), post("small")], "200"),
        (vec![adjust("small", "100"), part("small", "40"), post("small")], "200"),
        (vec![adjust("small", "100"), post("small"), pay("1")], NO),
        (vec![part("small", "5"), adjust("small", "96"), post("small")], NO),
        (vec![part("large", "60"), part("large", "41")], NO),
        (vec![adjust("large", "90"), post("large")], "200"),
        (vec![json!({ "op": "adjust", "hold": "large", "expires_in_s": 9 }), post("large")], NO),
        (vec![op("hold", with(hold("a0", "a1", "100"), "id", "new")), post("new")], "200"),
        (vec![refund("large"), pay("40")], "200"),
        (vec![refund("night"), refund("large"), pay("41")], NO),
        (vec![part("large", "21"), refund("large")], NO),
        (vec![refund("drawn")], NO),
        (vec![with(refund("drawn"), "amount", "100")], "200"),
    ] {
        let body = steps(all);
        assert_eq!(api.outcome(&till, "/v1/transactions?dry_run=true", "try", &body), wanted, "{body}");
    }

    let refund_all = |id: &str| api.outcome(&till, "/v1/requests/large/reverse", id, &json!({}));
    assert_eq!(refund_all("back"), "201");
    api.commit("/v1/transactions", "week", &steps([part("large", "500")]));
    // The gateway's estimate comes from the index, which this read waits for. Otherwise only the ledger refuses.
    api.get("/v1/accounts/a0");
    assert_eq!([refund_all("back"), refund_all("more")], ["200", NO], "a retry is not judged by later captures");

    let mut payout = hold("a0", "a1", "500");
    payout["four_eyes"] = json!(true);
    assert_eq!(api.outcome(&till, "/v1/holds", "payout", &payout), "201");
    let junior = api.add_token("junior --role approve --up-to 100");
    let slice = || api.outcome(&junior, "/v1/transactions", "slice", &steps([part("payout", "60")]));
    assert_eq!(slice(), NO, "an approver cannot approve a large hold piece by piece");
    for amount in ["400", "100"] {
        assert_eq!(api.outcome(&till, "/v1/transactions", amount, &steps([adjust("payout", amount)])), "201");
    }
    assert_eq!(slice(), "201");
}
