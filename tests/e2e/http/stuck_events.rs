//! The gateway says so when event streams cannot get past a block.

use raftbank_api::{ApiError, FailKind};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::tap::Tap;
use raftbank_tests::wait::eventually;
use serde_json::json;

use super::{Api, hold};

#[tokio::test]
async fn block_that_cannot_be_read_is_logged_once_with_its_height() {
    let cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    let tap = Tap::start(&cluster.socket(0)).unwrap();
    let gateway = Gateway::start_at(&cluster, std::slice::from_ref(&tap.socket)).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "pay"]).unwrap();
    let api = Api { cluster, gateway, token };
    api.commit("/v1/holds", "held", &hold("a0", "a1", "9"));
    let height = api.commit("/v1/holds/held/post", "captured", &json!({}))["height"].as_u64().unwrap();

    // The event of a capture needs the entry that placed its hold.
    tap.fail(&["Entries"], &ApiError::new(FailKind::NotExecuted, "injected", "an injected failure"));
    let listen = || api.gateway.listen(&api.token, height, None).unwrap();
    let warnings = || {
        let log = std::fs::read_to_string(api.cluster.file("httpd.log")).unwrap();
        log.lines().filter(|line| line.contains("event streams are stuck")).map(str::to_owned).collect::<Vec<_>>()
    };
    // On a busy machine, a stream can end before enough of its reads have failed.
    eventually("the warning", || {
        for mut stream in [listen(), listen()] {
            assert_eq!(stream.next_event().unwrap(), None);
        }
        !warnings().is_empty()
    });
    let [warning] = &warnings()[..] else { panic!("{}", api.gateway.log()) };
    assert!(warning.contains(&format!("block {height},")), "{warning}");
    assert!(warning.contains("an injected failure"), "{warning}");

    tap.heal();
    assert_eq!(listen().next_event().unwrap().unwrap()["id"], "captured");
}
