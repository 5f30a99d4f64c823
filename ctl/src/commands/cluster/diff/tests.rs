//! The diagnosis of a differing block.
#![allow(clippy::unwrap_used)]

use raftbank_api::{Command, IndexQuery, NodeRequest, Query};
use raftbank_ledger::{
    Account, Amount, Engine, Genesis, GenesisAccount, Header, MemberKey, NodeName, Operation, Request, RequestId,
    State, pow,
};

use super::*;

fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

fn genesis() -> Block {
    let members = [(NodeName::parse("n1").unwrap(), MemberKey([1; 32]))].into();
    let of = |name: &str, balance: u64| GenesisAccount::new(account(name), balance);
    let accounts = vec![of("alice", 100), of("bob", 0), of("carol", 7)];
    let genesis = Genesis {
        time_zone: None,
        name: "test".into(),
        salt: "salt".into(),
        members,
        difficulty: 0,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: Default::default(),
        accounts,
        transfers: Vec::new(),
    };
    genesis.block().unwrap()
}

fn next(state: &State, amount: u64) -> Block {
    let operation = Operation::Transfer {
        from: account("alice"),
        to: account("bob"),
        amount: Amount::new(amount).unwrap().into(),
        memo: String::new(),
    };
    let request = Request::new(RequestId::parse("r1").unwrap(), operation).unwrap();
    let executed = state.execute(vec![request], 2);
    let header = executed.seal(state, 1, NodeName::parse("n1").unwrap());
    let nonce = pow::mine(&header, 0, 1).unwrap();
    executed.block(Header { nonce, ..header })
}

#[test]
fn names_the_account_that_was_corrupted_in_memory() {
    let first = genesis();
    let (mut state, _) = State::new(&first).unwrap();
    let mut before = Books::default();
    before.apply(&first);
    let good = next(&state, 5);
    state.corrupt_balance_for_tests(&account("alice"), 100 ^ (1 << 20));
    let bad = next(&state, 5);
    let item = |block: &Block| SideBlock { block: block.clone(), committed: true };
    let difference = compare(&before, &item(&good), &item(&bad));
    assert_eq!((difference.height, &difference.fields[..]), (1, &["state root"][..]));
    assert_eq!(difference.suspects[0], None);
    let suspect = difference.suspects[1].as_ref().unwrap();
    assert!(suspect.contains("account alice with 1048676"), "{suspect}");
    assert!(suspect.contains("give 100"), "{suspect}");
    state.corrupt_balance_for_tests(&account("alice"), 12_345);
    let suspect = compare(&before, &item(&good), &item(&next(&state, 5))).suspects[1].clone().unwrap();
    assert!(suspect.contains("no single flipped bit"), "{suspect}");
}

#[tokio::test]
async fn blocks_of_a_node_resume_after_it_has_dropped_the_stream() {
    use raftbank_api::{ApiError, NodeReply, When};
    use raftbank_wire::server::{Incoming, ServerConfig, bind, spawn};

    let chain = [genesis(), next(&State::new(&genesis()).unwrap().0, 5)];
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("node");
    let (sender, mut requests) = tokio::sync::mpsc::channel(1);
    let _server = spawn::<NodeRequest>(bind(&socket).await.unwrap(), ServerConfig::new("bank/1"), sender);
    let served = chain.clone();
    tokio::spawn(async move {
        while let Some(Incoming { request, responder, .. }) = requests.recv().await {
            let Command::Read(Query::Index(IndexQuery::Blocks { from: When::Height(from), .. }), _) =
                request.command.clone()
            else {
                panic!("{request:?}")
            };
            responder.send(&NodeReply::Block { bytes: served[from as usize].encode() });
            responder.finish(&ApiError::new(FailKind::NotExecuted, "unreachable", "").into());
        }
    });
    let node = raftbank_client::NodeClient::new(socket, std::time::Duration::from_secs(60));
    let mut blocks = crate::commands::history::node_blocks::NodeBlocks::open(node, 0..=1).await.unwrap();
    for expected in chain.into_iter().map(Some).chain([None]) {
        assert_eq!(blocks.next().await.unwrap(), expected);
    }
}
