//! Released data directories, genesis files, join files, relay lists, member lists, bundles and exports keep their
//! meaning.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use raftbank_api::{NodeReply, NodeRequest, RelayListRequest, RelayReply, RelayRequest};
use raftbank_ledger::Hash;
use raftbank_tests::cluster::TIMEOUT;
use raftbank_tests::ctl::Ctl;
use raftbank_wire::client::{Connection, NodeConnection};
use serde_json::Value;

use super::backups;
use super::cluster::{NODES, Restored, succeed};
use super::fixtures::{
    CLUSTERS, directory, each_release, is_since_0_4, is_since_0_5, json_lines, sampled_clusters, text,
};

#[test]
fn released_raft_cluster_resumes() -> Result<()> {
    each_release(|release| resumes(&release.join("raft"), holds_are_open))
}

#[test]
#[ignore = "repeats the Raft test"]
fn extended_released_paxos_cluster_resumes() -> Result<()> {
    each_release(|release| resumes(&release.join("paxos"), holds_are_open))
}

#[test]
#[ignore = "slow"]
fn released_cluster_without_assets_resumes() -> Result<()> {
    each_release(|release| {
        resumes(&release.join("no-assets"), |cluster| {
            assert_eq!(cluster.ctl("n2").fails(3, &["post", "hold-expired"])?, "pending_expired");
            Ok(())
        })
    })
}

#[test]
fn released_ledger_is_finalized_and_keeps_its_open_holds() -> Result<()> {
    let mut cluster = Restored::unpack(&directory().join("0.9.0/raft"))?;
    cluster.start()?;
    let ctl = cluster.ctl("n2");
    ctl.json(&["deposit", "promo:ada", "1"])?;
    let hold = ["hold", "promo:ada,cash:ada", "shop", "3", "--id", "ride"];
    assert_eq!(ctl.fails(3, &hold)?, "upgrade_required");
    cluster.wait_for("every member to respond", |_| ctl.json(&["upgrade", "finalize"]).ok())?;
    holds_are_open(&cluster)?;
    assert_eq!(ctl.json(&hold)?["duplicate"], false);
    assert_eq!(ctl.json(&["balance", "cash:ada"])?["held"], "27.00");
    for held in ["stay", "ride"] {
        ctl.json(&["capture", held])?;
    }
    assert_eq!(ctl.json(&["balance", "cash:ada"])?["held"], "0.00");
    ctl.json(&["verify"]).map(drop)
}

fn resumes(fixture: &Path, check_holds: fn(&Restored) -> Result<()>) -> Result<()> {
    let mut cluster = Restored::unpack(fixture)?;
    let height = cluster.recorded_height()?;
    for node in NODES {
        let verified = cluster.ctl(node).json(&["verify", "--data-dir", &format!("{node}.data")])?;
        assert_eq!(verified["height"] == height, node != "n2", "only the killed node is behind: {node}: {verified}");
    }

    cluster.start()?;
    let export = fs::read_to_string(fixture.join("export.jsonl"))?;
    for node in NODES {
        ensure!(cluster.ctl(node).text(&["export"])? == export, "the export of {node} differs from the released one");
    }

    // Through the node that was killed.
    let ctl = cluster.ctl("n2");
    assert_eq!(ctl.json(&["transfer", "alice", "bob", "7", "--id", "after-crash-1"])?["duplicate"], true);
    assert_eq!(ctl.fails(3, &["transfer", "alice", "bob", "8", "--id", "after-crash-1"])?, "id_reused");
    ctl.json(&["credit", "bob", "5000"])?;
    assert_eq!(ctl.fails(3, &["transfer", "bob", "shop", "5000", "--id", "declined"])?, "insufficient_funds");
    assert_eq!(ctl.json(&["transfer", "bob", "shop", "5000", "--id", "new"])?["duplicate"], false);
    // 30 of 100 were refunded before.
    assert_eq!(ctl.fails(3, &["reverse", "order-1", "71"])?, "exceeds_original");
    ctl.json(&["reverse", "order-1", "70"])?;
    assert_eq!(ctl.fails(3, &["post", "hold-voided"])?, "already_voided");
    check_holds(&cluster)?;
    if is_since_0_4(fixture) && !fixture.ends_with("no-assets") {
        wallets_carry_on(&cluster)?;
    }

    // The witness signs only a checkpoint that extends the one in its state file.
    let newest = ctl.json(&["accounts"])?["height"].to_string();
    ctl.json(&["checkpoint", "--min-height", &newest])?;
    ctl.save("cosigned.txt", &["witness", "--state", "witness.state", "--keys", "keys.txt"])?;
    let cosigned = ctl.json(&["verify-receipt", "cosigned.txt", "--keys", "keys-witness.txt"])?;
    assert_eq!(cosigned["height"].to_string(), newest);
    for node in NODES {
        let verified = cluster.ctl(node).json(&["verify", "--checkpoint", "checkpoint.txt", "--keys", "keys.txt"])?;
        assert_eq!(verified["ok"], true);
    }
    backups::continue_with(&cluster, fixture)
}

fn holds_are_open(cluster: &Restored) -> Result<()> {
    let ctl = cluster.ctl("n2");
    assert_eq!(ctl.json(&["balance", "alice"])?["held"], "60.00");
    assert_eq!(ctl.fails(3, &["post", "hold-open", "--amount", "61"])?, "exceeds_pending");
    ctl.json(&["post", "hold-open", "--amount", "45"])?;
    assert_eq!(ctl.json(&["balance", "alice"])?["held"], "0.00");
    assert_eq!(ctl.fails(3, &["post", "hold-four-eyes", "--by", "kim"])?, "same_author");
    ctl.json(&["post", "hold-four-eyes", "--by", "lee"])?;
    Ok(())
}

/// The state of level 3: what was drawn from whom, what each capture has left to refund, and a forced overdraft.
fn wallets_carry_on(cluster: &Restored) -> Result<()> {
    let ctl = cluster.ctl("n2");
    let ada = ctl.json(&["balance", "cash:ada"])?;
    assert_eq!([&ada["held"], &ada["metadata"]["kyc"]], ["25.00", "passed"]);
    // The draw took 10 of credit and 20 of cash, and 5 of the cash were refunded.
    let balances = &ctl.json(&["reverse", "draw-1", "16"])?["balances"];
    assert_eq!([&balances["promo:ada"], &balances["cash:ada"]], ["1.00", "82.00"]);
    // 4 of this capture's 10 were refunded.
    assert_eq!(ctl.fails(3, &["reverse", "minibar", "7"])?, "exceeds_original");
    ctl.json(&["reverse", "minibar", "6"])?;
    assert_eq!(ctl.json(&["post", "stay"])?["balances"]["cash:ada"], "63.00");
    // The refund of 3 by the hold's id stays charged to the first capture, of 15.
    assert_eq!(ctl.fails(3, &["reverse", "night-1", "13"])?, "exceeds_original");
    ctl.json(&["reverse", "night-1", "12"])?;
    assert_eq!(ctl.fails(3, &["transfer", "cash:bo", "shop", "1"])?, "insufficient_funds");
    let attested = ctl.json(&["attest", "cash:", "--meta", "audit=2100", "--id", "owed-1"])?;
    assert_eq!([&attested["totals"][0]["positive"], &attested["totals"][0]["negative"]], ["67.00", "-31.00"]);
    Ok(())
}

#[test]
fn a_genesis_file_gives_the_same_block_0() -> Result<()> {
    each_release(|release| {
        for fixture in CLUSTERS {
            let cluster = Restored::unpack(&release.join(fixture))?;
            fs::remove_dir_all(cluster.file("n1.data"))?;
            // Most fixtures begin in 2100, which `--init` refuses. The cluster id is the hash of block 0.
            let report = cluster.daemon("raftbankd", "n1")?.arg("--check-config").output()?;
            let export = json_lines(&cluster.file("export.jsonl"))?;
            let hash = text(&export[0]["hash"])?;
            assert!(String::from_utf8_lossy(&report.stdout).contains(hash), "{fixture}: {report:?}");
            // The releases up to 0.9.0 have also recorded the block's bytes.
            if let Ok(bytes) = fs::read(cluster.file("block0.bin")) {
                assert_eq!(raftbank_ledger::Block::decode(&bytes)?.hash().to_string(), hash, "{fixture}");
            }
        }
        Ok(())
    })
}

#[test]
fn a_relay_list_is_read() -> Result<()> {
    each_release(|release| {
        if !is_since_0_5(release) {
            return Ok(());
        }
        let mut cluster = Restored::unpack(&release.join("raft"))?;
        let with_checksum = |json: &str| format!("{json}\n{:08x}\n", crc32fast::hash(json.as_bytes()));
        let file = fs::read_to_string(release.join("relays"))?;
        let json = file.lines().next().context("a first line")?;
        assert_eq!(file, with_checksum(json));
        // The recorded port may belong to another program by now.
        let recorded: Value = json.parse()?;
        let json = json.replace(text(&recorded["list"]["relays"][0]["address"])?, &cluster.start_relay()?.to_string());
        fs::write(cluster.file("n1.data/relays"), with_checksum(&json))?;
        let reply = serde_json::to_value(start_and_ask(&mut cluster, &NodeRequest::from(RelayListRequest::Get))?)?;
        assert_eq!(reply["Relays"]["list"]["version"], recorded["list"]["version"], "{reply}");
        Ok(())
    })
}

/// A relay that cannot read its file relearns the list from the nodes, so no node runs here.
#[test]
fn a_relays_member_list_is_read() -> Result<()> {
    each_release(|release| {
        let mut cluster = Restored::unpack(&release.join("raft"))?;
        cluster.start_relay()?;
        let reply = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let relay = Connection::connect(cluster.file("relay.sock"), TIMEOUT).await?;
            relay.call(&RelayRequest::Status, TIMEOUT).await
        })?;
        let RelayReply::Status(status) = reply else { bail!("{reply:?}") };
        let block_0 = Hash(status.cluster_id.context("the relay knows no cluster")?).to_string();
        assert_eq!(block_0, json_lines(&cluster.file("export.jsonl"))?[0]["hash"]);
        for node in NODES {
            assert!(status.members.iter().any(|member| member.id == node), "{node} is missing from {status:?}");
        }
        Ok(())
    })
}

/// Starts only n1, and sends it a request.
fn start_and_ask(cluster: &mut Restored, request: &NodeRequest) -> Result<NodeReply> {
    cluster.start_node("n1")?;
    cluster.wait_for("n1 to answer", |cluster| cluster.ctl("n1").json(&["block", "0"]).ok())?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let node = NodeConnection::connect(cluster.file("n1.sock"), TIMEOUT).await?;
        Ok(node.call(request, TIMEOUT).await?)
    })
}

#[test]
#[ignore = "slow"]
fn a_join_file_makes_a_data_directory() -> Result<()> {
    each_release(|release| {
        let cluster = Restored::unpack(&release.join("raft"))?;
        fs::remove_dir_all(cluster.file("n4.data"))?;
        if cluster.file("memberships").exists() {
            fs::remove_dir_all(cluster.file("memberships"))?;
        }
        succeed(cluster.daemon("raftbankd", "n4")?.args(["--init", "--join", "n4.join"]))?;
        assert_eq!(cluster.ctl("n4").json(&["verify", "--data-dir", "n4.data"])?["height"], 0);
        Ok(())
    })
}

#[test]
fn an_export_becomes_a_ledger() -> Result<()> {
    each_release(|release| {
        for fixture in sampled_clusters() {
            let mut cluster = Restored::unpack(&release.join(fixture))?;
            fs::remove_dir_all(cluster.file("n1.data"))?;
            fs::remove_file(cluster.file("genesis.toml"))?;
            let ctl = cluster.ctl("n1");
            let imported = ctl.json(&["import", "export.jsonl", "--config", "n1.toml"]).context(fixture)?;
            assert_eq!(imported["height"], cluster.recorded_height()?, "{fixture}");
            assert_ne!(imported["cluster"], imported["previous_cluster"], "{fixture}");

            cluster.start_relay()?;
            cluster.start_node("n1")?;
            let retry = ["transfer", "alice", "bob", "7", "--id", "after-crash-1"];
            let retried = cluster.wait_for("n1 to lead", |cluster| cluster.ctl("n1").json(&retry).ok())?;
            assert_eq!(retried["duplicate"], true, "{fixture}");
            assert_eq!(ctl.json(&["transfer", "alice", "bob", "1"])?["duplicate"], false, "{fixture}");
            let export = fs::read_to_string(cluster.file("export.jsonl"))?;
            ensure!(ctl.text(&["export"])?.starts_with(&export), "{fixture}: the chain differs from the released one");
        }
        Ok(())
    })
}

/// `cluster install` checks the time once it has understood the whole bundle, and before it changes anything.
#[test]
fn bundles_are_refused_only_for_their_age() -> Result<()> {
    each_release(|release| {
        if !is_since_0_4(release) {
            return Ok(());
        }
        let dir = tempfile::tempdir()?;
        let ctl = Ctl::new(Path::new("none.sock"), Path::new("none.sock"), dir.path());
        for bundle in ["n1.bundle", "n5.bundle"] {
            fs::copy(release.join("bundles").join(bundle), ctl.file(bundle))?;
            let code = ctl.fails(2, &["cluster", "install", bundle])?;
            // This machine's clock may be behind that of the recording.
            ensure!(code == "bundle_expired" || code == "clock_behind", "{bundle}: {code}");
        }
        Ok(())
    })
}
