//! The demo's script: transfers, a relay failure, a partition, a leader failover and verification.

use std::time::{Duration, Instant};

use raftbank_api::{FailKind, PartitionCommand, VerifiedReply, WriteOutcome, Written, codes};
use raftbank_ledger::{Account, Amount, Asset, Money, Operation};
use tokio::time::sleep;

use super::tour::{TIMEOUT, Tour, check, request, step_failed};
use crate::commands::development::dev::RELAY;
use crate::failure::Failure;

/// Timeout of the write that the minority side of the partition cannot commit.
const MINORITY_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Transfers in flight when a process is killed.
const LOAD: usize = 40;

impl Tour {
    pub async fn run(&mut self) -> Result<(), Failure> {
        self.title("Start the cluster");
        tokio::time::timeout(TIMEOUT, self.cluster.wait_until_ready())
            .await
            .map_err(|_| step_failed("no leader was elected in time"))?;
        let leader = self.leader(None).await?;
        self.say(&format!("{leader} is the leader"));
        self.transfers(&leader).await?;
        self.kill_relay().await?;
        let leader = self.partition().await?;
        self.kill_leader(&leader).await?;
        self.verify().await
    }

    async fn transfers(&mut self, leader: &str) -> Result<(), Failure> {
        self.title("Open accounts and transfer money through any node");
        let nodes = self.cluster.layout().nodes.clone();
        for name in ["alice", "bob"] {
            self.committed(
                leader,
                &format!("open-{name}"),
                Operation::Open { account: account(name), asset: Asset::NONE, overdraft: 0 },
            )
            .await?;
        }
        self.committed(
            &nodes[0],
            "cash-in",
            Operation::Credit { account: account("alice"), amount: amount(100), memo: String::new() },
        )
        .await?;
        self.say("opened alice and bob, deposited 100 for alice");
        let other = nodes.iter().find(|node| *node != leader).cloned().unwrap_or_default();
        let first = self.committed(&other, "rent", transfer(30)).await?;
        self.say(&format!("alice -> bob 30, sent to {other}, committed at height {}, index {}", first.0, first.1));
        let again = self.write(&other, "rent", transfer(30), TIMEOUT).await?;
        let Written { height, index, duplicate: true, .. } = again else {
            return Err(step_failed("the retry was not recognized as a duplicate"));
        };
        check((height, index) == (first.0, first.1), "the retry returned a different height or index")?;
        self.say("a retry with the same id returns the original result and pays nothing twice");
        let refused = self.write(leader, "too-much", transfer(71), TIMEOUT).await?;
        let refused =
            matches!(&refused.outcome, WriteOutcome::Refused { code, .. } if code == codes::INSUFFICIENT_FUNDS);
        check(refused, "an overdraft was not refused")?;
        self.say("a transfer of one unit more than alice's balance is refused");
        for node in &nodes {
            self.check_balance(node, "alice", 70).await?;
            self.check_balance(node, "bob", 30).await?;
        }
        self.say("linearizable reads on every node: alice 70, bob 30");
        Ok(())
    }

    async fn kill_relay(&mut self) -> Result<(), Failure> {
        self.title(&format!("kill -9 a relay with {LOAD} transfers in flight"));
        let begun = Instant::now();
        self.load("relay", RELAY).await?;
        let took = begun.elapsed().as_millis();
        self.say(&format!("all {LOAD} transfers committed through the other relay in {took} ms"));
        // Restore the balances that later steps expect.
        let back = Operation::Transfer {
            from: account("bob"),
            to: account("alice"),
            amount: amount(LOAD as u64),
            memo: String::new(),
        };
        let node = self.cluster.layout().nodes[0].clone();
        self.committed(&node, "back", back).await?;
        Ok(())
    }

    /// Sends transfers through every node, kills `victim` halfway, and checks that all of them commit.
    async fn load(&self, prefix: &str, victim: &str) -> Result<(), Failure> {
        let nodes = &self.cluster.layout().nodes;
        let mut tasks = Vec::new();
        for number in 0..LOAD {
            let node = self.node(&nodes[number % nodes.len()], TIMEOUT).patient();
            let request = request(&format!("{prefix}-{number}"), transfer(1));
            tasks.push(tokio::spawn(async move { node.write(&request).await }));
            if number == LOAD / 2 {
                sleep(Duration::from_millis(20)).await;
                self.kill(victim)?;
            }
        }
        for task in tasks {
            let reply = task.await.map_err(|error| step_failed(&error.to_string()))??;
            check(reply.outcome == WriteOutcome::Committed, "an in-flight transfer was lost")?;
        }
        Ok(())
    }

    /// Isolates the leader, and returns the new one.
    async fn partition(&mut self) -> Result<String, Failure> {
        let nodes = self.cluster.layout().nodes.clone();
        let old = self.leader(None).await?;
        let others: Vec<String> = nodes.iter().filter(|node| **node != old).cloned().collect();
        self.title(&format!("Partition the leader {old} from the other nodes"));
        self.relay(PartitionCommand::Set { groups: format!("{old}/{}", others.join(",")), for_ms: None }).await?;
        let lonely = self.write(&old, "lonely", transfer(1), MINORITY_TIMEOUT).await;
        match lonely {
            Err(failure) if [FailKind::NotExecuted, FailKind::Unknown].contains(&failure.kind) => {
                self.say(&format!("{old} cannot commit: {}", failure.code));
            }
            other => return Err(step_failed(&format!("the minority side unexpectedly returned {other:?}"))),
        }
        let new = self.leader(Some(&old)).await?;
        self.committed(&new, "majority", transfer(10)).await?;
        self.say(&format!("the majority side elects {new} and keeps committing"));
        self.relay(PartitionCommand::Heal).await?;
        // Whether or not the first attempt survived, the id guarantees a single execution.
        self.committed(&old, "lonely", transfer(1)).await?;
        self.wait_for_same_head().await?;
        for node in &nodes {
            self.check_balance(node, "alice", 59).await?;
        }
        self.say(&format!(
            "healed: {old} is a follower, its interrupted transfer executed exactly once, and all heads match"
        ));
        self.leader(None).await
    }

    async fn kill_leader(&mut self, leader: &str) -> Result<(), Failure> {
        self.title(&format!("kill -9 the leader {leader} with {LOAD} transfers in flight"));
        let nodes = self.cluster.layout().nodes.clone();
        self.load("load", leader).await?;
        let new = self.leader(None).await?;
        self.say(&format!("{new} is the leader; all {LOAD} transfers committed, with retries under the same ids"));
        self.wait_for_same_head().await?;
        for node in &nodes {
            self.check_balance(node, "alice", 59 - LOAD as i128).await?;
            self.check_balance(node, "bob", 41 + LOAD as i128).await?;
        }
        self.say(&format!("{leader} restarted and caught up; no transfer was lost or executed twice"));
        Ok(())
    }

    async fn verify(&mut self) -> Result<(), Failure> {
        self.title("Verify the ledger: every node re-executes its chain from genesis");
        let mut heads = Vec::new();
        for node in self.cluster.layout().nodes.clone() {
            let found = self.node(&node, TIMEOUT).verify(None, |_, _| {}).await?;
            check(found.ok, &format!("verification failed on {node}: {:?}", found.problem))?;
            let VerifiedReply { height, head, blocks, transactions, .. } = found;
            self.say(&format!("{node}: {blocks} blocks, {transactions} requests, height {height}, ok"));
            heads.push(head);
        }
        heads.dedup();
        check(heads.len() == 1, "the nodes have different heads")?;
        self.say(&format!("all nodes have the same head: {}", hex::encode(heads[0])));
        Ok(())
    }
}

fn account(name: &str) -> Account {
    Account::parse(name).expect("letters")
}

fn amount(value: u64) -> Money {
    Amount::new(value).expect("a small number above zero").into()
}

/// A transfer from alice to bob.
fn transfer(value: u64) -> Operation {
    Operation::Transfer { from: account("alice"), to: account("bob"), amount: amount(value), memo: String::new() }
}
