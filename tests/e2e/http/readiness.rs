//! `/readyz` passes only where a balance can be read, and a hung disk shows wherever an operator looks.

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::{Answer, Gateway};
use raftbank_tests::hung_disk;
use raftbank_tests::wait::{eventually, until};

use super::transfer;

fn get(gateway: &Gateway, token: &str, path: &str) -> Answer {
    gateway.ask(token, &format!("GET {path}"), &[], None).unwrap()
}

#[tokio::test]
async fn hung_disk_is_reported_and_only_its_own_gateway_is_unready() {
    if !hung_disk::is_available() {
        return;
    }
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    let hung = cluster.leader().await.unwrap();
    let healthy = (hung + 1) % 3;
    let own = Gateway::start_at(&cluster, &[cluster.socket(hung)]).await.unwrap();
    let token = own.token(&["add", "app", "--role", "pay"]).unwrap();
    let other = Gateway::start_at(&cluster, &[cluster.socket(healthy)]).await.unwrap();
    let both = Gateway::start_at(&cluster, &[cluster.socket(hung), cluster.socket(healthy)]).await.unwrap();

    let tracer = hung_disk::hang(cluster.pid(hung).unwrap()).unwrap();
    let mut payments = 0;
    eventually("the gateway of the hung node is unready", || {
        payments += 1;
        other.write(&token, "/v1/transfers", &format!("p{payments}"), &transfer("a0", "a1", "1")).unwrap();
        get(&own, "", "/readyz").status == 503
    });
    until("the node to report its disk and another to lead", async || {
        payments += 1;
        other.write(&token, "/v1/transfers", &format!("p{payments}"), &transfer("a0", "a1", "1")).unwrap();
        let status = cluster.status(hung).await?;
        let leader = cluster.status(healthy).await?.leader?;
        (leader != status.node && status.findings.iter().any(|finding| finding.check == "disk.sync")).then_some(())
    })
    .await;
    eventually("the metrics have the finding", || {
        get(&own, "", "/metrics").text.contains(r#"check="disk.sync",level="problem"} 1"#)
    });
    let (exit_code, report) = cluster.ctl(hung).object(&["doctor"]).unwrap();
    let about_syncs = report["findings"].as_array().unwrap().iter().filter(|found| found["check"] == "disk.sync");
    assert_eq!(about_syncs.map(|found| &found["level"]).collect::<Vec<_>>(), ["problem"], "{report}");
    assert_eq!(exit_code, 1);
    for gateway in [&other, &both] {
        eventually("a gateway with a healthy node serves", || {
            ["/readyz", "/v1/accounts/a0"].iter().all(|path| get(gateway, &token, path).status == 200)
        });
    }
    assert_eq!(get(&own, "", "/readyz").status, 503, "a follower that lags is not ready either");

    drop(tracer);
    eventually("the gateway is ready again", || get(&own, "", "/readyz").status == 200);
}
