//! A consistency check across `--refound` fails, and says whether the history was kept.

use std::fs;
use std::process::Command;

use raftbank_proofs::Checkpoint;
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};

use super::python;

#[tokio::test]
async fn a_refound_is_not_reported_as_rewritten_history() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    ctl.text(&["transfer", "a0", "a1", "1"]).unwrap();
    ctl.save("old-keys", &["keys"]).unwrap();
    let old = Checkpoint::parse(&ctl.save("old", &["checkpoint"]).unwrap()).unwrap();
    ctl.text(&["witness", "--state", "state", "--keys", "old-keys"]).unwrap();

    assert!(cluster.stop_node(0).await.unwrap().success());
    let mut refound = Command::new(program("raftbankd").unwrap());
    let output = refound.arg("--config").arg(cluster.config(0)).arg("--refound").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    ctl.text(&["transfer", "a0", "a1", "1"]).unwrap();
    ctl.save("new-keys", &["keys"]).unwrap();
    let new = Checkpoint::parse(&ctl.save("new", &["checkpoint"]).unwrap()).unwrap();
    let mut proof = cluster.node(0).consistency_proof(&old.head, new).await.unwrap();
    fs::write(ctl.file("proof"), proof.to_string()).unwrap();
    proof.hashes[0].0[0] ^= 1;
    fs::write(ctl.file("altered"), proof.to_string()).unwrap();

    let kept = format!("--refound. Its chain begins with all {} blocks of the older checkpoint", old.head.size);
    let kept = kept.as_str();
    let unproven = "--refound. The proof does not show";
    for (command, exit, code, words) in [
        ("consistency old", 6, "rewritten", kept),
        ("consistency old new", 6, "rewritten", kept),
        ("consistency old --keys old-keys", 6, "wrong_keys", kept),
        ("consistency old --keys new-keys", 6, "wrong_keys", kept),
        ("verify --checkpoint old", 6, "other_bank", kept),
        ("verify-consistency old proof --keys old-keys", 6, "not_proven", kept),
        ("verify-consistency old proof --keys new-keys", 6, "wrong_keys", kept),
        ("verify-consistency old altered --keys old-keys", 6, "not_proven", unproven),
        ("witness --state state --keys old-keys", 6, "other_bank", kept),
        ("witness --state state --keys new-keys", 2, "other_bank", kept),
    ] {
        let (got, response) = ctl.object(&command.split(' ').collect::<Vec<_>>()).unwrap();
        assert_eq!((got, response["error"]["code"].as_str()), (exit, Some(code)), "{command}: {response}");
        assert!(response["error"]["message"].as_str().unwrap().contains(words), "{command}: {response}");
    }
    for (proof, keys, words) in
        [("proof", "old-keys", kept), ("proof", "new-keys", kept), ("altered", "old-keys", unproven)]
    {
        let Some(output) = python(&ctl.file(""), &["consistency", "old", proof, "--keys", keys]) else { return };
        assert_eq!(output.status.code(), Some(6), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(words), "{output:?}");
    }
}
