//! Checkpoints and proofs from real nodes, across a leader failure and a partition. Each proof is verified with the
//! keys file alone.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_api::{
    ApiError, BalanceAtReply, Consistency, DaemonRequest, FailKind, IndexQuery, MemberStatus, NodeQuery, NodeReply,
    NodeRequest, StateQuery, VerifiedReply,
};
use raftbank_ledger::{AccountState, Block, Hash, NodeName, merkle};
use raftbank_proofs::{
    BalanceProof, Checkpoint, ConsistencyProof, Head, KeyKind, Keys, LogProof, VerifierKey, node_key_name,
};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, TIMEOUT, name};
use raftbank_tests::load::{Fate, transfer, write};
use raftbank_wire::client::NodeConnection;

/// How long an isolated node waits for a checkpoint that cannot come.
const SHORT_MS: u32 = 1_000;

/// Connects to a node that may still be starting.
async fn client(cluster: &Cluster, node: usize) -> NodeConnection {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match cluster.client(node).await {
            Ok(client) => return client,
            Err(error) => assert!(Instant::now() < deadline, "{}: {error:#}\n{}", name(node), cluster.logs()),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn call(cluster: &Cluster, node: usize, request: NodeRequest) -> NodeReply {
    client(cluster, node).await.call(&request, PATIENCE).await.unwrap()
}

/// All replies of a stream.
async fn stream(cluster: &Cluster, node: usize, request: NodeRequest) -> Vec<NodeReply> {
    let client = client(cluster, node).await;
    let mut stream = client.stream(&request).await;
    let mut replies = Vec::new();
    while let Some(reply) = tokio::time::timeout(PATIENCE, stream.recv()).await.unwrap() {
        replies.push(reply);
    }
    replies
}

/// Pays at a node; returns the height of the block.
async fn pay(cluster: &Cluster, node: usize, id: &str) -> u64 {
    let client = client(cluster, node).await;
    let fate = write(&client, &transfer(id, "a0", "a1", 1).unwrap(), TIMEOUT).await;
    let Fate::Acknowledged { height, .. } = fate else { panic!("{id}: {fate:?}\n{}", cluster.logs()) };
    height
}

async fn block(cluster: &Cluster, node: usize, height: u64) -> Block {
    let reply =
        call(cluster, node, NodeRequest::read(IndexQuery::Block { height, with_entries: true }, Consistency::Local))
            .await;
    let NodeReply::Block { bytes } = reply else { panic!("{reply:?}") };
    Block::decode(&bytes).unwrap()
}

/// The keys file that a node's status implies.
async fn keys(cluster: &Cluster, node: usize) -> Keys {
    let status = cluster.node(node).status().await.unwrap();
    let names: Vec<&str> = status.members.iter().map(|member| member.id.as_str()).collect();
    assert_eq!(names, (0..cluster.size()).map(name).collect::<Vec<_>>());
    let key = |member: &MemberStatus| {
        let name = node_key_name(&Hash(status.cluster_id), &NodeName::parse(&member.id).unwrap());
        VerifierKey::new(&name, KeyKind::Node, &member.key).unwrap()
    };
    Keys::new(status.members.iter().map(key).collect()).unwrap()
}

/// A node's checkpoint of at least `size_min` blocks, verified against `keys`.
async fn checkpoint(cluster: &Cluster, node: usize, size_min: u64, keys: &Keys) -> Checkpoint {
    let reply = call(cluster, node, NodeRequest::from(NodeQuery::Checkpoint { size_min }).within(20_000)).await;
    let NodeReply::Checkpoint { note } = reply else { panic!("{}: {reply:?}\n{}", name(node), cluster.logs()) };
    let checkpoint = Checkpoint::parse(&note).unwrap();
    assert!(checkpoint.head.size >= size_min);
    assert_eq!(checkpoint.check(keys).unwrap().len(), keys.majority());
    checkpoint
}

async fn hashes(cluster: &Cluster, node: usize, request: NodeRequest) -> Vec<Hash> {
    let reply = call(cluster, node, request).await;
    let NodeReply::Hashes { hashes } = reply else { panic!("{reply:?}") };
    hashes.into_iter().map(Hash).collect()
}

/// Verifies a node's inclusion, balance and consistency proofs for a checkpoint.
async fn check_proofs(cluster: &Cluster, node: usize, checkpoint: &Checkpoint, old: &Head, keys: &Keys) {
    let Head { size, root, .. } = checkpoint.head;
    for height in [0, size / 2, size - 1] {
        let proof =
            hashes(cluster, node, NodeRequest::read(IndexQuery::Inclusion { height, size }, Consistency::Local)).await;
        let leaf = merkle::leaf_hash(&block(cluster, node, height).await.hash().0);
        assert_eq!(merkle::root_by_inclusion(leaf, height, size, &proof).unwrap(), root);
        for account in ["a0", "nobody", "world"] {
            let query = NodeRequest::read(
                IndexQuery::BalanceProof { account: account.to_owned(), height: Some(height) },
                Consistency::Local,
            );
            let last = stream(cluster, node, query).await.pop();
            let Some(NodeReply::BalanceAt(balance)) = last else { panic!("{last:?}") };
            let BalanceAtReply { account, state, height, other, siblings, salt } = *balance;
            let state = state.map(|state| AccountState::decode(&state).unwrap());
            let proof = BalanceProof {
                salt: salt.map(raftbank_ledger::Salt),
                account: raftbank_ledger::Account::parse(&account).unwrap(),
                state,
                header: block(cluster, node, height).await.header,
                other: other.map(|(key, value)| (Hash(key), Hash(value))),
                siblings: siblings.into_iter().map(Hash).collect(),
                log: LogProof { height, hashes: proof.clone(), checkpoint: checkpoint.clone() },
            };
            proof.check(Some(keys)).unwrap();
            assert_eq!(state.is_some(), account != "nobody");
        }
    }
    let hashes = hashes(
        cluster,
        node,
        NodeRequest::read(IndexQuery::Consistency { old: old.size, new: size }, Consistency::Local),
    )
    .await;
    let proof = ConsistencyProof { old_size: old.size, hashes, new: checkpoint.clone() };
    proof.check(old, Some(keys)).unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn checkpoints_survive_leader_loss_but_need_a_quorum() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let keys = keys(&cluster, 0).await;
    let first = pay(&cluster, 0, "first").await;
    let mut heads = Vec::new();
    for node in 0..3 {
        assert_eq!(self::keys(&cluster, node).await, keys);
        let checkpoint = checkpoint(&cluster, node, first + 1, &keys).await;
        check_proofs(&cluster, node, &checkpoint, &checkpoint.head, &keys).await;
        heads.push(checkpoint.head);
        let found =
            call(&cluster, node, NodeRequest::read(StateQuery::Ids(vec!["first".to_owned()]), Consistency::Local))
                .await;
        assert!(matches!(&found, NodeReply::Ids(ids) if ids.rows[0].position == Some((first, 0))), "{found:?}");
    }

    // After the leader dies, the others continue and prove that they extend the same chain.
    let dead = cluster.leader().await.unwrap();
    cluster.kill_node(dead).unwrap();
    let alive: Vec<usize> = (0..3).filter(|node| *node != dead).collect();
    cluster.leader_among(&alive).await.unwrap();
    let second = pay(&cluster, alive[0], "second").await;
    for node in &alive {
        let checkpoint = checkpoint(&cluster, *node, second + 1, &keys).await;
        for old in &heads {
            check_proofs(&cluster, *node, &checkpoint, old, &keys).await;
        }
    }

    // It restarts with the same key and learns the newest checkpoint. Then another node is isolated.
    cluster.start_node(dead).unwrap();
    let restarted = checkpoint(&cluster, dead, second + 1, &keys).await;
    assert_eq!(self::keys(&cluster, dead).await, keys);
    cluster.converged().await.unwrap();
    let isolated = alive[1];
    let majority = [alive[0], dead];
    partition(&cluster, &[&[isolated], &majority]).await.unwrap();
    cluster.leader_among(&majority).await.unwrap();
    let third = pay(&cluster, dead, "third").await;
    let newer = checkpoint(&cluster, alive[0], third + 1, &keys).await;
    assert!(newer.head.size > restarted.head.size);
    let begun = Instant::now();
    let query = NodeRequest::from(NodeQuery::Checkpoint { size_min: third + 1 }).within(SHORT_MS);
    let reply = call(&cluster, isolated, query).await;
    let NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, code, message, .. }) = &reply else {
        panic!("{reply:?}")
    };
    assert_eq!(code, "no_checkpoint", "{reply:?}");
    assert!(message.contains("chain has only"), "{reply:?}");
    assert!(begun.elapsed() >= Duration::from_millis(u64::from(SHORT_MS)));
    assert!(begun.elapsed() < PATIENCE);
    // Its older checkpoint is still valid.
    let old = checkpoint(&cluster, isolated, 1, &keys).await;
    assert!(old.head.size <= third);
    heal(&cluster).await.unwrap();
    let healed = checkpoint(&cluster, isolated, third + 1, &keys).await;
    check_proofs(&cluster, isolated, &healed, &old.head, &keys).await;
}

#[tokio::test]
async fn corrupt_key_is_refused_and_a_key_can_be_rotated() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let before = keys(&cluster, 0).await;
    let first = pay(&cluster, 0, "first").await;
    let old = checkpoint(&cluster, 0, first + 1, &before).await;
    fs::write(cluster.file("old-keys.txt"), before.to_string()).unwrap();

    // A corrupt key exits with 2, and leaves no corruption marker.
    let file = cluster.key(0);
    let secret = fs::read(&file).unwrap();
    assert!(cluster.stop_node(0).await.unwrap().success());
    let mut corrupt = secret.clone();
    corrupt[70] ^= 1;
    fs::write(&file, &corrupt).unwrap();
    cluster.start_node(0).unwrap();
    assert_eq!(cluster.exited(0).await.unwrap().code(), Some(2));
    assert!(cluster.log(0).contains("restore it from a backup"), "{}", cluster.log(0));
    fs::write(&file, &secret).unwrap();

    // After `--new-key`, the node keeps using the old key until the rotation commits.
    let daemon =
        Command::new(program("raftbankd").unwrap()).arg("--config").arg(cluster.config(0)).arg("--new-key").output();
    let line = String::from_utf8(daemon.unwrap().stdout).unwrap();
    cluster.start_node(0).unwrap();
    cluster.converged().await.unwrap();
    assert_eq!(keys(&cluster, 0).await, before);
    cluster.ctl(1).text(&["member", "rekey", "n1", line.trim()]).unwrap();
    let second = pay(&cluster, 1, "second").await;
    let after = keys(&cluster, 1).await;
    assert_ne!(after, before);
    for node in 0..3 {
        checkpoint(&cluster, node, second + 1, &after).await;
    }

    // The new keys can be derived from the old keys file or the genesis file, and old signatures stay valid.
    for known in ["old-keys.txt", "genesis.toml"] {
        let text = cluster.ctl(2).text(&["keys", "--since", cluster.file(known).to_str().unwrap()]).unwrap();
        let followed = Keys::parse(&text).unwrap();
        assert_eq!(followed.nodes(), after.nodes(), "{known}");
        old.check(&followed).unwrap();
        checkpoint(&cluster, 0, second + 1, &followed).await;
    }
}

#[tokio::test]
async fn invalid_proof_requests_are_refused_without_a_crash() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let keys = keys(&cluster, 0).await;
    let height = pay(&cluster, 0, "first").await;
    let head = checkpoint(&cluster, 0, height + 1, &keys).await.head;
    let max = u64::MAX;
    let account = || "a0".to_owned();
    let requests = [
        NodeRequest::read(IndexQuery::Inclusion { height: 0, size: 0 }, Consistency::Local),
        NodeRequest::read(IndexQuery::Inclusion { height: max, size: max }, Consistency::Local),
        NodeRequest::read(IndexQuery::Inclusion { height: 0, size: max }, Consistency::Local),
        NodeRequest::read(IndexQuery::Consistency { old: 0, new: 1 }, Consistency::Local),
        NodeRequest::read(IndexQuery::Consistency { old: 1, new: max }, Consistency::Local),
        NodeRequest::read(IndexQuery::Consistency { old: max, new: max }, Consistency::Local),
        NodeRequest::read(IndexQuery::BalanceProof { account: account(), height: Some(max) }, Consistency::Local),
        NodeRequest::read(IndexQuery::BalanceProof { account: "No Name".to_owned(), height: None }, Consistency::Local),
        NodeRequest::read(
            IndexQuery::BalanceProof { account: "x".repeat(10_000), height: Some(0) },
            Consistency::Local,
        ),
        NodeRequest::from(NodeQuery::Checkpoint { size_min: max }),
        NodeRequest::from(NodeQuery::Checkpoint { size_min: max }).within(50),
    ];
    for request in requests {
        let reply = call(&cluster, 0, request.clone()).await;
        assert!(matches!(reply, NodeReply::Failed(_)), "{request:?}: {reply:?}");
    }
    // A checkpoint of another chain is reported to the client, and does not stop the node.
    for (size, root, fits) in [
        (head.size, head.root, true),
        (head.size, Hash([1; 32]), false),
        (max, head.root, false),
        (0, head.root, false),
    ] {
        let last =
            stream(&cluster, 0, NodeRequest::from(DaemonRequest::Verify { against: Some((size, root.0)) })).await.pop();
        let Some(NodeReply::Verified(VerifiedReply { ok, problem, .. })) = last else { panic!("{last:?}") };
        assert_eq!((ok, problem.is_none()), (fits, fits), "{size}: {problem:?}");
    }
    pay(&cluster, 0, "later").await;
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}
